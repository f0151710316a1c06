"""The state that all nodes keep equal, as the engine saves, loads and compares it.

It is one safetensors file, both in a checkpoint and on its way to a node that joins or has drifted.
The tensors of the model are named "model.NAME". Those of the optimizers and of the objects in
`state=` are named by their path in the state_dict(), whose structure is JSON in the metadata.
"""

import cmath
import json
import math
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import torch

from .._core import hash_bytes
from .._runtime.encoding import decode, encode
from . import _safetensors
from ._buffers import Buffers, BuffersAtJoin, ConstantBuffers
from ._devices.hashes import combine_hashes, hash_each
from ._devices.transfers import is_plain_on_device, largest_magnitudes, norms, numbers, samples
from ._optimizers import Optimizers
from ._parameters import Parameters

_SMALL_STATE_BYTES = 64 * 1024


def _those_with(test: Callable[[str, torch.Tensor], torch.Tensor],
                tensors: dict[str, torch.Tensor]) -> list[str]:
    """Names the tensors in which `test` marks a value. It must mark no finite one."""
    floats = {name: tensor for name, tensor in tensors.items()  # float8 has no reductions
              if (tensor.is_floating_point() or tensor.is_complex()) and tensor.element_size() > 1}
    # Maxima take few kernels on a device. Sums are faster on the CPU, but may overflow.
    maxima = largest_magnitudes([tensor.detach() if is_plain_on_device(tensor) else None
                                 for tensor in floats.values()])
    sizes = numbers([tensor.detach().sum() if largest is None else largest
                     for tensor, largest in zip(floats.values(), maxima)])
    suspects = [name for name, size in zip(floats, sizes) if not cmath.isfinite(size)]
    found = numbers([test(name, tensors[name].detach().to_dense()).any() for name in suspects])
    return [name for name, is_marked in zip(suspects, found) if is_marked]


class TrainingState:
    """The parameters that change, the buffers, the optimizers and the program's other objects."""

    def __init__(self, model: torch.nn.Module, optimizers: Sequence[torch.optim.Optimizer],
                 objects: Sequence[Any]) -> None:
        self.model = model
        self.parameters = Parameters(model, optimizers)
        self.buffers = Buffers(model)
        self.buffers_at_join = BuffersAtJoin(model)
        self.constant_buffers = ConstantBuffers(model, objects)
        self.optimizers = optimizers
        self._optimizer_states = Optimizers(model, optimizers)
        self._objects = objects
        initial = self.parameters.trainable | self.buffers.by_name()
        self._began_with_infinity = set(_those_with(lambda _, tensor: tensor.isinf(), initial))
        self._began_with_nan = set(_those_with(lambda _, tensor: tensor.isnan(), initial))
        self._modules_with_extra_state = list(modules_with_extra_state(model).values())
        self.scalers = [thing for thing in objects if isinstance(thing, torch.amp.GradScaler)]
        for scaler in self.scalers:
            # It initializes itself in scale(), which a node without a micro-batch never calls.
            scaler.scale(torch.zeros((), device=next(model.parameters()).device))
        self._optimizers_with_state: int | None = None
        self.require_savable()

    def require_savable(self) -> None:
        """Fails long before a checkpoint. An optimizer has its state only after an update."""
        count = sum(bool(getattr(optimizer, "state", None)) for optimizer in self.optimizers)
        if count != self._optimizers_with_state:
            self._optimizers_with_state = count
            self._encode_structure({})

    def identity(self) -> str:
        """Returns the lines "key = value" that must be equal on all nodes."""
        lines = self.parameters.identity()
        for name, buffer in self.buffers.by_name().items():
            lines[f"buffer {name}"] = f"{buffer.dtype} {list(buffer.shape)}"
        lines["optimizer"] = ", ".join(
            f"{type(optimizer).__name__} of {len(group['params'])} parameters"
            for optimizer in self.optimizers for group in optimizer.param_groups)
        lines["state"] = f"[{', '.join(type(thing).__name__ for thing in self._objects)}]"
        return "".join(f"{key} = {value}\n" for key, value in lines.items())

    def hash(self) -> int:
        """Hashes the settings that decide the next update, and the buffers of whole numbers.

        Rounding cannot change these, unlike what weights() hashes.

        The optimizers' tensors are left out, because a difference in them reaches the model with
        the next step. Objects of unknown classes may hold times, which differ between nodes.
        Frozen parameters count as they were at the start, because only save() looks for changes.
        """
        scalars = [[{key: value for key, value in sorted(group.items()) if key != "params"}
                    for optimizer in self.optimizers for group in optimizer.param_groups],
                   [thing.last_epoch for thing in self._objects if hasattr(thing, "last_epoch")],
                   [scaler.state_dict() for scaler in self.scalers],
                   self.parameters.frozen_at_join.hash_of_small]
        tensors = self._buffers(of_floats=False) | self.parameters.weights_in_buffers()
        text = json.dumps(encode(scalars, "scalars", tensors))
        return hash_bytes(text.encode()) ^ combine_hashes(hash_each(tensors).values())

    def weights(self) -> tuple[int, list[float], list[float], list[float]]:
        """Returns ExactModel::Weights, for the trained parameters and the buffers of floats.

        The maximum norm shows a single wrong weight in a large tensor.
        """
        trained, buffers = self.parameters.trained(), self._buffers(of_floats=True)
        of_trained, of_buffers = ([
            tensor.detach() for name, tensor in tensors.items()
            if tensor.layout is torch.strided and tensor.is_floating_point() and tensor.numel()
            and tensor.element_size() > 1 and name not in self._began_with_infinity]
            for tensors in (trained, buffers))
        sizes = numbers(norms(of_buffers + of_trained, 2) + largest_magnitudes(of_trained))
        of_weights = sizes[len(of_buffers):]
        sample = [value * math.sqrt(tensor.numel()) / norm if norm else 0
                  for tensor, norm, values in zip(of_trained, of_weights, samples(of_trained, 16))
                  for value in values]
        return (combine_hashes(hash_each(trained | buffers).values()), of_weights,
                sizes[:len(of_buffers)], sample)

    def hash_of_trained(self) -> int:
        return combine_hashes(hash_each(self.parameters.trained()).values())

    def _buffers(self, of_floats: bool) -> dict[str, torch.Tensor]:
        return {name: buffer for name, buffer in self.buffers.by_name().items()
                if (buffer.is_floating_point() or buffer.is_complex()) == of_floats}

    def expects_overflow(self) -> bool:
        return any(scaler.get_scale() > 1 for scaler in self.scalers)

    def find_non_finite(self) -> str:
        """Returns the name of a tensor that training has spoilt, or "".

        Infinities serve as masks, in buffers and in the parameters that had some at join().
        """
        buffers = {name: buffer for name, buffer in self.buffers.by_name().items()
                   if name not in self._began_with_nan}

        def is_spoilt(name: str, tensor: torch.Tensor) -> torch.Tensor:
            is_mask = name in buffers or name in self._began_with_infinity
            return tensor.isnan() if is_mask else ~tensor.isfinite()

        return next(iter(_those_with(is_spoilt, self.parameters.trained() | buffers)), "")

    def save(self) -> list[bytes | np.ndarray]:
        """Returns the file in parts, which share the memory of the tensors."""
        frozen = self.parameters.frozen_to_send()
        tensors = self._model_tensors() | {f"model.{name}": frozen[name] for name in frozen}
        plain = {"changed_frozen": list(frozen), "optimizer_layout": self._optimizer_states.layout,
                 "hash_of_small": self.parameters.frozen_at_join.hash_of_small}
        structure = json.dumps(self._encode_structure(tensors) | plain, separators=(",", ":"))
        return _safetensors.file_parts(tensors, {"format": "pt", "structure": structure})

    @torch.no_grad()
    def load(self, file: memoryview) -> None:
        reader = _safetensors.Reader(file)
        structure = json.loads(reader.metadata["structure"])

        # The state may arrive during an evaluation in inference mode. New tensors are created
        # outside that mode, or training could not update them. The model's own tensors are written
        # within it, because the script may have replaced them by inference tensors.
        @torch.inference_mode(False)
        def read(encoded: Any) -> Any:
            return decode(encoded, reader.tensor)

        layout = structure["optimizer_layout"]
        self._optimizer_states.adopt_layout(layout)
        frozen, changed_frozen = set(structure["frozen"]), set(structure["changed_frozen"])
        own = self.parameters.frozen_at_join
        for name in changed_frozen:
            own.load(name, reader.tensor(f"model.{name}"))
        own.hash_of_small = structure["hash_of_small"]
        for name, parameter in self.parameters.trainable.items():
            if f"model.{name}" in reader and name not in changed_frozen:
                self.parameters.never_trained.discard(name)
            parameter.requires_grad_(name not in frozen)
        for name, tensor in self._model_tensors().items():
            if name in reader and not tensor.is_sparse:
                tensor.copy_(reader.tensor(name))
        self.buffers.remember()
        for module, saved in zip(self._modules_with_extra_state, structure["extra"], strict=True):
            module.set_extra_state(read(saved))
        for thing, saved in zip(self._objects, structure["state"], strict=True):
            thing.load_state_dict(read(saved))
        with torch.inference_mode(False), torch.no_grad():
            self._optimizer_states.load(map(read, structure["optimizers"]), layout)

    def _model_tensors(self) -> dict[str, torch.Tensor]:
        tensors = self.parameters.trained() | self.buffers.by_name()
        return {f"model.{name}": tensor for name, tensor in tensors.items()}

    def _encode_structure(self, tensors: dict[str, torch.Tensor]) -> dict[str, Any]:
        trainable = self.parameters.trainable.items()
        parts = {
            "optimizers": self._optimizer_states.state_dicts(),
            "state": [thing.state_dict() for thing in self._objects],
            "extra": [module.get_extra_state() for module in self._modules_with_extra_state],
            "frozen": [name for name, parameter in trainable if not parameter.requires_grad]}
        return {name: encode(part, name, tensors) for name, part in parts.items()}


def modules_with_extra_state(model: torch.nn.Module) -> dict[str, torch.nn.Module]:
    return {name: module for name, module in model.named_modules()
            if type(module).get_extra_state is not torch.nn.Module.get_extra_state}


class SmallState:
    """Presents an object of `state=` to Run._keep() for as long as it is small and has no tensors.

    A new process runs the top of an epoch before it loads the model. It must make the same
    decisions there as the others did, for example whether to evaluate.
    """

    def __init__(self, thing: Any) -> None:
        self.thing = thing
        self.is_small = True

    def state_dict(self) -> dict[str, str]:
        if not self.is_small:
            return {}
        tensors: dict[str, torch.Tensor] = {}
        text = json.dumps(encode(self.thing.state_dict(), "state", tensors))
        self.is_small = not tensors and len(text) <= _SMALL_STATE_BYTES
        return {"json": text} if self.is_small else {}

    def load_state_dict(self, state: dict[str, str]) -> None:
        self.is_small = bool(state)
        if state:
            no_tensors: dict[str, torch.Tensor] = {}
            self.thing.load_state_dict(decode(json.loads(state["json"]), no_tensors.__getitem__))
