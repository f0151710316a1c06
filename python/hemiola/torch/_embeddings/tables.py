"""Gives the embeddings of a model the rows of a running job, and pushes their gradients.

The rows of a look-up are a leaf of the autograd graph, so backward() leaves their gradient in
`.grad`. At the end of a step the gradients of all look-ups are pushed together, so that a row takes
one step of its optimizer however often the step has used it.
"""

import collections
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
import torch

from ..._core import Error
from ..._parameter_server.arrays import as_ids
from ..._parameter_server.table import Table
from ..._run import Run
from .batch_ids import BatchIds, IdPlace


def flat_ids(ids: torch.Tensor) -> np.ndarray:
    """A copy as a vector of int64, which stays right if the program changes its tensor."""
    return as_ids(ids.numpy().flatten(), "the ids")


def _joined(arrays: Sequence[np.ndarray]) -> np.ndarray:
    return arrays[0] if len(arrays) == 1 else np.concatenate(arrays)


class _TableCalls:
    """All calls of the engine's tables, by their names. Each is one request to each node."""

    def __init__(self, run: Run, declarations: Mapping[str, Mapping[str, Any]]) -> None:
        self._run = run
        self.tables = {name: run.table(name, **options) for name, options in declarations.items()}

    def look_up(self, name: str, ids: np.ndarray) -> np.ndarray:
        return self.tables[name].lookup(ids)

    def pull(self, ids: Mapping[str, np.ndarray]) -> dict[str, np.ndarray]:
        return {table.name: rows for table, rows in self._run.pull(self._by_table(ids)).items()}

    def push(self, updates: Mapping[str, tuple[np.ndarray, np.ndarray]]) -> None:
        self._run.push(self._by_table(updates))

    def prefetch(self, ids: Mapping[str, np.ndarray], steps: int) -> None:
        self._run.prefetch(self._by_table(ids), steps)

    def _by_table(self, by_name: Mapping[str, Any]) -> dict[Table, Any]:
        return {self.tables[name]: value for name, value in by_name.items()}


class _LookUp(NamedTuple):
    name: str
    ids: np.ndarray
    rows: torch.Tensor


class JobTables:
    """The RowSource of a job. The loader tells it where micro-batches and steps begin and end."""

    def __init__(self, run: Run, declarations: Mapping[str, Mapping[str, Any]]) -> None:
        self._calls = _TableCalls(run, declarations)
        self._batch: BatchIds | None = None  # in a micro-batch
        # The look-ups of the last micro-batch whose ids were a part of it. It is an ordered set.
        self._places: dict[tuple[str, IdPlace], None] = {}
        self._pulled: dict[tuple[str, IdPlace | None], _LookUp] = {}  # ahead of the forward pass
        self._look_ups: list[_LookUp] = []  # of the current micro-batch
        self._weighted: list[tuple[_LookUp, float]] = []  # of the step's earlier micro-batches

    def table(self, name: str) -> Table:
        return self._calls.tables[name]

    def rows(self, name: str, ids: torch.Tensor, trains: bool) -> torch.Tensor:
        if not trains or self._batch is None:
            rows = torch.from_numpy(self._calls.look_up(name, flat_ids(ids)))
            if trains:  # an evaluation without eval() is harmless, but backward() would be lost
                rows.requires_grad_().register_hook(lambda _: _refuse_backward(name))
            return rows
        flat, place = flat_ids(ids), self._batch.place_of(ids)
        if place:
            self._places[name, place] = None
        look_up = self._pulled.pop((name, place), None)
        if look_up is None or not np.array_equal(look_up.ids, flat):
            look_up = _LookUp(name, flat, torch.from_numpy(self._calls.pull({name: flat})[name]))
        self._look_ups.append(look_up)
        return look_up.rows.requires_grad_()

    def begin_pass(self) -> None:
        """The new pass may have other data, or may not train, so nothing is predicted at first."""
        self._places = {}

    def prefetch(self, micro_batches: Iterable[Any], steps: int) -> None:
        """Requests the rows that these micro-batches will probably need after so many steps."""
        ids = collections.defaultdict(list)
        for batch in micro_batches:
            for (name, _), predicted in self._predict(BatchIds(batch)).items():
                ids[name].append(predicted)
        self._calls.prefetch({name: _joined(parts) for name, parts in ids.items()}, steps)

    def begin_micro_batch(self, batch: Any) -> None:
        """Pulls all rows that the micro-batch will probably need at once."""
        self._batch = BatchIds(batch)
        predicted, ids = self._predict(self._batch), collections.defaultdict(list)
        for (name, _), own in predicted.items():
            ids[name].append(own)
        rows = self._calls.pull({name: _joined(parts) for name, parts in ids.items()})
        for (name, place), own in predicted.items():
            self._pulled[name, place] = _LookUp(name, own, torch.from_numpy(rows[name][:len(own)]))
            rows[name] = rows[name][len(own):]
        self._places = {}

    def end_micro_batch(self, weight: float) -> None:
        """Keeps the micro-batch's gradients, which count with this weight."""
        self._weighted += [(look_up, weight) for look_up in self._look_ups
                           if weight > 0 and look_up.rows.grad is not None]
        for name, _, rows in self._look_ups:
            rows.register_hook(lambda _, name=name: _refuse_backward(name))
        self._batch, self._pulled, self._look_ups = None, {}, []

    @property
    def has_gradients(self) -> bool:
        """Whether a finished micro-batch of this step has left a gradient for some row."""
        return bool(self._weighted)

    def push(self, factor: float) -> None:
        """Pushes the weighted sum of the step's gradients times `factor`."""
        ids, gradients = collections.defaultdict(list), collections.defaultdict(list)
        for (name, own, rows), weight in self._weighted:
            gradient, scale = rows.grad.detach(), np.float32(weight * factor)
            ids[name].append(own)
            gradients[name].append((gradient if scale == 1 else gradient * float(scale)).numpy())
        self._weighted = []
        self._calls.push({name: (_joined(ids[name]), _joined(gradients[name])) for name in ids})

    def abandon_step(self) -> None:
        """Forgets a step that an exception has ended."""
        self.end_micro_batch(0)
        self._weighted = []

    def _predict(self, batch: BatchIds) -> dict[tuple[str, IdPlace], np.ndarray]:
        return {(name, place): flat_ids(ids) for name, place in self._places
                if (ids := batch.at(place)) is not None}


def _refuse_backward(name: str) -> None:
    raise Error(f"backward() has reached rows of `{name}` that cannot be trained; look them up and "
                "call backward() in the same turn of `for ... in step`, or call eval() on the "
                "embedding")
