"""The loops over exact or local steps and their micro-batches, which the engine assigns."""

from collections.abc import Callable, Generator, Iterator
from contextlib import closing
from typing import Any

from .._core import Error
from ._loader import Loader, LoaderOptions, Pass, Step
from ._seeds import SharedRandomState, derive_key, seed_generators
from ._stepper import Stepper


class ExactLoader(Loader):
    """Every node sees every step, and computes any number of its micro-batches."""

    def __init__(self, stepper: Stepper, random_state: SharedRandomState, seed: int, dataset: Any,
                 options: LoaderOptions) -> None:
        if options.micro_batch_size is None:
            raise Error("loader() needs micro_batch_size, the examples that a node computes at "
                        "once; a batch should have several micro-batches for each node")
        super().__init__(dataset, options)
        self._stepper = stepper
        self._random_state = random_state
        self._seed = seed

    def __iter__(self) -> Generator[Step, None, None]:
        engine = self._stepper.engine
        data = None
        try:
            steps = engine.steps(
                len(self), f"{self._describe_batches()}, micro_batch_size={self.micro_batch_size}")
            with closing(self._random_state.seed_iterations(steps, int)) as indices:
                for index in indices:
                    data = data or _ExactPass(self, derive_key(self._seed, engine.loop_number))
                    step = ExactStep(self._stepper, self._random_state, data, index)
                    yield step
                    self._stepper.end_step()
                    step._require_end()
        finally:
            self._stepper.end_step()
            if data:
                data.close()


class _ExactPass(Pass):
    """A pass in which a step is a whole batch, and is identified by its number."""

    def examples_of(self, step: int) -> range:
        return self.batch(step)

    def get(self, step: int, index: int, upcoming: Callable[[], list[tuple[int, int]]]) -> Any:
        """Returns a micro-batch. `upcoming` predicts the next ones, as (steps ahead, index)."""
        return self.load(step, index, lambda: [
            (step + ahead, later) for ahead, later in upcoming()
            if self.micro_batch(step + ahead, later) and step + ahead < len(self._loader)])


class ExactStep(Step):
    """A step that sums the gradients of all nodes after its micro-batches, unless it is local."""

    def __init__(self, stepper: Stepper, random_state: SharedRandomState, data: _ExactPass,
                 index: int) -> None:
        super().__init__(index, stepper.engine.steps_done, len(data.batch(index)))
        self._stepper = stepper
        self._random_state = random_state
        self._data = data

    def __len__(self) -> int:
        return self._data.micro_batch_count(self.index)

    def _micro_batches(self) -> Iterator[Any]:
        stepper, data, count = self._stepper, self._data, len(self)
        stepper.begin_micro_batches()
        with closing(stepper.engine.micro_batches(count)) as indices:
            for index in indices:
                batch = data.get(self.index, index, stepper.engine.upcoming)
                self.micro_batch, self._weight, self._values = index, -1.0, []
                seed_generators(derive_key(data.key, "compute", self.index, index))
                stepper.begin_micro_batch()
                yield batch
                self.micro_batch = None
                stepper.contribute(index, count, len(data.micro_batch(self.index, index)),
                                   self._weight, self._values)
        stepper.commit()
        _, self.total_weight, means = stepper.engine.totals()
        if self.index == 0 and self.total_weight > 0:
            stepper.refuse_evaluation()
        self.means = tuple(means)
        self._random_state.advance()
