"""Sums the tensors of an exact step on their device if it can, and otherwise in the engine."""

import warnings
from collections.abc import Callable, Sequence

import numpy as np
import torch

from .._runtime.exact_steps import ExactSteps, Grids
from ._devices.device_sum import DeviceSum
from ._devices.downloader import Downloader
from ._devices.transfers import largest_magnitudes, missing_feature, numbers, upload

Tensors = Sequence[torch.Tensor | None]
# Returns a step's result by its number: a vector of float32 on any device, or None if unused.
Results = Callable[[int], torch.Tensor | None]

_OPTIMIZER_BYTES = 8  # for each value: Adam's moments, which appear only in the first update


def _as_float32_array(tensor: torch.Tensor | None) -> np.ndarray | None:
    if tensor is None:
        return None
    if tensor.dtype is not torch.float32 or not tensor.is_cpu or tensor.requires_grad:
        tensor = tensor.detach().to("cpu", torch.float32)
    return tensor.contiguous().numpy()


class StepSums:
    """`device` is that of the sums. It becomes the CPU for good if the accelerator is unfit."""

    def __init__(self, engine: ExactSteps, declarations: Sequence[tuple[str, int, bool]],
                 precision: str, device: torch.device,
                 optimizers: Sequence[torch.optim.Optimizer]) -> None:
        self._engine = engine
        self._declarations = declarations
        self._optimizers = optimizers
        self._downloader: Downloader | None = None
        self._tensors: Tensors = ()  # during contribute()
        self._has_added = False  # on the device, in this step
        if device.type == "cpu":
            return
        if reason := missing_feature(device):
            self._fall_back(device, reason)
            return
        sums = DeviceSum([size for _, size, _ in declarations], device,
                         torch.int64 if precision == "fixed64" else torch.float32)
        self._downloader = Downloader(sums, engine.device_link(self._add))

    def contribute(self, tensors: Tensors, examples: int, weight: float,
                   values: Sequence[float]) -> None:
        if self._downloader:
            self._reserve(self._downloader.sums, tensors)
        if not self._downloader or self._engine.is_audit:
            self._engine.contribute(map(_as_float32_array, tensors), examples, weight, values)
            return
        device = self._downloader.sums.device
        self._tensors = [tensor if tensor is None else upload(tensor.detach(), device)
                         for tensor in tensors]
        # This wait also holds the claim back until the device has finished the micro-batch, so
        # that the scheduler measures the speed of the device and not that of Python.
        with np.errstate(over="ignore"):
            largest = [value if value is None else np.array([value], np.float32)
                       for value in numbers(largest_magnitudes(self._tensors))]
        self._engine.contribute(largest, examples, weight, values, self._downloader.link)
        self._tensors = ()

    def take_results(self) -> Results:
        """Ends a step that has been committed."""
        self._has_added = False
        if self._downloader and self._engine.is_on_device:
            _, weight, _ = self._engine.totals()
            results = self._downloader.sums.results(
                [weight if averaged else 1 for _, _, averaged in self._declarations])
            return lambda number: results.pop(number, None)
        return self._result_on_host

    def release_device(self) -> None:
        if self._downloader:
            self._downloader.close()
        self._downloader = None

    def _result_on_host(self, number: int) -> torch.Tensor | None:
        result = self._engine.result(number)
        return None if result is None else torch.from_numpy(result)

    def _add(self, weights: list[float], scales: list[float], grids: Grids, is_first: bool) -> None:
        assert self._downloader
        self._downloader.sums.add(self._tensors, weights, scales, grids, is_first)
        self._has_added = True

    def _reserve(self, sums: DeviceSum, tensors: Tensors) -> None:
        if self._has_added:  # the sum cannot move within a step
            sums.reserve(tensors)
            return
        has_state = all(optimizer.state for optimizer in self._optimizers)
        try:
            sums.require_room(tensors, 0 if has_state else _OPTIMIZER_BYTES)
            sums.reserve(tensors)
        except torch.OutOfMemoryError as error:
            self._fall_back(sums.device, str(error))

    def _fall_back(self, device: torch.device, reason: str) -> None:
        self.release_device()
        warnings.warn(f"gradients are summed on the CPU, which is slower but gives the same "
                      f"result, because {device} cannot sum them: {reason}", stacklevel=1)
