"""Tells whether two processes have read the same examples in the same order.

Machines that round differently must agree, so floats are not hashed. They go into a complex sum
that is rotated before each term, which makes it depend on their order, and is compared loosely.
"""

import cmath
import contextlib
import dataclasses
import itertools
import math
import zlib
from array import array as packed
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import numpy as np
import torch

_ROTATION = cmath.exp(1j)
_ROTATIONS = np.exp(1j * np.arange(4096)[::-1])
_FEWEST_AT_ONCE = 8  # for shorter lists NumPy is slower
_TOLERANCE = 1e-5  # for one term, whose magnitude is at most 2
_SAMPLED_FLOATS = 1024  # of an array


class RunningFingerprint:
    def __init__(self) -> None:
        self.hash = 0
        self._sum = 0j
        self._terms = 0

    def add(self, value: Any) -> None:
        """An object that is neither a container, an array, a number nor a text is ignored."""
        if isinstance(value, torch.Tensor):
            tensor = value.detach().to_dense().cpu()
            self._add_array((tensor.float() if tensor.is_floating_point() else tensor).numpy())
        elif isinstance(value, bytes):
            self.hash = zlib.crc32(b",", zlib.crc32(value, self.hash))
        elif isinstance(value, str | int):
            self._add_texts([str(value)])
        elif isinstance(value, Mapping):
            self.add([value[key] for key in sorted(value, key=str)])
        elif isinstance(value, list | tuple):
            self._add_list(value, set(map(type, value)))
        elif isinstance(value, float):
            self._add_float(value)
        elif hasattr(type(value), "__array_interface__"):
            self._add_array(np.asarray(value))
        elif dataclasses.is_dataclass(value):
            self.add([getattr(value, field.name) for field in dataclasses.fields(value)])

    def numbers(self) -> list[float]:
        return [self.hash, self._terms, self._sum.real, self._sum.imag]

    def _add_list(self, items: Sequence[Any], kinds: set[type]) -> None:
        """Avoids a call for each number. Only a list of ints differs from its items in a row."""
        if kinds == {int}:
            self._add_array(np.array(items))
        elif len(items) > 1 and kinds <= {list, tuple}:
            self._add_rows(items)
        elif len(items) < _FEWEST_AT_ONCE:
            self._add_each(items)
        elif all(issubclass(kind, float | np.floating) for kind in kinds):
            self._add_floats(np.fromiter(items, np.float64, len(items)))
        elif kinds <= {float, int, bool, str, type(None)}:
            self._add_floats(np.array([item for item in items if type(item) is float]))
            self._add_texts([str(item) for item in items if isinstance(item, str | int)])
        elif all(issubclass(kind, np.integer | np.bool_) for kind in kinds):
            self.add(b",".join([item.tobytes() for item in items]))
        else:
            self._add_each(items)

    def _add_rows(self, rows: Sequence[Sequence[Any]]) -> None:
        items = list(itertools.chain.from_iterable(rows))
        kinds = set(map(type, items))
        if int not in kinds:
            return self._add_list(items, kinds)
        if kinds == {int}:
            with contextlib.suppress(OverflowError):
                return self.add(b",".join([packed("q", row).tobytes() for row in rows if row]))
        if {int} in [set(map(type, row)) for row in rows]:
            return self._add_each(rows)
        self._add_list(items, kinds)

    def _add_each(self, items: Iterable[Any]) -> None:
        for item in items:
            self.add(item)

    def _add_texts(self, texts: list[str]) -> None:
        if texts:
            self.add(",".join(texts).encode(errors="replace"))

    def _add_float(self, value: float) -> None:
        self._add_term(-2 if math.isnan(value) else math.atan(value))

    def _add_floats(self, values: np.ndarray) -> None:
        """As _add_float() for each of them."""
        for first in range(0, len(values), len(_ROTATIONS)):
            terms = np.fmax(np.arctan(values[first:first + len(_ROTATIONS)]), -2)
            self._sum *= cmath.exp(1j * len(terms))
            self._sum += complex((terms * _ROTATIONS[-len(terms):]).sum())
        self._terms += len(values)

    def _add_term(self, term: float) -> None:
        self._sum = self._sum * _ROTATION + term
        self._terms += 1

    def _add_array(self, array: np.ndarray) -> None:
        if array.dtype.kind == "O":
            self._add_each(array.flat)
        elif array.dtype.kind in "fc" and array.size:
            sample = array.real.flat[::1 + array.size // _SAMPLED_FLOATS]
            bounded = np.fmax(np.arctan(sample, dtype=np.float64), -2)  # NaN becomes -2
            self._add_term(float(bounded.sum()) / len(sample))
        else:
            self.add(array.tobytes())


def tolerance_of(numbers: Sequence[float]) -> float:
    return _TOLERANCE * math.sqrt(numbers[1])


def fingerprints_match(a: Sequence[float], b: Sequence[float]) -> bool:
    """Compares two results of RunningFingerprint.numbers()."""
    return a[:2] == b[:2] and math.dist(a[2:], b[2:]) <= tolerance_of(a)
