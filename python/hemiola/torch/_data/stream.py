"""Cuts a stream into steps. Every node reads all of it, and collates only its own micro-batches.

A pass consists of *windows* of steps. The job's state has the stream's state_dict() from the start
of the current window, and the fingerprint of the examples since then. A new process loads that
state and reads up to the job's step. It trusts the state only if it gets the same fingerprint,
because many states are incomplete: that of Hugging Face's shuffle() lacks the buffer.
"""

import copy
import inspect
import itertools
import math
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

import torch

from ..._core import Error, describe_work
from ..._runtime import state as _state
from ..._runtime.fingerprints import Fingerprint
from ..._runtime.run import Run
from .._seeds import SharedRandomState, derive_key, seed_generators
from .fingerprint import RunningFingerprint, fingerprints_match, tolerance_of

WINDOW_STEPS = 32


def has_indices(dataset: Any) -> bool:
    return (hasattr(dataset, "__len__") and hasattr(dataset, "__getitem__")
            and not isinstance(dataset, torch.utils.data.IterableDataset))


def is_stream(dataset: Any) -> bool:
    return isinstance(dataset, Iterable) and not has_indices(dataset)


class NotCopyable(Exception):
    pass


class Batching(NamedTuple):
    """All sizes are numbers of examples."""

    batch_size: int
    micro_batch_size: int
    collate_fn: Callable[[list[Any]], Any]
    multiple_of: int = 1  # the last batch is cut down to a multiple of this
    pass_limit: float = math.inf


class _Position(NamedTuple):
    pass_number: int
    step: int
    window_state: str | None  # encoded
    fingerprint: list[float]  # of the window, up to and including this step


class _Batch(NamedTuple):
    position: _Position
    examples: list[Any]


class _Reader:
    """Reads one pass, and stays a batch ahead to know which one is the last."""

    def __init__(self, dataset: Any, batching: Batching, key: bytes, pass_number: int) -> None:
        self.pass_number = pass_number
        self.current: _Batch | None = None
        self.ahead: _Batch | None = None
        self._dataset = dataset
        self._batching = batching
        self._key = key

    def start(self, step: int, window_state: str | None = None) -> None:
        """Reads up to `step`: from the state of its window, or else from the start of the pass."""
        self._batches = self._read(step - step % WINDOW_STEPS, window_state)
        self.current, self.ahead = None, next(self._batches, None)
        self.move_to(step)

    def move_to(self, step: int) -> None:
        """Stays at the last batch if the pass ends before `step`."""
        while self.ahead and self.ahead.position.step <= step:
            self.current, self.ahead = self.ahead, next(self._batches, None)

    def has_reached(self, position: _Position) -> bool:
        return (self.current is not None and self.current.position.step == position.step
                and fingerprints_match(self.current.position.fingerprint, position.fingerprint))

    def _read(self, first: int, loaded_state: str | None) -> Iterator[_Batch]:
        dataset, size = self._dataset, self._batching.batch_size
        seed_generators(self._key)
        if hasattr(dataset, "set_epoch"):
            dataset.set_epoch(self.pass_number)
        if loaded_state:
            _load_state(dataset, loaded_state)
        start, state = first if loaded_state else 0, loaded_state or _state_of(dataset)
        iterator, fingerprint = iter(dataset), RunningFingerprint()
        for step in itertools.count(start):
            if step % WINDOW_STEPS == 0 and step > start and step >= first:
                state, fingerprint = _state_of(dataset), RunningFingerprint()
            seed_generators(derive_key(self._key, "read", step))
            wanted = int(min(size, self._batching.pass_limit - step * size))
            examples = list(itertools.islice(iterator, wanted))
            del examples[len(examples) - len(examples) % self._batching.multiple_of:]
            if examples and step >= first:
                fingerprint.add(examples)
                position = _Position(self.pass_number, step, state, fingerprint.numbers())
                yield _Batch(position, examples)
            if len(examples) < size:
                return


def _state_of(dataset: Any) -> str | None:
    if not (hasattr(dataset, "state_dict") and hasattr(dataset, "load_state_dict")):
        return None
    return _state.encode(dataset.state_dict(), f"{type(dataset).__name__}.state_dict()").decode()


def _load_state(dataset: Any, state: str) -> None:
    dataset.load_state_dict(_state.decode(state.encode()))


class Stream:
    """Register it with Run._keep(). The passes and steps that it is asked for must not decrease."""

    def __init__(self, dataset: Any, batching: Batching, key: bytes,
                 random_state: SharedRandomState, num_workers: int) -> None:
        if num_workers:
            warnings.warn("num_workers has no effect on a stream, which each node reads in its own "
                          "process; move slow work to collate_fn, which the nodes share",
                          stacklevel=1)
        self.batching = batching
        self._dataset = dataset
        self._name = f"the stream ({type(dataset).__name__})"
        self._key = key
        self._random_state = random_state
        self._position: _Position | None = None  # of the last step that was asked for
        self._reader: _Reader | None = None

    def state_dict(self) -> dict[str, Any]:
        return self._position._asdict() if self._position else {}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        self._position = _Position(**state) if state else None

    def first_pass_of_copy(self) -> StreamPass:
        """Reading it leaves this stream as it is."""
        try:
            dataset = copy.deepcopy(self._dataset)
        except Exception as error:  # it is a generator, or has an open file
            raise NotCopyable(f"the stream cannot be copied: {error}") from error
        return StreamPass(Stream(dataset, self.batching, self._key, self._random_state, 0), 0)

    def key_of(self, pass_number: int) -> bytes:
        return derive_key(self._key, pass_number)

    def batch(self, pass_number: int, step: int) -> tuple[list[Any], bool]:
        """A step's examples, of which there are none after the pass, and whether no more follow."""
        reader = self._reader
        if not (reader and reader.current and reader.current.position[:2] == (pass_number, step)):
            reader = self._reader = self._read_up_to(pass_number, step)
            self._random_state.restore()
        if not reader.current or reader.current.position.step < step:
            return [], True
        self._position = reader.current.position
        assert self._position.step == step, "a stream cannot go back"
        return reader.current.examples, not reader.ahead

    def compare_if_due(self, run: Run, pass_number: int, step: int, ends_loop: bool) -> None:
        """Checks that all nodes have read the same examples. All call it before each step."""
        _, ends_pass = self.batch(pass_number, step)
        if not (step == 0 or (step + 1) % WINDOW_STEPS == 0 or ends_pass or ends_loop):
            return
        assert self._position
        numbers = self._position.fingerprint
        name = f"the examples of {self._name} up to step {step} of pass {pass_number}"
        run._require_same([Fingerprint("example", name, int(numbers[0]), numbers[1:],
                                       tolerance_of(numbers))])

    def _read_up_to(self, pass_number: int, step: int) -> _Reader:
        reader, saved = self._reader, self._position
        if saved and saved.pass_number < pass_number and inspect.isgenerator(self._dataset):
            raise Error("training needs another pass over the data, but a generator can be read "
                        "only once; pass an IterableDataset")
        # A stream with a state may carry it from one pass into the next.
        if saved and not reader and (saved.pass_number == pass_number or saved.window_state):
            reader = self._catch_up(saved)
        if reader and reader.pass_number == pass_number:
            reader.move_to(step)
            return reader
        reader = self._new_reader(pass_number)
        reader.start(step)
        if step == 0 and not reader.current:
            raise Error(f"{self._name} has too few examples for a step in pass {pass_number}; its "
                        "__iter__() must begin a new pass after the last one has ended")
        return reader

    def _new_reader(self, pass_number: int) -> _Reader:
        return _Reader(self._dataset, self.batching, self.key_of(pass_number), pass_number)

    def _catch_up(self, saved: _Position) -> _Reader:
        reader, cause = self._new_reader(saved.pass_number), "has no state_dict()"
        if saved.window_state and (own_state := _state_of(self._dataset)):
            # torchdata's state_dict() prepares the next iterator, which would ignore a later load.
            iter(self._dataset)
            attributes = getattr(self._dataset, "__dict__", {})
            own_attributes = dict(attributes)
            reader.start(saved.step, saved.window_state)
            if reader.has_reached(saved):
                return reader
            cause = "yields other examples after load_state_dict(), as with a shuffle buffer"
            # If the script has peeked at the stream, `own_state` alone is not that of its start.
            _load_state(self._dataset, own_state)
            attributes.update(own_attributes)
        if saved.step >= WINDOW_STEPS:
            warnings.warn(f"{self._name} {cause}, so the job waits while this process reads the "
                          f"first {saved.step + 1} steps of the pass again", stacklevel=1)
        reader.start(saved.step)
        if not reader.has_reached(saved):  # an Error would end the whole job
            raise RuntimeError(
                f"{self._name} gives this process other examples than the job had in step "
                f"{saved.step} of pass {saved.pass_number}; use the same data, seeds and batch "
                "size, or start a new run from the saved model")
        return reader


class StreamPass:
    """One pass over a stream, as an ExactStep needs it."""

    def __init__(self, stream: Stream, number: int) -> None:
        self.key = stream.key_of(number)
        self._stream = stream
        self._number = number
        self._batching = stream.batching

    def batch(self, step: int) -> list[Any]:
        return self._stream.batch(self._number, step)[0]

    def is_last(self, step: int) -> bool:
        return self._stream.batch(self._number, step)[1]

    def micro_batch(self, step: int, index: int, count: int = 1) -> list[Any]:
        size = self._batching.micro_batch_size
        return self.batch(step)[index * size:(index + count) * size]

    def micro_batch_count(self, step: int) -> int:
        return math.ceil(len(self.batch(step)) / self._batching.micro_batch_size)

    def get(self, step: int, index: int, count: int, upcoming: object) -> Any:
        return self.load(step, index, count)

    def load(self, step: int, index: int, count: int = 1) -> Any:
        # Collators often remove entries, but a micro-batch may be computed again.
        examples = [copy.copy(example) if isinstance(example, Mapping) else example
                    for example in self.micro_batch(step, index, count)]
        first = step * self._batching.batch_size + index * self._batching.micro_batch_size
        describe_work(f"examples {first} to {first + len(examples) - 1} of the stream")
        seed_generators(derive_key(self.key, "load", step, index))
        return self._batching.collate_fn(examples)

    def close(self) -> None:
        """The stream stays open, because the next loop may continue this pass."""
