"""The loss and the counts of local steps, which Trainer gets only as sums (see _frameworks)."""

import math
from collections.abc import Callable
from typing import Any, NamedTuple

from .._frameworks.collectives import Collectives
from ..torch._devices.transfers import numbers, numbers_later


class Totals(NamedTuple):
    """The means and sums over all nodes. A mean is None if no node has had a value for it."""

    loss: float | None
    gradient_norm: float | None  # the mean over the nodes of the norm in their last update
    operations: float
    tokens: int


class Tally:
    """What this node has computed since the last call of add_up()."""

    _gradient_norm: Any
    _losses_and_weights: list[Any]  # of the current step
    _of_last_step: Callable[[], list[float]]

    def __init__(self, skips_non_finite_losses: bool) -> None:
        self._skips_non_finite_losses = skips_non_finite_losses
        self._clear()

    def add_micro_batch(self, loss: Any, weight: Any, operations: float, tokens: int) -> None:
        """The loss and the weight may be on a device, from which they are read a step later."""
        self._losses_and_weights += [loss, weight]
        self._operations += operations
        self._tokens += tokens
        self._has_trained_in_step = True

    def end_step(self, gradient_norm: Any) -> None:
        """Keeps the norm, which is a number or a tensor, unless the step has had no gradient."""
        self._add_losses(self._of_last_step())
        self._of_last_step, self._losses_and_weights = numbers_later(self._losses_and_weights), []
        if self._has_trained_in_step:
            self._gradient_norm = gradient_norm
        self._has_trained_in_step = False

    def add_up(self, collectives: Collectives) -> Totals:
        """Sums and clears the tallies of all nodes. This collective does not average the models."""
        self._add_losses(self._of_last_step() + numbers(self._losses_and_weights))
        has_norm = self._gradient_norm is not None
        loss, weight, norm, norm_count, operations, tokens = collectives.sum([
            self._weighted_loss, self._weight, float(self._gradient_norm) if has_norm else 0.0,
            has_norm, self._operations, self._tokens])
        self._clear()
        return Totals(loss / weight if weight else None, norm / norm_count if norm_count else None,
                      operations, round(tokens))

    def _add_losses(self, values: list[float]) -> None:
        for loss, weight in zip(values[::2], values[1::2]):
            if weight > 0 and (math.isfinite(loss) or not self._skips_non_finite_losses):
                self._weighted_loss += weight * loss
                self._weight += weight

    def _clear(self) -> None:
        self._losses_and_weights = []
        self._of_last_step = numbers_later([])
        self._weighted_loss = self._weight = self._operations = 0.0
        self._tokens = 0
        self._gradient_norm = None
        self._has_trained_in_step = False
