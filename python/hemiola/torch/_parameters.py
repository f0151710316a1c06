"""Classifies a model's parameters by whether they are sent to the other nodes.

A parameter is sent if it has required a gradient since join(), if the program has changed it, or if
it is small. Of the others, the nodes only compare hashes. Only a parameter in an optimizer may be
unfrozen.
"""

from collections.abc import Iterable, Mapping, Sequence

import torch

from .._core import Error
from .._runtime.fingerprints import Fingerprint
from ._buffers import weight_places
from ._devices.hashes import combine_hashes, hash_each
from ._embeddings.modules import embeddings_in
from ._safetensors import can_store

_BYTES_OF_SMALLEST, _MOST_BYTES_OF_LAST = 1 << 20, 32 << 20
_MOST_FINGERPRINTS = 256  # they are a part of the job's position


def _can_be_overwritten(tensor: torch.Tensor) -> bool:
    """A quantised subclass has further parts, such as scales, that would not be sent with it."""
    return (type(tensor) is torch.nn.Parameter and tensor.layout is torch.strided
            and can_store(tensor) and not tensor.is_inference() and 0 not in tensor.stride())


def _small_frozen(parameters: Mapping[str, torch.Tensor]) -> set[str]:
    """Chooses the frozen parameters that are sent, so that they need no seed.

    These are the smallest ones, and then the last ones for as many bytes as are trained. A new head
    comes last, and PEFT trains a copy of it, but it is no smaller than the layers before it.
    """
    sizes = {name: parameter.nbytes for name, parameter in parameters.items()
             if not parameter.requires_grad and _can_be_overwritten(parameter)}
    trained = sum(parameter.numel() * parameter.element_size()
                  for parameter in parameters.values() if parameter.requires_grad)
    chosen: set[str] = set()

    def choose(names: Iterable[str], room: int) -> None:
        for name in names:
            if name not in chosen and sizes[name] <= room:
                room -= sizes[name]
                chosen.add(name)

    choose(sorted(reversed(sizes), key=sizes.__getitem__), _BYTES_OF_SMALLEST)
    choose(reversed(sizes), min(trained, _MOST_BYTES_OF_LAST))
    return chosen


class FrozenParameters:
    """Detects changes since join() by hashes, as version counters miss writes through `.data`."""

    def __init__(self, parameters: Mapping[str, torch.Tensor], sends_small: bool = False) -> None:
        self.by_name = {name: parameter for name, parameter in parameters.items()
                        if not parameter.requires_grad}
        self.initial_hashes = hash_each(self.by_name)
        self._sent = _small_frozen(parameters) if sends_small else set()
        # Stands for the small ones when nodes compare their models. It is loaded with them.
        self.hash_of_small = combine_hashes(hash for name, hash in self.initial_hashes.items()
                                            if name in self._sent)

    def to_send(self) -> dict[str, torch.Tensor]:
        """Returns the small and the changed ones. It hashes all that are not known to be either."""
        hashes = hash_each({name: tensor for name, tensor in self.by_name.items()
                            if name not in self._sent})
        self._sent |= {name for name in hashes if hashes[name] != self.initial_hashes[name]}
        return {name: tensor for name, tensor in self.by_name.items() if name in self._sent}

    def load(self, name: str, value: torch.Tensor) -> None:
        """Leaves an equal tensor alone, whose memory may be a read-only file."""
        tensor = self.by_name[name]
        if not tensor.is_sparse and len({*hash_each({"old": tensor, "new": value}).values()}) > 1:
            tensor.copy_(value)

    def fingerprints(self) -> list[Fingerprint]:
        """Of those that are not sent."""
        names = [name for name in self.initial_hashes if name not in self._sent]
        size = 1 + len(names) // _MOST_FINGERPRINTS
        groups = [names[first:first + size] for first in range(0, len(names), size)]
        return [Fingerprint("weights", f"the frozen tensor '{group[0]}'" if len(group) == 1
                            else f"the frozen tensors from '{group[0]}' to '{group[-1]}'",
                            combine_hashes(self.initial_hashes[name] for name in group))
                for group in groups]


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
        self.frozen_at_join = FrozenParameters(self.by_name, sends_small=True)
        self.never_trained = set(self.frozen_at_join.by_name)

    def trained(self) -> dict[str, torch.Tensor]:
        return {name: parameter for name, parameter in self.trainable.items()
                if name not in self.never_trained}

    def frozen_to_send(self) -> dict[str, torch.Tensor]:
        self._follow_buffers()
        return {name: parameter for name, parameter in self.frozen_at_join.to_send().items()
                if name in self.never_trained}

    def identity(self) -> dict[str, str]:
        """Describes what must be equal on all nodes from the start."""
        lines = {f"parameter {name}": f"{parameter.dtype} {list(parameter.shape)}"
                 for name, parameter in self.by_name.items()}
        lines["frozen parameters"] = str(len(self.frozen_at_join.initial_hashes))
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
