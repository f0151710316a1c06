"""Saves and restores the state of a program's optimizers.

PyTorch matches an optimizer's saved state to its parameters by position. If the script has been
edited before a resume, or collects its parameters in a set, a parameter would silently get the
moments of another one. So a *layout* is saved too, which names the parameters of each group.
"""

import warnings
from collections.abc import Iterable, Sequence
from typing import Any

import torch

from .._base.errors import error_with_code
from ._devices.transfers import wait_for

_ADVICE = "resume with the script that wrote it, or start a new run from its saved model"


class Optimizers:
    def __init__(self, model: torch.nn.Module, optimizers: Sequence[torch.optim.Optimizer]) -> None:
        self._optimizers = optimizers
        names = {parameter: name for name, parameter in model.named_parameters()}

        def describe(parameter: torch.nn.Parameter) -> str:
            name = names.setdefault(parameter, f"unnamed_{len(names)}")
            return f"{name} {list(parameter.shape)}"

        # For each optimizer, its class and its groups. The settings of a group are those with which
        # the run began, before any scheduler has changed them.
        self.layout: list[dict[str, Any]] = [
            {"class": type(optimizer).__name__,
             "groups": [{"parameters": [describe(parameter) for parameter in group["params"]],
                         "settings": _numeric_settings(group)}
                        for group in optimizer.param_groups]}
            for optimizer in optimizers]

    def state_dicts(self) -> list[dict[str, Any]]:
        return [optimizer.state_dict() for optimizer in self._optimizers]

    def adopt_layout(self, saved_layout: list[dict[str, Any]]) -> None:
        """Raises Error unless a state with this layout fits the optimizers.

        Loading that state overrides the script's settings, so this warns of any that differ. It
        keeps the saved ones in `layout`, so that the next resume warns too.
        """
        require_equal("the optimizers", _classes(saved_layout), _classes(self.layout))
        ignored: dict[str, str] = {}
        for number, (group, saved) in enumerate(zip(_groups(self.layout), _groups(saved_layout))):
            if differing := set(group["parameters"]) ^ set(saved["parameters"]):
                name = min(differing)
                where = "the script" if name in group["parameters"] else "the checkpoint"
                raise error_with_code(f"the parameter {name} is in group {number} of the optimizer "
                                      f"only in {where}; {_ADVICE}", "incompatible")
            ignored |= {key: value for key, value in group["settings"].items()
                        if saved["settings"].get(key, value) != value}
            group["settings"] = saved["settings"]
        if ignored:
            changes = ", ".join(f"{key}={value}" for key, value in ignored.items())
            warnings.warn(f"the optimizer's {changes} has no effect, because a resumed run takes "
                          "the optimizer's settings from its checkpoint; to change them, set them "
                          "in optimizer.param_groups inside the loop over epochs", stacklevel=1)

    def load(self, states: Iterable[dict[str, Any]], layout: list[dict[str, Any]]) -> None:
        """Loads state_dicts() that were saved with `layout`, which adopt_layout() has accepted.

        `states` is advanced only after an optimizer has dropped its old state, so a generator that
        decodes them avoids having both in memory.
        """
        unread = iter(states)
        for optimizer, own, saved in zip(self._optimizers, self.layout, layout, strict=True):
            paged = _paged_buffers(optimizer)
            optimizer.state.clear()
            state = next(unread)
            for group, own_group, saved_group in zip(state["param_groups"], own["groups"],
                                                     saved["groups"]):
                number_of = dict(zip(saved_group["parameters"], group["params"]))
                group["params"] = [number_of[name] for name in own_group["parameters"]]
                if "param_names" in group:  # if the optimizer was given named_parameters()
                    name_of = dict(zip(saved_group["parameters"], group["param_names"]))
                    group["param_names"] = [name_of[name] for name in own_group["parameters"]]
            if getattr(optimizer, "is_paged", False):
                _load_paged_optimizer(optimizer, state, paged)
            else:
                _load_optimizer(optimizer, state)


def require_equal(what: str, saved: list[str], own: list[str]) -> None:
    if saved != own:
        raise error_with_code(f"the checkpoint has {what} [{', '.join(saved)}], but the script "
                              f"has [{', '.join(own)}]; {_ADVICE}", "incompatible")


def _numeric_settings(group: dict[str, Any]) -> dict[str, str]:
    return {key: repr(value) for key, value in group.items()
            if isinstance(value, (int, float, tuple)) and not isinstance(value, bool)}


def _classes(layout: list[dict[str, Any]]) -> list[str]:
    return [f"{entry['class']} with {len(entry['groups'])} group(s)" for entry in layout]


def _groups(layout: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [group for entry in layout for group in entry["groups"]]


def _laid_out_as(parameter: torch.Tensor, tensor: torch.Tensor) -> torch.Tensor:
    """Gives a tensor the parameter's device and order in memory, which fused kernels rely on."""
    if tensor.is_sparse or parameter.is_contiguous():
        return tensor.to(parameter.device)
    return torch.empty_like(parameter, dtype=tensor.dtype).copy_(tensor)


def _paged_buffers(optimizer: Any) -> dict[tuple[torch.Tensor, str], torch.Tensor]:
    return {(parameter, key): tensor for parameter, state in optimizer.state.items()
            if isinstance(state, dict)
            for key, tensor in state.items() if getattr(tensor, "is_paged", False)}


def _load_paged_optimizer(optimizer: Any, saved: dict[str, Any],
                          paged: dict[tuple[torch.Tensor, str], torch.Tensor]) -> None:
    """bitsandbytes would move its moments to the GPU. It never frees `paged` ones."""
    optimizer.load_state_dict(saved, move_to_device=False)
    for parameter, state in optimizer.state.items():
        for key, tensor in state.items():
            if key in ("state1", "state2"):
                buffer = paged.get((parameter, key))
                if buffer is None:
                    # AdEMAMix keeps two moments in one buffer.
                    like = parameter.expand(tensor.shape)
                    buffer = optimizer.get_state_buffer(like, tensor.dtype)
                    wait_for([parameter.device])  # a kernel fills it
                state[key] = buffer.copy_(tensor)
            elif isinstance(tensor, torch.Tensor):
                state[key] = tensor.to(parameter.device)


def _load_optimizer(optimizer: torch.optim.Optimizer, saved: dict[str, Any]) -> None:
    # load_state_dict() converts the tensors to the type of their parameter, which is undone here.
    # Otherwise an optimizer with float32 moments for bfloat16 parameters would lose precision.
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".* casts non-step state tensors")
        optimizer.load_state_dict(saved)
    for group, saved_group in zip(optimizer.param_groups, saved["param_groups"]):
        for parameter, number in zip(group["params"], saved_group["params"]):
            for key, tensor in saved["state"].get(number, {}).items():
                if isinstance(tensor, torch.Tensor) and key != "step":
                    optimizer.state[parameter][key] = (
                        _laid_out_as(parameter, tensor) if tensor.shape == parameter.shape
                        else tensor.to(parameter.device))
