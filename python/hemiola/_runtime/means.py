"""Means of numbers and of dicts for Run.mean(), and sums of dicts for Run.sum().

The engine only adds up vectors of floats. A worker that has had no batch, or that skips a mean
which the job has completed, gets nothing but those sums, and must still return a dict with the
right keys. So each value carries its keys with it, as whole numbers whose sums are exact:

    1, weight, bytes of the keys, their checksum, the keys as JSON..., weight * values...

Dividing by the first sum, which counts the values, gives the keys back.
"""

import json
import math
import reprlib
import zlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from .._core import Error

BYTES_PER_TERM = 3  # sums of up to 2**29 such terms are exact
HEADER_TERMS = 4
FIRST_BLOCK_SUM = 1  # progress events show sum 0 of a loop over blocks as the training loss
MAX_TERMS = 1024 - FIRST_BLOCK_SUM  # a loop over blocks has 1024 sums
UNEQUAL_KEYS = "the values given to mean() must all be numbers, or all dicts with the same keys"


def number(value: Any) -> float:
    try:
        return float(value.item() if hasattr(value, "item") else value)
    except (TypeError, ValueError, RuntimeError):
        shape = f" of shape {tuple(value.shape)}" if hasattr(value, "shape") else ""
        raise Error(f"one number is needed here, not a {type(value).__name__}{shape}") from None


def checksum(text: bytes) -> int:
    return zlib.crc32(text) % 256**BYTES_PER_TERM


def terms(value: Any, weight: float) -> list[float]:
    if isinstance(value, Mapping) and not all(isinstance(key, str) for key in value):
        raise Error(f"the keys of a dict given to mean() must be strings, not {list(value)}")
    keys = sorted(value) if isinstance(value, Mapping) else None
    numbers = [value] if keys is None else [value[key] for key in keys]
    text = json.dumps(keys, separators=(",", ":")).encode()
    packed = [int.from_bytes(text[at:at + BYTES_PER_TERM], "little")
              for at in range(0, len(text), BYTES_PER_TERM)]
    if HEADER_TERMS + len(packed) + len(numbers) > MAX_TERMS:
        raise Error(f"a dict with {len(numbers)} keys of {len(text)} characters in all is too "
                    "large for mean(); use fewer or shorter keys")
    return [1, weight, len(text), checksum(text), *packed, *(weight * number(n) for n in numbers)]


def mean_of(sums: Sequence[float]) -> float | dict[str, float]:
    if not sums or sums[0] == 0:
        return math.nan
    count, weight = sums[:2]
    size = int(sums[2] / count)
    end_of_keys = HEADER_TERMS + math.ceil(size / BYTES_PER_TERM)
    packed = [term / count for term in sums[HEADER_TERMS:end_of_keys]]
    if not all(0 <= term < 256**BYTES_PER_TERM for term in packed):
        raise Error(UNEQUAL_KEYS)
    text = b"".join(int(term).to_bytes(BYTES_PER_TERM, "little") for term in packed)[:size]
    if checksum(text) * count != sums[3]:
        raise Error(UNEQUAL_KEYS)
    keys, means = json.loads(text), [total / weight for total in sums[end_of_keys:]]
    return means[0] if keys is None else dict(zip(keys, means))


def are_all_equal(count: float, total: float, squares: float) -> bool:
    """Whether `count` whole numbers are equal, given their sum and the sum of their squares."""
    return int(count) * int(squares) == int(total)**2


def sum_of_dicts(own: Mapping[Any, Any],
                 sum_over_workers: Callable[[list[float]], list[float]]) -> dict[Any, float]:
    """Adds up the workers' dicts. Raises Error in all workers unless they have the same keys."""
    keys = sorted(own)
    # With 20 bits, the sum of the hashes' squares is exact for up to 8,192 workers.
    key_hash = checksum(json.dumps([str(key) for key in keys]).encode()) % 2**20
    workers, hashes, squares, *sums = sum_over_workers(
        [1, key_hash, key_hash**2, *(number(own[key]) for key in keys)])
    # The second condition is for a sum from a snapshot, which lacks this worker's hash.
    if not are_all_equal(workers, hashes, squares) or hashes != workers * key_hash:
        raise Error("the dicts given to sum() must have the same keys in all workers, but not all "
                    f"have this worker's {reprlib.repr(keys)}; give missing keys the value 0")
    return dict(zip(keys, sums))


class Sums:
    """This worker's values for a mean over the workers, each with the weight 1."""

    def __init__(self) -> None:
        self.terms: list[float] = []

    def add(self, value: Any) -> None:
        new = terms(value, 1)
        if self.terms and len(new) != len(self.terms):
            raise Error(UNEQUAL_KEYS)
        self.terms = [a + b for a, b in zip(self.terms, new)] if self.terms else new

    def mean_over_workers(self, sum_over_workers: Callable[[list[float]], list[float]]) -> Any:
        """Returns NaN if no worker has a value."""
        # A worker without values first learns from the others how many terms there are.
        size = len(self.terms)
        workers, sizes, squares = sum_over_workers([min(size, 1), size, size**2])
        if not are_all_equal(workers, sizes, squares):
            raise Error(UNEQUAL_KEYS)
        if workers == 0:
            return math.nan
        agreed = int(sizes / workers)
        return mean_of(sum_over_workers(self.terms if size == agreed else [0] * agreed))
