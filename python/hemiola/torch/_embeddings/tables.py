"""Fetches rows from the job's tables for a model's embeddings, and pushes their gradients.

The rows of a look-up are an autograd leaf. All gradients of a step are pushed together, so that a
row takes one optimizer step however often it was used. For an unweighted EmbeddingBag the leaf is
the sums of the bags, because a new matrix with a row per id would cost page faults in every step.
"""

import collections
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
import torch

from ..._core import Error, Pulled
from ..._runtime.run import Run
from ..._runtime.table import Table, pull_buffers
from .bags import SumOfBags
from .batch_ids import BatchIds, IdPlace, Ids
from .modules import Use


def _concatenated(arrays: Sequence[np.ndarray]) -> np.ndarray:
    return arrays[0] if len(arrays) == 1 else np.concatenate(arrays)


class _TableCalls:
    """Accesses the engine's tables by name. Each call sends at most one request to each node."""

    def __init__(self, run: Run, declarations: Mapping[str, Mapping[str, Any]]) -> None:
        self._run = run
        self.tables = {name: run.table(name, **options) for name, options in declarations.items()}

    def look_up(self, name: str, ids: np.ndarray) -> np.ndarray:
        return self.tables[name].lookup(ids)

    def pull(self, ids: Mapping[str, np.ndarray]) -> dict[str, Pulled]:
        return dict(zip(ids, pull_buffers(self._run._engine, self._by_table(ids))))

    def push(self, updates: Mapping[str, tuple[np.ndarray, np.ndarray]]) -> None:
        self._run.push(self._by_table(updates))

    def prefetch(self, ids: Mapping[str, np.ndarray], steps: int) -> None:
        self._run.prefetch(self._by_table(ids), steps)

    def _by_table(self, by_name: Mapping[str, Any]) -> dict[Table, Any]:
        return {self.tables[name]: value for name, value in by_name.items()}


class _Site(NamedTuple):
    """A look-up that later micro-batches will probably repeat."""

    name: str
    place: IdPlace | None
    padding: int | None


class _PulledRows(NamedTuple):
    ids: np.ndarray
    buffer: Pulled
    first: int  # the index in the buffer of the first row of these ids


class _LookUp(NamedTuple):
    name: str
    ids: np.ndarray
    leaf: torch.Tensor  # a row for each id, or for each bag
    lengths: np.ndarray | None = None  # of the bags


class JobTables:
    """The RowSource of a job. The loader tells it where micro-batches and steps begin and end."""

    def __init__(self, run: Run, declarations: Mapping[str, Mapping[str, Any]]) -> None:
        self._run = run
        self._calls = _TableCalls(run, declarations)
        self._batch: BatchIds | None = None  # None outside a micro-batch
        # The table and the place of each look-up in the last micro-batch whose ids were a view of
        # that micro-batch. The dict serves as an ordered set.
        self._places: dict[_Site, None] = {}
        self._pulled: dict[_Site, _PulledRows] = {}  # before the forward pass
        self._look_ups: list[_LookUp] = []  # of the current micro-batch
        self._weighted: list[tuple[_LookUp, float]] = []  # of the step's earlier micro-batches
        self._gradients: dict[str, np.ndarray] = {}  # by table; scratch memory that push() reuses

    @property
    def run_is_open(self) -> bool:
        return self._run._engine.is_open

    def table(self, name: str) -> Table:
        return self._calls.tables[name]

    def rows(self, name: str, ids: Ids, use: Use) -> torch.Tensor:
        if use is not Use.TRAIN or self._batch is None:
            flat = ids.flat()
            rows = torch.from_numpy(self._calls.look_up(name, flat))
            if use is Use.EVALUATE and self._batch is not None:
                self._look_ups.append(_LookUp(name, flat, rows.requires_grad_()))
            # An evaluation without eval() is harmless, but the gradient of a backward() outside a
            # micro-batch would be lost.
            if use is Use.TRAIN:
                rows.requires_grad_().register_hook(lambda _: _refuse_backward(name))
            return rows
        flat, buffer, first = self._pulled_rows(name, ids)
        rows = np.empty((len(flat), self.table(name).dim), np.float32)
        buffer.copy_rows(first, len(flat), rows)
        self._look_ups.append(_LookUp(name, flat, torch.from_numpy(rows).requires_grad_()))
        return self._look_ups[-1].leaf

    def sums(self, name: str, ids: Ids, lengths: torch.Tensor, use: Use) -> torch.Tensor:
        if use is not Use.TRAIN or self._batch is None:
            return SumOfBags.apply(self.rows(name, ids, use), lengths)
        flat, buffer, first = self._pulled_rows(name, ids)
        sums = np.zeros((len(lengths), self.table(name).dim), np.float32)
        buffer.sum_bags(first, lengths.numpy(), sums)
        leaf = torch.from_numpy(sums).requires_grad_()
        self._look_ups.append(_LookUp(name, flat, leaf, lengths.numpy()))
        return leaf

    def begin_pass(self) -> None:
        """The new pass may have other data, or may not train, so nothing is predicted at first."""
        self._places = {}

    def prefetch(self, micro_batches: Iterable[Any], steps: int) -> None:
        """Requests the rows that these micro-batches will probably need, `steps` steps from now."""
        ids = collections.defaultdict(list)
        for batch in micro_batches:
            for site, predicted in self._predict(BatchIds(batch)).items():
                ids[site.name].append(predicted)
        self._calls.prefetch({name: _concatenated(parts) for name, parts in ids.items()}, steps)

    def begin_micro_batch(self, batch: Any) -> None:
        """Pulls, in a single call, all rows that the micro-batch will probably need."""
        self._batch = BatchIds(batch)
        predicted, ids = self._predict(self._batch), collections.defaultdict(list)
        for site, look_up_ids in predicted.items():
            ids[site.name].append(look_up_ids)
        buffers = self._calls.pull({name: _concatenated(parts) for name, parts in ids.items()})
        next_row = dict.fromkeys(ids, 0)
        for site, look_up_ids in predicted.items():
            self._pulled[site] = _PulledRows(look_up_ids, buffers[site.name], next_row[site.name])
            next_row[site.name] += len(look_up_ids)
        self._places = {}

    def end_micro_batch(self, weight: float) -> None:
        self._weighted += [(look_up, weight) for look_up in self._look_ups
                           if weight > 0 and look_up.leaf.grad is not None]
        for name, _, leaf, _ in self._look_ups:
            leaf.register_hook(lambda _, name=name: _refuse_backward(name))
        self._batch, self._pulled, self._look_ups = None, {}, []

    @property
    def has_gradients(self) -> bool:
        return bool(self._weighted)

    def push(self, factor: float) -> None:
        """Pushes the weighted sum of the step's gradients times `factor`."""
        by_table = collections.defaultdict(list)
        for look_up, weight in self._weighted:
            by_table[look_up.name].append((look_up, float(np.float32(weight * factor))))
        self._weighted = []
        self._calls.push({name: self._update_of(name, scaled) for name, scaled in by_table.items()})

    def abandon_step(self) -> None:
        self.end_micro_batch(0)
        self._weighted = []

    def _pulled_rows(self, name: str, ids: Ids) -> _PulledRows:
        """Returns the rows of the ids. It pulls them unless begin_micro_batch() already has."""
        assert self._batch is not None
        flat, site = ids.flat(), _Site(name, self._batch.place_of(ids.tensor), ids.padding)
        if site.place:
            self._places[site] = None
        pulled = self._pulled.pop(site, None)
        if pulled is not None and np.array_equal(pulled.ids, flat):
            return pulled
        return _PulledRows(flat, self._calls.pull({name: flat})[name], 0)

    def _update_of(self, name: str,
                   scaled: Sequence[tuple[_LookUp, float]]) -> tuple[np.ndarray, np.ndarray]:
        """Returns the ids of a table's look-ups, and the scaled gradient for each id."""
        ids = _concatenated([look_up.ids for look_up, _ in scaled])
        if len(scaled) == 1 and scaled[0][0].lengths is None and scaled[0][1] == 1:
            return ids, scaled[0][0].leaf.grad.detach().numpy()
        if name not in self._gradients or len(self._gradients[name]) < len(ids):
            self._gradients[name] = np.empty((len(ids), self.table(name).dim), np.float32)
        rest = self._gradients[name]
        for (_, look_up_ids, leaf, lengths), scale in scaled:
            part, rest = rest[:len(look_up_ids)], rest[len(look_up_ids):]
            if lengths is None:
                torch.mul(leaf.grad.detach(), scale, out=torch.from_numpy(part))
            else:  # in its default mode, take() would write to a temporary array first
                bags = np.arange(len(lengths)).repeat(lengths)
                (leaf.grad.detach() * scale).numpy().take(bags, axis=0, out=part, mode="clip")
        return ids, self._gradients[name][:len(ids)]

    def _predict(self, batch: BatchIds) -> dict[_Site, np.ndarray]:
        return {site: Ids(ids, site.padding).flat() for site in self._places
                if site.place and (ids := batch.at(site.place)) is not None}


def _refuse_backward(name: str) -> None:
    raise Error(f"backward() has reached rows of `{name}` that cannot be trained; look them up and "
                "call backward() in the same iteration of `for ... in step`, or freeze the "
                "embedding with requires_grad_(False)")
