"""The loops over exact or local steps and their micro-batches, which the engine assigns."""

import warnings
from collections.abc import Callable, Generator, Iterator, Sized
from contextlib import closing
from typing import Any, Protocol

import torch

from .._core import Error
from .._runtime.epochs import noticing_break
from ._buffers import Place
from ._data.stream import Batching, Stream, StreamPass, is_stream
from ._loader import Loader, LoaderOptions, Pass, Step
from ._refusals import check_at_least
from ._run import Run
from ._seeds import SharedRandomState, derive_key, seed_generators
from ._stepper import Stepper

MAX_STEPS = 2**32 - 1  # in one loop of the engine, where it stands for an unknown number

Upcoming = Callable[[], list[tuple[int, int, int]]]  # ExactSteps.upcoming()


class PassData(Protocol):
    """The batches of one pass, by the number of their step."""

    key: bytes

    def batch(self, step: int) -> Sized: ...

    def is_last(self, step: int) -> bool: ...

    def micro_batch(self, step: int, index: int, count: int = 1) -> Sized: ...

    def micro_batch_count(self, step: int) -> int:
        """It is 0 after the end of the pass."""

    def load(self, step: int, index: int, count: int = 1) -> Any:
        """Returns `count` micro-batches as one batch."""

    def get(self, step: int, index: int, count: int, upcoming: Upcoming) -> Any:
        """Like load(), but it may prefetch."""

    def close(self) -> None: ...


def warn_of_idle_nodes(run: Run, micro_batches: int, remedy: str) -> None:
    if micro_batches < run.workers:
        effect = (f"each of the {run.workers} nodes will update its model in only some of the "
                  "steps, which acts like a lower learning rate" if run.averages
                  else f"some of the {run.workers} nodes will be idle")
        warnings.warn(f"a step has {micro_batches} micro-batch{'es' * (micro_batches != 1)}, so "
                      f"{effect}; {remedy}", stacklevel=1)


class ExactLoader(Loader):
    """Every node sees every step, and computes any number of its micro-batches."""

    def __init__(self, run: Run, stepper: Stepper, dataset: Any, options: LoaderOptions) -> None:
        super().__init__(dataset, options)
        self._run = run
        self._stepper = stepper
        self._has_checked_size = False

    def __iter__(self) -> Generator[Step]:
        return noticing_break(self._run._engine, self._steps_of_loop())

    def _steps_of_loop(self) -> Generator[Step]:
        data, count = None, len(self)
        try:
            with closing(self._indices(count)) as indices:
                for index in indices:
                    if not data:
                        number = self._stepper.engine.loop_number
                        data = _ExactPass(self, derive_key(self._run._seed, number), number)
                        data.require_batch_count(count)
                        self._run._random_state.restore()
                    yield from self._take(self._step(data, index))
        finally:
            self._run._progress_bars.erase()
            if data:
                data.close()

    def _pass_for_warm_up(self) -> PassData:
        return _ExactPass(self, derive_key(self._run._seed, 0), 0)

    def _indices(self, count: int) -> Generator[int]:
        steps = self._stepper.engine.steps(
            count, f"{self._describe_batches()}, micro_batch_size={self.micro_batch_size}")
        return self._run._random_state.seed_iterations(steps, int)

    def _step(self, data: PassData, index: int) -> Step:
        step = ExactStep(self._stepper, self._run._random_state, data, index)
        self._run._progress_bars.choose(step.number)
        if not self._has_checked_size:
            self._has_checked_size = True
            examples, nodes = self.batch_size or step.examples, self._run.workers
            warn_of_idle_nodes(self._run, -(-examples // self.micro_batch_size),
                               f"lower micro_batch_size to {examples // nodes} or less"
                               if examples >= nodes else "use larger batches or fewer nodes")
        return step

    def _take(self, step: Step) -> Iterator[Step]:
        try:
            yield step
        finally:
            self._stepper.end_step()
        step._require_end()


class CursorLoader(ExactLoader):
    """A loader of a stream or with `steps`, whose place in the data is part of the job's state."""

    def __init__(self, run: Run, stepper: Stepper, dataset: Any, options: LoaderOptions,
                 name: str) -> None:
        super().__init__(run, stepper, dataset, options)
        if options.steps is not None:
            check_at_least(1, steps=options.steps)
        self._steps = options.steps
        self._key = derive_key(run._seed, name)
        try:
            self._next = run._keep(name, {"pass": 0, "step": 0})
        except Error as error:
            raise Error("a loader of a stream or with steps= keeps its place in the data; make it "
                        "once, before the training loop") from error
        self._stream = None
        if is_stream(dataset):
            batching = Batching(self.batch_size, self.micro_batch_size,
                                self.collate_fn or torch.utils.data.default_collate,
                                self.batch_size if self.drop_last else 1)
            self._stream = run._keep(f"{name}_stream", Stream(
                dataset, batching, self._key, run._random_state, self.num_workers))
        self._data: PassData | None = None  # of the current pass, during a loop

    def __len__(self) -> int:
        if self._steps is None:
            raise TypeError("the loader of a stream has a length only if it is given steps=")
        return self._steps

    def _steps_of_loop(self) -> Generator[Step]:
        try:
            with closing(self._indices(self._steps or MAX_STEPS)) as indices:
                for index in indices:
                    if not self._steps and index == 0 and self._next["step"] > 0:
                        self._begin_next_pass()
                    ends_pass = yield from self._take_next(index)
                    if ends_pass and not self._steps:
                        # The engine averages local steps only at the end of a loop of known length.
                        self._run.barrier()
                        self._run._engine.break_out_of(indices)
                        return
        finally:
            self._run._progress_bars.erase()
            self._close_pass()

    def _take_next(self, index: int) -> Generator[Step, None, bool]:
        if not self._pass().micro_batch_count(self._next["step"]):
            self._begin_next_pass()
        data, step_in_pass = self._pass(), self._next["step"]
        if self._stream:
            self._stream.compare_if_due(self._run, self._next["pass"], step_in_pass,
                                        ends_loop=index + 1 == self._steps)
        step = self._step(data, step_in_pass)
        step.index = index
        try:
            yield from self._take(step)
        finally:  # a `break` may come before or after the micro-batches
            self._next["step"] += step._has_ended
        return data.is_last(step_in_pass)

    def _pass(self) -> PassData:
        if not self._data:
            number = self._next["pass"]
            self._data = (StreamPass(self._stream, number) if self._stream
                          else _ExactPass(self, derive_key(self._key, number), number))
            self._run._random_state.restore()
        return self._data

    def _pass_for_warm_up(self) -> PassData:
        return (self._stream.first_pass_of_copy() if self._stream
                else _ExactPass(self, derive_key(self._key, 0), 0))

    def _begin_next_pass(self) -> None:
        self._close_pass()
        self._next.update({"pass": self._next["pass"] + 1, "step": 0})

    def _close_pass(self) -> None:
        if self._data:
            self._data.close()
        self._data = None


class _ExactPass(Pass):
    """A pass in which a step is a whole batch, and is identified by its number."""

    def examples_of(self, step: int) -> range:
        return self.batch(step)

    def is_last(self, step: int) -> bool:
        return step + 1 >= self.batch_count

    def get(self, step: int, index: int, count: int, upcoming: Upcoming) -> Any:
        return self.fetch((step, index, count), lambda: [
            (step + ahead, *later) for ahead, *later in upcoming()
            if self.micro_batch(step + ahead, *later)])


class ExactStep(Step):
    """A step that sums the gradients of all nodes after its micro-batches, unless it is local."""

    def __init__(self, stepper: Stepper, random_state: SharedRandomState, data: PassData,
                 index: int, weighs_equally: bool = False) -> None:
        """`weighs_equally` says that a short micro-batch may count as much as a full one."""
        super().__init__(index, stepper.engine.steps_done, len(data.batch(index)))
        self._stepper = stepper
        self._random_state = random_state
        self._data = data
        self._weighs_equally = weighs_equally
        self._in_pass = index  # `index` differs from it in a loop that is not one pass

    def __len__(self) -> int:
        return self._data.micro_batch_count(self._in_pass)

    def _most_at_once(self) -> int:
        limit, data, step = self._stepper.at_once_limit, self._data, self._in_pass
        limit.begin_step()
        if limit.most > 1 and self._weighs_equally and len(
                {len(data.micro_batch(step, index)) for index in range(len(self))}) > 1:
            if not data.is_last(step):
                limit.give_up("the batches have unequal sizes", "give them a fixed batch_size")
            return 1
        limit.check_collation(data, step)
        return limit.most

    def _micro_batches(self) -> Iterator[Any]:
        stepper, data, count, most = self._stepper, self._data, len(self), self._most_at_once()
        stepper.begin_micro_batches()
        with closing(stepper.engine.micro_batches(count, most)) as indices:
            for index in indices:
                self.at_once = at_once = stepper.engine.at_once if most > 1 else 1
                stepper.at_once_limit.begin_computing(at_once)
                batch = data.get(self._in_pass, index, at_once, stepper.engine.upcoming)
                examples = len(data.micro_batch(self._in_pass, index, at_once))
                self.micro_batch, self._weight, self._values = index, examples, []
                seed_generators(derive_key(data.key, "compute", self._in_pass, index))
                stepper.begin_micro_batch(batch)
                yield batch
                self.micro_batch = None
                stepper.contribute(Place(index, at_once, count), examples, self._weight,
                                   self._values)
        self._totals = stepper.commit()
        if self.index == 0 and stepper.seems_to_evaluate() and self.total_weight > 0:
            raise Error("this pass over run.loader() is in eval mode and has no gradients, but a "
                        "loader is only for training; evaluate with run.mean() over run.shard()")
        self._random_state.advance()
