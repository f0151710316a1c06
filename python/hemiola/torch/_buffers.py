"""Keeps persistent buffers, such as the running statistics of BatchNorm, equal on all nodes.

After each micro-batch the buffers are restored, and their changes are summed like gradients:

- A change to running statistics is scaled by the decay that later micro-batches would apply. This
  matches a single process, provided that each micro-batch calls the layer equally often.
- An int32 or int64 with a single element is a counter, whose changes add up.
- For any other buffer the mean of the changes is taken.

Quantised weights in buffers, as in GPTQ and AWQ, count as frozen parameters instead.
"""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import torch
from torch.nn.modules.batchnorm import _NormBase
from torch.nn.modules.instancenorm import _InstanceNorm
from torch.utils.hooks import RemovableHandle

from .._core import Error
from ._devices.hashes import hash_each
from ._devices.transfers import copy_all, largest_magnitudes, numbers, upload
from ._sums import Results

_FEWEST_WEIGHT_BYTES = 1 << 16


@dataclass
class _Buffer:
    name: str
    module: torch.nn.Module
    attribute: str
    before: torch.Tensor  # its value at the start of the step

    @property
    def tensor(self) -> torch.Tensor:
        # Looked up each time, because a module may assign a new tensor to the attribute.
        return self.module._buffers[self.attribute]

    def is_counter(self) -> bool:
        return self.before.numel() == 1 and self.before.dtype in (torch.int32, torch.int64)

    def change(self) -> torch.Tensor | None:
        """Returns None if it can tell without a wait that there is none."""
        now, before = self.tensor.detach(), self.before
        if now.is_cpu and torch.equal(now, before):
            return None
        if before.dtype not in (torch.float32, torch.float64, torch.int32, torch.int64):
            now, before = now.float(), before.float()
        if not now.is_floating_point():
            return (now - before).float()
        return (now - before).masked_fill_(now == before, 0)  # a mask has infinities

    def skip_what_was_not_finite(self, change: torch.Tensor) -> None:
        # No change can be added to a value that is not finite, and one NaN among the changes would
        # spoil the engine's sum for the whole buffer.
        was_not_finite = ~self.before.isfinite()
        if (was_not_finite & self.tensor.isfinite()).any():
            raise Error(f"the buffer '{self.name}' has changed a value that was infinite or NaN, "
                        "but the nodes add up their changes; give it finite initial values")
        change.masked_fill_(was_not_finite, 0)


def buffer_places(model: torch.nn.Module) -> Iterator[tuple[str, torch.nn.Module, str]]:
    """Yields the name, module and attribute of each persistent buffer. A tied one occurs once."""
    seen = set()
    for prefix, module in model.named_modules():
        for name, tensor in module.named_buffers(prefix, recurse=False):
            attribute = name.rpartition(".")[2]
            if tensor not in seen and attribute not in module._non_persistent_buffers_set:
                seen.add(tensor)
                yield name, module, attribute


def persistent_buffers(model: torch.nn.Module) -> dict[str, torch.Tensor]:
    return {name: getattr(module, attribute) for name, module, attribute in buffer_places(model)}


def is_quantised_weight(buffer: torch.Tensor) -> bool:
    """Counts, labels and indices, which training changes, are mostly int64."""
    return (buffer.layout is torch.strided and buffer.nbytes >= _FEWEST_WEIGHT_BYTES
            and (buffer.dtype is torch.int32 or buffer.element_size() == 1)
            and buffer.dtype is not torch.bool)


def weight_places(model: torch.nn.Module) -> list[tuple[str, torch.nn.Module, str]]:
    return [(name, module, attribute) for name, module, attribute in buffer_places(model)
            if is_quantised_weight(getattr(module, attribute))]


class Buffers:
    def __init__(self, model: torch.nn.Module) -> None:
        self._buffers = [_Buffer(name, module, attribute,
                                 getattr(module, attribute).detach().clone())
                         for name, module, attribute in buffer_places(model)
                         if not is_quantised_weight(getattr(module, attribute))]
        # Sparse, empty and complex buffers cannot be summed, so they must stay constant.
        self._summed = [buffer for buffer in self._buffers if buffer.before.layout is torch.strided
                        and buffer.before.numel() and not buffer.before.is_complex()]
        self._counter_of = {buffer.module: buffer for buffer in self._summed
                            if isinstance(buffer.module, _NormBase)
                            and buffer.attribute == "num_batches_tracked"}
        # Unlike BatchNorm, InstanceNorm does not count its calls. These are of one micro-batch.
        self._instance_norm_calls: Counter[torch.nn.Module] = Counter()
        # As (name, size, averaged): the changes are added up, not averaged.
        self.declarations = [(buffer.name, buffer.before.numel(), False) for buffer in self._summed]

    def by_name(self) -> dict[str, torch.Tensor]:
        """Returns the buffers as they are now. After training, a script may have removed some."""
        return {buffer.name: buffer.tensor for buffer in self._buffers
                if buffer.attribute in buffer.module._buffers}

    def count_calls(self) -> list[RemovableHandle]:
        """Adds the hooks that take() needs, which the caller removes after the micro-batches."""
        def count(module: torch.nn.Module, _: object) -> None:
            self._instance_norm_calls[module] += module.training

        self._instance_norm_calls.clear()
        return [module.register_forward_pre_hook(count) for module in self._counter_of
                if isinstance(module, _InstanceNorm)]

    def remember(self) -> None:
        """Saves the current values, from which each micro-batch of the step starts."""
        for buffer in self._summed:
            self._check_shape(buffer)
            if buffer.before.device != buffer.tensor.device:
                buffer.before = torch.empty_like(buffer.tensor)
            buffer.before.copy_(buffer.tensor.detach())

    def restore(self) -> None:
        """Returns to the values of remember()."""
        for buffer in self._summed:
            self._check_shape(buffer)
            if not torch.equal(buffer.tensor, buffer.before):
                buffer.tensor.detach().copy_(buffer.before)

    def take(self, micro_batch: int, micro_batches: int,
             values: Sequence[Any]) -> tuple[list[torch.Tensor | None], list[float]]:
        """Returns a micro-batch's scaled changes, and restores the buffers.

        It also returns numbers(values), which thus share its one wait for the device.
        """
        for buffer in self._summed:
            self._check_shape(buffer)
        changes = [buffer.change() for buffer in self._summed]
        counters = [tensor.reshape(()) for counter in self._counter_of.values()
                    for tensor in (counter.before, counter.tensor)]
        fetched = iter(numbers([*counters, *largest_magnitudes(changes), *values]))
        calls = {module: (next(fetched), next(fetched)) for module in self._counter_of}
        changed = []
        for number, (buffer, change, largest) in enumerate(zip(self._summed, changes, fetched)):
            if change is None or largest == 0:
                changes[number] = None
                continue
            if not math.isfinite(largest):
                buffer.skip_what_was_not_finite(change)
            factor = self._factor(buffer, calls.get(buffer.module), micro_batch, micro_batches)
            changes[number] = change.float().mul_(factor)
            changed.append(buffer)
        copy_all([buffer.tensor.detach() for buffer in changed],
                 [buffer.before for buffer in changed])
        self._instance_norm_calls.clear()
        return changes, list(fetched)

    def apply(self, result: Results) -> None:
        for number, buffer in enumerate(self._summed):
            if (total := result(number)) is None:
                continue
            tensor = buffer.tensor.detach()
            change = upload(total, tensor.device).view(tensor.shape)
            if tensor.is_floating_point():
                tensor.add_(change)
            else:
                tensor.copy_(tensor.long() + change.round().long())

    def _factor(self, buffer: _Buffer, counted_calls: tuple[int, int] | None, micro_batch: int,
                micro_batches: int) -> float:
        if buffer.is_counter():
            return 1
        if not counted_calls:
            return 1 / micro_batches
        earlier_calls, all_calls = counted_calls
        calls = max(all_calls - earlier_calls, self._instance_norm_calls[buffer.module], 1)
        if buffer.module.momentum is None:  # the plain mean of all calls
            return (earlier_calls + calls) / (earlier_calls + calls * micro_batches)
        return (1 - buffer.module.momentum) ** (calls * (micro_batches - 1 - micro_batch))

    @staticmethod
    def _check_shape(buffer: _Buffer) -> None:
        if buffer.tensor is None or buffer.tensor.shape != buffer.before.shape:
            raise Error(f"the buffer '{buffer.name}' has changed its shape since join(); if it is "
                        "a cache, register it with persistent=False")


class ConstantBuffers:
    """Those that no micro-batch of an exact step may change: of `state=`, and quantised weights.

    Tensors from inference_mode() are left out, because they have no version counter. That misses
    writes through `.data`, so the first micro-batch is also checked by hashes.
    """

    def __init__(self, model: torch.nn.Module, objects: Sequence[object]) -> None:
        own = set(model.modules())
        places = [(f"'{name}' of state[{number}]", module, attribute,
                   "make that module a part of the model, for example with nn.ModuleDict, or call "
                   "eval() on it")
                  for number, thing in enumerate(objects) if isinstance(thing, torch.nn.Module)
                  for name, module, attribute in buffer_places(thing) if module not in own]
        places += [(f"'{name}'", module, attribute,
                    "it counts as quantised weights unless you make it int64 or float32")
                   for name, module, attribute in weight_places(model)]
        self._places = [place for place in places if not getattr(*place[1:3]).is_inference()]
        self._remembered: list[tuple[torch.Tensor, int, int | None]] = []
        self._is_first = True

    def remember(self) -> None:
        self._remembered = self._marks()

    def require_unchanged(self) -> None:
        marks, self._is_first = self._marks(), False
        for (name, _, _, advice), before, now in zip(self._places, self._remembered, marks):
            if now[0] is not before[0] or now[1:] != before[1:]:
                raise Error(f"a micro-batch has changed the buffer {name}, so the nodes would "
                            f"differ; {advice}")

    def _marks(self) -> list[tuple[torch.Tensor, int, int | None]]:
        tensors = {name: getattr(module, attribute) for name, module, attribute, _ in self._places}
        hashes = hash_each(tensors) if self._is_first else {}
        return [(tensor, tensor._version, hashes.get(name)) for name, tensor in tensors.items()]


class BuffersAtJoin:
    """Notices persistent buffers that the program adds to a model after join()."""

    def __init__(self, model: torch.nn.Module) -> None:
        self._model = model
        self._names = {name for name, _, _ in buffer_places(model)}
        self._count = self._count_tensors()

    def require_no_others(self) -> None:
        count = self._count_tensors()
        if count == self._count:  # this is much faster than comparing the names
            return
        for name, _, _ in buffer_places(self._model):
            if name not in self._names:
                raise Error(f"the buffer '{name}' was added after join(), so it would be missing "
                            "in a node that joins or resumes; register it before join(), and "
                            "change it in place (for pruning, begin with prune.identity()), or use "
                            "persistent=False for a cache")
        self._count = count

    def _count_tensors(self) -> int:
        return sum(tensor is not None for module in self._model.modules()
                   for tensor in module._buffers.values())
