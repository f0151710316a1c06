"""Hides the launcher's environment variables from Accelerate, and shows them to Hemiola.

Under torchrun or mpirun, Accelerate would start a process group, which does not survive a failure.
TrainingArguments and PartialState already do so, so an adapter hides them when it is imported.
"""

import os
from typing import Any

from .._runtime import place
from ..torch import Run, join
from ..torch._refusals import state_objects

_NAMES = ("RANK", "LOCAL_RANK", "WORLD_SIZE", "LOCAL_WORLD_SIZE", "PMI_SIZE",
          "OMPI_COMM_WORLD_SIZE", "MV2_COMM_WORLD_SIZE")
_hidden: dict[str, str] = {}


def hide_launcher() -> None:
    place.refuse_own_workers()
    if "LOCAL_RANK" in os.environ:  # also for a child that trains
        os.environ["HEMIOLA_LOCAL_RANK"] = os.environ["LOCAL_RANK"]
    _hidden.update({name: os.environ.pop(name) for name in _NAMES if name in os.environ})


def join_with_launcher(model: Any, optimizers: Any, adapter_state: list[Any], /, *,
                       state: Any = (), **options: Any) -> Run:
    """The keyword arguments are the user's `join_options`."""
    os.environ.update(_hidden)
    try:
        return join(model, optimizers, adapter_state + state_objects(state), **options)
    finally:
        hide_launcher()
