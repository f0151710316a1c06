"""Estimates how far the job is in a pass over the data, and keeps schedulers at that position.

Failures and joins change how many steps a node takes, so the nodes count finished batches in a
table. After a pass, a per-step scheduler has taken len(loader) steps on every node.
"""

import copy
import warnings
from collections.abc import Sequence
from typing import Any

import numpy as np
import torch

from ..._runtime.run import Run
from .._embeddings.saved import PROGRESS


class Progress:
    """The position of the job, in steps.

    Attributes:
        index: The index of the current step in its pass, or -1 before this node's first step in it.
    """

    def __init__(self, run: Run) -> None:
        self._run = run
        self._table = run.table(PROGRESS)  # a row for each pass
        self._earlier_passes = run._keep("torch_progress", {"passes": 0, "steps": 0})
        self._length = self._initial_count = self._min_index = self._slack = 0
        self.index = -1

    @property
    def passes_before(self) -> int:
        return self._earlier_passes["passes"]

    @property
    def steps_before(self) -> int:
        return self._earlier_passes["steps"]

    def begin_pass(self, length: int) -> None:
        """Agrees on the pass's initial count of batches. This is a collective operation.

        The count need not be zero, because a saved model that the job starts from has this table.
        """
        for _ in self._run.blocks(1, 1, evaluates=True):
            self._run.add(self._count())
        self._initial_count = int(self._run.totals()[0])
        self._length, self.index = length, -1

    def begin_block(self, steps: int) -> None:
        """Bounds the index of the next step, at the start of a block with `steps` steps.

        The table counts only finished blocks, so the index may be ahead of it by up to `steps`.
        """
        self._min_index, self._slack = self._count() - self._initial_count, steps

    def begin_step(self) -> None:
        wanted = min(max(self.index + 1, self._min_index), self._min_index + self._slack)
        self.index = min(max(wanted, self.index), self._length - 1)
        self._min_index += 1

    def end_block(self, batches: int) -> None:
        self._table.push(np.array([self.passes_before]), np.full((1, 1), batches, np.float32))

    def end_pass(self) -> None:
        self._earlier_passes.update(passes=self.passes_before + 1,
                                    steps=self.steps_before + self._length)
        self.index = -1

    def _count(self) -> int:
        return int(self._table.pull(np.array([self.passes_before])).item())


class Schedule:
    """Tracks the steps of one scheduler in a pass, so that move_schedules() can correct them.

    Attributes:
        position: How often the scheduler has been stepped in this pass.
        is_per_step: True until this node sees a step of this pass that skips the scheduler.
    """

    def __init__(self, scheduler: Any) -> None:
        self._scheduler = scheduler
        self.begin_pass()

    def begin_pass(self) -> None:
        self.position = 0
        self.is_per_step = True
        self._before_step: tuple[dict[str, Any], list[dict[str, Any]]] | None = None

    def save_state(self) -> None:
        """Saves what end_step() compares with, and what take_back() restores."""
        groups = self._scheduler.optimizer.param_groups
        self._before_step = self._scheduler.state_dict(), [
            {key: copy.copy(value) if not torch.is_tensor(value) else value.clone()
             for key, value in group.items() if key != "params"} for group in groups]

    def end_step(self) -> bool:
        """Returns whether the program has stepped the scheduler in each step of this pass."""
        if self.is_per_step and self._before_step:
            self.is_per_step = (
                _counters(self._scheduler.state_dict()) != _counters(self._before_step[0]))
            self.position += self.is_per_step
        return self.is_per_step

    def take_back(self) -> None:
        """Undoes the program's last step of the scheduler."""
        assert self._before_step
        state, groups = self._before_step
        self._scheduler.load_state_dict(state)
        for group, saved in zip(self._scheduler.optimizer.param_groups, groups):
            group.update(saved)
        self.position -= 1

    def advance(self) -> None:
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", r".*`optimizer\.step\(\)`")
            self._scheduler.step()
        self.position += 1


def prepare_schedules(schedules: Sequence[Schedule], index: int) -> None:
    """Moves the schedulers that the program has stepped in every step so far to step `index`."""
    per_step = [schedule for schedule in schedules if schedule.is_per_step]
    move_schedules([schedule for schedule in per_step if schedule.position > 0], index)
    for schedule in per_step:
        schedule.save_state()


def move_schedules(schedules: Sequence[Schedule], position: int) -> None:
    """Goes forward by any number of steps, or takes back the last one.

    The schedulers take turns, as they do in the program, because each may compute the learning rate
    from the one that another has set.
    """
    for schedule in schedules:
        if schedule.position > position:
            schedule.take_back()
    while behind := [schedule for schedule in schedules if schedule.position < position]:
        for schedule in behind:
            schedule.advance()


def _counters(state: dict[str, Any]) -> list[Any]:
    """Returns the step counters of a scheduler (a ChainedScheduler has none) and its children."""
    return [state.get("last_epoch"), *map(_counters, state.get("_schedulers", ()))]


def schedules_of(objects: Sequence[Any]) -> list[Schedule]:
    """Returns a Schedule for each scheduler in `state=`, except for those that need a metric."""
    schedulers = torch.optim.lr_scheduler
    return [Schedule(thing) for thing in objects if isinstance(thing, schedulers.LRScheduler)
            and not isinstance(thing, schedulers.ReduceLROnPlateau)]
