"""Tells whether two processes have read the same examples in the same order.

Machines that round differently must agree, so floats are not hashed. They go into a complex sum
that is rotated before each term, which makes it depend on their order, and is compared loosely.
"""

import cmath
import dataclasses
import math
import zlib
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
import torch

_ROTATION = cmath.exp(1j)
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
            self.add(str(value).encode(errors="replace"))
        elif isinstance(value, Mapping):
            self.add([value[key] for key in sorted(value, key=str)])
        elif isinstance(value, list | tuple):
            if set(map(type, value)) == {int}:  # much faster for lists of tokens
                self._add_array(np.array(value))
            else:
                for item in value:
                    self.add(item)
        elif isinstance(value, float):
            self._add_term(-2 if math.isnan(value) else math.atan(value))
        elif hasattr(type(value), "__array_interface__"):
            self._add_array(np.asarray(value))
        elif dataclasses.is_dataclass(value):
            self.add([getattr(value, field.name) for field in dataclasses.fields(value)])

    def numbers(self) -> list[float]:
        return [self.hash, self._terms, self._sum.real, self._sum.imag]

    def _add_term(self, term: float) -> None:
        self._sum = self._sum * _ROTATION + term
        self._terms += 1

    def _add_array(self, array: np.ndarray) -> None:
        if array.dtype.kind == "O":
            for item in array.flat:
                self.add(item)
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
