"""The script's two loops. Each pass over the training data is one loop of steps in Run.epochs()."""

import math
import sys
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing
from typing import Any, cast

import torch
from accelerate.utils import send_to_device

from .._core import Error
from .._frameworks.collectives import Collectives
from .._frameworks.step_loop import StepLoop, has_random_access
from .._runtime.epochs import is_at_break
from ..torch import Run
from ..torch._exact_run import ExactRun
from ._main_process import MainProcess
from ._step import StepIterations


class Training:
    """Knows where in its loops the script is.

    Attributes:
        iterations: Those of the current step, or None outside of a pass.
    """

    def __init__(self, run: Run, optimizers: Sequence[Any], loader: Any, accumulation: int,
                 seed: int) -> None:
        self.run = cast(ExactRun, run)
        self.collectives = Collectives(run, lambda is_writer: None)
        self.main_process = MainProcess(self.collectives)
        self.accumulation = accumulation
        self.is_in_epoch = False
        self.iterations: StepIterations | None = None
        self._optimizers = optimizers
        self._pass_number: int | None = None  # of the open pass
        count = len(loader) if has_random_access(loader) else math.inf
        self._loop = StepLoop(
            run, loader, batches_per_epoch=count, accumulation=accumulation, seed=seed,
            max_steps=count if math.isinf(count) else math.ceil(count / accumulation))

    @property
    def is_in_micro_batch(self) -> bool:
        """Whether the script runs code that the other nodes may run more or less often."""
        return self.iterations is not None and not self.iterations.is_complete

    def epochs(self, count: int | None) -> Generator[int]:
        with closing(self.run._epochs(count)) as epochs:
            try:
                for epoch in epochs:
                    self.is_in_epoch = True
                    yield epoch
                    self._end_pass()  # a variable may have kept its iterator alive after a `break`
            except GeneratorExit:
                if is_at_break(sys._getframe()):
                    with self.run._engine.postponing_errors():
                        self._end_pass()
                        self.main_process.meet()  # a section must end in its epoch
                        self._require_last_block()
                raise
            finally:
                self.is_in_epoch = False
        self._require_last_block()

    def batches(self, device: torch.device | None, non_blocking: bool) -> Iterator[Any]:
        """Yields a batch for each iteration of one pass."""
        self._end_pass()
        self._loop.restart()
        if self._loop.begin() is None:  # a new process skips a finished pass
            return
        number = self._pass_number = self.run._stepper.engine.loop_number
        try:
            for iterations in self._steps(number):
                self.iterations = iterations
                self.run._progress_bars.choose(iterations.step.number)
                for batch in iterations:
                    self.main_process.begin_iteration()
                    batch = self._loop.pinned(batch)
                    yield send_to_device(batch, device, non_blocking) if device else batch
                    if self._pass_number != number:
                        raise Error("a loop over the training data continues after the next epoch "
                                    "or loop has begun; begin a new one in each epoch")
            self._end_pass()
        except GeneratorExit:
            if self._pass_number == number and is_at_break(sys._getframe()):
                with self.run._engine.postponing_errors():
                    self._end_pass()
            raise

    def _steps(self, number: int) -> Iterator[StepIterations]:
        """The engine's loop is left in its last step, so that no boundary follows that step.

        A process that arrived there would run no iteration, and lack the variables that they set.
        """
        loop, data = self._loop, self._loop.data_of(number)
        while (index := loop.begin()) is not None and data.micro_batch_count(index):
            is_last = data.is_last(index)
            yield StepIterations(self.run, loop.take(number, index), is_last, self._optimizers,
                                 lambda: data.load(index, 0))
            if is_last:
                return

    def _end_pass(self) -> None:
        if self._pass_number is None:
            return
        if self.is_in_micro_batch:
            raise Error("the loop over the training data was left in the middle of a step; leave "
                        "it only after backward(), when accelerator.steps_done has changed, and "
                        "not by a count of iterations, which differs between the nodes")
        self._pass_number = self.iterations = None
        self.run._progress_bars.erase()
        with closing(self._loop):
            self.main_process.end_pass()

    def _require_last_block(self) -> None:
        if self.main_process.has_failed_in_last_step:
            raise Error("the main process has failed in the last step, so what the script saves "
                        "there may be missing; save after the loop, and run that with --resume")
