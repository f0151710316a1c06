"""Sums the tensors of an exact step on their devices if it can, and otherwise in the engine."""

import contextlib
import warnings
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence

import numpy as np
import torch

from .._runtime.exact_steps import ExactSteps, Grids
from ._devices.device_sum import DeviceSum
from ._devices.downloader import Downloader
from ._devices.engine_memory import EngineMemory
from ._devices.transfers import largest_magnitudes, missing_feature, numbers, upload, wait_for

Tensors = Sequence[torch.Tensor | None]
# Returns a step's result by its number: a vector of float32 on any device, or None if unused.
Results = Callable[[int], torch.Tensor | None]

_FIRST_UPDATE_BYTES = 12  # for each value: Adam's moments, and a temporary one


def _as_float32_array(tensor: torch.Tensor | None) -> np.ndarray | None:
    if tensor is None:
        return None
    if tensor.dtype is not torch.float32 or not tensor.is_cpu or tensor.requires_grad:
        tensor = tensor.detach().to("cpu", torch.float32)
    return tensor.contiguous().numpy()


def make_room(device: torch.device, needed: int) -> None:
    """Raises OutOfMemoryError if so many more bytes would not have fitted at PyTorch's peak."""
    memory = torch.get_device_module(device)
    if not hasattr(memory, "mem_get_info"):
        return
    room = (memory.mem_get_info(device)[0] + memory.memory_reserved(device)
            - memory.max_memory_allocated(device))
    if needed > room:
        raise torch.OutOfMemoryError(f"{device} needs {needed / 1e6:.0f} MB of memory for that, "
                                     f"and has {max(room, 0) / 1e6:.0f} MB to spare")
    memory.empty_cache()  # lasting tensors would split its blocks


class StepSums:
    """Chooses between the devices and the engine anew for each step.

    `owners` are the parameters of the first tensors, and `devices` the model's accelerators.
    """

    def __init__(self, engine: ExactSteps, declarations: Sequence[tuple[str, int, bool]],
                 owners: Sequence[torch.Tensor], devices: Sequence[torch.device], precision: str,
                 sum_on_device: bool) -> None:
        self._engine = engine
        self._declarations = declarations
        self._sizes = [size for _, size, _ in declarations]
        self._owners = owners
        self._devices = devices
        self._downloader: Downloader | None = None
        self._memory: EngineMemory | None = None
        self._tensors: Tensors = ()  # during contribute()
        self._is_on_devices: bool | None = None  # None until the step's first micro-batch
        self._has_updated = self._has_measured_step = self._has_warned = False
        if not devices or not sum_on_device:
            return
        if reason := missing_feature(devices[0]):
            self._warn(reason)
            return
        sums = DeviceSum(self._sizes, torch.int64 if precision == "fixed64" else torch.float32)
        self._downloader = Downloader(sums, engine.device_link(self._add))

    def contribute(self, tensors: Tensors, examples: int, weight: float,
                   values: Sequence[float]) -> None:
        if self._engine.is_audit or not self._downloader or not self._reserve(tensors):
            self._engine.contribute(map(_as_float32_array, tensors), examples, weight, values)
            return
        self._downloader.memory = self._engine_memory()
        devices = self._downloader.sums.devices
        self._tensors = [tensor if tensor is None else upload(tensor.detach(), devices[number])
                         for number, tensor in enumerate(tensors)]
        # This wait also holds the claim back until the device has finished the micro-batch, so
        # that the scheduler measures the speed of the device and not that of Python.
        with np.errstate(over="ignore"):
            largest = [value if value is None else np.array([value], np.float32)
                       for value in numbers(largest_magnitudes(self._tensors))]
        self._engine.contribute(largest, examples, weight, values, self._downloader.link)
        self._tensors = ()

    @contextlib.contextmanager
    def results(self) -> Iterator[Results]:
        """Ends a step that has been committed. Uploads of its results must begin within this."""
        self._is_on_devices, self._has_updated = None, True
        if self._downloader and self._engine.is_on_device:
            _, weight, _ = self._engine.totals()
            yield self._downloader.sums.results(
                [weight if averaged else 1 for _, _, averaged in self._declarations])
            return
        arrays = map(self._engine.result, range(len(self._sizes)))
        on_host = [array if array is None else torch.from_numpy(array) for array in arrays]
        if not self._devices:
            yield on_host.__getitem__
            return
        memory = self._engine_memory()
        with memory.pinned(memory.results, self._in_use(on_host)):
            yield on_host.__getitem__
            wait_for(self._devices)  # the next step overwrites the results

    def release_device(self) -> None:
        if self._downloader:
            self._downloader.close()
        if self._memory:
            self._memory.close()
        self._downloader = self._memory = None

    def _engine_memory(self) -> EngineMemory:
        self._memory = self._memory or EngineMemory(*self._engine.pinnable_memory(), self._sizes,
                                                    self._devices[0])
        return self._memory

    def _in_use(self, tensors: Tensors) -> dict[int, torch.Tensor]:
        """With the parameters that may yet get a gradient, as experts do."""
        return ({number: owner for number, owner in enumerate(self._owners) if owner.requires_grad}
                | {number: tensor for number, tensor in enumerate(tensors) if tensor is not None})

    def _add(self, weights: list[float], scales: list[float], grids: Grids, is_first: bool) -> None:
        assert self._downloader
        self._downloader.sums.add(self._tensors, weights, scales, grids, is_first)

    def _reserve(self, tensors: Tensors) -> bool:
        """Returns whether this step is summed on the devices. The sum cannot move within a step."""
        assert self._downloader
        sums, is_first = self._downloader.sums, self._is_on_devices is None
        if self._is_on_devices is False:
            return False
        missing = defaultdict(list)
        for number, tensor in self._in_use(tensors).items():
            if number not in sums.devices:
                missing[self._devices[0] if tensor.is_cpu else tensor.device].append(number)
        try:
            for device, wanted in missing.items():
                values = sum(self._sizes[number] for number in wanted)
                if is_first:
                    make_room(device, sums.bytes_for(values)
                              + (0 if self._has_updated else values * _FIRST_UPDATE_BYTES))
                sums.reserve(wanted, device)
        except torch.OutOfMemoryError as error:
            if not is_first:
                raise
            self._leave_devices_for_this_step(str(error))
            return False
        self._is_on_devices = True
        return True

    def _leave_devices_for_this_step(self, reason: str) -> None:
        """The peak may be that of loading or of an evaluation, so it is measured over this step."""
        assert self._downloader
        self._downloader.link.wait_until_idle()  # an abandoned download would spoil the sums
        self._downloader.sums.release()
        self._is_on_devices = False
        if self._has_measured_step:
            self._warn(reason)
        self._has_measured_step = True
        for device in self._devices:
            if reset := getattr(torch.get_device_module(device), "reset_peak_memory_stats", None):
                reset(device)

    def _warn(self, reason: str) -> None:
        if not self._has_warned:
            warnings.warn(f"gradients are summed on the CPU, which is much slower: {reason}",
                          stacklevel=1)
        self._has_warned = True
