"""Makes a model's embeddings take part in exact steps."""

import warnings
from typing import Any

import torch

from ..._runtime.run import Run
from .._replica import Replica
from .modules import connect, declarations_in, embeddings_in
from .saved import PROGRESS
from .tables import JobTables


class ExactRows:
    """Declares the same tables as a run under a scheme, so either can load the other's model."""

    def __init__(self, run: Run, model: torch.nn.Module) -> None:
        self.dense = Replica(model)
        self._modules = embeddings_in(model)
        self._tables = JobTables(run, declarations_in(model))
        self._loop_number = 0
        self._steps = 0  # that this process has committed
        self._last_update: int | None = None  # their number when an optimizer last took a step
        run.table(PROGRESS)
        run._describe(facts=self.dense.facts())
        run._keep("torch_frozen_rows", self)
        connect(model, self._tables)

    def commit(self) -> None:
        self._steps += 1

    def note_update(self, *_: object) -> None:
        self._last_update = self._steps

    def begin_step(self, loop_number: int) -> None:
        if self._last_update == self._steps - 1:
            warnings.warn("optimizer.step() was skipped, but the embeddings have taken that step; "
                          "to leave a micro-batch out, skip its backward()", stacklevel=1)
        if loop_number != self._loop_number:
            self._loop_number = loop_number
            self._tables.begin_pass()

    def begin_micro_batch(self, batch: Any) -> None:
        self._tables.begin_micro_batch(batch)

    def end_micro_batch(self, counts: bool) -> None:
        """Pushes the gradients, which the engine weights like the contribution that follows."""
        self.dense.require_still_frozen()
        self._tables.end_micro_batch(1 if counts else 0)
        self._tables.push(1)

    def scale_learning_rates(self, factor: float) -> None:
        for module in self._modules:
            module.table.set_learning_rate(module.declaration["optimizer"].lr * factor)

    def state_dict(self) -> dict[str, Any]:
        return {"frozen": [module._is_frozen for module in self._modules]}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        for module, is_frozen in zip(self._modules, state["frozen"]):
            module.requires_grad_(not is_frozen)
