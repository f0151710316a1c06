"""Estimates how far the job is in a pass over the data, and keeps schedulers at that position.

A node cannot just count its own steps. It takes more than len(loader) of them if another node has
failed, and fewer if it has joined late. So the nodes count their finished batches in a table, and
each node keeps its own count of steps close to that. A scheduler that the program steps in every
step is advanced or held back accordingly. After a pass, it has taken len(loader) steps everywhere.
"""

import copy
import warnings
from collections.abc import Sequence
from typing import Any

import numpy as np
import torch

from ..._run import Run

NAME = "progress"  # of the table, which has a row for each pass


class Progress:
    """The position of the job, in steps.

    Attributes:
        index: The index of the current step in its pass, or -1 before this node's first step in it.
    """

    def __init__(self, run: Run) -> None:
        self._run = run
        self._table = run.table(NAME)
        self._earlier_passes = run.state("torch_progress", {"passes": 0, "steps": 0})
        self._length = self._initial_count = self._min_index = self._slack = 0
        self.index = -1

    @property
    def passes_before(self) -> int:
        return self._earlier_passes["passes"]

    @property
    def steps_before(self) -> int:
        """The number of steps in the earlier passes."""
        return self._earlier_passes["steps"]

    def begin_pass(self, length: int) -> None:
        """Agrees on the pass's initial count of batches. This is a collective operation.

        The count need not be zero, because a saved model that the job starts from has this table.
        """
        for _ in self._run.blocks(1, 1):
            self._run.add(self._count())
        self._initial_count = int(self._run.totals()[0])
        self._length, self.index = length, -1

    def begin_block(self, steps: int) -> None:
        """Sets the range in which the index of the next step must lie.

        `steps` is the number of steps in the block of batches that this node begins. The table
        counts only finished blocks, so the count is a lower bound. The index may be ahead of it by
        up to `steps`, to allow for the blocks that the nodes are still working on.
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
    """Keeps one scheduler at the job's position, if the program steps it in every step."""

    def __init__(self, scheduler: Any) -> None:
        self._scheduler = scheduler
        self.begin_pass()

    def begin_pass(self) -> None:
        self._position = 0  # how often the scheduler has been stepped in this pass
        self._is_per_step = True  # until this node sees a step of this pass that skips it
        self._before_step: tuple[dict[str, Any], list[dict[str, Any]]] | None = None

    def begin_step(self, index: int) -> None:
        if not self._is_per_step:
            return
        if self._before_step:
            self.move_to(index)
        groups = self._scheduler.optimizer.param_groups
        self._before_step = self._scheduler.state_dict(), [
            {key: copy.copy(value) if not torch.is_tensor(value) else value.clone()
             for key, value in group.items() if key != "params"} for group in groups]

    def end_step(self) -> bool:
        """Returns whether the program has stepped the scheduler in each step of this pass."""
        if self._is_per_step and self._before_step:
            self._is_per_step = (
                _counters(self._scheduler.state_dict()) != _counters(self._before_step[0]))
            self._position += self._is_per_step
        return self._is_per_step

    def move_to(self, position: int) -> None:
        """Goes forward by any number of steps, or takes back the last one."""
        if position < self._position and self._before_step:
            state, groups = self._before_step
            self._scheduler.load_state_dict(state)
            for group, saved in zip(self._scheduler.optimizer.param_groups, groups):
                group.update(saved)
        elif position > self._position:
            with warnings.catch_warnings():
                warnings.filterwarnings("ignore", r".*`optimizer\.step\(\)`")
                for _ in range(position - self._position):
                    self._scheduler.step()
        self._position = position


def _counters(state: dict[str, Any]) -> list[Any]:
    """Returns the step counters of a scheduler (a ChainedScheduler has none) and its children."""
    return [state.get("last_epoch"), *map(_counters, state.get("_schedulers", ()))]


def schedules_of(objects: Sequence[Any]) -> list[Schedule]:
    """Returns a Schedule for each scheduler in `state=`, except for those that need a metric."""
    schedulers = torch.optim.lr_scheduler
    return [Schedule(thing) for thing in objects if isinstance(thing, schedulers.LRScheduler)
            and not isinstance(thing, schedulers.ReduceLROnPlateau)]
