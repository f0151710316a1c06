"""Makes random numbers independent of the node that draws them.

Any node may compute any micro-batch, and a node that joins skips the steps before it. No random
generator can therefore carry its state from one part of the program to the next. Instead, each part
has a key, which is a hash of the run's seed and of the part's position, and the global generators
of PyTorch, NumPy and `random` are seeded from that key when the part begins.
"""

import hashlib
import random
import struct
from collections.abc import Callable, Generator
from contextlib import closing
from typing import TypeVar

import numpy as np
import torch

T = TypeVar("T")


def derive_key(*position: int | str | bytes | range) -> bytes:
    """Returns the key for a position such as (key of the pass, "compute", step, micro-batch)."""
    return hashlib.blake2b(repr(position).encode(), digest_size=20).digest()


def seed_generators(key: bytes) -> None:
    """Seeds the global generators, each differently, because they use the same algorithm."""
    for_torch, for_random, for_numpy = struct.unpack("<QQI", key)
    # torch.manual_seed() would also record a stack trace for each unused type of device.
    torch.default_generator.manual_seed(for_torch)
    if torch.cuda.is_initialized():
        torch.cuda.manual_seed_all(for_torch)
    random.seed(for_random)
    np.random.seed(for_numpy)


def permutation(key: bytes, count: int) -> np.ndarray:
    """Shuffles 0 to count - 1. Unlike Generator, RandomState is the same in all NumPy versions."""
    return np.random.RandomState(np.frombuffer(key, "<u4")).permutation(count)


class SharedRandomState:
    """Keeps the random state equal on all nodes in the code that all of them run."""

    def __init__(self, seed: int) -> None:
        self.move_to(derive_key(seed))

    def move_to(self, key: bytes) -> None:
        """Seeds the generators for the part of the program that has this key."""
        self._key = key
        seed_generators(key)

    def advance(self) -> None:
        """Makes the state equal again after code that only some nodes have run."""
        self.move_to(derive_key(self._key, "next"))

    def seed_iterations(self, loop: Generator[T, None, None],
                        number_of: Callable[[T], int]) -> Generator[T, None, None]:
        """Yields from a loop, and seeds the generators for each iteration and after the loop.

        This process may see only some iterations. The random state does not depend on which ones.
        """
        outer = self._key
        try:
            with closing(loop):
                for item in loop:
                    self.move_to(derive_key(outer, number_of(item)))
                    yield item
        finally:
            self.move_to(derive_key(outer, "end"))
