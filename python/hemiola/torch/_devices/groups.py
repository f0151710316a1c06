"""The sums of tensors that are treated alike, with the bits of the kernels in hemiola/steps.

Each tensor fills whole rows of 64 values, so a unit or a dither that differs between tensors or
blocks is a vector by row, and the number of kernels does not depend on the number of tensors.
Tensors are packed into buckets, which bounds the temporary memory, and lets a result take the
place of freed gradients in PyTorch's cache.
"""

import functools
import itertools
import math
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
import torch

from ..._core import dither
from ..._runtime.exact_steps import Units
from .summaries import Maxima, Number
from .transfers import upload

BLOCK = 64  # DeviceSum::kBlockValues
BUCKET = 1 << 22  # values

Tensors = Sequence[torch.Tensor | None]


def rows_for(values: int) -> int:
    return -(-values // BLOCK)


class Kind(NamedTuple):
    """What the tensors of a group have in common."""

    device: torch.device  # of the sums
    is_averaged: bool
    is_rounded: bool
    # These describe the terms. One kernel handles a list only if they are the same throughout.
    source: torch.device
    dtype: torch.dtype
    is_contiguous: bool


class _Piece(NamedTuple):
    """As much of a bucket as fits into the scratch."""

    in_group: slice  # of rows
    in_bucket: slice
    sums: torch.Tensor
    scratch: torch.Tensor


class Bucket:
    """Several tensors that fit into the scratch together, or one that does not."""

    def __init__(self, shapes: Mapping[int, torch.Size], first_row: int, dtype: torch.dtype,
                 scratch: torch.Tensor) -> None:
        self.numbers = list(shapes)
        self.sizes = [shape.numel() for shape in shapes.values()]
        *self.offsets, end = itertools.accumulate((BLOCK * rows_for(size) for size in self.sizes),
                                                  initial=0)
        self._layouts = [(shape, torch.empty(shape, device="meta").stride(), offset)
                         for shape, offset in zip(shapes.values(), self.offsets)]
        self.sums = scratch.new_zeros((end // BLOCK, BLOCK), dtype=dtype)
        self.results: torch.Tensor | None = None  # where the engine uploads them
        self.pieces = [
            _Piece(slice(first_row + at, first_row + at + len(sums)), slice(at, at + len(sums)),
                   sums, scratch[:len(sums)])
            for at, sums in zip(itertools.count(0, len(scratch)), self.sums.split(len(scratch)))]
        self._in_scratch = self.views(scratch) if len(self.pieces) == 1 else []
        self._is_padded = end > sum(self.sizes)

    def views(self, memory: torch.Tensor) -> list[torch.Tensor]:
        return list(itertools.starmap(memory.as_strided, self._layouts))

    def stage(self, tensors: Tensors) -> Iterator[_Piece]:
        """Yields each piece that has terms, after copying these into the scratch."""
        terms = {at: term for at, number in enumerate(self.numbers)
                 if (term := tensors[number]) is not None}
        if terms and self._in_scratch:
            if self._is_padded or len(terms) < len(self.numbers):
                self.pieces[0].scratch.zero_()
            torch._foreach_copy_([self._in_scratch[at] for at in terms], list(terms.values()), True)
            yield self.pieces[0]
        elif terms:
            for piece, values in zip(self.pieces,
                                     terms[0].reshape(-1).split(self.pieces[0].sums.numel())):
                if len(values) < piece.sums.numel():
                    piece.scratch[-1].zero_()
                piece.scratch.view(-1)[:len(values)].copy_(values, non_blocking=True)
                yield piece


def _pack(shapes: Mapping[int, torch.Size], most_rows: int) -> list[dict[int, torch.Size]]:
    buckets: list[dict[int, torch.Size]] = []
    room = 0
    for number, shape in shapes.items():
        if rows_for(shape.numel()) > room:
            buckets.append({})
            room = most_rows
        buckets[-1][number] = shape
        room -= rows_for(shape.numel())
    return buckets


class Group:
    """Sums in float32. The subclasses convert the terms and the totals."""

    DTYPE = torch.float32

    def __init__(self, kind: Kind, shapes: Mapping[int, torch.Size]) -> None:
        self.kind = kind
        self.numbers = list(shapes)
        self.buckets: list[Bucket] = []
        self._rows = np.array([rows_for(shape.numel()) for shape in shapes.values()])
        self._all_rows = int(self._rows.sum())
        scratch = torch.empty(min(self._all_rows, rows_for(BUCKET)), BLOCK, dtype=torch.float32,
                              device=kind.device)
        for members in _pack(shapes, len(scratch)):
            first_row = self.buckets[-1].pieces[-1].in_group.stop if self.buckets else 0
            self.buckets.append(Bucket(members, first_row, self.DTYPE, scratch))

    def maxima(self, tensors: Tensors) -> Maxima | None:
        numbers = [number for number in self.numbers if tensors[number] is not None]
        terms = [tensors[number] for number in numbers]
        return (numbers, torch.stack(torch._foreach_norm(terms, math.inf))) if terms else None

    def clear(self) -> None:
        torch._foreach_zero_([bucket.sums for bucket in self.buckets])

    def set_units(self, units: Units) -> None:
        pass

    def add(self, tensors: Tensors, weight: Number, phases: np.ndarray) -> None:
        if not self.kind.is_averaged:
            weight = 1.0
        if isinstance(weight, torch.Tensor):
            weight = weight.to(self.kind.device, torch.float32)
        elif weight == 0:
            return
        self._add(tensors, weight, phases)

    def _add(self, tensors: Tensors, weight: Number, phases: np.ndarray) -> None:
        if (isinstance(weight, torch.Tensor) or self.kind.dtype is not torch.float32
                or self.kind.source != self.kind.device):
            for piece in self._weighted(tensors, weight):
                piece.sums.add_(piece.scratch)
        elif numbers := [number for number in self.numbers if tensors[number] is not None]:
            torch._foreach_add_([self._views[number] for number in numbers],
                                [tensors[number] for number in numbers], alpha=weight)

    def uploaded_results(self) -> Iterator[tuple[int, torch.Tensor]]:
        """Hands over their memory, because a program may keep a gradient for later steps."""
        for bucket in self.buckets:
            results, bucket.results = bucket.results, None
            assert results is not None
            yield from zip(bucket.numbers, bucket.views(results.to(self._type_of_results)))

    def own_results(self, total_weight: float) -> Iterator[tuple[int, torch.Tensor]]:
        """Of a step whose micro-batches are all in these sums."""
        factors = self._factors(total_weight if self.kind.is_averaged else 1)
        for bucket in self.buckets:
            results = torch.empty_like(bucket.sums, dtype=self._type_of_results)
            for piece in bucket.pieces:
                total, target = self._total(piece), results[piece.in_bucket]
                if target.dtype is torch.float32:
                    torch.mul(total, factors[piece.in_group], out=target)
                else:  # it is rounded twice, like a result of the engine
                    target.copy_(torch.mul(total, factors[piece.in_group], out=piece.scratch))
            yield from zip(bucket.numbers, bucket.views(results))

    def _factors(self, divisor: float) -> torch.Tensor:
        """By row, in float64."""
        factor = torch.full((1, 1), 1 / divisor, dtype=torch.float64, device=self.kind.device)
        return factor.expand(self._all_rows, 1)

    def _total(self, piece: _Piece) -> torch.Tensor:
        return piece.sums

    def _weighted(self, tensors: Tensors, weight: Number) -> Iterator[_Piece]:
        for bucket in self.buckets:
            for piece in bucket.stage(tensors):
                piece.scratch.mul_(weight)
                # The weight may be 0, and a mean over no tokens is NaN. With any other weight, the
                # summary makes the result NaN.
                if isinstance(weight, torch.Tensor):
                    piece.scratch.nan_to_num_(0)
                yield piece

    def _by_row(self, by_tensor: np.ndarray) -> torch.Tensor:
        values = upload(torch.from_numpy(by_tensor), self.kind.device)
        return values.repeat_interleave(self._rows_on_device, output_size=self._all_rows)

    @functools.cached_property
    def _rows_on_device(self) -> torch.Tensor:
        return upload(torch.from_numpy(self._rows), self.kind.device)

    @functools.cached_property
    def _views(self) -> dict[int, torch.Tensor]:
        return {number: view for bucket in self.buckets
                for number, view in zip(bucket.numbers, bucket.views(bucket.sums))}

    @property
    def _type_of_results(self) -> torch.dtype:
        return self.kind.dtype if self.kind.dtype.itemsize == 2 else torch.float32


class FixedPointGroup(Group):
    DTYPE = torch.int64

    def set_units(self, units: Units) -> None:
        self._scales = self._by_row(units.scales[self.numbers])[:, None]

    def _add(self, tensors: Tensors, weight: Number, phases: np.ndarray) -> None:
        for piece in self._weighted(tensors, weight):  # its product with a scale could overflow
            piece.sums.add_(piece.scratch.mul_(self._scales[piece.in_group]).long())

    def _factors(self, divisor: float) -> torch.Tensor:
        return self._scales.double().reciprocal_().mul_(1 / divisor)  # exact for powers of two


def _power_of_two(exponents: torch.Tensor) -> torch.Tensor:
    return exponents.int().add(127).bitwise_left_shift_(23).view(torch.float32)[:, None]


class RoundedGroup(Group):
    """Under sync.compress. `first_blocks` says where each tensor's blocks begin in the grid."""

    DTYPE = torch.int64

    def __init__(self, kind: Kind, shapes: Mapping[int, torch.Size],
                 first_blocks: Sequence[int]) -> None:
        super().__init__(kind, shapes)
        self._blocks = [slice(first_blocks[number], first_blocks[number + 1]) for number in shapes]
        self._first_values = BLOCK * (self._rows.cumsum() - self._rows)
        table = np.frombuffer(dither(), np.float32)
        self._period = len(table)
        # Row i is the dither of a block with the phase i. The last row is zero.
        self._dithers = upload(
            torch.from_numpy(np.concatenate([table, table[:BLOCK], np.zeros(BLOCK, np.float32)])),
            kind.device).unfold(0, BLOCK, 1)

    def set_units(self, units: Units) -> None:
        self._units = units
        exponents = np.concatenate([units.exponents[blocks] for blocks in self._blocks])
        self._exponents = upload(torch.from_numpy(exponents), self.kind.device)
        self._scales = _power_of_two(-self._exponents)

    def _add(self, tensors: Tensors, weight: Number, phases: np.ndarray) -> None:
        of_rows = self._phases_of_rows(phases)
        for piece in self._weighted(tensors, weight):
            piece.sums.add_(self._round(piece, self._scales, of_rows).long())

    def download_magnitudes(self, target: np.ndarray) -> None:
        """It waits for the device, and keeps them for own_results()."""
        sums = torch.cat([piece.sums.abs().sum(1)
                          for bucket in self.buckets for piece in bucket.pieces])
        powers = upload(2 ** torch.arange(63, device="cpu"), self.kind.device)
        widths = torch.bucketize(sums, powers, out_int32=True, right=True)
        self._magnitudes = (widths + self._exponents + 120).clamp_(max=255).mul_(widths > 0).byte()
        downloaded = np.split(self._magnitudes.cpu().numpy(), self._rows.cumsum())
        for blocks, magnitudes in zip(self._blocks, downloaded):
            target[blocks] = magnitudes

    def _factors(self, divisor: float) -> torch.Tensor:
        coarse = (self._magnitudes.long() + self._units.offset_of_total).maximum(self._exponents)
        self._shrinking = _power_of_two(self._exponents - coarse)
        self._phases_of_total = self._phases_of_rows(self._units.phases_of_total).masked_fill_(
            coarse == self._exponents, len(self._dithers) - 1)
        units = coarse.add_(1023).bitwise_left_shift_(52).view(torch.float64)
        return units.mul_(1 / divisor)[:, None]

    def _total(self, piece: _Piece) -> torch.Tensor:
        piece.scratch.copy_(piece.sums)
        # The engine rounds to integers, which have no negative zero.
        return self._round(piece, self._shrinking, self._phases_of_total).add_(0)

    def _phases_of_rows(self, of_tensors: np.ndarray) -> torch.Tensor:
        phases = self._by_row(of_tensors[self.numbers] - self._first_values)
        phases += torch.arange(0, BLOCK * self._all_rows, BLOCK, device=self.kind.device)
        return phases.remainder_(self._period)

    def _round(self, piece: _Piece, scales: torch.Tensor, phases: torch.Tensor) -> torch.Tensor:
        """The products are exact, so it makes no difference whether the device fuses the sum."""
        dithers = self._dithers[phases[piece.in_group]]
        return dithers.addcmul_(piece.scratch, scales[piece.in_group]).round_()
