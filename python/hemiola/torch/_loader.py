"""The loops over steps and micro-batches.

Which examples a micro-batch has depends only on the run's seed, on the number of loops over a
loader that the job has begun before, and on the step. So any node can load any micro-batch, and a
position in the data never has to be saved or sent.
"""

import math
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing
from typing import Any, SupportsFloat

import torch

from .._core import Error
from ._prefetch import Prefetcher
from ._refusals import check_at_least, check_dataset
from ._seeds import SharedRandomState, derive_key, permutation, seed_generators
from ._stepper import Stepper

Collate = Callable[[list[Any]], Any]


def load_examples(dataset: Any, indices: Sequence[int], collate_fn: Collate | None) -> Any:
    """Makes a batch as PyTorch's DataLoader does."""
    if load_many := getattr(dataset, "__getitems__", None):
        examples = load_many(list(indices))
    else:
        examples = [dataset[index] for index in indices]
    return (collate_fn or torch.utils.data.default_collate)(examples)


class Loader:
    """The steps of one pass over a data set, each time that it is iterated. See Run.loader()."""

    def __init__(self, stepper: Stepper, random_state: SharedRandomState, seed: int, dataset: Any,
                 *, batch_size: int, micro_batch_size: int, shuffle: bool, drop_last: bool,
                 collate_fn: Collate | None, num_workers: int) -> None:
        check_dataset(dataset)
        check_at_least(1, batch_size=batch_size, micro_batch_size=micro_batch_size)
        check_at_least(0, num_workers=num_workers)
        self.dataset = dataset
        self.batch_size = int(batch_size)
        self.micro_batch_size = int(micro_batch_size)
        self.shuffle = shuffle
        self.drop_last = drop_last
        self.collate_fn = collate_fn
        self.num_workers = num_workers
        self._stepper = stepper
        self._random_state = random_state
        self._seed = seed
        if len(self) == 0:
            raise Error(f"the data set has {len(dataset)} examples, but a step needs at least "
                        f"{batch_size if drop_last else 1}")

    def __len__(self) -> int:
        """The number of steps in a pass, which does not depend on the nodes."""
        full, rest = divmod(len(self.dataset), self.batch_size)
        return full + (rest > 0 and not self.drop_last)

    def __iter__(self) -> Generator["Step", None, None]:
        engine = self._stepper.engine
        data = None
        try:
            with closing(self._random_state.through(engine.steps(len(self)), int)) as indices:
                for index in indices:
                    data = data or _Pass(self, derive_key(self._seed, engine.loop_number))
                    step = Step(self._stepper, self._random_state, data, index)
                    yield step
                    self._stepper.end_step()
                    if not step._is_committed:
                        raise Error(f"the loop over the micro-batches of step {index} has not run "
                                    "to its end; every step needs one, without `break`")
        finally:
            self._stepper.end_step()
            if data:
                data.close()


class _Pass:
    """The data of one loop over a loader."""

    def __init__(self, loader: Loader, key: bytes) -> None:
        self.key = key
        self._loader = loader
        self._steps = len(loader)
        self._count = len(loader.dataset)
        self._order = permutation(key, self._count) if loader.shuffle else None
        self._prefetcher: Prefetcher | None = None

    def batch(self, step: int) -> range:
        """The positions in this pass that a step has."""
        size = self._loader.batch_size
        return range(step * size, min((step + 1) * size, self._count))

    def micro_batch(self, step: int, index: int) -> range:
        """The positions in this pass that a micro-batch has."""
        size = self._loader.micro_batch_size
        return self.batch(step)[index * size:(index + 1) * size]

    def micro_batch_count(self, step: int) -> int:
        return math.ceil(len(self.batch(step)) / self._loader.micro_batch_size)

    def get(self, step: int, index: int, upcoming: Callable[[], list[tuple[int, int]]]) -> Any:
        """Returns a micro-batch. `upcoming` predicts the next ones, as (steps ahead, index)."""
        if not self._loader.num_workers:
            return self._load((step, index))
        # Started anew in each pass, so that the processes see changes to the data set.
        self._prefetcher = self._prefetcher or Prefetcher(self._load, self._loader.num_workers)
        predicted = [(step + ahead, later) for ahead, later in upcoming()
                     if step + ahead < self._steps and self.micro_batch(step + ahead, later)]
        return self._prefetcher.get((step, index), predicted)

    def close(self) -> None:
        if self._prefetcher:
            self._prefetcher.close()

    def _load(self, step_and_index: tuple[int, int]) -> Any:
        positions = self.micro_batch(*step_and_index)
        indices = (positions if self._order is None
                   else self._order[positions.start:positions.stop].tolist())
        seed_generators(derive_key(self.key, "load", *step_and_index))
        return load_examples(self._loader.dataset, indices, self._loader.collate_fn)


class Step:
    """One step of the optimizer. Iterating over it yields this node's micro-batches, if any.

    For each micro-batch, call backward() on its mean loss, which needs no further scaling. When the
    loop ends, `.grad` is the gradient of the whole batch's mean loss, and the same on every node.
    Its memory is used again in the next step.

    Attributes:
        index: The number of the step in this pass over the data, from 0.
        number: The number of the step in the whole job, from 0.
        examples: The size of the whole batch.
        micro_batch: Inside the loop, the number of the current micro-batch in the whole batch.
        means: After the loop, the batch's means of what record() was given.
        total_weight: After the loop, the sum of the micro-batches' weights.
    """

    def __init__(self, stepper: Stepper, random_state: SharedRandomState, data: _Pass,
                 index: int) -> None:
        self.index = index
        self.number: int = stepper.engine.steps_done
        self.examples = len(data.batch(index))
        self.micro_batch: int | None = None
        self.means: tuple[float, ...] = ()
        self.total_weight = 0.0
        self._stepper = stepper
        self._random_state = random_state
        self._data = data
        self._has_begun = False
        self._is_committed = False
        self._weight = -1.0  # stands for the number of examples
        self._values: list[float] = []

    @property
    def loss(self) -> float | None:
        """After the loop, the batch's mean of the first value of record(), if it was called."""
        return self.means[0] if self.means else None

    def weight(self, weight: SupportsFloat) -> None:
        """Sets the weight of the current micro-batch in the mean, in place of its examples.

        If the loss is a mean over tokens, pass the number of these tokens.
        """
        self._require_micro_batch("weight")
        self._weight = _as_float(weight)
        if not 0 <= self._weight < math.inf:
            raise Error(f"step.weight() was given {self._weight}, but needs a number of 0 or more")

    def record(self, loss: SupportsFloat, *others: SupportsFloat) -> None:
        """Records the current micro-batch's mean loss, which the run reports, and other means.

        All micro-batches must record the same quantities. They are weighted like the gradients.
        """
        self._require_micro_batch("record")
        self._values = [_as_float(value) for value in (loss, *others)]

    def __len__(self) -> int:
        """The number of micro-batches in the whole batch."""
        return self._data.micro_batch_count(self.index)

    def __iter__(self) -> Iterator[Any]:
        if self._has_begun:
            raise Error(f"the micro-batches of step {self.index} are iterated a second time, but a "
                        "step has one such loop; call backward() for all losses in it")
        self._has_begun = True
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
        self.means = tuple(means)
        self._is_committed = True
        self._random_state.advance()

    def _require_micro_batch(self, method: str) -> None:
        if self.micro_batch is None:
            raise Error(f"step.{method}() is about one micro-batch; call it in `for ... in step`")


def _as_float(value: SupportsFloat) -> float:
    return float(value.item() if isinstance(value, torch.Tensor) else value)
