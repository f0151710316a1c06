"""The part of the training state that is not averaged, so that every node has its own.

A process that joins or resumes gets the leader's state from the start of the current pass.
"""

import json
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import torch

from ..._runtime.encoding import decode, encode
from .. import _safetensors
from .._embeddings.modules import embeddings_in
from .._optimizers import Optimizers, require_equal
from .._parameters import FrozenParameters
from .._state import modules_with_extra_state


class NodeState:
    def __init__(self, model: torch.nn.Module, optimizers: Sequence[torch.optim.Optimizer],
                 objects: Sequence[Any], buffers: Callable[[], Mapping[str, torch.Tensor]]) -> None:
        self._modules_with_extra_state = modules_with_extra_state(model)
        self.frozen = FrozenParameters(dict(model.named_parameters()))
        self._trainable = {name: parameter for name, parameter in model.named_parameters()
                           if parameter.requires_grad}
        self._embeddings = embeddings_in(model)
        self._optimizers = Optimizers(model, optimizers)
        self._objects = objects
        self._classes_of_objects = [type(thing).__name__ for thing in objects]
        self._buffers = buffers  # a function, because a module may assign new tensors to them
        self.save()  # fail early if the state cannot be encoded

    def save(self) -> bytes:
        tensors: dict[str, torch.Tensor] = {}
        parts = {"optimizers": self._optimizers.state_dicts(),
                 "optimizer_layout": self._optimizers.layout,
                 "state_classes": self._classes_of_objects,
                 "state": [thing.state_dict() for thing in self._objects],
                 "buffers": dict(self._buffers()),
                 "changed_frozen": self.frozen.to_send(),
                 "requires_grad": {name: parameter.requires_grad
                                   for name, parameter in self._trainable.items()},
                 "frozen_embeddings": [module._is_frozen for module in self._embeddings],
                 "extra_state": {name: module.get_extra_state()
                                 for name, module in self._modules_with_extra_state.items()}}
        structure = {name: encode(part, name, tensors) for name, part in parts.items()}
        chunks = _safetensors.file_parts(tensors, {"structure": json.dumps(structure)})
        return b"".join(chunks)  # type: ignore[arg-type]  # arrays are buffers

    @torch.no_grad()
    def load(self, file: bytes) -> None:
        reader = _safetensors.Reader(memoryview(file))
        parts = {name: decode(part, reader.tensor)
                 for name, part in json.loads(reader.metadata["structure"]).items()}
        layout = parts["optimizer_layout"]
        self._optimizers.adopt_layout(layout)
        require_equal("the objects of state=", parts["state_classes"], self._classes_of_objects)
        for thing, saved in zip(self._objects, parts["state"], strict=True):
            thing.load_state_dict(saved)
        self._optimizers.load(parts["optimizers"], layout)
        for name, buffer in self._buffers().items():
            buffer.copy_(parts["buffers"][name])
        for name, requires_grad in parts["requires_grad"].items():
            self._trainable[name].requires_grad_(requires_grad)
        for embedding, is_frozen in zip(self._embeddings, parts["frozen_embeddings"]):
            embedding.requires_grad_(not is_frozen)
        for name, parameter in self.frozen.by_name.items():
            if name in parts["changed_frozen"]:
                parameter.copy_(parts["changed_frozen"][name])
        for name, module in self._modules_with_extra_state.items():
            if name in parts["extra_state"]:
                module.set_extra_state(parts["extra_state"][name])
