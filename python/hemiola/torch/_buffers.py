"""Keeps persistent buffers, such as the running statistics of BatchNorm, equal on all nodes.

After each micro-batch the buffers are restored, and their changes are summed like gradients:

- A change to running statistics is scaled by the decay that later micro-batches would apply. This
  matches a single process, provided that each micro-batch calls the layer equally often.
- An int32 or int64 with a single element is a counter, whose changes add up.
- For any other buffer the mean of the changes is taken.

Quantised weights in buffers, as in GPTQ and AWQ, count as frozen parameters instead.
"""

import functools
import math
import operator
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import torch
from torch.nn.modules.batchnorm import _NormBase
from torch.nn.modules.instancenorm import _InstanceNorm
from torch.utils.hooks import RemovableHandle

from .._core import Error
from ._devices.hashes import hash_each
from ._devices.transfers import download_later, is_asynchronous, upload

_FEWEST_WEIGHT_BYTES = 1 << 16
# The most values in a group of several buffers. On a device this bounds the temporary memory. On
# the CPU it keeps large constant buffers apart from those that change.
_GROUP_ON_DEVICE, _GROUP_ON_CPU = 1 << 22, 1 << 15
_TYPES_SUBTRACTED = (torch.float32, torch.float64, torch.int32, torch.int64)  # others as float32
_TYPES_OF_FOREACH = (*_TYPES_SUBTRACTED, torch.float16, torch.bfloat16, torch.int16, torch.int8,
                     torch.uint8, torch.bool)

_form_of = operator.attrgetter("shape", "dtype", "device")
_flatten = torch._C._nn.flatten_dense_tensors  # of a single contiguous tensor, it is a view


class Place(NamedTuple):
    """Of what has been computed: `at_once` micro-batches from `first` on, of a step's `total`."""

    first: int
    at_once: int
    total: int


class _Buffer(NamedTuple):
    name: str
    module: Any
    attribute: str
    shape: torch.Size  # at join()

    @property
    def tensor(self) -> torch.Tensor:
        # Looked up each time, because a module may assign a new tensor to the attribute.
        return self.module._buffers[self.attribute]

    def require_shape(self) -> None:
        if self.tensor is None or self.tensor.shape != self.shape:
            raise Error(f"the buffer '{self.name}' has changed its shape since join(); if it is a "
                        "cache, register it with persistent=False")


def _is_expanded(tensor: torch.Tensor) -> bool:
    return any(size > 1 and stride == 0 for size, stride in zip(tensor.shape, tensor.stride()))


def _add(tensor: torch.Tensor, change: torch.Tensor) -> None:
    if tensor.is_floating_point():
        tensor.add_(change)
    else:
        tensor.copy_(tensor.long() + change.round().long())


class _Group:
    """Buffers of one device and type, which are treated as one vector. Their changes are averaged.

    The methods run in inference mode, because the model may have inference tensors.
    """

    def __init__(self, buffers: Mapping[int, _Buffer]) -> None:
        self.numbers, self.buffers = list(buffers), list(buffers.values())
        self._places = [(buffer.module, buffer.attribute) for buffer in self.buffers]
        self._sizes = [buffer.shape.numel() for buffer in self.buffers]
        _, dtype, self.device = _form_of(self.buffers[0].tensor)
        self._forms = [(buffer.shape, dtype, self.device) for buffer in self.buffers]
        # The values at the start of the step.
        self._before = torch.empty(sum(self._sizes), dtype=dtype, device=self.device)
        self.views_before = [view.view(buffer.shape) for view, buffer
                             in zip(self._before.split(self._sizes), self.buffers)]
        self._sum_before: Callable[[], torch.Tensor] | None = None
        self._tensors: list[torch.Tensor] = []
        self._is_regular = False  # whether one kernel can copy all tensors

    def look_up(self) -> bool:
        """Must precede each other method. Returns whether the buffers are still on the device."""
        self._tensors = tensors = [module._buffers[name] for module, name in self._places]
        if self._forms == [tensor is None or _form_of(tensor) for tensor in tensors]:
            self._is_regular = (self._before.dtype in _TYPES_OF_FOREACH
                                and all(map(torch.Tensor.is_contiguous, tensors)))
            return True
        for buffer in self.buffers:
            buffer.require_shape()
        self._is_regular = False
        return all(tensor.device == self.device for tensor in tensors)

    def remember(self) -> None:
        self._copy(self.views_before, self._tensors)
        self._sum_before = None

    def restore(self) -> None:
        self._restore(self._may_have_changed())

    def take(self, place: Place) -> dict[int, torch.Tensor]:
        """Returns the scaled changes by the numbers of their buffers."""
        if not (changed := self._may_have_changed()):
            return {}
        now, before, (change, views) = _flatten(self._tensors), self._before, self._changes
        if before.dtype not in _TYPES_SUBTRACTED:
            now, before = now.float(), before.float()
        torch.sub(now, before, out=change)
        if before.is_floating_point():
            sum_before = self._download_sum_before()
            if not (before.is_cpu and math.isfinite(sum_before())):
                # A mask keeps its infinities. A value that becomes finite is left with a change
                # that is not, which all nodes thus find in the result.
                change.masked_fill_(~(now.abs().fmin(before.abs()) < math.inf), 0)
        self._scale(change, place)
        self._restore(changed)
        return {self.numbers[at]: views[at] for at in changed}

    def apply(self, results: Sequence[torch.Tensor | None]) -> None:
        totals = {at: total for at, number in enumerate(self.numbers)
                  if (total := results[number]) is not None}
        if not totals:
            return
        if self._before.is_floating_point() and not math.isfinite(self._download_sum_before()()):
            self._refuse_changes_to_non_finite(totals)
        tensors = [self._tensors[at] for at in totals]
        is_scattered = len({total.device for total in totals.values()}) > 1
        if len(tensors) == 1 or is_scattered or not self._is_regular:
            for tensor, total in zip(tensors, totals.values()):
                _add(tensor, upload(total, self.device).view(tensor.shape))
            return
        if len(tensors) == len(self._tensors):  # this spares the views
            self.remember()
            flat, views = self._before, self.views_before
        else:
            flat = _flatten(tensors)
            views = torch._C._nn.unflatten_dense_tensors(flat, tensors)
        _add(flat, upload(torch.cat(list(totals.values())), self.device))
        self._copy(tensors, views)

    def _scale(self, change: torch.Tensor, place: Place) -> None:
        change.mul_(place.at_once / place.total)

    @functools.cached_property
    @torch.inference_mode(False)
    def _changes(self) -> tuple[torch.Tensor, Sequence[torch.Tensor]]:
        flat = torch.empty_like(self._before, dtype=torch.float32)
        return flat, flat.split(self._sizes)

    def _may_have_changed(self) -> Sequence[int]:
        if not self._before.is_cpu:  # only a wait could tell
            return range(len(self._tensors))
        return [at for at, is_equal in enumerate(map(torch.equal, self._tensors, self.views_before))
                if not is_equal]

    def _restore(self, changed: Sequence[int]) -> None:
        if not self._is_regular:  # an expanded tensor cannot be written, by the model either
            changed = [at for at in changed if not _is_expanded(self._tensors[at])]
        self._copy([self._tensors[at] for at in changed], [self.views_before[at] for at in changed])

    def _copy(self, targets: list[torch.Tensor], sources: list[torch.Tensor]) -> None:
        if self._is_regular and targets:
            torch._foreach_copy_(targets, sources)
        else:
            for target, source in zip(targets, sources):
                target.copy_(source)

    def _download_sum_before(self) -> Callable[[], torch.Tensor]:
        """It shows whether all values were finite. take() asks for it early, for apply()."""
        self._sum_before = self._sum_before or download_later(self._before.float().sum())
        return self._sum_before

    def _refuse_changes_to_non_finite(self, totals: Mapping[int, torch.Tensor]) -> None:
        before = _flatten([self.views_before[at] for at in totals])
        total = torch.cat([total.to(self.device) for total in totals.values()])
        is_kept = (before if before.element_size() > 1 else before.float()).isfinite()
        is_kept |= total.isfinite()
        if is_kept.all():
            return
        name = next(self.buffers[at].name for at, part
                    in zip(totals, is_kept.split([self._sizes[at] for at in totals]))
                    if not part.all())
        raise Error(f"the buffer '{name}' has changed a value that was infinite or NaN, but the "
                    "nodes add up their changes; give it finite initial values")


class _Counters(_Group):
    def _scale(self, change: torch.Tensor, place: Place) -> None:
        pass


class _Statistics(_Group):
    """The running statistics of norm layers. It must be taken before their counters are."""

    def __init__(self, buffers: Mapping[int, _Buffer], counts_before: Mapping[Any, torch.Tensor],
                 instance_norm_calls: Mapping[Any, int]) -> None:
        super().__init__(buffers)
        self._counts_before = counts_before
        self._instance_norm_calls = instance_norm_calls
        layers: dict[Any, int] = {}
        positions = [layers.setdefault(buffer.module, len(layers)) for buffer in self.buffers]
        self._layers = list(layers)
        self._layer_of_value = upload(torch.tensor(positions, device="cpu").repeat_interleave(
            torch.tensor(self._sizes, device="cpu")), self.device)

    def _scale(self, change: torch.Tensor, place: Place) -> None:
        counts = _flatten([self._counts_before[layer] for layer in self._layers]
                          + [layer._buffers["num_batches_tracked"] for layer in self._layers])
        least_calls = [self._instance_norm_calls.get(layer) or 1 for layer in self._layers]
        # Without a momentum, a layer keeps the plain mean of all calls.
        decays = [math.nan if layer.momentum is None else 1 - layer.momentum
                  for layer in self._layers]
        later = place.total - 1 - place.first

        def factor(earlier: Any, calls: Any, decay: Any, where: Callable[..., Any]) -> Any:
            return where(decay != decay, (earlier + calls) / (earlier + calls * place.total),
                         decay ** (calls * later))

        if is_asynchronous(counts.device):  # then it also has float64
            earlier, now = counts.double().view(2, -1)
            least, decay = upload(torch.tensor([least_calls, decays], dtype=torch.float64,
                                               device="cpu"), counts.device)
            factors = factor(earlier, (now - earlier).maximum(least), decay, torch.where).float()
        else:
            factors = torch.tensor([
                factor(earlier, max(now - earlier, least), decay,
                       lambda is_mean, mean, decayed: mean if is_mean else decayed)
                for earlier, now, least, decay
                in zip(*counts.view(2, -1).tolist(), least_calls, decays)
            ], dtype=torch.float32, device="cpu")
        change.mul_(upload(factors, self.device).index_select(0, self._layer_of_value))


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
    """The kernels for those on an accelerator do not grow with their number."""

    def __init__(self, model: torch.nn.Module) -> None:
        self._buffers = [_Buffer(name, module, attribute, getattr(module, attribute).shape)
                         for name, module, attribute in buffer_places(model)
                         if not is_quantised_weight(getattr(module, attribute))]
        # Sparse, empty and complex buffers cannot be summed, so they must stay constant.
        self._summed = [buffer for buffer in self._buffers if buffer.tensor.layout is torch.strided
                        and buffer.shape.numel() and not buffer.tensor.is_complex()]
        self._counter_of = {buffer.module: buffer for buffer in self._summed
                            if isinstance(buffer.module, _NormBase)
                            and buffer.attribute == "num_batches_tracked"}
        # Unlike BatchNorm, InstanceNorm does not count its calls. These are of one micro-batch.
        self._instance_norm_calls = Counter({module: 0 for module in self._counter_of
                                             if isinstance(module, _InstanceNorm)})
        # As (name, size, averaged): the changes are added up, not averaged.
        self.declarations = [(buffer.name, buffer.shape.numel(), False) for buffer in self._summed]
        self._groups = self._make_groups()
        self.remember()

    def by_name(self) -> dict[str, torch.Tensor]:
        """Returns the buffers as they are now. After training, a script may have removed some."""
        return {buffer.name: buffer.tensor for buffer in self._buffers
                if buffer.attribute in buffer.module._buffers}

    def count_calls(self) -> list[RemovableHandle]:
        """Adds the hooks that take() needs, which the caller removes after the micro-batches."""
        def count(module: torch.nn.Module, _: object) -> None:
            self._instance_norm_calls[module] += module.training

        self._forget_calls()
        return [module.register_forward_pre_hook(count) for module in self._instance_norm_calls]

    def remember(self) -> None:
        """Saves the current values, from which each micro-batch of the step starts."""
        if not self._look_up():
            self._groups = self._make_groups()
            self._look_up()
        with torch.inference_mode():
            for group in self._groups:
                group.remember()

    def restore(self) -> None:
        """Returns to the values of remember()."""
        self._look_up()
        with torch.inference_mode():
            for group in self._groups:
                group.restore()

    def take(self, place: Place) -> list[torch.Tensor | None]:
        """Returns a micro-batch's scaled changes, and restores the buffers, without a wait.

        The changes are vectors of float32, which the next call overwrites. An unchanged buffer has
        None on the CPU, and zeros on an accelerator.
        """
        if not self._groups:
            return []
        self._look_up()
        changes: dict[int, torch.Tensor] = {}
        with torch.inference_mode():
            for group in self._groups:
                changes |= group.take(place)
        self._forget_calls()
        return list(map(changes.get, range(len(self._summed))))

    def apply(self, results: Sequence[torch.Tensor | None]) -> None:
        """Adds the step's sums of changes, which are vectors on any device, or None for none.

        It waits for the device only if a buffer changes in a group with infinite or NaN values.
        """
        self._look_up()
        with torch.inference_mode():
            for group in self._groups:
                group.apply(results)

    def _look_up(self) -> bool:
        return all([group.look_up() for group in self._groups])

    def _forget_calls(self) -> None:
        for module in self._instance_norm_calls:
            self._instance_norm_calls[module] = 0

    @torch.inference_mode(False)
    def _make_groups(self) -> list[_Group]:
        members: list[tuple[type[_Group], dict[int, _Buffer]]] = []
        unfilled: dict[object, tuple[dict[int, _Buffer], int]] = {}  # with the room that is left
        for number, buffer in enumerate(self._summed):
            tensor, counter = buffer.tensor, self._counter_of.get(buffer.module)
            is_counter = tensor.numel() == 1 and tensor.dtype in (torch.int32, torch.int64)
            kind = _Counters if is_counter else _Statistics if counter else _Group
            key = kind, tensor.dtype, tensor.device, counter and counter.tensor.device
            buffers, room = unfilled.get(key, ({}, 0))
            if tensor.numel() > room:
                buffers, room = {}, _GROUP_ON_CPU if tensor.is_cpu else _GROUP_ON_DEVICE
                members.append((kind, buffers))
            buffers[number] = buffer
            if tensor.numel() <= room:
                unfilled[key] = buffers, room - tensor.numel()
        counts_before: dict[Any, torch.Tensor] = {}
        groups: list[_Group] = [_Statistics(buffers, counts_before, self._instance_norm_calls)
                                for kind, buffers in members if kind is _Statistics]
        groups += [kind(buffers) for kind, buffers in members if kind is not _Statistics]
        counts_before |= {buffer.module: view for group in groups
                          for buffer, view in zip(group.buffers, group.views_before)
                          if buffer is self._counter_of.get(buffer.module)}
        return groups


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
