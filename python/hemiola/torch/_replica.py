"""Keeps the trained parameters of a model in one array, on which the engine can average them.

If all parameters are float32 on the CPU, they become views of it. Otherwise the tensors only have
a *mirror* there: a copy that is brought up to date when the engine asks for it.
Persistent buffers follow the parameters, except non-finite ones such as attention masks.
"""

import contextlib
import math
import mmap
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy as np
import torch

from .._core import Error
from .._runtime.exact_steps import AveragedValues
from ._buffers import BuffersAtJoin, persistent_buffers
from ._devices.choice import device_of
from ._devices.mirrors import Mirrors

NAME = "dense"  # in settings and saved models, the name of the parameters outside embeddings
_ALIGNMENT = 16  # floats in a cache line
_OFFSET, _SIZE = "offset of ", "size of "  # prefixes of keys in a saved model's metadata


def _fits_array(tensor: torch.Tensor) -> bool:
    return tensor.dtype == torch.float32 and tensor.is_cpu


def _is_statistic(name: str, buffer: torch.Tensor) -> bool:
    return buffer.is_floating_point() or name.endswith("num_batches_tracked")


def _padded_size(tensor: torch.Tensor) -> int:
    return math.ceil(tensor.numel() / _ALIGNMENT) * _ALIGNMENT


def _zeros_in_own_pages(size: int) -> np.ndarray:
    """Pinning them thus affects no other memory."""
    pages = mmap.mmap(-1, 4 * max(size, 1), flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
    with contextlib.suppress(OSError):
        pages.madvise(mmap.MADV_HUGEPAGE)
    return np.frombuffer(pages, np.float32, size)


def _not_averaged(name: str) -> Error:
    return Error(f"the parameter '{name}' was frozen or missing at join(), so it does not count as "
                 "trained; set requires_grad before join(), and freeze it after join()")


class Replica:
    """The trained parameters and the averaged buffers of a model, and their places in the array.

    Attributes:
        values: The array. It is filled by copy_tensors_in() or move_tensors_in().
        statistics: The number of values at its end that belong to buffers.
        is_mirrored: Whether the array has only mirrors, which may be out of date.
    """

    def __init__(self, model: torch.nn.Module, any_buffers: bool = False) -> None:
        self._model = model
        self.parameters = {name: parameter for name, parameter in model.named_parameters()
                           if parameter.requires_grad and parameter.numel()}
        self._frozen = {name: parameter for name, parameter in model.named_parameters()
                        if not parameter.requires_grad and parameter.numel()}
        self._buffers_at_join = BuffersAtJoin(model)
        buffers = {name: buffer for name, buffer in persistent_buffers(model).items()
                   if (_is_statistic(name, buffer) if any_buffers
                       else buffer.dtype == torch.float32)
                   and not buffer.is_sparse and buffer.numel() and buffer.isfinite().all()}
        self.tensors: dict[str, torch.Tensor] = self.parameters | buffers
        self.statistics = sum(map(_padded_size, buffers.values()))
        self._offsets, size = {}, 0
        for name, tensor in self.tensors.items():
            self._offsets[name] = size
            size += _padded_size(tensor)
        self.values = _zeros_in_own_pages(size)
        # Each view has its own storage, so that saving does not mistake them for tied weights.
        self._views = {name: torch.from_numpy(self.values[offset:offset + tensor.numel()])
                       .view(tensor.shape)
                       for (name, tensor), offset in zip(self.tensors.items(),
                                                         self._offsets.values())}
        self.is_mirrored = not all(map(_fits_array, self.parameters.values() or buffers.values()))
        self._mirrored = {name: tensor for name, tensor in self.tensors.items()
                          if self.is_mirrored or not _fits_array(tensor)}
        self._mirrors: Mirrors | None = None

    def facts(self) -> dict[str, float]:
        """Returns the tensors' offsets and sizes, which load_tensors() reads from a saved model."""
        return ({_OFFSET + name: offset for name, offset in self._offsets.items()}
                | {_SIZE + name: tensor.numel() for name, tensor in self.tensors.items()})

    def check_optimizers(self, optimizers: Sequence[torch.optim.Optimizer]) -> None:
        """Raises Error unless the optimizers change only what is averaged."""
        optimized = {parameter for optimizer in optimizers for group in optimizer.param_groups
                     for parameter in group["params"]}
        if not optimized <= set(self._model.parameters()):
            raise Error("the optimizer has a parameter that is not in the model, so the nodes "
                        "could not average it; make it an attribute of the model")
        if self.parameters and not optimized:
            raise Error(f"the model has the parameter '{next(iter(self.parameters))}', but join() "
                        "was given no optimizer; pass one, or freeze the parameter")

    def copy_tensors_in(self) -> None:
        """Fills the array, and leaves the model as it is."""
        for name, tensor in self.tensors.items():
            self._views[name].copy_(tensor.detach())

    def move_tensors_in(self) -> None:
        """Fills the array, and turns the tensors without a mirror into views of it.

        Each tensor's old memory is freed before the next tensor is copied.
        """
        for name, tensor in self.tensors.items():
            self._views[name].copy_(tensor.detach())
            if name not in self._mirrored:
                tensor.data = self._views[name]

    def averaged_values(self, wrap: Callable[[Any], Any] = lambda copy: copy) -> AveragedValues:
        if not self._mirrored:
            return AveragedValues(self.values, self.statistics)
        tensors = {self._offsets[name]: tensor for name, tensor in self._mirrored.items()}
        device = device_of(self._model) if self.is_mirrored else None
        mirrors = self._mirrors = Mirrors(self.values, tensors, device)
        return AveragedValues(self.values, self.statistics, wrap(mirrors.copy_from_model),
                              wrap(mirrors.copy_to_model),
                              wrap(mirrors.add_to_model) if self.is_mirrored else None)

    def close(self) -> None:
        if self._mirrors:
            self._mirrors.close()

    def saved_values(self) -> AveragedValues | None:
        """For a model that keeps its tensors, and uses the array only for its saved model."""
        def copy_current_tensors(*_: int) -> None:
            current = dict(self._model.named_parameters()) | dict(self._model.named_buffers())
            for name, view in self._views.items():
                view.copy_(current[name].detach())

        return AveragedValues(
            self.values, self.statistics, copy_current_tensors,
            lambda *_: load_tensors(self._model, self.values, self.facts())
        ) if self.tensors else None

    def check_tensors(self) -> None:
        """Raises Error if the program has changed the model so that a part is not averaged."""
        current = dict(self._model.named_parameters())
        for name, parameter in current.items():
            if parameter.requires_grad and parameter.numel() and name not in self.parameters:
                raise _not_averaged(name)
        self._buffers_at_join.require_no_others()
        current |= self._model.named_buffers()
        for name, tensor in self.tensors.items():
            memory = tensor if name in self._mirrored else self._views[name]
            if name not in current or current[name].data_ptr() != memory.data_ptr():
                raise Error(f"the tensor '{name}' has been replaced since join(), so the nodes no "
                            "longer average it; change it in place, for example with copy_()")

    def require_still_frozen(self) -> None:
        """The part of check_tensors() that is cheap enough for the end of every micro-batch."""
        for name, parameter in self._frozen.items():
            if parameter.requires_grad:
                raise _not_averaged(name)


@torch.no_grad()
def load_tensors(model: torch.nn.Module, values: np.ndarray, facts: Mapping[str, float]) -> None:
    """Copies a saved replica into the model, or raises Error and changes nothing."""
    tensors = dict(model.named_parameters()) | dict(model.named_buffers())
    saved = {key.removeprefix(_OFFSET): int(offset) for key, offset in facts.items()
             if key.startswith(_OFFSET)}
    for name, tensor in tensors.items():
        if tensor.requires_grad and tensor.numel() and name not in saved:
            raise Error(f"the saved model has no parameter '{name}'; build the same model as in "
                        "training, with the same frozen parameters")
    for name, offset in saved.items():
        size = int(facts.get(_SIZE + name, -1))
        if name not in tensors or tensors[name].numel() != size \
                or not 0 <= offset <= len(values) - size:
            raise Error(f"the saved model has a tensor '{name}' of {size} values, but this model "
                        "does not; build the same model as in training")
    for name, offset in saved.items():
        tensor = tensors[name]
        tensor.copy_(torch.from_numpy(values[offset:offset + tensor.numel()]).view(tensor.shape))
