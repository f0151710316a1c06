"""Finds out which parts of a batch a model uses as ids, so that their rows can be pulled early.

A view of the batch is recognised by its address, and the same view of another batch predicts that
batch's ids. The forward pass verifies the prediction. But pulling a wrong id can create a row or
fail, so a tensor that was changed in place, as in `ids %= 1000`, is not recognised.
"""

import bisect
import functools
import itertools
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

import numpy as np
import torch

from ..._base.arrays import as_ids


class Ids(NamedTuple):
    """The ids of a look-up. Those that equal `padding` are neither read nor trained."""

    tensor: torch.Tensor
    padding: int | None = None

    def flat(self) -> np.ndarray:
        """Returns those that count as int64. It is a copy, as the program may change its tensor."""
        ids = as_ids(self.tensor.numpy().flatten(), "the ids")
        return ids if self.padding is None else ids[ids != self.padding]

    def mask(self) -> torch.Tensor:
        """Returns a flat tensor that says which ids count."""
        return torch.from_numpy(Ids(self.tensor).flat() != self.padding)


class Columns(NamedTuple):
    """A view that takes the same elements from every example of a tensor."""

    example_shape: tuple[int, ...]  # of the tensor, without its first dimension
    shape: tuple[int, ...]  # of the view, without its first dimension
    strides: tuple[int, ...]
    offset: int


class IdPlace(NamedTuple):
    tensor: int  # the index among the batch's tensors
    dtype: torch.dtype
    columns: Columns | None  # None stands for the whole tensor, whose length may vary


def _tensors_in(value: Any) -> Iterator[torch.Tensor]:
    if isinstance(value, torch.Tensor):
        if value.is_cpu and value.layout == torch.strided and not value.is_nested:
            yield value
    elif isinstance(value, (Mapping, list, tuple)):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from _tensors_in(item)


def _version_of(tensor: torch.Tensor) -> int:
    return 0 if tensor.is_inference() else tensor._version


class BatchIds:
    """The tensors of one micro-batch, which may be nested in lists, tuples and dicts."""

    def __init__(self, batch: Any) -> None:
        self._tensors = list(_tensors_in(batch))
        self._versions = [_version_of(tensor) for tensor in self._tensors]

    def place_of(self, ids: torch.Tensor) -> IdPlace | None:
        """Returns where the ids are in this batch, or None if they are not a recognised view."""
        for number in self._tensors_at(ids.data_ptr()):
            tensor = self._tensors[number]
            offset = (ids.data_ptr() - tensor.data_ptr()) // tensor.element_size()
            if not (0 <= offset < tensor.numel() and ids.dtype == tensor.dtype
                    and tensor.is_contiguous()):
                continue
            if _version_of(tensor) != self._versions[number]:
                return None
            if offset == 0 and ids.numel() == tensor.numel() and ids.is_contiguous():
                return IdPlace(number, ids.dtype, None)
            if not (ids.ndim and tensor.ndim and len(ids) == len(tensor)):
                continue
            last = offset + sum((n - 1) * stride
                                for n, stride in zip(ids.shape[1:], ids.stride()[1:]))
            if ids.stride(0) == tensor.stride(0) and last < tensor[0].numel():
                return IdPlace(number, ids.dtype,
                               Columns(tensor.shape[1:], ids.shape[1:], ids.stride(), offset))
        return None

    def at(self, place: IdPlace) -> torch.Tensor | None:
        """Returns this batch's ids at a place found in another batch, or None if layouts differ."""
        if place.tensor >= len(self._tensors):
            return None
        tensor, columns = self._tensors[place.tensor], place.columns
        if tensor.dtype != place.dtype or not tensor.is_contiguous():
            return None
        if columns is None:
            return tensor
        if tensor.ndim == 0 or tensor.shape[1:] != columns.example_shape:
            return None
        return tensor.as_strided((len(tensor), *columns.shape), columns.strides,
                                 tensor.storage_offset() + columns.offset)

    def _tensors_at(self, address: int) -> list[int]:
        """The indices of the tensors that may contain the address, in ascending order."""
        numbers, starts, ends = self._by_address
        return sorted(numbers[bisect.bisect(ends, address):bisect.bisect(starts, address)])

    @functools.cached_property
    def _by_address(self) -> tuple[list[int], list[int], list[int]]:
        """The tensors' indices, their addresses, and the highest end address up to each."""
        numbers = sorted(range(len(self._tensors)), key=lambda n: self._tensors[n].data_ptr())
        starts = [self._tensors[n].data_ptr() for n in numbers]
        ends = (start + self._tensors[n].nbytes for n, start in zip(numbers, starts))
        return numbers, starts, list(itertools.accumulate(ends, max))
