"""Connects a model to the engine's exact and local steps.

The engine may save or replace the state in any call, so the model must then be as at the start of
the exact step. Gradients and changes to buffers are thus removed before they are contributed. In a
local step, gradients are averaged here, and buffers change as in a single process.
"""

import sys
import traceback
from collections.abc import Callable, Sequence

import torch
from torch.utils.hooks import RemovableHandle

from .._core import Error
from .._runtime.exact_steps import ExactSteps
from ._at_once import AtOnceLimit
from ._buffers import Place
from ._data.sample import hash_of_batch
from ._devices.summaries import Number, checked_weight
from ._embeddings.exact_rows import ExactRows
from ._gradients import Gradients, MeanGradients
from ._leaks import LeakDetector
from ._loader import OwnTotals, Totals
from ._own_time import OwnTime
from ._replica import Replica
from ._rounding import RoundingCheck
from ._state import TrainingState
from ._sums import StepSums

_CHECK_REPLICA_EVERY = 32  # local steps
_MOST_EMPTY_UPDATES = 10  # in a row; a script may skip a few bad batches
NO_SCALER_IN_LOCAL_STEPS = (
    "mixed precision with float16 (fp16) needs a GradScaler, which cannot be used with an "
    "averaging scheme, because a slow node has no gradients in some steps; use bfloat16 (bf16), "
    "which needs none")


def _refuse_update_in_micro_batch(*_: object) -> None:
    raise Error("the parameters are changed inside the loop over a step's micro-batches, so the "
                "nodes would differ; call optimizer.step() after that loop, and let several "
                "optimizers take turns by step.number")


class Stepper:
    def __init__(self, state: TrainingState, gradients: Gradients, engine: ExactSteps,
                 sums: StepSums, replica: Replica | None, rows: ExactRows | None,
                 own_time: OwnTime) -> None:
        self.engine = engine  # its tensors are those of the gradients, then those of the buffers
        # Nodes that have augmented a micro-batch differently need not get the same gradient.
        self.audited_input: int | None = None
        self.at_once_limit = AtOnceLimit(state.model)
        self.rows = rows  # if the model has embeddings
        self.leaks = LeakDetector(state.parameters.trainable, state.optimizers)
        self._state = state
        self._gradients = gradients
        self._sums = sums
        self._own_time = own_time
        self._rounding = RoundingCheck(gradients.declarations, engine.compressed_bits)
        self._replica = replica  # under an averaging scheme
        self._local_gradients: MeanGradients | None = None  # during a local step
        self._local_totals = OwnTotals()
        self._last_totals: Callable[[], Totals] | None = None  # of a local step with micro-batches
        self._local_steps = 0
        self._hooks: list[RemovableHandle] = []  # that exist only during a part of a step
        self._has_checked_scaler = bool(state.scalers)
        self._has_done_chores = False  # in this step
        # A parameter whose version counter reveals a hand-written update inside a micro-batch.
        self._watched: torch.Tensor | None = None
        self._watched_version = 0
        self._empty_updates = 0  # steps with an update since the last gradient or check
        self._is_update_empty = False
        self._hash_before_update = 0

    def begin_micro_batches(self) -> None:
        with self._own_time.measuring("checking"):
            self._begin_micro_batches()

    def _begin_micro_batches(self) -> None:
        self._state.parameters.notice_changes()
        self._state.require_savable()
        self._has_done_chores = False
        self._remove_hooks()
        self._before_updates(_refuse_update_in_micro_batch)
        self.leaks.begin_step()
        self._gradients.clear()
        if self.rows:
            self.rows.begin_step(self.engine.loop_number)
        if self._replica and self.engine.is_local:
            self._sums.release_memory()
            self._local_totals = OwnTotals()
            if self._local_steps % _CHECK_REPLICA_EVERY == 0:
                self._replica.check_tensors()
            self._local_steps += 1
            self._local_gradients = MeanGradients(list(self._state.parameters.trainable.values()))
        else:
            self._sums.begin_step()
            self._state.buffers.remember()
            self._hooks += self._state.buffers.count_calls()
        self._watched = next((parameter
                              for parameter in reversed(self._state.parameters.trainable.values())
                              if parameter.requires_grad), None)

    def begin_micro_batch(self, batch: object) -> None:
        """Must be called right before the program computes a micro-batch."""
        self.audited_input = hash_of_batch(batch) if self.engine.is_audit else None
        self._sums.begin_micro_batch()
        self._state.constant_buffers.remember()
        if self.rows:
            self.rows.begin_micro_batch(batch)
        if self._watched is not None:
            self._watched_version = self._watched._version

    def contribute(self, place: Place, examples: int, weight: Number,
                   values: Sequence[Number]) -> None:
        with self._own_time.measuring("adding"):
            contribute = self._prepare(place, examples, weight, values)
        self.at_once_limit.end_computing()
        contribute()
        self.audited_input = None

    def _prepare(self, place: Place, examples: int, weight: Number,
                 values: Sequence[Number]) -> Callable[[], object]:
        if self.rows or self._gradients.may_be_sparse:
            weight = checked_weight(float(weight))  # these need it on the host
        is_empty = not isinstance(weight, torch.Tensor) and weight == 0
        if self._watched is not None and self._watched._version != self._watched_version:
            _refuse_update_in_micro_batch()
        self._do_chores()
        self.leaks.end_micro_batch()
        if self._replica:
            self._replica.require_still_frozen()
        if self.rows:
            self.rows.end_micro_batch(counts=not is_empty)
        if is_empty:  # a mean over no tokens is NaN, and so is its gradient
            self._gradients.clear()
            values = [0.0] * len(values)
        if self._local_gradients:
            self._local_gradients.take(weight)
            self._local_totals.add(weight, values)
            return self._sums.prepare_local(examples, weight, values)
        self._state.constant_buffers.require_unchanged()
        changes = self._state.buffers.take(place)
        gradients = self._gradients.take()
        self._rounding.observe(gradients)
        return self._sums.prepare(gradients + changes, examples, weight, values)

    def commit(self) -> Callable[[], Totals]:
        """Gives the model the step's gradients. An exact step also updates the buffers.

        Returns a function for the step's totals, which waits for a device after a local step.
        """
        self._do_chores()
        self.leaks.end_step()
        self._remove_hooks()
        if not self._has_checked_scaler:
            self._before_updates(self._refuse_unregistered_scaler)
        if self.rows:
            self.rows.commit()
            self._before_updates(self.rows.note_update)
        if self._local_gradients:
            self._local_gradients.assign()
            self._local_gradients = None
            totals = self._totals_of_local_step()
        else:
            totals = self._totals_in_engine()
            with self._own_time.measuring("copying"):
                results = self._sums.results()
                self._gradients.assign(results)
                self._state.buffers.apply(results[len(self._gradients.declarations):])
        if self.rows or any(owner.grad is not None for owner in self._gradients.owners):
            self._empty_updates = 0
        elif totals().weight > 0:
            self._is_update_empty = True
            self._before_updates(self._refuse_lasting_empty_updates)
        return totals

    def seems_to_evaluate(self) -> bool:
        """Steps count as training, and a checkpoint between them would save swapped weights."""
        model = self._state.model
        return not model.training and all(one.grad is None for one in model.parameters())

    def end_step(self) -> None:
        """Must be called after the program has applied the update."""
        self._remove_hooks()

    def _totals_of_local_step(self) -> Callable[[], Totals]:
        if self._local_totals:
            self._last_totals = self._local_totals.result
            return self._last_totals
        last = self._last_totals or self._totals_in_engine()
        return lambda: Totals(0.0, last().means)

    def _totals_in_engine(self) -> Callable[[], Totals]:
        _, weight, means = self.engine.totals()
        return lambda: Totals(weight, tuple(means))

    def _do_chores(self) -> None:
        """Once in a step, and if possible while the device is busy with a micro-batch."""
        if not self._has_done_chores:
            self._has_done_chores = True
            self._state.buffers_at_join.require_no_others()  # it visits every module
            self._own_time.report(self.engine.add_own_time)

    def _refuse_lasting_empty_updates(self, *_: object) -> None:
        """An optimizer may need no gradient, so the weights decide."""
        if not self._is_update_empty:  # another optimizer has counted this step
            return
        self._is_update_empty = False
        self._empty_updates = self._empty_updates % _MOST_EMPTY_UPDATES + 1
        if self._empty_updates == _MOST_EMPTY_UPDATES - 1:
            self._hash_before_update = self._state.hash_of_trained()
        elif (self._empty_updates == _MOST_EMPTY_UPDATES
              and self._state.hash_of_trained() == self._hash_before_update):
            raise Error(f"the last {_MOST_EMPTY_UPDATES} steps had no gradient, so the model "
                        "learns nothing; call backward() in each micro-batch, and do not replay it "
                        "as a CUDA graph, which writes to old `.grad` tensors")

    def _refuse_unregistered_scaler(self, *_: object) -> None:
        self._has_checked_scaler = True
        if any(frame.f_code is torch.amp.GradScaler.step.__code__
               and frame.f_locals["self"].is_enabled()
               for frame, _ in traceback.walk_stack(sys._getframe())):
            raise Error(NO_SCALER_IN_LOCAL_STEPS if self._replica else
                        "join() was not given the GradScaler, so a new process would have another "
                        "scale; pass state=[scaler]")

    def _before_updates(self, hook: Callable[..., None]) -> None:
        self._hooks += [optimizer.register_step_pre_hook(hook)
                        for optimizer in self._state.optimizers
                        if hasattr(optimizer, "_optimizer_step_pre_hooks")]  # wrappers lack it

    def _remove_hooks(self) -> None:
        while self._hooks:
            self._hooks.pop().remove()
