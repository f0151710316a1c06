"""Exact steps for the integrations with frameworks: a mirror of include/hemiola/exact_steps.h."""

from collections.abc import Callable, Generator, Iterable
from typing import Any, NamedTuple

import numpy as np

from ._engine import Engine


class AveragedValues(NamedTuple):
    """The part of a model that an averaging scheme works on, as in C++."""

    values: np.ndarray
    statistics: int = 0
    copy_from_model: Callable[[], object] | None = None
    copy_to_model: Callable[[], object] | None = None


class ExactSteps:
    """A worker's handle on the exact steps of its job. Run._exact_steps() makes it."""

    def __init__(self, engine: Engine):
        self._engine = engine

    def steps(self, count: int) -> Generator[int, None, None]:
        """Yields the numbers 0 to count - 1, or those from the job's current step on."""
        return self._engine.loop("steps", count)

    def micro_batches(self, count: int) -> Generator[int, None, None]:
        """Yields this worker's share of the step. When the loop ends, the step is committed."""
        return self._engine.loop("micro_batches", count)

    def contribute(self, tensors: Iterable[Any], examples: int, weight: float = -1,
                   values: Iterable[float] = ()) -> bool:
        """Adds the current micro-batch to the step. Returns False if another worker was faster.

        Each tensor is a contiguous buffer of float32, or None if the micro-batch has not used it.
        `weight` is its weight in the mean, and a negative one stands for `examples`. `values` are
        numbers to average, of which the first is reported as the loss.
        """
        return self._engine.call("contribute", list(tensors), int(examples), float(weight),
                                 [float(value) for value in values])

    def result(self, tensor: int) -> np.ndarray | None:
        """The last step's result for a tensor, or None if no micro-batch has used it.

        It is a writable view of the engine's memory, whose values are valid until the next call of
        micro_batches(). It keeps that memory and the lock of the run's folder alive.
        """
        return self._engine.call("result", tensor)

    def totals(self) -> tuple[int, float, list[float]]:
        """The last step's examples, its weight, and the weighted means of its values."""
        return self._engine.call("step_totals")

    def upcoming(self) -> list[tuple[int, int]]:
        """The micro-batches that this worker will probably get next, as (steps ahead, index)."""
        return self._engine.call("upcoming")

    @property
    def steps_done(self) -> int:
        """The number of steps that the job has committed, over all loops."""
        return self._engine.call("steps_done")

    @property
    def loop_number(self) -> int:
        """The number of steps() loops that the job has started before the current one."""
        return self._engine.call("loop_number")

    @property
    def is_local(self) -> bool:
        """Whether the current step is a local one, in which no gradients are summed."""
        return self._engine.call("is_local")

    @property
    def is_up_to_date(self) -> bool:
        """False in a new process until its state has been loaded."""
        return self._engine.call("is_up_to_date")
