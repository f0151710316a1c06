"""What the adapters for Hugging Face's Trainer and for Lightning have in common.

A framework believes that it runs alone, and every node runs its whole loop. The adapters replace
three things in that loop: the micro-batches of an optimizer step (step_loop.py), the batches of an
evaluation (collectives.py), and the writing of files (also collectives.py).

Under an averaging scheme the steps are local, and a node sees only its own micro-batches. It
accumulates their metrics in a *tally*, which is not part of the state that a new process receives.
The framework sees these values only after the nodes have summed their tallies, at steps that depend
only on the step counters. The framework's state and decisions therefore stay equal on all nodes.
"""

import importlib.metadata
import warnings
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from .._core import Error


def check_version(package: str, tested: tuple[int, int]) -> None:
    """Rejects a release older than the tested one, and warns about a newer one.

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


def reject_unsupported(reasons: dict[str, tuple[Any, str]]) -> None:
    """Raises Error for the first option in use. `reasons` maps options to (is_used, reason)."""
    for option, (is_used, reason) in reasons.items():
        if is_used:
            raise Error(f"{option} cannot be used with Hemiola, because {reason}")


def require_same_epoch_length(saved: str | None, current: str) -> None:
    """Raises Error if a job resumes with epochs of another length, given as text for the user.

    The framework's counters would then no longer fit together, and it could end its loop early.
    `saved` is None for a job that an earlier version of Hemiola has begun.
    """
    if saved not in (None, current):
        raise Error(f"the job has epochs of {saved}, but this process has {current}; resume with "
                    "the same number of examples, batch size and accumulation, or start a new job "
                    "from the framework's own checkpoint")


@contextmanager
def patch_attributes(target: object, **attributes: Any) -> Iterator[None]:
    """Temporarily sets attributes on an instance. They also override methods of a subclass."""
    instance_dict = vars(target)
    previous = {name: instance_dict[name] for name in attributes if name in instance_dict}
    instance_dict.update(attributes)
    try:
        yield
    finally:
        for name in attributes:
            del instance_dict[name]
        instance_dict.update(previous)


def _by_name(objects: Sequence[Any]) -> dict[str, Any]:
    """Gives each callback or logger a name that is the same in every process.

    It is the name of the class, and objects of the same class are numbered in their order.
    Lightning's `state_key` is not suitable, because it may change during training or contain a
    memory address, and a new process of the same script would then be refused.
    """
    counts: Counter[str] = Counter()
    named = {}
    for thing in objects:
        name = type(thing).__name__
        counts[name] += 1
        named[name if counts[name] == 1 else f"{name} #{counts[name]}"] = thing
    return named


def save_each(objects: Sequence[Any], save: Callable[[Any], Any]) -> dict[str, Any]:
    """Returns save(object) for each of these callbacks or loggers, under the object's name."""
    return {name: save(thing) for name, thing in _by_name(objects).items()}


def pair_with_saved(objects: Sequence[Any],
                    saved: dict[str, Any] | list[Any]) -> list[tuple[Any, Any]]:
    """Pairs this process's callbacks or loggers with what save_each() has returned in the job."""
    named = _by_name(objects)
    if isinstance(saved, list):
        # Earlier versions saved no names, so only the number of objects can be checked.
        names = list(named) if len(named) == len(saved) else ["unnamed"] * len(saved)
        saved = dict(zip(names, saved))
    if named.keys() != saved.keys():
        raise Error(f"the job has saved the state of the callbacks or loggers {list(saved)}, but "
                    f"this process has {list(named)}; use the same ones as when the job began, or "
                    "start a new job from the framework's own checkpoint")
    return [(thing, saved[name]) for name, thing in named.items()]
