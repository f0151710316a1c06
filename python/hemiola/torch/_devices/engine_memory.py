"""Pins the engine's sums and results, so that a GPU reads and writes them without a copy.

Only the pages of tensors in use are pinned, because those of frozen parameters take no memory.
"""

import contextlib
import ctypes
import itertools
import mmap
import threading
import warnings
from collections.abc import Iterable, Iterator, Sequence

import numpy as np
import torch

_Pages = tuple[int, int]  # the first address and the end

_FEWEST_BYTES = 1 << 20  # see ExactSteps::pinnable_memory()
_FOR_ALL_DEVICES = 1  # cudaHostRegisterPortable
CLOSE_SECONDS = 5  # a device that hangs must not keep the process alive


def _merged(ranges: Iterable[_Pages]) -> set[_Pages]:
    merged: list[_Pages] = []
    for first, end in sorted(ranges):
        if merged and first <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(merged[-1][1], end)
        else:
            merged.append((first, end))
    return set(merged)


class EngineMemory:
    """Without CUDA nothing is pinned, which only makes the copies slower."""

    def __init__(self, sums: np.ndarray, results: np.ndarray, sizes: Sequence[int],
                 device: torch.device) -> None:
        self.sums = torch.from_numpy(sums)
        self.results = torch.from_numpy(results)
        self._starts = [0, *itertools.accumulate(sizes)]
        self._device = device
        self._can_pin = device.type == "cuda" and results.nbytes >= _FEWEST_BYTES
        self._pinned: set[_Pages] = set()
        self._lock = threading.Lock()

    @contextlib.contextmanager
    def pinned(self, array: torch.Tensor, tensors: Iterable[int]) -> Iterator[None]:
        """Surrounds copies with these tensors of `sums` or `results`, and the wait for them."""
        with self._lock:
            if self._can_pin:
                # A copy must lie within one registration.
                self._pin(_merged([*self._pinned, *(self._pages(array, n) for n in tensors)]))
            yield

    def close(self) -> None:
        if self._lock.acquire(timeout=CLOSE_SECONDS):
            self._can_pin = False
            self._pin(set())
            self._lock.release()

    def _pages(self, array: torch.Tensor, tensor: int) -> _Pages:
        first, end = (array.data_ptr() + array.nbytes // self._starts[-1] * start
                      for start in self._starts[tensor:tensor + 2])
        return first - first % mmap.PAGESIZE, end + -end % mmap.PAGESIZE

    def _pin(self, wanted: set[_Pages]) -> None:
        for first, _ in self._pinned - wanted:
            torch.cuda.cudart().cudaHostUnregister(first)
        self._pinned &= wanted
        for first, end in wanted - self._pinned:
            # The kernel would copy pinned pages for each worker of a data loader.
            ctypes.CDLL(None).madvise(ctypes.c_void_p(first), ctypes.c_size_t(end - first),
                                      mmap.MADV_DONTFORK)
            error = torch.cuda.cudart().cudaHostRegister(first, end - first, _FOR_ALL_DEVICES)
            if int(error):
                return self._give_up(torch.cuda.cudart().cudaGetErrorString(error))
            self._pinned.add((first, end))

    def _give_up(self, reason: str) -> None:
        self._can_pin = False
        self._pin(set())
        with contextlib.suppress(RuntimeError):  # the next kernel of this thread reports the error
            torch.ones(1, device=self._device)
        warnings.warn(f"gradients travel to and from the GPU more slowly, because CUDA cannot pin "
                      f"their memory: {reason}", stacklevel=1)
