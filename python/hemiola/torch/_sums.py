"""Sums the tensors of an exact step on their devices if it can, and otherwise in the engine."""

import functools
import warnings
from collections import defaultdict
from collections.abc import Callable, Sequence

import numpy as np
import torch

from .._runtime.exact_steps import ExactSteps
from ._devices.copier import Copier
from ._devices.device_sum import DeviceSum
from ._devices.groups import Tensors
from ._devices.pinned_memory import PinnedMemory
from ._devices.summaries import Number, Summaries, checked_weight
from ._devices.transfers import missing_feature, numbers, wait_for
from ._own_time import OwnTime

_FEWEST_PINNED = 1 << 20  # bytes of results; see ExactSteps::pinnable_memory()
_FIRST_UPDATE_BYTES = 12  # for each value: Adam's moments, and a temporary one


def _as_float32_array(tensor: torch.Tensor | None) -> np.ndarray | None:
    if tensor is None:
        return None
    if tensor.dtype is not torch.float32 or not tensor.is_cpu or tensor.requires_grad:
        tensor = tensor.detach().to("cpu", torch.float32)
    return tensor.contiguous().numpy()


def make_room(device: torch.device, needed: int, spares_cache: bool = False) -> None:
    """Raises OutOfMemoryError if so many more bytes would not have fitted at PyTorch's peak.

    With `spares_cache`, that peak includes what PyTorch has cached or lost to fragmentation.
    """
    memory = torch.get_device_module(device)
    if not hasattr(memory, "mem_get_info"):
        return
    peak = memory.max_memory_reserved if spares_cache else memory.max_memory_allocated
    room = memory.mem_get_info(device)[0] + memory.memory_reserved(device) - peak(device)
    if needed > room:
        raise torch.OutOfMemoryError(f"{device} needs {needed / 1e6:.0f} MB of memory for that, "
                                     f"and has {max(room, 0) / 1e6:.0f} MB to spare")
    memory.empty_cache()  # lasting tensors would split its blocks


class StepSums:
    """Chooses between the devices and the engine anew for each step.

    `owners` are the parameters of the first tensors, and the rest are changes to buffers. `devices`
    are the model's accelerators.
    """

    def __init__(self, engine: ExactSteps, declarations: Sequence[tuple[str, int, bool]],
                 owners: Sequence[torch.Tensor], devices: Sequence[torch.device], precision: str,
                 sum_on_device: bool, own_time: OwnTime) -> None:
        self._engine = engine
        self._sizes = [size for _, size, _ in declarations]
        self._owners = owners
        self._devices = devices
        self._memory: PinnedMemory | None = None
        self._sums: DeviceSum | None = None
        self._copier: Copier | None = None
        self._terms: tuple[Tensors, Number] = (), 0.0  # and their weight, during contribute()
        self._is_on_devices: bool | None = None  # None until the step's first micro-batch
        self._steps_done = 0  # in this process
        self._has_room_for_results = True
        self._room_for_results: dict[torch.device, int] = {}  # in bytes, as far as it is checked
        self._has_measured_step = self._has_warned = self._has_released = False
        if not devices or not sum_on_device:
            return
        if reason := missing_feature(devices[0]):
            self._warn(reason)
            return
        dtype = torch.int64 if precision == "fixed64" else torch.float32
        self._sums = DeviceSum(declarations, dtype, engine.compressed_bits > 0)
        self._summaries = Summaries(len(declarations), len(owners), devices)
        self._link = engine.device_link(own_time.measuring("adding")(self._sums.begin),
                                        own_time.measuring("adding")(self._add),
                                        self._summaries.complete, len(declarations))

    def begin_step(self) -> None:
        """Must be called when the program has launched all that reads the last step's results."""
        if not self._sums:
            return
        # PyTorch's peak is known once a step has begun with the optimizer's state in place.
        keeps = self._engine.workers > 1 and self._steps_done >= 2 and self._has_room_for_results
        try:
            for device, size in self._sums.bytes_of_results().items() if keeps else ():
                if more := size - self._room_for_results.get(device, 0):
                    make_room(device, more, spares_cache=True)
                    self._room_for_results[device] = size
            self._link.take_results(self._sums.keep_results(keeps))
        except torch.OutOfMemoryError:  # the program then uploads them itself, after the commit
            self._has_room_for_results = False
            self._link.take_results(self._sums.keep_results(False))
        self._sums.mark_program()

    def begin_micro_batch(self) -> None:
        if self._sums:
            self._summaries.note_launch()

    def prepare(self, tensors: Tensors, examples: int, weight: Number,
                values: Sequence[Number]) -> Callable[[], object]:
        """Returns what contributes the micro-batch, which a device need not have finished then."""
        if self._engine.is_audit or not self._sums or not self._reserve(self._sums, tensors):
            return self._prepare_on_host(tensors, examples, weight, values)
        if not self._copier:
            self._copier = Copier(self._sums, self._link, self._engine_memory())
        self._summaries.begin(self._link, self._sums.maxima(tensors), weight, values)

        def contribute() -> None:
            self._terms = tensors, weight
            self._engine.contribute((), examples, device=self._link)
            self._terms = (), 0.0

        return contribute

    def prepare_local(self, examples: int, weight: Number,
                      values: Sequence[Number]) -> Callable[[], object]:
        """Like prepare(), for a local step, of which the engine needs only these numbers."""
        if not self._sums:
            return self._prepare_on_host([], examples, weight, values)
        self._summaries.begin(self._link, [], weight, values)
        return functools.partial(self._engine.contribute, (), examples, device=self._link)

    def results(self) -> list[torch.Tensor | None]:
        """Ends a step that has been committed.

        A result is None if its tensor is unused. It is on the device of its parameter, and for a
        buffer on any. Its type is float32, or that of a narrower parameter.
        """
        has_left_devices, self._is_on_devices = self._is_on_devices is False, None
        self._steps_done += 1
        results = self._results_on_devices(self._sums) if self._sums else None
        # Not earlier, because the result may have been uploaded before this node's first term.
        if self._sums and has_left_devices:
            self._sums.release()
        return self._results_on_host() if results is None else results

    def _results_on_devices(self, sums: DeviceSum) -> list[torch.Tensor | None] | None:
        place, used, not_finite = self._engine.place_of_result(len(self._sizes))
        if self._copier and not not_finite:  # or else nothing may have been uploaded
            self._copier.release_unused_neighbours()
        if place == "host":
            return None
        return sums.results(used, not_finite,
                            self._engine.totals()[1] if place == "device_sums" else None)

    def _results_on_host(self) -> list[torch.Tensor | None]:
        results = [array if array is None else torch.from_numpy(array)
                   for array in map(self._engine.result, range(len(self._sizes)))]
        return self._uploaded(results) if self._devices else results

    def close(self) -> None:
        if self._sums:
            self._summaries.close()
        self.release_memory()

    def release_memory(self) -> None:
        """No exact step may follow."""
        if self._has_released:
            return
        self._has_released = True
        if self._sums:
            self._link.close()
        if not self._copier or self._copier.close():
            if self._sums:
                self._sums.release()  # the engine still refers to it
            if self._memory:
                self._memory.close()
        self._copier = self._memory = None

    def _prepare_on_host(self, tensors: Tensors, examples: int, weight: Number,
                         values: Sequence[Number]) -> Callable[[], object]:
        weight, *values = numbers([weight, *values])
        arrays = list(map(_as_float32_array, tensors))
        first_buffer = len(self._owners)
        if checked_weight(float(weight)) == 0:
            arrays[:first_buffer], values = [None] * first_buffer, [0.0] * len(values)
        if self._devices:  # where an unchanged buffer gives zeros
            arrays[first_buffer:] = [array if array is not None and array.any() else None
                                     for array in arrays[first_buffer:]]
        return functools.partial(self._engine.contribute, arrays, examples, float(weight), values)

    def _uploaded(self, results: list[torch.Tensor | None]) -> list[torch.Tensor | None]:
        memory = self._engine_memory()
        used = {number: result for number, result in enumerate(results) if result is not None}
        # A late member's results are in memory of their own, which is released.
        if any(np.may_share_memory(result.numpy(), memory.owner) for result in used.values()):
            memory.pin(used.values())
        for number, result in used.items():
            if number >= len(self._owners):
                results[number] = result.clone()  # it may span two registrations
            elif not (owner := self._owners[number]).is_cpu:
                memory.copy(uploaded := torch.empty_like(result, device=owner.device), result)
                is_narrower = owner.element_size() == 2 and owner.numel() == len(result)
                results[number] = uploaded.to(owner.dtype) if is_narrower else uploaded
        wait_for(self._devices)  # the next step overwrites the results
        return results

    def _engine_memory(self) -> PinnedMemory:
        if not self._memory:
            _, results = self._engine.pinnable_memory()
            device = self._devices[0] if results.nbytes >= _FEWEST_PINNED else None
            self._memory = PinnedMemory(results, device, is_read_only=False)
        return self._memory

    def _add(self, phases: np.ndarray) -> None:
        assert self._sums
        self._sums.add(*self._terms, phases)

    def _reserve(self, sums: DeviceSum, tensors: Tensors) -> bool:
        """Returns whether this step is summed on the devices. The sum cannot move within a step."""
        is_first = self._is_on_devices is None
        if self._is_on_devices is False:
            return False
        missing: dict[torch.device, dict[int, torch.Tensor]] = defaultdict(dict)
        for number in sums.unreserved:
            if (example := self._example_of(number, tensors[number])) is not None:
                missing[self._devices[0] if example.is_cpu else example.device][number] = example
        try:
            for device, examples in missing.items():
                values = sum(map(torch.numel, examples.values()))
                if is_first:
                    make_room(device, sums.bytes_for(values)
                              + (0 if self._steps_done else values * _FIRST_UPDATE_BYTES))
                sums.reserve(examples, device)
        except torch.OutOfMemoryError as error:
            if not is_first:
                raise
            self._leave_devices_for_this_step(str(error))
            return False
        self._is_on_devices = True
        return True

    def _example_of(self, number: int, term: torch.Tensor | None) -> torch.Tensor | None:
        """A parameter has its room before its first gradient, which an expert may get late."""
        if term is not None or number >= len(self._owners):
            return term
        owner = self._owners[number]
        return owner if owner.requires_grad and owner.numel() == self._sizes[number] else None

    def _leave_devices_for_this_step(self, reason: str) -> None:
        """The peak may be that of loading or of an evaluation, so it is measured over this step."""
        self._link.take_results([])
        self._link.wait_until_idle()  # an abandoned download would spoil the sums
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
