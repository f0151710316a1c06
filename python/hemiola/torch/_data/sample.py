"""Fingerprints a seeded sample of a data set, and restores the random generators that it can find.

The global generators are seeded for each example, so most augmentation is compared too. A data set
may also have a generator of its own. Each example is therefore loaded twice, and a field that
changes in any of them matches anything in all.
"""

import contextlib
import functools
import gc
import math
import os
import random
import types
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import numpy as np
import torch

from ..._base.sources import local_modules
from ..._runtime.fingerprints import Fingerprint
from .._prefetch import Prefetcher
from .fingerprint import RunningFingerprint

_EXAMPLES = 64
_SAMPLED_VALUES = 4096  # of an array
# Relative. Decoders and resizing may be one level of 255 apart, which matters only in large arrays.
_TOLERANCE, _TOLERANCE_OF_IMAGES, _SMALLEST_IMAGE = 1e-3, 3e-2, 256


@functools.cache
def _signs() -> np.ndarray:
    return np.random.RandomState(0).choice([-1.0, 1.0], _SAMPLED_VALUES)


def _without_folder(value: Any) -> Any:
    return os.path.basename(value) if isinstance(value, str) and os.path.isabs(value) else value


class _AllBits(RunningFingerprint):
    def add(self, value: Any) -> None:
        super().add(repr(value) if isinstance(value, float) else _without_folder(value))

    def _add_array(self, array: np.ndarray) -> None:
        super()._add_array(np.frombuffer(array.tobytes(), np.uint8) if array.dtype.kind in "fc"
                           else array)


def hash_of_batch(batch: Any) -> int:
    bits = _AllBits()
    with contextlib.suppress(TypeError, RuntimeError):  # a tensor that NumPy cannot represent
        bits.add(batch)
    return bits.hash


class _Field(RunningFingerprint):
    """Hashes what is exact, and reduces the rest to its norm and a random projection."""

    def __init__(self, value: Any) -> None:
        super().__init__()
        self._inexact = [np.zeros(0)]
        self.add(value)
        values = np.concatenate(self._inexact)
        norm = float(np.sqrt(np.square(values).sum()))
        self.values = [norm, float((values * np.resize(_signs(), len(values))).sum())]
        self.tolerance = 1e-5 + norm * (_TOLERANCE if len(values) < _SMALLEST_IMAGE
                                        else _TOLERANCE_OF_IMAGES)

    def add(self, value: Any) -> None:
        super().add(np.array(value) if isinstance(value, float) else _without_folder(value))

    def matches(self, other: "_Field") -> bool:
        return self.hash == other.hash and np.allclose(self.values, other.values, 0,
                                                       self.tolerance / 100)

    def _add_array(self, array: np.ndarray) -> None:
        if array.dtype.kind not in "fc" and (array.dtype != np.uint8 or array.ndim < 2):
            return super()._add_array(array)
        sample = array.real.flat[::1 + array.size // _SAMPLED_VALUES]
        self._inexact.append(np.arcsinh(np.nan_to_num(sample.astype(np.float64), nan=-1)))


def _fields_of(value: Any, path: str = "", depth: int = 2) -> dict[str, _Field]:
    if depth and isinstance(value, Mapping):
        parts = {f"the field {key!r} of ": value[key] for key in value}
    elif depth and isinstance(value, tuple | list) and 1 < len(value) <= 8 and not path:
        parts = {f"item {number} of ": item for number, item in enumerate(value)}
    else:
        return {path: _Field(value)}
    return {name: field for key, part in parts.items()
            for name, field in _fields_of(part, key + path, depth - 1).items()}


def _state_restorers(thing: Any, seen: dict[int, Any],
                     depth: int = 6) -> Iterator[Callable[[], object]]:
    """Finds the generators in `thing`, such as those of a wrapped data set or of a transform."""
    if id(thing) in seen or isinstance(thing, types.ModuleType | type | random.SystemRandom):
        return
    seen[id(thing)] = thing
    if isinstance(thing, torch.Generator | np.random.RandomState):
        yield functools.partial(thing.set_state, thing.get_state())  # type: ignore[arg-type]
    elif isinstance(thing, np.random.Generator):
        yield functools.partial(setattr, thing.bit_generator, "state", thing.bit_generator.state)
    elif isinstance(thing, random.Random):
        yield functools.partial(thing.setstate, thing.getstate())
    elif depth > 0:
        if isinstance(thing, types.FunctionType):
            thing = gc.get_referents(*thing.__closure__ or ())
        parts = thing if isinstance(thing, dict | list | tuple) else getattr(thing, "__dict__", ())
        if len(parts) <= 100:  # anything longer holds data
            for part in list(parts.values() if isinstance(parts, Mapping) else parts):
                yield from _state_restorers(part, seen, depth - 1)


def _load(dataset: Any, index: int) -> dict[str, _Field]:
    torch.default_generator.manual_seed(index)
    random.seed(index)
    np.random.seed(index % 2**32)
    load_many = getattr(dataset, "__getitems__", None)
    loaded = load_many([index]) if load_many else [dataset[index]]
    return _fields_of(loaded[0] if isinstance(loaded, list) and len(loaded) == 1 else loaded)


def fingerprints_of_sample(dataset: Any, num_workers: int = 0) -> list[Fingerprint]:
    if num_workers:  # a file that the data set opened here would be shared by all their processes
        with contextlib.closing(Prefetcher(lambda _: _fingerprints(dataset), 1)) as child:
            return child.get(0, [])
    with contextlib.ExitStack() as stack:
        stack.callback(random.setstate, random.getstate())
        stack.callback(np.random.set_state, np.random.get_state())
        seen: dict[int, Any] = {}
        for restore in _state_restorers([torch.default_generator, dataset], seen):
            stack.callback(restore)
        for variables in local_modules().values():
            for variable in list(variables.values()):
                for restore in _state_restorers(variable, seen, depth=0):
                    stack.callback(restore)
        return _fingerprints(dataset)


def _fingerprints(dataset: Any) -> list[Fingerprint]:
    indices = sorted(random.Random(0).sample(range(len(dataset)), min(_EXAMPLES, len(dataset))))
    loaded, random_fields = {}, set()
    for index in indices:
        # Training reports an example that cannot be loaded, if it ever needs it.
        with contextlib.suppress(Exception):
            first, second = _load(dataset, index), _load(dataset, index)
            random_fields |= {key for key in first if not first[key].matches(second[key])}
            loaded[index] = first
    return [Fingerprint("example", f"{key}example {index:,}", field.hash, field.values,
                        math.inf if key in random_fields else field.tolerance)
            for index, fields in loaded.items() for key, field in fields.items()]
