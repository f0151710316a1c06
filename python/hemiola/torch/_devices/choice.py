"""Chooses the device of a node."""

import functools
import os

import torch


@functools.cache
def local_rank() -> int:
    return int(os.environ.get("LOCAL_RANK", 0))


def device() -> torch.device:
    """Returns this node's accelerator and makes it the current one. Without any it returns the CPU.

    The nodes of a machine take its visible devices in turn.
    """
    kind = torch.accelerator.current_accelerator(check_available=True)
    if kind is None:
        return torch.device("cpu")
    own = torch.device(kind.type, local_rank() % torch.accelerator.device_count())
    make_current(own)
    return own


def device_of(model: torch.nn.Module) -> torch.device:
    return next((parameter.device for parameter in model.parameters() if not parameter.is_cpu),
                torch.device("cpu"))


def make_current(own: torch.device) -> None:
    """Memory is pinned for the calling thread's current device, and state is restored to it."""
    if own.type != "cpu":
        torch.accelerator.set_device_index(own.index)


def is_supported(place: torch.device) -> bool:
    kind = torch.accelerator.current_accelerator()
    return place.type == "cpu" or (kind is not None and place.type == kind.type)
