"""Makes self.log() report the whole job in local steps, without a message in each step.

The tallies (see _frameworks) are summed only before Lightning logs, validates or saves, so the
metrics that callbacks see may be some steps old.
"""

from collections import defaultdict
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np

from .._frameworks.collectives import Collectives
from .._frameworks.named_sums import Term, downloaded, sum_tallies
from ._logged_values import Description, log_sum
from ._package import ModelCheckpoint, Timer, pl

_EARLIER_STEPS, _LAST_STEP = 0, 1


def _key(description: Description) -> tuple[tuple[str, Any], ...]:
    return tuple(sorted(description.items()))


def metrics_are_due(trainer: pl.Trainer) -> bool:
    """Whether Lightning will use the metrics after the current step. All nodes agree on this."""
    epoch_loop, steps = trainer.fit_loop.epoch_loop, trainer.global_step + 1
    intervals = [callback._every_n_train_steps for callback in trainer.callbacks
                 if isinstance(callback, ModelCheckpoint)]
    return (trainer._logger_connector.should_update_logs or trainer.is_last_batch
            or steps == trainer.max_steps
            or epoch_loop._should_check_val_fx(trainer.fit_loop._data_fetcher)
            or any(interval > 0 and steps % interval == 0 for interval in intervals))


class Tally:
    """What this node's micro-batches have logged since the last call of add_up().

    Attributes:
        known: The keys that all nodes know, in the order in which they are summed.
        has_pending_steps: Whether the job has taken a local step since that call. All nodes agree
            on this.
    """

    def __init__(self) -> None:
        self.known: list[Any] = []
        self.has_pending_steps = False
        # A sum and a weight, both for the earlier steps and for the last one.
        self._sums: dict[Any, np.ndarray] = defaultdict(partial(np.zeros, (2, 2)))
        self._terms: list[Term] = []  # of the current step

    def begin_step(self) -> None:
        self.has_pending_steps = True
        for sums in self._sums.values():
            sums[_EARLIER_STEPS] += sums[_LAST_STEP]
            sums[_LAST_STEP] = 0

    def add_micro_batch(self, terms: list[Term]) -> None:
        self._terms += [(_key(description), total, weight) for description, total, weight in terms]

    def end_step(self) -> None:
        for key, *sums in downloaded(self._terms):
            self._sums[key][_LAST_STEP] += sums
        self._terms = []

    def add_up(self, trainer: pl.Trainer, collectives: Collectives) -> None:
        """Logs the sums of all nodes. It is a collective operation that averages no models."""
        if not self.has_pending_steps:
            return
        sums = sum_tallies(self._sums, self.known, collectives)
        self._sums.clear()
        self.has_pending_steps = False
        for key, parts in sums.items():
            # Both parts count for the epoch, and the later call gives the value of the step.
            for total, weight in parts:
                log_sum(trainer, dict(key), total, weight)

    def defer_time_based_callbacks(self, trainer: pl.Trainer) -> None:
        """The nodes must agree on their decisions, so they run only in steps with add_up()."""
        def after_sums_only(hook: Callable[..., None], *arguments: Any, **options: Any) -> None:
            if not self.has_pending_steps:
                hook(*arguments, **options)

        for callback in trainer.callbacks:
            if isinstance(callback, Timer) or (isinstance(callback, ModelCheckpoint)
                                               and callback._train_time_interval is not None):
                callback.on_train_batch_end = partial(after_sums_only, callback.on_train_batch_end)
