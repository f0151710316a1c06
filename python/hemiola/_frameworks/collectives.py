"""The collective operations with which a framework writes and evaluates between two steps.

They are built on those of Run, so they survive failures. Bytes are broadcast as a sum with one
nonzero term. After local steps, Run.once() and Run.blocks() also average the models, which can take
seconds, so operations that do not need the model use only sums.
"""

import math
import secrets
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, cast

import numpy as np

from .._core import Error
from .._runtime import exit as _exit, means as _means, place
from ..torch import Run
from ..torch._devices.choice import devices_of
from ..torch._exact_run import ExactRun
from .packing import has_plain_containers, pack, unpack

# Every node sends all terms of a sum, and snapshots hold the sums from before the first step.
MAX_EXCHANGED_BYTES = 2 << 20
_MAX_BLOCKS = 256
# An epoch's record has the mean loss of all its steps instead.
_OF_SINGLE_STEPS = ("loss", "grad_norm", "learning_rate")


class NotShareable(Error):
    """The values are too large to send, or have an unsupported type. All nodes raise this."""


class Collectives:
    """All nodes must call these methods in the same order.

    Attributes:
        is_writer: Whether this process was the writer at the last once() or follow_writer().
        is_local: While this is true, the methods do not involve other nodes.
    """

    def __init__(self, run: Run, on_writer_change: Callable[[bool], None]) -> None:
        self.run = run
        self.is_writer = False
        self.is_local = False
        self._on_writer_change = on_writer_change
        place.set_writes_files(False)

    @contextmanager
    def local(self) -> Iterator[None]:
        """A context for code that only some nodes run, and that may call back into this object."""
        previous, self.is_local = self.is_local, True
        try:
            yield
        finally:
            self.is_local = previous

    def average_models(self) -> None:
        if self.run.averages and not self.is_local:
            self.run.barrier()

    def once(self, action: Callable[[], object], needs_model: bool = True) -> None:
        """Runs `action` on the writer, and again on the next writer if that one fails meanwhile."""
        if self.is_local:
            if self.is_writer:
                action()
            return
        has_run = False

        def run_as_writer() -> None:
            nonlocal has_run
            has_run = True
            with self.local():
                self._set_writer(True)
                action()

        if not needs_model and cast(ExactRun, self.run)._stepper.engine.has_late_members:
            # A log is not worth that wait. It lacks these lines if the writer fails meanwhile.
            if self.run.is_writer:
                run_as_writer()
                _exit.flush_output()
            self.run._random_state.advance()
        elif needs_model or not self.run.averages:
            self.run._once(run_as_writer)
        else:
            self._once_without_averaging(run_as_writer)
        self._set_writer(has_run)

    def follow_writer(self) -> None:
        """Lets the present writer act as such before the next once(), as after a resume."""
        if (is_writer := self.run.is_writer) != self.is_writer:
            with self.local(), self.run._random_state.undoing_draws(devices_of(self.run.model)):
                self._set_writer(is_writer)

    def _once_without_averaging(self, action: Callable[[], None]) -> None:
        while True:
            runs_here = self.run._has_state and self.run.is_writer
            if runs_here:
                action()
                _exit.flush_output()
            if self.any(runs_here):
                break
        self.run._random_state.advance()

    def on_every_node[T](self, action: Callable[[], T], needs_model: bool = True) -> T:
        """Runs `action` on every node. is_writer is true on one node that completes it."""
        results: list[T] = []
        self.once(lambda: results.append(action()), needs_model)
        if results:
            return results[-1]
        with self.local():
            return action()

    def from_writer[T](self, compute: Callable[[], T]) -> T:
        if self.is_local:
            return compute()
        while True:
            held: dict[int, Any] = {}
            self.once(lambda: held.update({0: compute()}))
            if received := self.exchange(held, 1):
                return received[0]

    def log(self, metrics: Mapping[str, Any]) -> None:
        """Plots a framework's metrics, and keeps their latest values in the epoch's record."""
        if self.is_local:
            return
        numbers = _finite_numbers(metrics)
        self.plot(numbers)
        cast(ExactRun, self.run)._stepper.engine.add_metrics(
            {name: number for name, number in numbers.items() if name not in _OF_SINGLE_STEPS})

    def plot(self, metrics: Mapping[str, Any]) -> None:
        """Adds to the curves of the run's report. It is enough if the writer calls this."""
        if not self.is_local and (numbers := _finite_numbers(metrics)):
            self.run.plot(**numbers)

    def any(self, decision: bool) -> bool:
        return decision if self.is_local else self._sum(np.array([float(decision)]))[0] > 0

    def sum(self, values: Sequence[float]) -> list[float]:
        return list(values) if self.is_local else self._sum(np.array(values)).tolist()

    def map[T](self, compute: Callable[[int], T], count: int) -> list[T]:
        """Returns compute(0) to compute(count - 1), each computed by whichever node was free."""
        if self.is_local:
            return [compute(index) for index in range(count)]
        results: dict[int, T] = {}
        while missing := [index for index in range(count) if index not in results]:
            held: dict[int, bytes | None] = {}
            can_share = True
            for block in self.run.blocks(len(missing), -(-len(missing) // _MAX_BLOCKS)):
                for index in missing[block]:
                    if can_share:
                        held[index] = _pack_or_none(compute(index), MAX_EXCHANGED_BYTES // count)
                        can_share = held[index] is not None
            results.update(self._exchange_packed(held, count))
        return [results[index] for index in range(count)]

    def exchange(self, held: dict[int, Any], count: int) -> dict[int, Any]:
        """Returns, for each key below `count` that a surviving node holds, one holder's value."""
        if self.is_local:
            return held
        return self._exchange_packed({key: pack(value) for key, value in held.items()}, count)

    def _exchange_packed(self, held: dict[int, bytes | None], count: int) -> dict[int, Any]:
        elected, sizes = self._elect_holders(held, count)
        if sizes.sum() > MAX_EXCHANGED_BYTES:
            raise NotShareable(f"the nodes would have to exchange more than {MAX_EXCHANGED_BYTES} "
                               "bytes of logged values or metrics; log fewer of them")
        # Each value is encoded in 32-bit words: a flag that it is present, followed by its bytes.
        starts = np.concatenate([[0], np.cumsum(1 + (sizes + 3) // 4)])
        words = np.zeros(starts[-1], "<u4")
        for key, data in elected.items():
            words[starts[key]] = 1
            words[starts[key] + 1:].view(np.uint8)[:len(data)] = np.frombuffer(data, np.uint8)
        words = self._sum(words).astype("<u4")
        return {key: unpack(words[starts[key] + 1:starts[key + 1]].tobytes()[:sizes[key]])
                for key in range(count) if words[starts[key]]}

    def _elect_holders(self, held: dict[int, bytes | None],
                       count: int) -> tuple[dict[int, Any], np.ndarray]:
        """Elects at most one holder per key. Returns this node's entries and the sizes of all.

        In each round the nodes draw random tickets, and a node gives up a key if its ticket is
        above the mean of that key's holders.
        """
        while True:
            ticket = secrets.randbits(32)  # the usual generators have the same seed on all nodes
            table = np.zeros((count, 3))
            for key, data in held.items():
                table[key] = 1, ticket, MAX_EXCHANGED_BYTES + 1 if data is None else len(data)
            holders, ticket_sums, sizes = self._sum(table).T
            if holders.max() <= 1:
                return held, sizes.astype(np.int64)
            held = {key: data for key, data in held.items()
                    if ticket * holders[key] <= ticket_sums[key]}

    def _sum(self, values: np.ndarray) -> np.ndarray:
        total = self.run.sum(values.astype(np.float64).ravel())
        return np.asarray(total).reshape(values.shape)

    def _set_writer(self, is_writer: bool) -> None:
        if is_writer != self.is_writer:
            self.is_writer = is_writer
            place.set_writes_files(is_writer)
            self._on_writer_change(is_writer)


def _finite_numbers(metrics: Mapping[str, Any]) -> dict[str, float]:
    numbers = {}
    for name, value in metrics.items():
        with suppress(Error):  # a framework may also log texts and arrays
            if math.isfinite(number := _means.number(value)):
                numbers[name] = number
    return numbers


def _pack_or_none(value: Any, max_bytes: int) -> bytes | None:
    try:
        data = pack(value)
    except Error:
        return None
    return data if len(data) <= max_bytes and has_plain_containers(value) else None
