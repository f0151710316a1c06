"""The base classes for the loops over steps and micro-batches.

In a data set with indices, a batch's examples depend only on the seed and on the numbers of its
pass and step, so any node can load any micro-batch.
"""

import abc
import dis
import itertools
import math
import sys
from collections.abc import Callable, Generator, Hashable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple, NoReturn, SupportsFloat

import numpy as np
import torch

from .._core import Error, describe_work
from ._data.samplers import describe_sampler, draw
from ._data.stream import is_stream
from ._devices.summaries import Number, checked_weight
from ._devices.transfers import numbers
from ._prefetch import Prefetcher
from ._refusals import check_at_least
from ._seeds import derive_key, permutation, seed_generators

Collate = Callable[[list[Any]], Any]

_NOT_A_BATCH = ("a loader yields steps, not batches; write `for step in loader:`, and inside it "
                "`for batch in step:`")


def note_examples(indices: Sequence[int]) -> None:
    """Lets the supervisor name these examples if the process ends while it works on them."""
    shown = list(itertools.islice(indices, 65))
    describe_work(f"examples {shown[:64]}" + (" and more" if shown[64:] else ""))


def load_examples(dataset: Any, indices: Sequence[int], collate_fn: Collate | None) -> Any:
    """Makes a batch as PyTorch's DataLoader does."""
    if type(dataset) is torch.utils.data.TensorDataset and not collate_fn:
        # Indexing the tensors directly gives the same batch, many times faster.
        chosen = torch.from_numpy(np.array(indices, np.int64))
        return [tensor[chosen].contiguous() for tensor in dataset.tensors]
    # A library may have replaced this class, to load the nested indices of its own sampler.
    fetcher = torch.utils.data._utils.fetch._MapDatasetFetcher
    return fetcher(dataset, True, collate_fn or torch.utils.data.default_collate,
                   False).fetch(list(indices))


def load_at_once(dataset: Any, parts: Mapping[bytes, Sequence[int]],
                 collate_fn: Collate | None) -> Any:
    """Makes one batch of micro-batches, whose examples are augmented under their own seeds."""
    def load(key: bytes, indices: Sequence[int], collate: Collate | None) -> Any:
        seed_generators(key)
        return load_examples(dataset, indices, collate)

    if len(parts) > 1 and type(dataset) is not torch.utils.data.TensorDataset:
        loaded = [load(*part, lambda examples: examples) for part in parts.items()]
        if all(isinstance(one, list) for one in loaded):  # __getitems__() may return a whole batch
            return (collate_fn or torch.utils.data.default_collate)(list(itertools.chain(*loaded)))
    return load(next(iter(parts)), list(itertools.chain(*parts.values())), collate_fn)


class LoaderOptions(NamedTuple):
    batch_size: int | None
    micro_batch_size: int | None
    shuffle: bool | None
    sampler: Any
    batch_sampler: Any
    steps: int | None
    drop_last: bool
    collate_fn: Collate | None
    num_workers: int
    prefetch_steps: int


def _shuffles(dataset: Any, options: LoaderOptions) -> bool:
    given = [name for name, is_given in {
        "a stream": is_stream(dataset), "batch_sampler": options.batch_sampler is not None,
        "sampler": options.sampler is not None, "shuffle": options.shuffle}.items() if is_given]
    if len(given) > 1:
        raise Error(f"{given[0]} decides the order of the examples, so leave out {given[1]}")
    return not given if options.shuffle is None else bool(options.shuffle)


class Loader(abc.ABC):
    """Yields the steps of one pass over a data set whenever it is iterated. See Run.loader()."""

    def __init__(self, dataset: Any, options: LoaderOptions) -> None:
        if options.batch_sampler is None:
            check_at_least(1, batch_size=options.batch_size)
        elif options.batch_size is not None or options.drop_last:
            raise Error("batch_sampler makes the batches, so leave out batch_size and drop_last")
        self.batch_size = int(options.batch_size or 0)  # 0 with a batch sampler
        micro_batch_size = (self.batch_size if options.micro_batch_size is None
                            else options.micro_batch_size)
        check_at_least(1, micro_batch_size=micro_batch_size)
        check_at_least(0, num_workers=options.num_workers, prefetch_steps=options.prefetch_steps)
        self.dataset = dataset
        self.micro_batch_size = int(micro_batch_size)
        self.shuffle = _shuffles(dataset, options)
        self.sampler = options.sampler
        self.batch_sampler = options.batch_sampler
        self.drop_last = options.drop_last
        self.collate_fn = options.collate_fn
        self.num_workers = options.num_workers
        self.prefetch_steps = int(options.prefetch_steps)
        sampler = self.sampler if self.batch_sampler is None else self.batch_sampler
        self._order = f"shuffle={self.shuffle}" if sampler is None else describe_sampler(sampler)
        if not is_stream(dataset) and self._steps_in_pass() == 0:
            raise Error(f"a pass over the data has {self._examples_in_pass()} examples, which "
                        "make no batch")

    def __len__(self) -> int:
        """The number of steps in a loop, which does not depend on the nodes."""
        return self._steps_in_pass()

    def _examples_in_pass(self) -> int:
        return len(self.dataset if self.sampler is None else self.sampler)

    def _steps_in_pass(self) -> int:
        if self.batch_sampler is not None:
            return len(self.batch_sampler)
        full, rest = divmod(self._examples_in_pass(), self.batch_size)
        return full + (rest > 0 and not self.drop_last)

    def _describe_batches(self) -> str:
        """What decides the examples of each batch, and must therefore be equal on all nodes."""
        data = "a stream" if is_stream(self.dataset) else f"{len(self.dataset)} examples"
        return (f"{data}, batch_size={self.batch_size}, {self._order}, "
                f"drop_last={bool(self.drop_last)}")

    @abc.abstractmethod
    def __iter__(self) -> Generator[Step]:
        """Yields the steps of the next pass."""


class Pass(abc.ABC):
    """One pass over a data set with indices. A subclass defines how a step is identified."""

    def __init__(self, loader: Loader, key: bytes, number: int) -> None:
        self.key = key
        self._loader = loader
        self._prefetcher: Prefetcher | None = None
        self._order: Sequence[Any] | np.ndarray = range(len(loader.dataset))
        self._bounds: Sequence[int]  # of the batches in the order; the last may lie beyond it
        if loader.batch_sampler is not None:
            batches = [batch for batch in draw(loader.batch_sampler, key, number) if batch]
            self._order = list(itertools.chain.from_iterable(batches))
            self._bounds = list(itertools.accumulate(map(len, batches), initial=0))
            return
        if loader.sampler is not None:
            self._order = draw(loader.sampler, key, number)
        elif loader.shuffle:
            self._order = permutation(key, len(self._order))
        size = loader.batch_size
        self._bounds = range(0, len(self._order) + (1 if loader.drop_last else size), size)

    @property
    def batch_count(self) -> int:
        return len(self._bounds) - 1

    def require_batch_count(self, count: int) -> None:
        if self.batch_count != count:
            raise Error(f"the sampler has yielded {self.batch_count} batches, but its __len__ has "
                        f"promised {count}; correct that, or give the loader steps=")

    def batch(self, number: int) -> range:
        """The positions of a batch's examples in this pass. There are none after its end."""
        if number >= self.batch_count:
            return range(0)
        return range(self._bounds[number], min(self._bounds[number + 1], len(self._order)))

    @abc.abstractmethod
    def examples_of(self, step: Any) -> range:
        """The positions of a step's examples in this pass."""

    def micro_batch(self, step: Hashable, index: int, count: int = 1) -> range:
        """The positions in this pass of the examples of `count` micro-batches."""
        size = self._loader.micro_batch_size
        return self.examples_of(step)[index * size:(index + count) * size]

    def micro_batch_count(self, step: Hashable) -> int:
        return math.ceil(len(self.examples_of(step)) / self._loader.micro_batch_size)

    def fetch(self, what: tuple[Any, ...], upcoming: Callable[[], Sequence[Hashable]]) -> Any:
        """Returns load(*what). `upcoming` predicts the arguments of the next calls."""
        note_examples(self._indices(*what))
        if not self._loader.num_workers:
            return self.load(*what)
        # Started anew in each pass, so that the processes see changes to the data set.
        self._prefetcher = self._prefetcher or Prefetcher(self.load, self._loader.num_workers)
        return self._prefetcher.get(what, upcoming())

    def load(self, step: Any, index: int, count: int = 1) -> Any:
        parts = {derive_key(self.key, "load", step, one): self._indices(step, one)
                 for one in range(index, index + count)}
        return load_at_once(self._loader.dataset, parts, self._loader.collate_fn)

    def close(self) -> None:
        if self._prefetcher:
            self._prefetcher.close()

    def _indices(self, step: Hashable, index: int, count: int = 1) -> Sequence[int]:
        positions = self.micro_batch(step, index, count)
        indices = self._order[positions.start:positions.stop]
        return indices.tolist() if isinstance(indices, np.ndarray) else indices


class Totals(NamedTuple):
    weight: float = 0.0
    means: tuple[float, ...] = ()


class OwnTotals:
    """The totals of this node's micro-batches in a step. Only result() waits for a device.

    The engine has them too, but only until the next step, and a program may read them later.
    """

    def __init__(self) -> None:
        self._micro_batches: list[list[Number]] = []
        self._result: Totals | None = None

    def __bool__(self) -> bool:
        return bool(self._micro_batches)

    def add(self, weight: Number, values: Sequence[Number]) -> None:
        self._micro_batches.append([weight, *values])

    def result(self) -> Totals:
        if not self._result:
            on_host = iter(numbers(list(itertools.chain(*self._micro_batches))))
            total, sums = 0.0, list[float]()
            for length in map(len, self._micro_batches):
                weight, *values = itertools.islice(on_host, length)
                total += weight
                # A mean over nothing is NaN.
                sums = [before + (weight * value if weight else 0) for before, value
                        in itertools.zip_longest(sums, values, fillvalue=0.0)]
            self._result = Totals(total, tuple(one / total if total else 0.0 for one in sums))
        return self._result


class Step(abc.ABC):
    """One step of the optimizer. Iterating over it yields this node's micro-batches, if any.

    For each micro-batch, call backward() on its mean loss, which needs no further scaling. When the
    loop ends, `.grad` is the gradient of the whole batch's mean loss, and the same on every node.
    Its memory is used again in the next step.

    In a local step, under an averaging scheme, `.grad`, `means` and `total_weight` are those of
    this node's micro-batches. A slow node has none in some steps. Every `.grad` is then None, so
    that the optimizer does nothing, and `means` stay as they were in its last step. Reading
    `means`, `loss` or `total_weight` there waits for a GPU, as `loss.item()` does.

    With embeddings under a scheme, each node takes steps of its own. The "whole batch" is then,
    here and below, this node's share of a batch, and `index` and `number` estimate the job's.

    Attributes:
        index: The number of the step in this loop over the loader, from 0.
        number: The number of the step in the whole job, from 0.
        examples: The size of the whole batch.
        micro_batch: Inside the loop, the number of the current micro-batch in the whole batch.
        at_once: Inside the loop, how many micro-batches from that one on the current batch has.
            It is 1 without `--micro-batches-at-once`.
    """

    def __init__(self, index: int, number: int, examples: int) -> None:
        self.index = index
        self.number = number
        self.examples = examples
        self.micro_batch: int | None = None
        self.at_once = 1
        self._totals: Callable[[], Totals] = Totals
        self._has_begun = False
        self._has_ended = False
        self._weight: Number = 0
        self._values: list[Number] = []

    @property
    def means(self) -> tuple[float, ...]:
        """After the loop, the batch's means of the values passed to record()."""
        return self._totals().means

    @property
    def total_weight(self) -> float:
        """After the loop, the sum of the micro-batches' weights."""
        return self._totals().weight

    @property
    def loss(self) -> float | None:
        """After the loop, the batch's mean of the first value of record(), if it was called."""
        return self.means[0] if self.means else None

    def weight(self, weight: SupportsFloat) -> None:
        """Sets the current micro-batch's weight in the mean. The default is its number of examples.

        If the loss is a mean over tokens, pass the number of these tokens. If all weights of a step
        are 0, `.grad` is None, except that weights on a GPU give a local step zeros instead.
        """
        self._require_micro_batch("weight")
        given = _without_waiting(weight)
        self._weight = given if isinstance(given, torch.Tensor) else checked_weight(given)

    def record(self, loss: SupportsFloat, *others: SupportsFloat) -> None:
        """Records the current micro-batch's mean loss, which the run reports, and other means.

        All micro-batches must record the same quantities. They are weighted like the gradients.
        """
        self._require_micro_batch("record")
        self._values = [_without_waiting(value) for value in (loss, *others)]

    @abc.abstractmethod
    def __len__(self) -> int:
        """The number of micro-batches in the whole batch."""

    def __getitem__(self, key: object) -> NoReturn:
        raise Error(_NOT_A_BATCH)

    def __iter__(self) -> Iterator[Any]:
        caller = sys._getframe(1)
        if dis.opname[caller.f_code.co_code[caller.f_lasti]].startswith("UNPACK_"):
            raise Error(_NOT_A_BATCH)
        if self._has_begun:
            raise Error(f"the micro-batches of step {self.index} are iterated a second time, but a "
                        "step has one such loop; call backward() for all losses in it, or let "
                        "them take turns by step.number")
        self._has_begun = True
        yield from self._micro_batches()
        self._has_ended = True

    @abc.abstractmethod
    def _micro_batches(self) -> Iterator[Any]:
        """Yields this node's micro-batches, and then combines what they have computed."""

    def _require_end(self) -> None:
        if not self._has_ended:
            raise Error(f"the loop over the micro-batches of step {self.index} has not run to its "
                        "end; every step needs one, without `break`")

    def _require_micro_batch(self, method: str) -> None:
        if self.micro_batch is None:
            raise Error(f"step.{method}() applies to the current micro-batch; call it inside "
                        "`for ... in step`")


def _without_waiting(value: SupportsFloat) -> Number:
    if isinstance(value, torch.Tensor) and not value.is_cpu:
        return value.detach().reshape(()).clone()
    return float(value.item() if isinstance(value, torch.Tensor) else value)
