"""Hides the launcher's environment variables from Accelerate, and shows them to Hemiola.

Under torchrun or mpirun, Accelerate would start a process group, which does not survive a failure.
TrainingArguments and PartialState already do so, so an adapter hides them when it is imported.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager

from ._devices.choice import local_rank

_NAMES = ("RANK", "LOCAL_RANK", "WORLD_SIZE", "LOCAL_WORLD_SIZE", "PMI_SIZE",
          "OMPI_COMM_WORLD_SIZE", "MV2_COMM_WORLD_SIZE")
_hidden: dict[str, str] = {}


def hide_launcher() -> None:
    local_rank()  # remembers its result
    _hidden.update({name: os.environ.pop(name) for name in _NAMES if name in os.environ})


@contextmanager
def launcher_visible() -> Iterator[None]:
    os.environ.update(_hidden)
    try:
        yield
    finally:
        hide_launcher()
