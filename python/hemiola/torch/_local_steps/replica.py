"""Keeps the dense parameters of a model in one array, which Run.replica() can average.

The parameters become views of that array, so the optimizer and the engine work in the same memory.
Buffers of float32, such as the statistics of BatchNorm, are averaged with them. Frozen parameters
stay where they are and are never sent.
"""

import math
from collections.abc import Mapping, Sequence

import numpy as np
import torch

from ..._core import Error

NAME = "dense"  # of the replica, in settings and saved models
_ALIGNMENT = 16  # floats in a cache line
_OFFSET, _SIZE = "offset of ", "size of "  # begin the names of the facts in a manifest


def persistent_buffers(model: torch.nn.Module) -> dict[str, torch.Tensor]:
    """The buffers that are a part of the model's state_dict()."""
    saved = model.state_dict(keep_vars=True)
    return {name: buffer for name, buffer in model.named_buffers() if name in saved}


class Replica:
    """The trained parameters and the averaged buffers of a model, and their places in the array."""

    def __init__(self, model: torch.nn.Module) -> None:
        self._model = model
        self.parameters = {name: parameter for name, parameter in model.named_parameters()
                           if parameter.requires_grad and parameter.numel()}
        for name, parameter in self.parameters.items():
            if parameter.dtype != torch.float32 or not parameter.is_cpu:
                raise Error(f"the parameter '{name}' is {parameter.dtype} on '{parameter.device}', "
                            "but a model with embeddings needs float32 on the CPU")
        self.tensors: dict[str, torch.Tensor] = self.parameters | {
            name: buffer for name, buffer in persistent_buffers(model).items()
            if buffer.dtype == torch.float32 and buffer.is_cpu and not buffer.is_sparse
            and buffer.numel() and buffer.isfinite().all()}
        self._offsets, size = {}, 0
        for name, tensor in self.tensors.items():
            self._offsets[name] = size
            size += math.ceil(tensor.numel() / _ALIGNMENT) * _ALIGNMENT
        self._memory = torch.zeros(size, dtype=torch.float32, device="cpu")
        for name, tensor in self.tensors.items():
            self._view(name).copy_(tensor.detach())

    @property
    def values(self) -> np.ndarray:
        return self._memory.numpy()

    def facts(self) -> dict[str, float]:
        """Says where the tensors are, so that load_tensors() can find them in a saved model."""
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

    def move_tensors_in(self) -> None:
        """Makes the model's tensors views of the array."""
        for name, tensor in self.tensors.items():
            tensor.data = self._view(name)

    def check_tensors(self) -> None:
        """Raises Error if the program has changed the model so that a part is not averaged."""
        current = dict(self._model.named_parameters())
        for name, parameter in current.items():
            if parameter.requires_grad and parameter.numel() and name not in self.parameters:
                raise Error(f"the parameter '{name}' was frozen or missing at join(), so the nodes "
                            "do not average it; let it require a gradient then, and freeze it "
                            "afterwards")
        current |= self._model.named_buffers()
        for name in self.tensors:
            if name not in current or current[name].data_ptr() != self._view(name).data_ptr():
                raise Error(f"the tensor '{name}' has been replaced since join(), so the nodes no "
                            "longer average it; change it in place, for example with copy_()")

    def _view(self, name: str) -> torch.Tensor:
        tensor, offset = self.tensors[name], self._offsets[name]
        return self._memory[offset:offset + tensor.numel()].view(tensor.shape)


@torch.no_grad()
def load_tensors(model: torch.nn.Module, values: np.ndarray, facts: Mapping[str, float]) -> None:
    """Copies a saved replica into the model, or raises Error and changes nothing."""
    tensors = dict(model.named_parameters()) | dict(model.named_buffers())
    saved = {key.removeprefix(_OFFSET): int(offset) for key, offset in facts.items()
             if key.startswith(_OFFSET)}
    for name, tensor in tensors.items():
        if tensor.requires_grad and tensor.numel() and name not in saved:
            raise Error(f"the saved model has no parameter '{name}'; make the model as it was "
                        "trained, with the same frozen parameters")
    for name, offset in saved.items():
        size = int(facts.get(_SIZE + name, -1))
        if name not in tensors or tensors[name].numel() != size \
                or not 0 <= offset <= len(values) - size:
            raise Error(f"the saved model has a tensor '{name}' of {size} values, but this model "
                        "does not; make it as it was trained")
    for name, offset in saved.items():
        tensor = tensors[name]
        tensor.copy_(torch.from_numpy(values[offset:offset + tensor.numel()]).view(tensor.shape))
