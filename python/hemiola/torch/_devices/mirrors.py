"""Copies between a replica's array and those of its tensors that cannot be views of it."""

import bisect
from collections.abc import Mapping

import numpy as np
import torch

from .pinned_memory import PinnedMemory
from .transfers import is_asynchronous, wait_for


class Mirrors:
    """Implements the functions of AveragedValues. A GPU reads and writes the array itself.

    `tensors` are by their offset in `values`, in order. Only additions may begin or end within one.
    `device` is the one for which the array is pinned, which hides it from forked processes.
    """

    def __init__(self, values: np.ndarray, tensors: Mapping[int, torch.Tensor],
                 device: torch.device | None) -> None:
        self._array = torch.from_numpy(values)
        self._offsets = list(tensors)
        self._tensors = list(tensors.values())
        self._mirrors = [self._array[offset:offset + tensor.numel()].view(tensor.shape)
                         for offset, tensor in tensors.items()]
        self._devices = {tensor.device for tensor in self._tensors if not tensor.is_cpu}
        self._non_blocking = all(map(is_asynchronous, self._devices))
        self._memory = PinnedMemory(values, device, is_read_only=False)

    def copy_from_model(self, first: int, count: int) -> None:
        tensors, mirrors = self._within(first, count)
        if tensors:
            torch._foreach_copy_(mirrors, tensors, self._non_blocking)
            wait_for(self._devices)

    def copy_to_model(self, first: int, count: int) -> None:
        tensors, mirrors = self._within(first, count)
        if tensors:
            torch._foreach_copy_(tensors, list(map(self._converted, mirrors, tensors)),
                                 self._non_blocking)
            wait_for(self._devices)

    def add_to_model(self, first: int, count: int) -> None:
        for number in self._numbers(first, count):
            offset, tensor = self._offsets[number], self._tensors[number].data
            start, stop = max(first, offset), min(first + count, offset + tensor.numel())
            if start < stop:
                update = self._array[start:stop].to(tensor.device, non_blocking=self._non_blocking)
                flat = tensor.reshape(-1)
                flat[start - offset:stop - offset].add_(update)
                if flat.data_ptr() != tensor.data_ptr():
                    tensor.copy_(flat.view(tensor.shape))

    def close(self) -> None:
        self._memory.close()

    def _numbers(self, first: int, count: int) -> range:
        return range(max(bisect.bisect_right(self._offsets, first) - 1, 0),
                     bisect.bisect_left(self._offsets, first + count))

    def _within(self, first: int, count: int) -> tuple[list[torch.Tensor], list[torch.Tensor]]:
        numbers = self._numbers(first, count)
        self._memory.pin([self._array])  # not earlier, because a lone node may never copy
        return ([self._tensors[number].data for number in numbers],
                [self._mirrors[number] for number in numbers])

    def _converted(self, mirror: torch.Tensor, tensor: torch.Tensor) -> torch.Tensor:
        if tensor.dtype == torch.float64:  # what the engine has not changed keeps its precision
            values = mirror.to(tensor.device, non_blocking=self._non_blocking)
            return torch.where(values == tensor.float(), tensor, values.double())
        if tensor.is_floating_point():
            return mirror
        return mirror.to(tensor.device, non_blocking=self._non_blocking).round()
