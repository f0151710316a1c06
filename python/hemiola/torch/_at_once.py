"""How many micro-batches this node computes as one (--micro-batches-at-once)."""

import math
import os
import traceback
import warnings
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import torch
from torch.nn.modules.batchnorm import _BatchNorm, _NormBase

from .._core import Error
from .._runtime.engine import describe
from ._data.sample import hash_of_batch

OPTION = "--micro-batches-at-once"


class Loss(NamedTuple):
    """What an adapter's warm-up returns. Without a weight, each micro-batch counts once."""

    value: Any
    weight: Any = None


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
        self._computing = self._largest = self._largest_that_fitted = 1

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

    def check_collation(self, data: Any, step: int) -> None:
        """A collate_fn may be written for only one size. `data` is a PassData."""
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

    def compare_losses(self, compute: Callable[[int, int], object], count: int) -> None:
        """`compute` takes an index and a count. Each loss is computed twice, to know its noise."""
        def mean_loss(at_once: int) -> float:
            total = weights = 0.0
            for index in range(0, count, at_once):
                loss = compute(index, at_once)
                if not isinstance(loss, Loss) or loss.value is None:
                    return math.nan
                weights += (weight := at_once if loss.weight is None else float(loss.weight))
                total += weight * float(loss.value.detach())
            return total / weights if weights else math.nan

        pairs = [(mean_loss(at_once), mean_loss(at_once)) for at_once in (1, count)]
        apart, together = (sum(pair) / 2 for pair in pairs)
        noise = sum(abs(first - second) for first, second in pairs)
        if abs(together - apart) > 0.02 * abs(apart) + 4 * noise:
            warnings.warn(f"{count} micro-batches have the mean loss {apart:.4g}, but as one batch "
                          f"{together:.4g}, so {OPTION} changes what this program learns; leave it "
                          "out unless you want that", stacklevel=1)

    def begin_computing(self, count: int) -> None:
        self._computing = count
        if self._steps > 1:  # the optimizer's state exists only from then on
            self._largest = max(self._largest, count)

    def end_computing(self) -> None:
        if self._computing > 1 and (name := self.training_norm()) is not None:
            self._largest_that_fitted = 1
            raise RuntimeError(f"the layer '{name}' has begun to compute statistics over a batch")
        self._computing = 1

    def take_fewer(self, error: BaseException) -> str | None:
        """Returns what to tell the user if `error` may be due to the size, which is then lowered.

        Libraries have many names for a lack of memory, and a model may expect one size, so any
        error counts. Another would cost another restart, so only a size that has fitted is halved.
        """
        failed, self._computing = self._computing, 1
        if failed == 1 or isinstance(error, Error) or not isinstance(error, Exception):
            return None
        self.most = max(min(self._largest_that_fitted, failed) // 2, 1)
        with suppress(OSError):  # the next process then fails like this one
            self._note.write_text(str(self.most))
        traceback.clear_frames(error.__traceback__)  # they hold the activations
        return (f"{failed} micro-batches at once have failed, so this node takes {self.most} from "
                f"now on; if it has lacked memory, choose a lower {OPTION}: {describe(error)}")
