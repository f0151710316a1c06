"""What the adapters for Hugging Face's Trainer, Accelerate and Lightning have in common.

Every node runs the framework's whole loop as if it were alone. The adapters replace the
micro-batches of a step, the batches of an evaluation, and the writing of files.

In local steps a node accumulates its metrics in a *tally*. The framework sees only the sums of all
tallies, at steps that depend only on its counters, so its decisions are equal on all nodes. A new
process starts with an empty tally, so nothing counts twice, but a failed node's tally is lost.
"""

import importlib.metadata
import warnings
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from .._core import Error
from .._runtime.encoding import damaged

# The releases of requirements/oldest.in and of requirements/all.in.
TESTED_RELEASES = {"accelerate": ((1, 4), (1, 16)), "lightning": ((2, 6), (2, 6)),
                   "transformers": ((5, 3), (5, 27)), "trl": ((1, 0), (1, 21))}
# "lightning" or "pytorch_lightning", if an unchanged program has shown which Trainer it uses.
package_of_lightning = ""


def check_version(package: str) -> None:
    """The adapters use private parts of the frameworks, which change between releases."""
    oldest, newest = TESTED_RELEASES[package.removeprefix("pytorch-")]
    installed = importlib.metadata.version(package)
    release = tuple(int(number) for number in installed.split(".")[:2])
    remedy = f"pip install '{package}>={oldest[0]}.{oldest[1]},<{newest[0]}.{newest[1] + 1}'"
    if release < oldest:
        raise ImportError(f"{package} {installed} is too old for Hemiola: {remedy}")
    if release > newest:
        warnings.warn(f"Hemiola has not been tested with {package} {installed}; if it fails, "
                      f"{remedy}", stacklevel=3)


def reject_unsupported(reasons: dict[str, tuple[Any, str]]) -> None:
    """`reasons` maps options to (is_used, reason)."""
    for option, (is_used, reason) in reasons.items():
        if is_used:
            raise Error(f"{option} cannot be used with Hemiola, because {reason}")


def require_same_epoch_length(saved: str, current: str) -> None:
    """After a resume with another length, the framework's counters could end its loop early."""
    if saved != current:
        raise Error(f"the job has epochs of {saved}, but this process has {current}; resume with "
                    "the same number of examples, batch size, accumulation and --like-gpus, or "
                    "start a new job from the framework's own checkpoint")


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


def only_known(saved: dict[str, Any], names: Collection[str]) -> dict[str, Any]:
    """Returns saved attributes. One that is not in `names` could be a path, so it is refused."""
    for name in saved.keys() - set(names):
        raise damaged(f"it sets the unknown attribute {name!r:.80}")
    return saved


def _by_name(objects: Sequence[Any]) -> dict[str, Any]:
    """Gives each callback or logger a name that is the same in every process.

    Lightning's `state_key` may change during training or contain a memory address.
    """
    counts: Counter[str] = Counter()
    named = {}
    for thing in objects:
        name = type(thing).__name__
        counts[name] += 1
        named[name if counts[name] == 1 else f"{name} #{counts[name]}"] = thing
    return named


def save_each(objects: Sequence[Any], save: Callable[[Any], Any]) -> dict[str, Any]:
    return {name: save(thing) for name, thing in _by_name(objects).items()}


def pair_with_saved(objects: Sequence[Any], saved: dict[str, Any]) -> list[tuple[Any, Any]]:
    """Pairs this process's callbacks or loggers with what save_each() has returned in the job."""
    named = _by_name(objects)
    if named.keys() != saved.keys():
        raise Error(f"the job has saved the state of the callbacks or loggers {list(saved)}, but "
                    f"this process has {list(named)}; use the same ones as when the job began, or "
                    "start a new job from the framework's own checkpoint")
    return [(thing, saved[name]) for name, thing in named.items()]
