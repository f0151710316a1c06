"""How many micro-batches this node computes as one (--micro-batches-at-once)."""

import os
import traceback
import warnings
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import torch
from torch.nn.modules.batchnorm import _BatchNorm, _NormBase

from .._core import Error
from ._data.sample import hash_of_batch

if TYPE_CHECKING:
    from ._exact_loader import PassData

OPTION = "--micro-batches-at-once"


def is_lack_of_memory(error: BaseException) -> bool:
    return isinstance(error, MemoryError | torch.OutOfMemoryError) or any(
        words in str(error) for words in ("out of memory", "can't allocate memory"))


class AtOnceLimit:
    """The agent passes the size, whether to refuse it, and a file for the node's next process."""

    def __init__(self, model: torch.nn.Module) -> None:
        size, reaction, note = (os.environ.get("HEMIOLA_AT_ONCE") or "1 warn ").split(" ", 2)
        self._note, self._refuses = Path(note), reaction == "refuse"
        self.most = int((self._note.is_file() and self._note.read_text()) or size)
        # InstanceNorm treats each example by itself, apart from its running statistics.
        self._norms = {name: module for name, module in model.named_modules()
                       if isinstance(module, _BatchNorm)
                       or (isinstance(module, _NormBase) and module.track_running_stats)}
        self._has_checked_collation = False
        self._steps = 0
        self._largest = self._largest_that_fitted = 1

    def give_up(self, obstacle: str, remedy: str) -> None:
        if self.most > 1 and self._refuses and self._steps <= 1:
            raise Error(f"{OPTION} cannot be used, because {obstacle}; leave it out, or {remedy}")
        if self.most > 1:
            warnings.warn(f"this node takes one micro-batch at a time, because {obstacle}; to use "
                          f"{OPTION}, {remedy}", stacklevel=1)
        self.most = 1

    def training_norm(self) -> str | None:
        return next((name for name, module in self._norms.items() if module.training), None)

    def begin_step(self) -> None:
        self._steps += 1
        self._largest_that_fitted = self._largest
        if self.most > 1 and (name := self.training_norm()) is not None:
            self.give_up(f"the layer '{name}' computes statistics over each batch",
                         "put such layers into eval mode")

    def check_collation(self, data: PassData, step: int) -> None:
        """A collate_fn may be written for only one size."""
        def load(index: int, count: int) -> Any:
            return data.get(step, index, count, list)

        if self.most == 1 or self._has_checked_collation or data.micro_batch_count(step) < 2:
            return
        self._has_checked_collation = True
        first, second = hash_of_batch(load(0, 1)), hash_of_batch(load(1, 1))
        try:
            if hash_of_batch(load(0, 2)) != first or first == second:
                return
            problem = "it keeps only the first"
        except Exception as error:
            problem = f"{type(error).__name__}: {error}"
        self.give_up(f"two micro-batches cannot be collated as one ({problem})",
                     "give the loader a batch_size, and a collate_fn for any number of examples")

    def note_computing(self, count: int) -> None:
        if self._steps > 1:  # the optimizer's state exists only from then on
            self._largest = max(self._largest, count)

    def take_fewer(self, error: BaseException) -> str | None:
        """Returns what to tell the user if `error` may be due to the size, which is then lowered.

        A second failure would cost another restart, so only a size that has fitted is halved.
        """
        is_of_job = isinstance(error, Error | SystemExit)  # it may tell of another node
        if self.most == 1 or is_of_job or not is_lack_of_memory(error):
            return None
        traceback.clear_frames(error.__traceback__)  # they hold the activations
        earlier, self.most = self.most, max(self._largest_that_fitted // 2, 1)
        with suppress(OSError):  # the next process then fails like this one
            self._note.write_text(str(self.most))
        return (f"out of memory with up to {earlier} micro-batches at once, so this node takes "
                f"{self.most} from now on; choose a lower {OPTION} for it")
