"""Makes random numbers independent of the node that draws them.

A node may skip any micro-batch or step, so no generator can carry its state across them. Each part
of the program reseeds the global generators from a key: a hash of the seed and the part's position.
"""

import hashlib
import random
import struct
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress

import numpy as np
import torch

# The last seed that the script may not have chosen: PyTorch's own, or one of seed_generators().
_foreign_seed = torch.initial_seed()
_seed_of_script = 1


def seed_of_script() -> int:
    """What the script has last passed to torch.manual_seed() before a join(), or else 1."""
    global _seed_of_script
    seed = torch.initial_seed()
    # It may have done so before this module was imported. Random seeds have about 64 bits.
    if seed != _foreign_seed or seed < 2**32:
        _seed_of_script = seed
    return _seed_of_script


def derive_key(*position: int | str | bytes | range) -> bytes:
    """Returns the key for a position such as (key of the pass, "compute", step, micro-batch)."""
    return hashlib.blake2b(repr(position).encode(), digest_size=20).digest()


def seed_generators(key: bytes) -> None:
    """Seeds the global generators, each differently, because they use the same algorithm."""
    global _foreign_seed
    for_torch, for_random, for_numpy = struct.unpack("<QQI", key)
    _foreign_seed = for_torch
    # torch.manual_seed() would also record a stack trace for each unused type of device.
    torch.default_generator.manual_seed(for_torch)
    random.seed(for_random)
    np.random.seed(for_numpy)
    _seed_accelerator(for_torch)


def _seed_accelerator(seed: int) -> None:
    if (kind := torch.accelerator.current_accelerator()) is None:
        return
    backend = torch.get_device_module(kind)
    is_in_use = getattr(backend, "is_initialized", backend.is_available)
    # A loader's forked process must not touch the device.
    if is_in_use() and not (hasattr(backend, "_is_in_bad_fork") and backend._is_in_bad_fork()):
        (getattr(backend, "manual_seed_all", None) or backend.manual_seed)(seed)


def permutation(key: bytes, count: int) -> np.ndarray:
    """Shuffles 0 to count - 1. Unlike Generator, RandomState is the same in all NumPy versions."""
    return np.random.RandomState(np.frombuffer(key, "<u4")).permutation(count)


class SharedRandomState:
    """Keeps the random state equal on all nodes in the code that all of them run."""

    def __init__(self, seed: int) -> None:
        self.move_to(derive_key(seed))

    def move_to(self, key: bytes) -> None:
        self._key = key
        seed_generators(key)

    def restore(self) -> None:
        """Returns to the state after the last move, whatever this node has drawn since."""
        seed_generators(self._key)

    def advance(self) -> None:
        """Makes the state equal again after code that only some nodes have run."""
        self.move_to(derive_key(self._key, "next"))

    @contextmanager
    def undoing_draws(self, devices: Iterable[torch.device]) -> Iterator[None]:
        """Afterwards the generators continue as if the body had not run."""
        stack = ExitStack()
        stack.callback(random.setstate, random.getstate())
        stack.callback(np.random.set_state, np.random.get_state())
        stack.callback(torch.set_rng_state, torch.get_rng_state())
        for device in devices:
            backend = torch.get_device_module(device)
            stack.callback(backend.set_rng_state, backend.get_rng_state(device), device)
        stack.callback(self.restore)  # for the other devices, so it runs first
        try:
            yield
        finally:
            with suppress(torch.AcceleratorError):  # as in seed_iterations()
                stack.close()

    def seed_iterations[T](self, loop: Generator[T],
                           number_of: Callable[[T], int]) -> Generator[T]:
        """Seeds each iteration and the code after the loop, whichever iterations run here."""
        outer = self._key
        try:
            with closing(loop):
                for item in loop:
                    self.move_to(derive_key(outer, number_of(item)))
                    yield item
        finally:
            # A device's error may be what ends the loop. It lasts, so any later use raises it too.
            with suppress(torch.AcceleratorError):
                self.move_to(derive_key(outer, "end"))
