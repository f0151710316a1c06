"""A node's sum of micro-batches on its devices.

In float32 the gradients are added as they are. In fixed point they are converted first, with the
bits of the kernels in hemiola/steps. The tensors are packed into buckets, which bounds the
temporary memory for that and makes the number of kernels independent of the number of tensors.
"""

import itertools
import math
from collections import defaultdict
from collections.abc import Callable, Container, Mapping, Sequence
from typing import NamedTuple

import numpy as np
import torch

from ..._core import dither
from ..._runtime.exact_steps import Grids
from .transfers import copy_all, upload, wait_for

_BUCKET = 1 << 22  # values
BLOCK = 64  # DeviceSum::kBlockValues
_TEMPORARY_BYTES = 16  # for each value of one bucket


class _Piece(NamedTuple):
    tensor: int
    values: slice


class _Bucket(NamedTuple):
    pieces: list[_Piece]
    sizes: list[int]  # of the pieces
    sums: torch.Tensor
    views: Sequence[torch.Tensor]  # of `sums`, by piece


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


def _by_device(tensors: Sequence[torch.Tensor]) -> list[list[torch.Tensor]]:
    return [[tensor for tensor in tensors if tensor.device == device]
            for device in {tensor.device for tensor in tensors}]


class DeviceSum:
    """Follows include/hemiola/device_sum.h. Only download() waits; any thread may call it."""

    def __init__(self, sizes: Sequence[int], dtype: torch.dtype) -> None:
        self.devices: dict[int, torch.device] = {}  # of the tensors that have memory
        self._sizes = sizes
        self._dtype = dtype
        self._starts = [0, *itertools.accumulate(sizes)]
        self._buckets: list[_Bucket] = []
        self._scales: dict[int, float] = {}  # of the tensors that have a sum
        self._added: dict[torch.device, torch.Event] = {}
        self._dithers: dict[torch.device, torch.Tensor] = {}  # so long that any piece is a slice

    def bytes_for(self, values: int) -> int:
        return values * self._dtype.itemsize + min(values, _BUCKET) * _TEMPORARY_BYTES

    def reserve(self, tensors: Sequence[int], device: torch.device) -> None:
        """Must precede add(), once for each tensor."""
        for pieces in _pack({number: self._sizes[number] for number in tensors}, _BUCKET):
            counts = [values.stop - values.start for _, values in pieces]
            sums = torch.zeros(sum(counts), dtype=self._dtype, device=device)
            self._buckets.append(_Bucket(pieces, counts, sums, sums.split(counts)))
        self.devices |= dict.fromkeys(tensors, device)

    def release(self) -> None:
        self.devices, self._buckets, self._scales = {}, [], {}

    def add(self, tensors: Sequence[torch.Tensor | None], weights: Sequence[float],
            scales: Sequence[float], grids: Grids, is_first: bool) -> None:
        self._follow_additions()
        if is_first:
            for group in _by_device([bucket.sums for bucket in self._buckets_of(self._scales)]):
                torch._foreach_zero_(group)
            self._scales = {}
        flat = {number: tensor.reshape(-1) for number, tensor in enumerate(tensors)
                if tensor is not None and weights[number]}
        if self._dtype is torch.float32:
            self._add_floats(flat, weights)
        else:
            for bucket in self._buckets_of(flat):
                self._add_in_fixed_point(bucket, flat, weights, scales, grids)
        self._scales |= {number: scales[number] for number in flat
                         if not math.isnan(self._scales.get(number, 0))}
        self._added = {device: torch.accelerator.current_stream(device).record_event()
                       for device in set(self.devices.values())}

    def results(self, divisors: Sequence[float]) -> Callable[[int], torch.Tensor | None]:
        """Returns each result once, of a step whose micro-batches are all in this sum.

        They are made on demand, because the caller may convert them to a smaller type.
        """
        self._follow_additions()
        results: dict[int, torch.Tensor] = {}
        unread = dict(enumerate(self._buckets))
        buckets_with = defaultdict(list)
        for index, bucket in unread.items():
            for number, _ in bucket.pieces:
                buckets_with[number].append(index)

        def result(number: int) -> torch.Tensor | None:
            for index in buckets_with[number] if number in self._scales else ():
                if index in unread:
                    self._divide(unread.pop(index), divisors, results)
            return results.pop(number, None)

        return result

    def download(self, target: torch.Tensor, tensors: Mapping[int, torch.device]) -> None:
        """Copies the sums that these tensors have into the engine's bytes."""
        self._follow_additions()
        target, used = target.view(self._dtype), self._scales.keys() & tensors.keys()
        for bucket in self._buckets_of(used):
            for (number, values), view in zip(bucket.pieces, bucket.views):
                if number in used:
                    target[self._starts[number]:][values].copy_(view, non_blocking=True)
        wait_for(tensors.values())

    def _divide(self, bucket: _Bucket, divisors: Sequence[float],
                results: dict[int, torch.Tensor]) -> None:
        pieces, sizes, sums, _ = bucket
        used = [piece for piece in pieces if piece.tensor in self._scales]
        views = [view for view, piece in zip(sums.double().split(sizes), pieces)
                 if piece.tensor in self._scales]
        torch._foreach_mul_(views, [1 / self._scales[number] / divisors[number]
                                    for number, _ in used])
        for number in {number for number, _ in used} - results.keys():
            results[number] = sums.new_empty(self._sizes[number], dtype=torch.float32)
        copy_all([results[number][values] for number, values in used], views)

    def _add_floats(self, flat: Mapping[int, torch.Tensor], weights: Sequence[float]) -> None:
        groups: dict[tuple[float, torch.device, torch.dtype], list[tuple[torch.Tensor, ...]]]
        groups = defaultdict(list)
        for bucket in self._buckets:
            for (number, values), view in zip(bucket.pieces, bucket.views):
                if (term := flat.get(number)) is not None:
                    term = term[values].float() if term.dtype is torch.float64 else term[values]
                    groups[weights[number], term.device, term.dtype].append((view, term))
        for (weight, _, _), pairs in groups.items():
            views, terms = zip(*pairs)
            torch._foreach_add_(views, terms, alpha=weight)

    def _add_in_fixed_point(self, bucket: _Bucket, flat: Mapping[int, torch.Tensor],
                            weights: Sequence[float], scales: Sequence[float],
                            grids: Grids) -> None:
        pieces, sizes, sums, _ = bucket
        terms = torch.empty_like(sums, dtype=torch.float32)
        used = [piece for piece in pieces if piece.tensor in flat]
        views = [view for view, piece in zip(terms.split(sizes), pieces) if piece.tensor in flat]
        if len(used) < len(pieces):
            terms.zero_()
        copy_all(views, [flat[number][values] for number, values in used])
        # The product of a weight and a scale could overflow.
        torch._foreach_mul_(views, [weights[number] for number, _ in used])
        torch._foreach_mul_(views, [scales[number] for number, _ in used])
        if any(number in grids for number, _ in used):
            self._round(terms, pieces, sizes, grids)
        sums.add_(terms.to(self._dtype))

    def _round(self, terms: torch.Tensor, pieces: list[_Piece], sizes: list[int],
               grids: Grids) -> None:
        """Rounds those pieces of a bucket that are compressed to their grids."""
        device = terms.device
        if device not in self._dithers:
            table = np.frombuffer(dither(), np.float32)
            longest = len(table) + min(max(self._sizes), _BUCKET)
            self._dithers[device] = upload(torch.from_numpy(np.resize(table, longest)), device)
        repeated = self._dithers[device]
        period = len(repeated) - min(max(self._sizes), _BUCKET)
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
            dithers.append(repeated.narrow(0, (phase + values.start) % period, len(view)))
        factors, repeats = (upload(torch.from_numpy(np.concatenate(arrays)), device)
                            for arrays in (scales, counts))
        terms.mul_(factors.repeat_interleave(repeats, output_size=len(terms)))
        torch._foreach_add_(views, dithers)
        torch._foreach_round_(views)

    def _follow_additions(self) -> None:
        for device, event in self._added.items():
            torch.accelerator.current_stream(device).wait_event(event)

    def _buckets_of(self, tensors: Container[int]) -> list[_Bucket]:
        return [bucket for bucket in self._buckets
                if any(piece.tensor in tensors for piece in bucket.pieces)]
