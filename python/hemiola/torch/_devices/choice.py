"""Chooses the device of a node, and notices if that of its previous process is gone."""

import functools
import os
import warnings
from pathlib import Path

import torch

from ..._core import Error


@functools.cache
def local_rank() -> int:
    return int(os.environ.get("LOCAL_RANK", 0))


def device() -> torch.device:
    """Returns this node's accelerator and makes it the current one. Without any it returns the CPU.

    A node whose GPU has vanished during the job fails here.
    """
    _require_earlier_devices()
    kind = torch.accelerator.current_accelerator(check_available=True)
    if kind is None:
        return torch.device("cpu")
    # Only NVIDIA's devices are divided among the nodes before they start.
    own = torch.device(kind.type, local_rank() % torch.accelerator.device_count())
    make_current(own)
    return own


def devices_of(model: torch.nn.Module) -> list[torch.device]:
    """The accelerators of its parameters, in their order."""
    return list(dict.fromkeys(parameter.device for parameter in model.parameters()
                              if not parameter.is_cpu))


def device_of(model: torch.nn.Module) -> torch.device:
    return next(iter(devices_of(model)), torch.device("cpu"))


def make_current(own: torch.device) -> None:
    """Memory is pinned for the calling thread's current device, and state is restored to it."""
    if own.type != "cpu":
        torch.accelerator.set_device_index(own.index)


def is_supported(place: torch.device) -> bool:
    kind = torch.accelerator.current_accelerator()
    return place.type == "cpu" or (kind is not None and place.type == kind.type)


def claim_devices_of(model: torch.nn.Module) -> None:
    """Leaves a note for this node's later processes, which need the same devices."""
    _require_earlier_devices()
    make_current(device_of(model))
    own, visible = os.environ.get("HEMIOLA_GPUS"), os.environ.get("CUDA_VISIBLE_DEVICES")
    if own and own != visible and devices_of(model):
        warnings.warn(f"the script has changed CUDA_VISIBLE_DEVICES from this node's {own} to "
                      f"{visible}, so nodes may share a GPU; set it for `hemiola run` instead",
                      stacklevel=3)
    if note := os.environ.get("HEMIOLA_DEVICE_NOTE"):
        Path(note).write_text("".join(f"{_identity(one.index)}\n" for one in devices_of(model)))


def _identity(index: int) -> str:
    """When a GPU vanishes, the next one gets its index."""
    properties = getattr(torch.get_device_module(), "get_device_properties", lambda _: None)
    return str(getattr(properties(index), "uuid", index))


def _require_earlier_devices() -> None:
    note = Path(os.environ.get("HEMIOLA_DEVICE_NOTE", ""))
    earlier = set(note.read_text().splitlines()) if note.is_file() else set()
    if earlier and torch.accelerator.is_available():
        earlier -= set(map(_identity, range(torch.accelerator.device_count())))
    if earlier:
        raise Error(f"this node's GPU ({min(earlier)}) is gone, and it takes neither another "
                    "node's nor the CPU; reset or replace the GPU, and let the machine join again")
