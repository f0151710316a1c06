"""Cuts the blocks of data that the engine assigns into steps.

A block is a few whole batches, so a run can resume within a pass on any number of nodes. A node
cuts each batch into as many *shares* as the job has nodes, and takes one step for each. After one
step of every node, the replica has moved by the mean of their updates, and the tables have got the
gradient of a batch's mean loss, because each share is scaled by its fraction of the batch.
"""

import collections
import dataclasses
import itertools
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, contextmanager
from typing import Any, NamedTuple

import numpy as np
import torch

from ..._base.errors import error_with_code
from ..._core import Error
from .._devices.summaries import checked_weight
from .._embeddings.tables import JobTables
from .._gradients import MeanGradients
from .._loader import Loader, LoaderOptions, OwnTotals, Pass, Step
from .._refusals import check_indexed_dataset
from .._replica import Replica
from .._run import Run
from .._seeds import derive_key, seed_generators
from .progress import Progress, Schedule, move_schedules, prepare_schedules

# Prefetching restarts in each block, which favours long blocks. On the other hand, many blocks let
# the nodes finish a pass at about the same time.
_MAX_BATCHES_IN_BLOCK = 8
_TARGET_BLOCKS = 64

# Indices for Run.add() and Run.totals(). From _FIRST_SCHEDULE on, each Schedule has one,
# which counts the steps for which its end_step() returned True.
_LOSS, _EXAMPLES_WITH_LOSS, _STEPS, _FIRST_SCHEDULE = range(4)


@contextmanager
def _naming_divergence(run: Run) -> Iterator[None]:
    """Adds the number of the step, which the tables do not know, to their error."""
    try:
        yield
    except Error as error:
        if error.code == "diverged":
            error.args = (f"step {run.steps_done + 1}: {error}",)
        raise


@dataclasses.dataclass
class Training:
    run: Run
    seed: int
    replica: Replica
    tables: JobTables
    progress: Progress
    schedules: Sequence[Schedule]


class _Share(NamedTuple):
    """The examples of one step."""

    positions: range  # in the pass
    fraction: float  # of their batch


class _TablePass(Pass):
    def examples_of(self, step: _Share) -> range:
        return step.positions

    def shares(self, batches: range, nodes: int) -> list[_Share]:
        shares = []
        for batch in map(self.batch, batches):
            # BatchNorm cannot train on a single example, so a short last batch has fewer shares.
            is_short = len(batch) < len(self.batch(0))
            count = min(nodes, max(len(batch) // 2, 1) if is_short else len(batch))
            bounds = [len(batch) * share // count for share in range(count + 1)]
            shares += [_Share(batch[start:stop], (stop - start) / len(batch))
                       for start, stop in itertools.pairwise(bounds)]
        return shares

    def load_shares(self, shares: Sequence[_Share]) -> Iterator[list[Any]]:
        """Yields the micro-batches of each share."""
        waiting = collections.deque((share, index) for share in shares
                                    for index in range(self.micro_batch_count(share)))
        for share in shares:
            yield [self.fetch(waiting.popleft(), lambda: list(waiting))
                   for _ in range(self.micro_batch_count(share))]


class TableLoader(Loader):
    """Yields this node's steps. On equally fast nodes, each takes about len(self) of them."""

    def __init__(self, training: Training, dataset: Any, options: LoaderOptions) -> None:
        check_indexed_dataset(dataset, "a model with embeddings under a scheme")
        if options.batch_sampler is not None or options.steps is not None:
            raise Error("under a scheme, embeddings are trained in whole passes of equal batches; "
                        "pass a sampler instead of batch_sampler or steps, or leave the scheme out")
        super().__init__(dataset, options)
        self._training = training

    def __iter__(self) -> Generator[Step]:
        training = self._training
        run, progress = training.run, training.progress
        progress.begin_pass(len(self))
        training.tables.begin_pass()
        for schedule in training.schedules:
            schedule.begin_pass()
        examples = min(self._examples_in_pass(), len(self) * self.batch_size)
        per_block = min(max(len(self) // _TARGET_BLOCKS, 1), _MAX_BATCHES_IN_BLOCK)
        data = _TablePass(self, derive_key(training.seed, progress.passes_before),
                          progress.passes_before)
        data.require_batch_count(len(self))
        blocks = run.blocks(examples, per_block * self.batch_size, data=self._describe_batches(),
                            shuffle=self.shuffle, evaluates=not torch.is_grad_enabled())
        with closing(data), closing(blocks), _naming_divergence(run):
            for block in blocks:
                first = block.start // self.batch_size
                yield from self._steps_of_block(data, range(len(self))[first:first + per_block])
        run._progress_bars.erase()
        self._end_pass()

    def _steps_of_block(self, data: _TablePass, batches: range) -> Iterator[Step]:
        training = self._training
        run, progress = training.run, training.progress
        training.replica.check_tensors()
        shares = data.shares(batches, run.workers)
        progress.begin_block(len(shares))
        for share, micro_batches in zip(shares, self._prefetched(data.load_shares(shares))):
            progress.begin_step()
            run._progress_bars.choose(steps_done=0)  # a script's bar counts only its own steps
            prepare_schedules(training.schedules, progress.index)
            step = _TableStep(training, data, share, micro_batches)
            try:
                yield step
            finally:
                training.tables.abandon_step()
            step._require_end()
            self._end_step(step)
        progress.end_block(len(batches))

    def _prefetched(self, steps: Iterator[list[Any]]) -> Iterator[list[Any]]:
        loaded: collections.deque[list[Any]] = collections.deque()
        for micro_batches in steps:
            if loaded:
                self._training.tables.prefetch(micro_batches, len(loaded))
            loaded.append(micro_batches)
            if len(loaded) > self.prefetch_steps:
                yield loaded.popleft()
        yield from loaded

    def _end_step(self, step: _TableStep) -> None:
        run, replica = self._training.run, self._training.replica
        # The engine checks mirrors when it has asked for them.
        if not replica.is_mirrored and not np.isfinite(replica.values).all():
            raise error_with_code("training diverged: a dense parameter or a buffer is NaN or "
                                  "infinite; lower the learning rate, or look for extreme values "
                                  "in the data", "diverged")
        if step.loss is not None and step.has_trained:
            run.add(step.loss * step.examples, _LOSS)
            run.add(step.examples, _EXAMPLES_WITH_LOSS)
        run.add(1, _STEPS)
        for number, schedule in enumerate(self._training.schedules):
            run.add(schedule.end_step(), _FIRST_SCHEDULE + number)
        run.step(step.examples)

    def _end_pass(self) -> None:
        """Moves the per-step schedulers to the end of the pass, and logs the mean loss.

        The job's totals show which schedulers the program steps in every step, even to a node that
        has taken no step.
        """
        training = self._training
        training.replica.check_tensors()
        totals = training.run.totals()
        per_step = [schedule for number, schedule in enumerate(training.schedules)
                    if totals[_FIRST_SCHEDULE + number] == totals[_STEPS]]
        move_schedules(per_step, len(self))
        training.progress.end_pass()
        if totals[_EXAMPLES_WITH_LOSS]:
            training.run.log(loss=totals[_LOSS] / totals[_EXAMPLES_WITH_LOSS])


class _TableStep(Step):
    """A step that ends by pushing the rows' gradients and putting the dense ones into `.grad`."""

    def __init__(self, training: Training, data: _TablePass, share: _Share,
                 micro_batches: Sequence[Any]) -> None:
        index = training.progress.index
        super().__init__(index, training.progress.steps_before + index, len(share.positions))
        self._training = training
        self._data = data
        self._share = share
        self._batches = micro_batches
        self.has_trained = False  # stays False without gradients, as in a validation

    def __len__(self) -> int:
        return len(self._batches)

    def _micro_batches(self) -> Iterator[Any]:
        tables, data, share = self._training.tables, self._data, self._share
        gradients = MeanGradients(list(self._training.replica.parameters.values()))
        totals = OwnTotals()
        for index, batch in enumerate(self._batches):
            self.micro_batch, self._values = index, []
            self._weight = len(data.micro_batch(share, index))
            seed_generators(derive_key(data.key, "compute", share.positions, index))
            tables.begin_micro_batch(batch)
            yield batch
            self.micro_batch = None
            self._training.replica.require_still_frozen()
            weight = checked_weight(float(self._weight))
            tables.end_micro_batch(weight)
            gradients.take(weight)
            totals.add(weight, self._values)
        if totals.result().weight > 0:
            self._totals = totals.result
            self.has_trained = tables.has_gradients or gradients.exist
            with _naming_divergence(self._training.run):
                tables.push(share.fraction / self.total_weight)
            gradients.assign()
