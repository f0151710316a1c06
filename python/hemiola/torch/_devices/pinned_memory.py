"""Pins the engine's memory, so that a GPU reads and writes it without a copy on the host."""

import bisect
import contextlib
import ctypes
import itertools
import mmap
import threading
import warnings
from collections.abc import Iterable

import numpy as np
import torch

_Pages = tuple[int, int]  # the first address and the end

_FOR_ALL_DEVICES, _READ_ONLY = 1, 8  # cudaHostRegisterPortable and cudaHostRegisterReadOnly


def _pages_of(vectors: Iterable[torch.Tensor]) -> list[_Pages]:
    pages: list[_Pages] = []
    for first, size in sorted((vector.data_ptr(), vector.nbytes) for vector in vectors):
        first, end = first - first % mmap.PAGESIZE, first + size + -(first + size) % mmap.PAGESIZE
        if pages and first <= pages[-1][1]:
            pages[-1] = pages[-1][0], max(pages[-1][1], end)
        else:
            pages.append((first, end))
    return pages


class PinnedMemory:
    """Memory of the engine, which `owner` keeps in place. Any thread may use it.

    Pages are pinned when they are first needed, because those of frozen parameters take no memory.
    Without a `device`, or without CUDA, none are, which only makes the copies slower.
    """

    def __init__(self, owner: np.ndarray, device: torch.device | None, is_read_only: bool) -> None:
        self.owner = owner
        self.device = device if device and device.type == "cuda" else None
        self._flags = _FOR_ALL_DEVICES | _READ_ONLY * is_read_only
        self._pinned: list[_Pages] = []
        self._edges: list[int] = []  # of those pages, in order
        self._lock = threading.Lock()

    def pin(self, vectors: Iterable[torch.Tensor]) -> None:
        with self._lock:
            for first, end in _pages_of(vectors):
                for pages in itertools.pairwise([first, *self._edges_within(first, end), end]):
                    if self.device and not self._is_pinned(pages[0]):
                        self._register(*pages)

    def copy(self, target: torch.Tensor, source: torch.Tensor) -> None:
        """Begins a copy between a vector in this memory and one on a device."""
        host = target if target.is_cpu else source
        first = host.data_ptr()
        # CUDA refuses a copy that does not lie within one registration.
        if cuts := [(edge - first) // host.element_size()
                    for edge in self._edges_within(first, first + host.nbytes)]:
            for to, part in zip(target.tensor_split(cuts), source.tensor_split(cuts)):
                to.copy_(part, non_blocking=True)
        else:
            target.copy_(source, non_blocking=True)

    def close(self) -> None:
        with self._lock:
            self.device = None
            while self._pinned:
                torch.cuda.cudart().cudaHostUnregister(self._pinned.pop()[0])

    def _edges_within(self, first: int, end: int) -> list[int]:
        edges = self._edges
        return edges[bisect.bisect_right(edges, first):bisect.bisect_left(edges, end)]

    def _is_pinned(self, address: int) -> bool:
        after = bisect.bisect_right(self._pinned, address, key=lambda pages: pages[0])
        return after > 0 and address < self._pinned[after - 1][1]

    def _register(self, first: int, end: int) -> None:
        # The kernel would copy pinned pages for each worker of a data loader.
        ctypes.CDLL(None).madvise(ctypes.c_void_p(first), ctypes.c_size_t(end - first),
                                  mmap.MADV_DONTFORK)
        error = torch.cuda.cudart().cudaHostRegister(first, end - first, self._flags)
        if not int(error):
            bisect.insort(self._pinned, (first, end))
            self._edges = sorted({*self._edges, first, end})
            return
        with contextlib.suppress(RuntimeError):  # the next kernel of this thread reports the error
            torch.ones(1, device=self.device)
        self.device = None
        reason = torch.cuda.cudart().cudaGetErrorString(error)
        warnings.warn("values travel to and from the GPU more slowly, because CUDA cannot pin "
                      f"their memory: {reason}", stacklevel=1)
