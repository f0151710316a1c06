"""Makes exact or local steps from a framework's DataLoader, whose batches become micro-batches.

Only the DataLoader's sampler or stream is iterated, so any node can load any micro-batch. If the
framework counts the epochs, the whole training is one loop of the engine, so a new process learns
the job's step before the framework needs it.
"""

import math
import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any

import torch
from torch.utils.data._utils.pin_memory import pin_memory

from .._core import Error
from .._runtime import state as _state
from ..torch import Run, Step
from ..torch._data.samplers import seed_sampler
from ..torch._data.stream import Batching, Stream, StreamPass, is_stream
from ..torch._devices.choice import devices_of
from ..torch._devices.transfers import is_asynchronous
from ..torch._exact_loader import MAX_STEPS, ExactStep, Upcoming, warn_of_idle_nodes
from ..torch._exact_run import ExactRun
from ..torch._loader import load_at_once, note_examples
from ..torch._prefetch import Prefetcher
from ..torch._refusals import check_dataset
from ..torch._seeds import derive_key
from .collectives import Collectives


def has_random_access(loader: Any) -> bool:
    return (isinstance(loader, torch.utils.data.DataLoader)
            and not isinstance(loader.dataset, torch.utils.data.IterableDataset)
            and hasattr(loader.batch_sampler, "__len__"))


def _has_stream(loader: Any) -> bool:
    return isinstance(loader, torch.utils.data.DataLoader) and is_stream(loader.dataset)


def check_train_loader(loader: Any) -> None:
    if isinstance(loader, torch.utils.data.DataLoader):
        check_dataset(loader.dataset)
    if not (has_random_access(loader) or _has_stream(loader)):
        raise Error(f"the training data is a {type(loader).__name__} without a batch sampler of "
                    "known length, but any node must be able to load any batch; pass a DataLoader "
                    "with a batch_size")
    # Accelerate's subclass only moves the batches to the device, which Trainer does again.
    if not type(loader).__iter__.__module__.startswith(("torch.", "accelerate.")):
        warnings.warn(f"{type(loader).__name__}.__iter__() is not called for the training data, "
                      "because any node must be able to load any batch; move its work to the data "
                      "set, the sampler or collate_fn", stacklevel=2)


def _describe_batches(loader: Any) -> str:
    """What decides the examples of each batch, as far as a DataLoader shows it."""
    if _has_stream(loader):
        return f"a stream, batch_size={loader.batch_size}"
    batches = loader.batch_sampler
    return (f"{len(loader.dataset)} examples, batch_size={getattr(batches, 'batch_size', None)}, "
            f"{type(getattr(batches, 'sampler', batches)).__name__}")


def _batching_of_stream(loader: Any, batches_per_epoch: float, accumulation: int) -> Batching:
    """Without a batch_size, each item of the stream is a micro-batch."""
    size = loader.batch_size or 1
    collate = loader.collate_fn if loader.batch_size else lambda items: loader.collate_fn(*items)
    return Batching(size * accumulation, size, collate, size if loader.drop_last else 1,
                    size * batches_per_epoch)


class Batches:
    """The batches of one pass over a DataLoader. They depend only on `key` and on the epoch."""

    def __init__(self, loader: Any, key: bytes, epoch: int = 0) -> None:
        self.key = key
        self._loader = loader
        seed_sampler(loader, key, epoch)
        self.indices = list(loader.batch_sampler)

    def load(self, *numbers: int) -> Any:
        """Returns them as one batch. The random generators' state then depends only on them."""
        parts = {derive_key(self.key, "load", number): self.indices[number] for number in numbers}
        return load_at_once(self._loader.dataset, parts, self._loader.collate_fn)


class _Epoch:
    """The PassData of a DataLoader with indices."""

    def __init__(self, batches: Batches, limit: float, accumulation: int, num_workers: int) -> None:
        self.key = batches.key
        self._batches = batches
        self._count = int(min(limit, len(batches.indices)))
        self._accumulation = accumulation
        self._num_workers = num_workers
        self._prefetcher: Prefetcher | None = None

    def numbers(self, step: int) -> range:
        return range(self._count)[step * self._accumulation:(step + 1) * self._accumulation]

    def batch(self, step: int) -> list[Any]:
        return self.micro_batch(step, 0, self._accumulation)

    def is_last(self, step: int) -> bool:
        return not self.numbers(step + 1)

    def micro_batch(self, step: int, index: int, count: int = 1) -> list[Any]:
        return [example for number in self.numbers(step)[index:index + count]
                for example in self._batches.indices[number]]

    def micro_batch_count(self, step: int) -> int:
        return len(self.numbers(step))

    def load(self, step: int, index: int, count: int = 1) -> Any:
        return self._batches.load(*self.numbers(step)[index:index + count])

    def get(self, step: int, index: int, count: int, upcoming: Upcoming) -> Any:
        note_examples(self.micro_batch(step, index, count))
        if not self._num_workers:
            return self.load(step, index, count)
        self._prefetcher = self._prefetcher or Prefetcher(self.load, self._num_workers)
        return self._prefetcher.get((step, index, count), [
            (step + ahead, *later) for ahead, *later in upcoming()
            if self.micro_batch(step + ahead, *later)])

    def close(self) -> None:
        if self._prefetcher:
            self._prefetcher.close()


def warm_up(run: Run, compute: Callable[[Any], object], loader: Any, accumulation: int,
            seed: int) -> None:
    """Run.warm_up() with a framework's DataLoader. It must precede all collective operations."""
    def first_pass() -> _Epoch | StreamPass:
        if _has_stream(loader):
            return Stream(loader.dataset, _batching_of_stream(loader, math.inf, accumulation),
                          derive_key(seed), run._random_state, 0).first_pass_of_copy()
        batches = Batches(loader, derive_key(seed, "epoch", 0))
        return _Epoch(batches, math.inf, accumulation, loader.num_workers)

    if isinstance(run, ExactRun):
        run._warm_up(compute, first_pass)


def announce(run: Run, trainer: str, loader: Any, accumulation: int) -> None:
    """Tells the user, at the start of the job, what is trained and with which batch."""
    size = loader.batch_size or getattr(loader.batch_sampler, "batch_size", None)
    batch = f"{accumulation} micro-batch{'es' * (accumulation != 1)}"
    if size:
        batch = f"{accumulation * size} examples, in {batch} of {size}"
    run._describe(text=f"{trainer} trains as one job; a step has {batch}\n"
                  + run._description["text"])


class StepLoop:
    """The engine's loop over the training steps, driven by the framework's own loops."""

    def __init__(self, run: Run, loader: Any, *, batches_per_epoch: float, accumulation: int,
                 max_steps: float, seed: int) -> None:
        """An epoch ends before `batches_per_epoch`, which may be infinite, if its data does."""
        if not isinstance(run, ExactRun):
            raise Error("the adapters for frameworks train embeddings only in exact steps; leave "
                        "the scheme out, or write the loop with hemiola.torch.join()")
        warn_of_idle_nodes(run, accumulation, f"accumulate the gradients of {run.workers} or more "
                           "batches, and make the batches smaller by the same factor; if the batch "
                           "was chosen for N GPUs, pass --like-gpus N instead")
        self._run = run
        self._loader = loader
        self._pins_memory = loader.pin_memory and any(map(is_asynchronous, devices_of(run.model)))
        self._batches_per_epoch = batches_per_epoch
        self._accumulation = accumulation
        self._seed = seed
        self._stream = None
        if _has_stream(loader):
            self._stream = run._keep("stream", Stream(
                loader.dataset, _batching_of_stream(loader, batches_per_epoch, accumulation),
                derive_key(seed), run._random_state, loader.num_workers))
        self._run._compare_examples(loader.dataset, loader.num_workers)
        self._max_steps = int(min(max_steps, MAX_STEPS))
        self._new_loop = partial(
            self._run._stepper.engine.steps, self._max_steps,
            f"{_describe_batches(loader)}, {batches_per_epoch} batches in an epoch and "
            f"{accumulation} in a step, seed={seed}")
        self.restart()
        self._taken_index: int | None = None
        self._epoch_number: int | None = None
        self._epoch: _Epoch | None = None

    def restart(self) -> None:
        """After close(), for a framework that has a loop in each of Run.epochs()."""
        self._steps = self._new_loop()
        self._index: int | None = None  # the step that has begun, until take() returns it

    @property
    def is_local(self) -> bool:
        return self._run._stepper.engine.is_local

    @property
    def parameters(self) -> Iterable[torch.Tensor]:
        """Those that can get a gradient, without a visit to every module."""
        return self._run._stepper._state.parameters.trainable.values()

    def pinned(self, batch: Any) -> Any:
        """Does what the DataLoader's `pin_memory` asks for, so that an upload need not wait."""
        if self._pins_memory:
            with suppress(RuntimeError):  # a tensor may be on the device already
                return pin_memory(batch)
        return batch

    def scale_rates_of_rows(self, factor: float) -> None:
        """Sets the learning rates of any embeddings to this multiple of the declared ones."""
        if rows := self._run._stepper.rows:
            rows.scale_learning_rates(factor)

    def begin(self) -> int | None:
        """Returns the number of the next step, and begins it if that has not happened yet.

        In a new process, this jumps to the job's step and loads the snapshot. It returns None if
        the job has left the loop already.
        """
        if self._index is None:
            self._run._stepper.end_step()
            self._index = next(self._steps, None)
        return self._index

    @contextmanager
    def undoing_changes(self) -> Iterator[None]:
        """For hooks that a new process repeats after begin(), such as those of an epoch's start.

        The snapshot already has their effects on the model and on the registered state.
        """
        state, objects = self._run._stepper._state, self._run._objects
        model = b"".join(state.save())  # type: ignore[arg-type]  # arrays are buffers
        variables = [_state.encode(_state.of(thing), name) for name, thing in objects.items()]
        yield
        state.load(memoryview(model))
        for thing, saved in zip(objects.values(), variables):
            _state.restore(thing, _state.decode(saved))

    def take(self, epoch: int, index: int) -> Step:
        """Returns the step that has begun, with the data of step number `index` of that epoch."""
        if self.begin() is None:
            raise Error("the job's training is over, but the framework asks for another step; to "
                        "train for longer, start a new job from one of the framework's checkpoints")
        self._taken_index, self._index = self._index, None
        if epoch > 0 and index == 0:  # not earlier, because an evaluation may follow the last step
            self._run._stepper.engine.end_epoch()
        data = self.data_of(epoch)
        if self._stream:
            self._stream.compare_if_due(self._run, epoch, index,
                                        ends_loop=self._taken_index == self._max_steps - 1)
        self._run._random_state.move_to(derive_key(data.key, "step", index))
        return ExactStep(self._run._stepper, self._run._random_state, data, index,
                         weighs_equally=True)

    def put_back(self) -> None:
        """Undoes take() for a step that the framework has skipped, so that it is not counted."""
        self._index = self._taken_index

    def finish(self) -> None:
        """Closes the loop when training has ended without an exception, and takes a snapshot."""
        self._run._stepper.end_step()
        self._close_epoch()
        self._run._engine.break_out_of(self._steps)

    def close(self) -> None:
        self._run._stepper.end_step()
        self._close_epoch()
        self._steps.close()

    def data_of(self, epoch: int) -> _Epoch | StreamPass:
        """On a stream, no call on the result may go back to an earlier step."""
        if self._stream:
            return StreamPass(self._stream, epoch)
        if self._epoch is None or epoch != self._epoch_number:
            self._close_epoch()
            batches = Batches(self._loader, derive_key(self._seed, "epoch", epoch), epoch)
            self._epoch_number = epoch
            self._epoch = _Epoch(batches, self._batches_per_epoch, self._accumulation,
                                 self._loader.num_workers)
        return self._epoch

    def _close_epoch(self) -> None:
        if self._epoch:
            self._epoch.close()
        self._epoch = None


def map_batches(collectives: Collectives, loader: Any, compute: Callable[[Any, int], Any],
                count: int | None = None) -> list[Any]:
    """Returns compute(batch, number) for the batches of an evaluation, which the nodes share."""
    batches = Batches(loader, derive_key("evaluation"))
    try:
        return collectives.map(lambda number: compute(batches.load(number), number),
                               len(batches.indices) if count is None else count)
    finally:
        collectives.run._random_state.advance()
