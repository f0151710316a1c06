"""Connects a model to the engine's exact steps.

The engine may save or replace the state in any of its calls. The model therefore has the state of
the step's start in all of them: a micro-batch's gradients and its changes to buffers are taken out
before they are contributed.
"""

from collections.abc import Sequence

import torch

from .._core import Error
from .._exact_steps import ExactSteps
from ._gradients import Gradients
from ._state import TrainingState


class Stepper:
    """Moves what the micro-batches of a step compute from the model to the engine, and back."""

    def __init__(self, state: TrainingState, gradients: Gradients, engine: ExactSteps) -> None:
        self.engine = engine  # its tensors are those of the gradients, then those of the buffers
        self._state = state
        self._gradients = gradients
        self._watched: torch.Tensor | None = None  # shows whether the optimizer has stepped
        self._watched_version = 0

    def begin_micro_batches(self) -> None:
        """Prepares the model for the first micro-batch of a step."""
        self._state.parameters.notice_changes()
        self._gradients.clear()
        self._state.buffers.remember()
        self._watched = next((parameter
                              for parameter in reversed(self._state.parameters.trainable.values())
                              if parameter.requires_grad), None)

    def begin_micro_batch(self) -> None:
        """Is called right before the program computes a micro-batch."""
        if self._watched is not None:
            self._watched_version = self._watched._version

    def contribute(self, micro_batch: int, micro_batches: int, examples: int, weight: float,
                   values: Sequence[float]) -> None:
        """Passes what the program has computed for a micro-batch to the engine."""
        if self._watched is not None and self._watched._version != self._watched_version:
            raise Error("the parameters have changed inside the loop over a step's micro-batches, "
                        "so the nodes would differ; call optimizer.step() after that loop")
        if weight == 0:  # a mean over no tokens is NaN, and so is its gradient
            self._gradients.clear()
            values = [0.0] * len(values)
        tensors = self._gradients.take() + self._state.buffers.take(micro_batch, micro_batches)
        self.engine.contribute(tensors, examples, weight, values)

    def commit(self) -> None:
        """Gives the model the gradients and the buffers of the whole batch."""
        first_buffer = len(self._gradients.declarations)
        self._gradients.assign(self.engine.result)
        self._state.buffers.apply(lambda number: self.engine.result(first_buffer + number))
        self._state.has_gradients = True

    def end_step(self) -> None:
        """Is called when the program has applied the update."""
        self._state.has_gradients = False
