"""Converts arguments to integers, or to contiguous int64 or float32 arrays without needless copies.

A conversion must keep the meaning. Float ids are rejected, as they may have lost their low bits.
"""

import numbers
import operator
from typing import Any

import numpy as np

from .. import _core
from .._core import Error

INT64, UINT64, FLOAT32 = np.dtype(np.int64), np.dtype(np.uint64), np.dtype(np.float32)


def whole_number(value: int, what: str, least: int = 0, most: int = 2**63 - 1) -> int:
    """Checks an argument for the engine, whose own conversion would give no useful message."""
    if not hasattr(value, "__index__") or operator.index(value) < least:
        raise Error(f"{what} must be a whole number of at least {least}, not {value!r}")
    if operator.index(value) > most:
        raise Error(f"{what} must be at most {most}, not {value!r}")
    return operator.index(value)


def _contiguous(array: np.ndarray, dtype: np.dtype) -> np.ndarray:
    """Returns a view with exactly this dtype object, which the bindings compare by identity."""
    return np.require(array, dtype, ("C", "A")).view(dtype)


def _has_missing_entries(value: Any) -> bool:
    """Whether a masked array or an Arrow array has gaps, which NumPy may fill with any value."""
    if isinstance(value, np.ma.MaskedArray):
        return bool(np.ma.is_masked(value))
    null_count = getattr(value, "null_count", 0)
    return isinstance(null_count, int) and null_count > 0


def as_array(value: Any, what: str) -> np.ndarray:
    """Returns a view if possible. __array__ is preferred to DLPack, as it supports more types."""
    if type(value) is np.ndarray:
        return value
    if _has_missing_entries(value):
        raise Error(f"{what} have null or masked entries; drop or fill them first")
    if str(getattr(value, "dtype", "")) == "torch.bfloat16":  # NumPy has no such type
        value = value.float()
    try:
        if hasattr(value, "__dlpack__") and not hasattr(value, "__array__"):
            return np.from_dlpack(value)
        return np.asarray(value)
    except (BufferError, RuntimeError, TypeError, ValueError) as error:
        raise Error(f"{what} cannot be read as an array in the CPU's memory: {error}") from None


def as_floats(values: Any, what: str) -> np.ndarray:
    """Real numbers as a contiguous array of float32. Those that are too large become infinite."""
    array = as_array(values, what)
    if array.dtype.kind not in "fiu":
        raise Error(f"{what} must be real numbers, but have the dtype {array.dtype}")
    with np.errstate(over="ignore"):
        return _contiguous(array, FLOAT32)


def as_ids(ids: Any, what: str, allows_strings: bool = True) -> np.ndarray:
    # From a list NumPy would make strings of [1, "a"], and floats of [-1, 2**63].
    is_builtin = isinstance(ids, (list, tuple, str, bytes))
    array = _as_objects(ids, what) if is_builtin else as_array(ids, what)
    if array.dtype == UINT64:
        array = array.view(INT64)
    if array.dtype.kind in "iu":
        return _contiguous(array, INT64)
    if array.size == 0:
        return np.empty(array.shape, INT64)
    if array.dtype.kind not in "OSUT":
        raise Error(f"{what} must be integers or strings, but have the dtype {array.dtype}")
    return _ids_of_objects(array.ravel().tolist(), what, allows_strings).reshape(array.shape)


def _as_objects(ids: Any, what: str) -> np.ndarray:
    try:
        return np.array(ids, dtype=object)
    except (RuntimeError, TypeError, ValueError) as error:
        raise Error(f"{what} do not form an array: {error}") from None


def _ids_of_objects(objects: list, what: str, allows_strings: bool) -> np.ndarray:
    types = set(map(type, objects))
    if all(issubclass(kind, numbers.Integral) and kind is not bool for kind in types):
        integers = list(map(int, objects))
        for extreme in (min(integers), max(integers)):
            if not -2**63 <= extreme < 2**64:
                raise Error(f"{what} must fit into 64 bits, but {extreme} does not")
        return np.array([integer % 2**64 for integer in integers], UINT64).view(INT64)
    if not all(issubclass(kind, (str, bytes)) for kind in types):
        names = " and ".join(sorted(kind.__name__ for kind in types))
        raise Error(f"{what} must be all integers or all strings, not {names}")
    if not allows_strings:
        raise Error(f"{what} must be row numbers, because the table has `rows`; declare it without "
                    "them to use strings")
    hashes = np.empty(len(objects), INT64)
    try:
        _core.hash_strings(objects, hashes)
    except UnicodeEncodeError as error:
        raise Error(f"{what} must be valid Unicode, but {error.object!r} is not") from None
    return hashes


def hash_ids(ids: Any) -> np.ndarray:
    """The 64-bit ids under which tables store these strings, as an array of int64.

    The id of a string is XXH3_64bits() of its UTF-8 bytes, with the seed 0. It is the same on every
    machine and in every version. Integers are ids already, and keep their 64 bits.
    """
    return as_ids(ids, "the ids")
