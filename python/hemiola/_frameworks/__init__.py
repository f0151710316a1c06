"""What the adapters for Hugging Face's Trainer and for Lightning have in common.

A framework believes that it runs alone, and every node runs its whole loop. The adapters replace
three things in that loop: the micro-batches of an optimizer step (step_loop.py), the batches of an
evaluation, and the writing of files (both collectives.py).

Under an averaging scheme the steps are local, and a node knows only its own micro-batches. What it
measures on them goes into a *tally*, which is not a part of any state that a new process gets. The
framework sees these values only when the nodes have added up their tallies, which they do at steps
that the counters alone decide. So the framework's state and decisions stay equal on all nodes.
"""

import importlib.metadata
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from .._core import Error


def check_version(package: str, tested: tuple[int, int]) -> None:
    """Refuses an older release than the tested one, and warns of a newer one.

    The adapters use parts of the frameworks that are not public, and that change between releases.
    """
    installed = importlib.metadata.version(package)
    release = tuple(int(number) for number in installed.split(".")[:2])
    remedy = f"pip install '{package}=={tested[0]}.{tested[1]}.*'"
    if release < tested:
        raise ImportError(f"{package} {installed} is too old for Hemiola: {remedy}")
    if release > tested:
        warnings.warn(f"Hemiola has not been tested with {package} {installed}; if it fails, "
                      f"{remedy}", stacklevel=3)


def refuse(reasons: dict[str, tuple[Any, str]]) -> None:
    """Raises Error for the first option that is in use. Each has (whether it is, the reason)."""
    for option, (is_used, reason) in reasons.items():
        if is_used:
            raise Error(f"{option} cannot be used with Hemiola, because {reason}")


@contextmanager
def replaced(thing: object, **attributes: Any) -> Iterator[None]:
    """Sets attributes of one object for a while. They also hide the methods of a subclass."""
    own = vars(thing)
    previous = {name: own[name] for name in attributes if name in own}
    own.update(attributes)
    try:
        yield
    finally:
        for name in attributes:
            del own[name]
        own.update(previous)
