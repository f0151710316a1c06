"""A node's sum of micro-batches on its devices, as include/hemiola/device_sum.h describes it."""

import bisect
import itertools
import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
import torch

from ..._runtime.exact_steps import Units
from . import groups
from .groups import BLOCK, Bucket, FixedPointGroup, Group, Kind, RoundedGroup, Tensors, rows_for
from .summaries import Maxima, Number

_TEMPORARY_BYTES = 16  # for each value of one bucket


class _Run(NamedTuple):
    """Values that are consecutive both in the engine and in a bucket."""

    first: int
    end: int
    bucket: Bucket
    offset: int


class DeviceSum:
    """The program's thread calls the methods up to `devices`, and none of them waits.

    `declarations` are the engine's tensors, as (name, size, averaged).
    """

    def __init__(self, declarations: Sequence[tuple[str, int, bool]], dtype: torch.dtype,
                 compresses: bool) -> None:
        self.dtype = dtype
        self._sizes = [size for _, size, _ in declarations]
        self._is_averaged = [averaged for _, _, averaged in declarations]
        self._is_rounded = [compresses and averaged and size >= BLOCK
                            for _, size, averaged in declarations]
        self._starts = [0, *itertools.accumulate(self._sizes)]
        self._first_blocks = [0, *itertools.accumulate(
            rows_for(size) * is_rounded for size, is_rounded in zip(self._sizes, self._is_rounded))]
        self.release()

    def release(self) -> None:
        self.unreserved = {number for number, size in enumerate(self._sizes) if size}
        self._groups: list[Group] = []
        self._runs: list[_Run] = []
        self._units: Units | None = None
        self._program_streams: dict[torch.device, torch.Stream] = {}
        self._program_events: dict[torch.device, torch.Event] = {}

    def bytes_for(self, values: int) -> int:
        return values * self.dtype.itemsize + min(values, groups.BUCKET) * _TEMPORARY_BYTES

    def reserve(self, examples: Mapping[int, torch.Tensor], device: torch.device) -> None:
        """Must precede a tensor's first term. An example has the shape, type and place of these."""
        kinds: dict[Kind, dict[int, torch.Size]] = defaultdict(dict)
        for number, example in sorted(examples.items()):
            kinds[Kind(device, self._is_averaged[number], self._is_rounded[number], example.device,
                       example.dtype, example.is_contiguous())][number] = example.shape
        for kind, shapes in kinds.items():
            group = (RoundedGroup(kind, shapes, self._first_blocks) if kind.is_rounded
                     else Group(kind, shapes) if self.dtype is torch.float32
                     else FixedPointGroup(kind, shapes))
            if self._units:
                group.set_units(self._units)
            self._groups = [*self._groups, group]  # other threads may be reading the old lists
            self._runs = sorted([*self._runs, *self._runs_of(group)], key=lambda run: run.first)
            self.unreserved -= shapes.keys()

    def bytes_of_results(self) -> dict[torch.device, int]:
        sizes: dict[torch.device, int] = defaultdict(int)
        for bucket in self._buckets():
            sizes[bucket.sums.device] += 4 * bucket.sums.numel()
        return sizes

    def keep_results(self, keeps: bool) -> list[int]:
        """Allocates or frees the targets of uploads, and returns the tensors that have one."""
        for bucket in self._buckets():
            if not keeps:
                bucket.results = None
            elif bucket.results is None:
                bucket.results = torch.empty_like(bucket.sums, dtype=torch.float32)
        return [number for group in self._groups for number in group.numbers] if keeps else []

    def mark_program(self) -> None:
        """Copies that begin from now on wait for what the program has launched so far."""
        self._program_streams = {device: torch.accelerator.current_stream(device)
                                 for device in self.devices}
        self._program_events = {device: stream.record_event()
                                for device, stream in self._program_streams.items()}

    @torch.no_grad()
    def maxima(self, tensors: Tensors) -> list[Maxima]:
        return [maxima for group in self._groups if (maxima := group.maxima(tensors))]

    def begin(self, units: Units) -> None:
        self.follow_program()
        self._units = units
        for group in self._groups:
            group.clear()
            group.set_units(units)

    @torch.no_grad()
    def add(self, tensors: Tensors, weight: Number, phases: np.ndarray) -> None:
        self.follow_program()
        for group in self._groups:
            group.add(tensors, weight, phases)
        self.mark_program()

    def results(self, used: Sequence[bool], not_finite: Sequence[int],
                total_weight: float | None) -> list[torch.Tensor | None]:
        """Those that were uploaded, or if there is a `total_weight`, those of this sum alone."""
        self.follow_program()
        results: list[torch.Tensor | None] = [None] * len(used)
        for group in self._groups:
            if any(used[number] for number in group.numbers):
                for number, result in (group.uploaded_results() if total_weight is None
                                       else group.own_results(total_weight)):
                    results[number] = result if used[number] else None
        for number in not_finite:
            results[number].fill_(math.nan)  # type: ignore[union-attr]
        assert [result is not None for result in results] == used
        return results

    @property
    def devices(self) -> set[torch.device]:
        return {group.kind.device for group in self._groups}

    def follow_program(self) -> None:
        """Lets this thread's streams wait for the last mark. The program may change its own."""
        for device, event in self._program_events.items():
            torch.accelerator.current_stream(device).wait_event(event)

    def download_magnitudes(self, target: np.ndarray) -> None:
        """It uses the program's stream, and thus the memory that PyTorch has cached for that."""
        for group in self._groups:
            if isinstance(group, RoundedGroup):
                with self._program_streams[group.kind.device]:
                    group.download_magnitudes(target)

    def pair_with_sums(self, first: int,
                       vector: torch.Tensor) -> list[tuple[torch.Tensor, torch.Tensor]]:
        """Cuts a vector for the positions from `first` on into parts, each with its sums."""
        return [(part, bucket.sums.view(-1)[values])
                for part, bucket, values in self._cut(first, vector)]

    def pair_with_results(self, first: int,
                          vector: torch.Tensor) -> list[tuple[torch.Tensor, torch.Tensor]]:
        return [(part, bucket.results.view(-1)[values])  # type: ignore[union-attr]
                for part, bucket, values in self._cut(first, vector)]

    def _cut(self, first: int,
             vector: torch.Tensor) -> Iterator[tuple[torch.Tensor, Bucket, slice]]:
        runs, end = self._runs, first + len(vector)
        for run in runs[bisect.bisect_right(runs, first, key=lambda run: run.end):
                        bisect.bisect_left(runs, end, key=lambda run: run.first)]:
            start, stop, shift = max(first, run.first), min(end, run.end), run.offset - run.first
            yield vector[start - first:stop - first], run.bucket, slice(start + shift, stop + shift)

    def _runs_of(self, group: Group) -> list[_Run]:
        runs: list[_Run] = []
        for bucket in group.buckets:
            for number, offset in zip(bucket.numbers, bucket.offsets):
                first, end = self._starts[number:number + 2]
                last = runs[-1] if offset else None
                if last and (last.end, last.offset - last.first) == (first, offset - first):
                    runs[-1] = last._replace(end=end)
                else:
                    runs.append(_Run(first, end, bucket, offset))
        return runs

    def _buckets(self) -> list[Bucket]:
        return [bucket for group in self._groups for bucket in group.buckets]
