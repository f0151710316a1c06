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
_FEWEST_EXAMPLES, _ENOUGH_VALUES = 16, 1 << 21  # large examples are slow to load
_MOST_FIELDS = 100  # a longer mapping holds data, such as sparse features
_SAMPLED_VALUES = 4096  # of an array
# Relative. Decoders and resizing may be one level of 255 apart, which matters only in large arrays.
_TOLERANCE, _TOLERANCE_OF_IMAGES, _SMALLEST_IMAGE = 1e-3, 3e-2, 256


@functools.cache
def _signs() -> np.ndarray:
    return np.random.RandomState(0).choice([-1.0, 1.0], _SAMPLED_VALUES)


class _WithoutFolders(RunningFingerprint):
    def _add_texts(self, texts: list[str]) -> None:
        super()._add_texts([os.path.basename(text) if text[:1] == "/" else text for text in texts])

    def _add_float(self, value: float) -> None:
        self._add_floats(np.array([value]))


class _AllBits(_WithoutFolders):
    def _add_floats(self, values: np.ndarray) -> None:
        self._add_array(values)

    def _add_array(self, array: np.ndarray) -> None:
        super()._add_array(np.frombuffer(array.tobytes(), np.uint8) if array.dtype.kind in "fc"
                           else array)


def hash_of_batch(batch: Any) -> int:
    bits = _AllBits()
    with contextlib.suppress(TypeError, RuntimeError):  # a tensor that NumPy cannot represent
        bits.add(batch)
    return bits.hash


class _Field(_WithoutFolders):
    """Hashes what is exact, and reduces the rest to its norm and a random projection."""

    def __init__(self, value: Any) -> None:
        super().__init__()
        self.size = 0  # numbers and bytes
        self._inexact = [np.zeros(0)]
        self.add(value)
        values = np.concatenate(self._inexact)
        self._inexact.clear()
        np.arcsinh(np.nan_to_num(values, copy=False, nan=-1), out=values)
        norm = float(np.sqrt(np.square(values).sum()))
        self.values = [norm, float((values * np.resize(_signs(), len(values))).sum())]
        self.tolerance = 1e-5 + norm * (_TOLERANCE if len(values) < _SMALLEST_IMAGE
                                        else _TOLERANCE_OF_IMAGES)

    def add(self, value: Any) -> None:
        self.size += len(value) if isinstance(value, bytes) else 0
        super().add(value)

    def matches(self, other: _Field) -> bool:
        return self.hash == other.hash and math.dist(self.values, other.values) <= (
            self.tolerance / 100)

    def _add_floats(self, values: np.ndarray) -> None:
        self.size += len(values)
        self._inexact.append(values)

    def _add_array(self, array: np.ndarray) -> None:
        if array.dtype.kind not in "fc" and (array.dtype != np.uint8 or array.ndim < 2):
            return super()._add_array(array)
        self.size += array.size
        sample = array.real.flat[::1 + array.size // _SAMPLED_VALUES]
        self._inexact.append(sample.astype(np.float64))


def _fields_of(value: Any, path: str = "", depth: int = 2) -> dict[str, _Field]:
    if depth and isinstance(value, Mapping) and len(value) <= _MOST_FIELDS:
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
        if len(parts) > 100:  # it holds data
            return
        parts = list(parts.values() if isinstance(parts, Mapping) else parts)
        if not set(map(type, parts)) <= {float, int, bool, str}:
            for part in parts:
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
        with contextlib.closing(Prefetcher(lambda: _fingerprints(dataset), 1)) as child:
            return child.get((), [])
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
    indices = random.Random(0).sample(range(len(dataset)), min(_EXAMPLES, len(dataset)))
    loaded: dict[int, dict[str, _Field]] = {}
    random_fields: set[str] = set()
    size = 0
    unread = set(indices)
    for index in indices:
        if len(loaded) >= _FEWEST_EXAMPLES and size >= _ENOUGH_VALUES:
            break
        unread.remove(index)
        # Training reports an example that cannot be loaded, if it ever needs it.
        with contextlib.suppress(Exception):
            first = _load(dataset, index)
            if type(dataset) not in (list, tuple) and first.keys() - random_fields:
                second = _load(dataset, index)
                random_fields |= {key for key in first if not first[key].matches(second[key])}
            loaded[index] = first
            size += sum(field.size for field in first.values())
    # Those that were not read match anything. They keep a later loader's names in their order.
    keys = {key for fields in loaded.values() for key in fields}
    return [Fingerprint("example", "the number of examples", len(dataset)),
            *(Fingerprint("example", f"{key}example {index:,}", field.hash, field.values,
                          math.inf if key in random_fields else field.tolerance)
              for index in sorted(loaded) for key, field in loaded[index].items()),
            *(Fingerprint("example", f"{key}example {index:,}", 0, (), math.inf)
              for index in sorted(unread) for key in sorted(keys))]
