"""Hides the launcher's environment variables from Accelerate, and shows them to Hemiola.

Under torchrun or mpirun, Accelerate would start a process group, which does not survive a failure.
TrainingArguments and PartialState already do so, so an adapter hides them when it is imported.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from .._runtime import place
from ..torch import Run, join
from ..torch._devices.choice import local_rank
from ..torch._refusals import state_objects

_NAMES = ("RANK", "LOCAL_RANK", "WORLD_SIZE", "LOCAL_WORLD_SIZE", "PMI_SIZE",
          "OMPI_COMM_WORLD_SIZE", "MV2_COMM_WORLD_SIZE")
_hidden: dict[str, str] = {}


def hide_launcher() -> None:
    place.refuse_own_workers()
    local_rank()  # remembers its result
    _hidden.update(_pop_variables())


@contextmanager
def hiding_launcher() -> Iterator[None]:
    """For a program that has not imported an adapter, and may still read these variables."""
    place.refuse_own_workers()
    variables = _pop_variables()
    try:
        yield
    finally:
        os.environ.update(variables)


def _pop_variables() -> dict[str, str]:
    return {name: os.environ.pop(name) for name in _NAMES if name in os.environ}


def join_with_launcher(model: Any, optimizers: Any, adapter_state: list[Any], /, *,
                       state: Any = (), **options: Any) -> Run:
    """The keyword arguments are the user's `join_options`."""
    os.environ.update(_hidden)
    try:
        return join(model, optimizers, adapter_state + state_objects(state), **options)
    finally:
        hide_launcher()
