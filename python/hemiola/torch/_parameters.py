"""Classifies a model's parameters by whether they are sent to the other nodes.

A parameter that requires a gradient, or has required one since join(), is part of the saved state.
One that has always been frozen is never sent: every node loads it by itself, and the nodes only
compare a hash of its values at join(). The program may unfreeze it only if it is in an optimizer.
"""

from collections.abc import Sequence

import torch

from .._core import Error
from ._safetensors import hash_tensors


class Parameters:
    """The parameters of a model and its optimizers by name. Tied ones occur once."""

    def __init__(self, model: torch.nn.Module, optimizers: Sequence[torch.optim.Optimizer]) -> None:
        names = {parameter: name for name, parameter in model.named_parameters()}
        optimized = dict.fromkeys(parameter for optimizer in optimizers
                                  for group in optimizer.param_groups
                                  for parameter in group["params"])
        if not any(parameter in names for parameter in optimized):
            raise Error("the optimizer has none of the model's parameters; make it from "
                        "model.parameters()")
        for number, parameter in enumerate(optimized):
            names.setdefault(parameter, f"optimizer_parameter_{number}")

        self._optimizers = optimizers
        self._optimized_count = self._count_optimized()
        self.by_name = {name: parameter for parameter, name in names.items() if parameter.numel()}
        # The parameters that require a gradient come first, then those that may be unfrozen later.
        # The engine skips unused chunks and pages, so frozen ones cost nothing if they are
        # adjacent.
        self.trainable = {name: parameter for name, parameter in self.by_name.items()
                          if parameter.requires_grad}
        self.trainable |= {name: parameter for name, parameter in self.by_name.items()
                           if parameter in optimized and parameter.is_floating_point()}
        # These parameters have never required a gradient, so they still have their initial values.
        self.never_trained = {name for name, parameter in self.by_name.items()
                              if not parameter.requires_grad}

    def trained(self) -> dict[str, torch.Tensor]:
        """Returns the parameters that training may have changed."""
        return {name: parameter for name, parameter in self.trainable.items()
                if name not in self.never_trained}

    def identity(self) -> dict[str, str]:
        """Describes what must be equal on all nodes from the start."""
        lines = {f"parameter {name}": f"{parameter.dtype} {list(parameter.shape)}"
                 for name, parameter in self.by_name.items()}
        frozen = [parameter for name, parameter in self.by_name.items()
                  if name in self.never_trained]
        lines["frozen parameters"] = f"{len(frozen)} with the hash {hash_tensors(frozen):016x}"
        return lines

    def notice_changes(self) -> None:
        """Records newly unfrozen parameters. Raises Error for changes that are not supported."""
        for name in [name for name in self.never_trained if self.by_name[name].requires_grad]:
            if name not in self.trainable:
                raise Error(f"the parameter '{name}' was frozen and in no optimizer at join(), but "
                            "requires a gradient now; give it to the optimizer before join()")
            self.never_trained.remove(name)
        if self._count_optimized() != self._optimized_count:
            raise Error("the optimizer does not have the same parameters as at join(), and a node "
                        "that joins later would miss the change; give it all of them before "
                        "join(), and freeze those that are trained only later")

    def _count_optimized(self) -> int:
        return sum(len(group["params"]) for optimizer in self._optimizers
                   for group in optimizer.param_groups)
