"""Classifies a model's parameters by whether they are sent to the other nodes.

A parameter is sent if it has required a gradient since join(), or if the program has changed it. Of
the others, the nodes only compare a hash. Only a parameter in an optimizer may be unfrozen.
"""

from collections.abc import Mapping, Sequence

import torch

from .._core import Error
from ._buffers import weight_places
from ._devices.hashes import combine_hashes, hash_each
from ._embeddings.modules import embeddings_in


class FrozenParameters:
    """Detects changes since join() by hashes, as version counters miss writes through `.data`."""

    def __init__(self, parameters: Mapping[str, torch.Tensor]) -> None:
        self.by_name = {name: parameter for name, parameter in parameters.items()
                        if not parameter.requires_grad}
        self.initial_hashes = hash_each(self.by_name)
        self._changed: set[str] = set()

    def changed(self) -> dict[str, torch.Tensor]:
        """Returns the changed parameters. It hashes each one not yet known to have changed."""
        hashes = hash_each({name: tensor for name, tensor in self.by_name.items()
                            if name not in self._changed})
        self._changed |= {name for name in hashes if hashes[name] != self.initial_hashes[name]}
        return {name: tensor for name, tensor in self.by_name.items() if name in self._changed}


class Parameters:
    """The parameters of a model and its optimizers by name. Tied ones occur once."""

    def __init__(self, model: torch.nn.Module, optimizers: Sequence[torch.optim.Optimizer]) -> None:
        names = {parameter: name for name, parameter in model.named_parameters()}
        optimized = dict.fromkeys(parameter for optimizer in optimizers
                                  for group in optimizer.param_groups
                                  for parameter in group["params"])
        trains_only_rows = (embeddings_in(model) and not optimized
                            and not any(parameter.requires_grad for parameter in names))
        if not trains_only_rows and not any(parameter in names for parameter in optimized):
            raise Error("the optimizer has none of the model's parameters; make it from "
                        "model.parameters()")
        for number, parameter in enumerate(optimized):
            names.setdefault(parameter, f"optimizer_parameter_{number}")

        self._optimizers = optimizers
        self._optimized_count = self._count_optimized()
        self.by_name: dict[str, torch.Tensor] = {
            name: parameter for parameter, name in names.items() if parameter.numel()}
        # The engine skips unused chunks and pages, so adjacent frozen parameters cost nothing.
        self.trainable = {name: parameter for name, parameter in self.by_name.items()
                          if parameter.requires_grad}
        self.trainable |= {name: parameter for name, parameter in self.by_name.items()
                           if parameter in optimized and parameter.is_floating_point()}
        self._weight_places = weight_places(model)
        self.by_name |= self.weights_in_buffers()
        self.frozen_at_join = FrozenParameters(self.by_name)
        self.never_trained = set(self.frozen_at_join.by_name)

    def trained(self) -> dict[str, torch.Tensor]:
        return {name: parameter for name, parameter in self.trainable.items()
                if name not in self.never_trained}

    def changed_without_training(self) -> dict[str, torch.Tensor]:
        self._follow_buffers()
        return {name: parameter for name, parameter in self.frozen_at_join.changed().items()
                if name in self.never_trained}

    def identity(self) -> dict[str, str]:
        """Describes what must be equal on all nodes from the start."""
        lines = {f"parameter {name}": f"{parameter.dtype} {list(parameter.shape)}"
                 for name, parameter in self.by_name.items()}
        frozen = self.frozen_at_join.initial_hashes.values()
        lines["frozen parameters"] = f"{len(frozen)} with the hash {combine_hashes(frozen):016x}"
        return lines

    def notice_changes(self) -> None:
        """Records newly unfrozen parameters. Raises Error for changes that are not supported."""
        self._follow_buffers()
        for name in [name for name in self.never_trained if self.by_name[name].requires_grad]:
            if name not in self.trainable:
                raise Error(f"the parameter '{name}' was frozen and in no optimizer at join(), but "
                            "requires a gradient now; give it to the optimizer before join()")
            self.never_trained.remove(name)
        if self._count_optimized() != self._optimized_count:
            raise Error("the optimizer does not have the same parameters as at join(), and a node "
                        "that joins later would miss the change; give it all of them before "
                        "join(), and freeze those that are trained only later")

    def weights_in_buffers(self) -> dict[str, torch.Tensor]:
        return {name: buffer for name, module, attribute in self._weight_places
                if (buffer := getattr(module, attribute, None)) is not None}

    def _follow_buffers(self) -> None:
        """Unlike a parameter, a buffer is replaced when the model is moved."""
        weights = self.weights_in_buffers()
        self.by_name |= weights
        self.frozen_at_join.by_name |= weights

    def _count_optimized(self) -> int:
        return sum(len(group["params"]) for optimizer in self._optimizers
                   for group in optimizer.param_groups)
