"""A node's sum of micro-batches on its device, with the bits of the kernels in hemiola/steps.

The tensors are packed into buckets, which bounds the temporary memory and makes the number of
kernels independent of the number of tensors. A tensor gets memory when it is first used, so frozen
parameters and constant buffers take none.
"""

import itertools
import math
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
import torch

from ..._core import dither
from ..._runtime.exact_steps import Grids
from .transfers import copy_all, upload

_BUCKET = 1 << 22  # values; a power of two, to which PyTorch rounds up the size of pinned memory
BLOCK = 64  # DeviceSum::kBlockValues
_TEMPORARY_BYTES = 16  # for each value of one bucket
_DOWNLOAD_STAGES = 4  # each costs a wait, and is passed on while the next one arrives


class _Piece(NamedTuple):
    tensor: int
    values: slice


class _Bucket(NamedTuple):
    pieces: list[_Piece]
    sizes: list[int]  # of the pieces
    sums: torch.Tensor


def _pack(sizes: Mapping[int, int], capacity: int) -> list[list[_Piece]]:
    buckets: list[list[_Piece]] = []
    room = 0
    for tensor, size in sizes.items():
        first = 0
        while first < size:
            if room == 0:
                buckets.append([])
                room = capacity
            count = min(room, size - first)
            buckets[-1].append(_Piece(tensor, slice(first, first + count)))
            first, room = first + count, room - count
    return buckets


class DeviceSum:
    """Follows include/hemiola/device_sum.h. Only download() waits; any thread may call it."""

    def __init__(self, sizes: Sequence[int], device: torch.device, dtype: torch.dtype) -> None:
        self.device = device
        self._sizes = sizes
        self._dtype = dtype
        self._starts = [0, *itertools.accumulate(sizes)]
        self._placed: set[int] = set()
        self._buckets: list[_Bucket] = []
        self._scales: dict[int, float] = {}  # of the tensors that have a sum
        self._added = torch.accelerator.current_stream(device).record_event()
        self._dither: torch.Tensor | None = None  # repeated, so that any piece is a slice of it

    def require_room(self, tensors: Sequence[torch.Tensor | None], spare_per_value: int) -> None:
        """Raises OutOfMemoryError if reserve() would leave too few bytes, where that is known."""
        total = sum(self._unplaced(tensors).values())
        memory_info = getattr(torch.get_device_module(self.device), "mem_get_info", None)
        needed = (total * (self._dtype.itemsize + spare_per_value)
                  + min(total, _BUCKET) * _TEMPORARY_BYTES)
        # Memory that PyTorch has cached is not free: the next micro-batch needs it again.
        if total and memory_info and needed > (free := memory_info(self.device)[0]):
            raise torch.OutOfMemoryError(f"it needs {needed / 1e6:.0f} MB of memory, and has "
                                         f"{free / 1e6:.0f} MB free")

    def reserve(self, tensors: Sequence[torch.Tensor | None]) -> None:
        """Must precede add()."""
        sizes = self._unplaced(tensors)
        for pieces in _pack(sizes, _BUCKET):
            counts = [values.stop - values.start for _, values in pieces]
            sums = torch.zeros(sum(counts), dtype=self._dtype, device=self.device)
            self._buckets.append(_Bucket(pieces, counts, sums))
        self._placed |= sizes.keys()

    def add(self, tensors: Sequence[torch.Tensor | None], weights: Sequence[float],
            scales: Sequence[float], grids: Grids, is_first: bool) -> None:
        stream = self._stream_after_additions()
        if is_first:
            for bucket in self._buckets_of(self._scales):
                bucket.sums.zero_()
            self._scales = {}
        flat = {number: tensor.reshape(-1) for number, tensor in enumerate(tensors)
                if tensor is not None and weights[number]}
        for pieces, sizes, sums in self._buckets_of(flat):
            terms = torch.empty_like(sums, dtype=torch.float32)
            used = [piece for piece in pieces if piece.tensor in flat]
            views = [view for view, piece in zip(terms.split(sizes), pieces)
                     if piece.tensor in flat]
            if len(used) < len(pieces):
                terms.zero_()
            copy_all(views, [flat[number][values] for number, values in used])
            # The product of a weight and a scale could overflow.
            torch._foreach_mul_(views, [weights[number] for number, _ in used])
            torch._foreach_mul_(views, [scales[number] for number, _ in used])
            if any(number in grids for number, _ in used):
                self._round(terms, pieces, sizes, grids)
            sums.add_(terms.to(self._dtype))
        self._scales |= {number: scales[number] for number in flat
                         if not math.isnan(self._scales.get(number, 0))}
        self._added = stream.record_event()

    def results(self, divisors: Sequence[float]) -> dict[int, torch.Tensor]:
        """The results of a step whose micro-batches are all in this sum, by used tensor."""
        self._stream_after_additions()
        results = {number: torch.empty(self._sizes[number], dtype=torch.float32, device=self.device)
                   for number in self._scales}
        for pieces, sizes, sums in self._buckets_of(results):
            used = [piece for piece in pieces if piece.tensor in results]
            views = [view for view, piece in zip(sums.double().split(sizes), pieces)
                     if piece.tensor in results]
            torch._foreach_mul_(views, [1 / self._scales[number] / divisors[number]
                                        for number, _ in used])
            copy_all([results[number][values] for number, values in used], views)
        return results

    def download(self) -> Iterator[tuple[int, np.ndarray]]:
        """Yields the sums in pieces, each with its offset in bytes in the engine's layout."""
        stream = self._stream_after_additions()
        buckets = self._buckets_of(self._scales)
        stages = []
        for stage in range(min(_DOWNLOAD_STAGES, len(buckets))):
            copies = [bucket._replace(sums=bucket.sums.to("cpu", non_blocking=True))
                      for bucket in buckets[stage::_DOWNLOAD_STAGES]]
            stages.append((copies, stream.record_event()))
        for copies, arrived in stages:
            arrived.synchronize()
            for pieces, sizes, sums in copies:
                for (number, values), part in zip(pieces, sums.split(sizes)):
                    yield (self._starts[number] + values.start) * sums.itemsize, part.numpy()

    def _round(self, terms: torch.Tensor, pieces: list[_Piece], sizes: list[int],
               grids: Grids) -> None:
        """Rounds those pieces of a bucket that are compressed to their grids."""
        if self._dither is None:
            table = np.frombuffer(dither(), np.float32)
            longest = len(table) + min(max(self._sizes), _BUCKET)
            self._dither = upload(torch.from_numpy(np.resize(table, longest)), self.device)
        period = len(self._dither) - min(max(self._sizes), _BUCKET)
        scales, counts, views, dithers = [], [], [], []
        for (number, values), view in zip(pieces, terms.split(sizes)):
            if number not in grids:
                scales.append(np.ones(1, np.float32))
                counts.append(np.array([len(view)]))
                continue
            block_scales, phase = grids[number]
            first, end = values.start // BLOCK, -(-values.stop // BLOCK)
            scales.append(np.frombuffer(block_scales, np.float32)[first:end])
            edges = (np.arange(first, end + 1) * BLOCK).clip(values.start, values.stop)
            counts.append(np.diff(edges))
            views.append(view)
            dithers.append(self._dither.narrow(0, (phase + values.start) % period, len(view)))
        factors, repeats = (upload(torch.from_numpy(np.concatenate(arrays)), self.device)
                            for arrays in (scales, counts))
        terms.mul_(factors.repeat_interleave(repeats, output_size=len(terms)))
        torch._foreach_add_(views, dithers)
        torch._foreach_round_(views)

    def _unplaced(self, tensors: Sequence[torch.Tensor | None]) -> dict[int, int]:
        return {number: self._sizes[number] for number, tensor in enumerate(tensors)
                if tensor is not None and number not in self._placed}

    def _stream_after_additions(self) -> torch.Stream:
        stream = torch.accelerator.current_stream(self.device)
        stream.wait_event(self._added)
        return stream

    def _buckets_of(self, tensors: Mapping[int, object]) -> list[_Bucket]:
        return [bucket for bucket in self._buckets
                if any(piece.tensor in tensors for piece in bucket.pieces)]
