"""Adds up metrics whose names become known only when some node computes a micro-batch.

The engine adds vectors. So the nodes keep a list of the names that all of them know, which must be
in the snapshot, and exchange a new name before they add its values.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

import numpy as np

from ..torch._devices.transfers import numbers, numbers_later
from .collectives import Collectives

# A name, a sum of values, and their weight. During a step, the sum may be on a device.
Term = tuple[Any, Any, float]


def downloaded(terms: Sequence[Term]) -> list[Term]:
    """Returns the terms with numbers as their sums, after at most one wait."""
    return [(name, total, weight) for (name, _, weight), total
            in zip(terms, numbers([total for _, total, _ in terms]))]


def downloaded_later(terms: Sequence[Term]) -> Callable[[], list[Term]]:
    """Begins downloaded(), which the function completes. A step later that needs no wait."""
    totals = numbers_later([total for _, total, _ in terms])
    return lambda: [(name, total, weight) for (name, _, weight), total in zip(terms, totals())]


class StepMetrics:
    """The metrics of an exact step, which its micro-batches record together with the loss.

    Values with a new name are exchanged after the step, so a node that fails just then loses them.
    """

    def __init__(self, known: Iterable[Any] = ()) -> None:
        self.known = list(known)
        self._new: dict[int, list[Term]] = {}  # by micro-batch

    def of_micro_batch(self, index: int, terms: Sequence[Term]) -> list[Any]:
        """Returns the number of new names, then a sum and a weight for each known one."""
        self._new[index] = [term for term in terms if term[0] not in self.known]
        values = [0.0] * (2 * len(self.known))
        self._add(values, [term for term in terms if term[0] in self.known])
        return [len(self._new[index]), *values]

    def of_step(self, sums: Sequence[float], micro_batches: int,
                collectives: Collectives) -> list[Term]:
        """A collective operation that takes the sums of what of_micro_batch() has returned."""
        some_are_new, *values = sums
        new, self._new = self._new, {}
        if some_are_new:
            new = {index: downloaded(terms) for index, terms in new.items()}
            for terms in collectives.exchange(new, micro_batches).values():
                self._add(values, terms)
        return list(zip(self.known, values[::2], values[1::2], strict=True))

    def _add(self, values: list[float], terms: Iterable[Term]) -> None:
        for name, total, weight in terms:
            if name not in self.known:
                self.known.append(name)
                values += [0.0, 0.0]
            offset = 2 * self.known.index(name)
            values[offset] += total
            values[offset + 1] += weight


def sum_tallies(own: Mapping[Any, np.ndarray], known: list[Any],
                collectives: Collectives) -> dict[Any, list[Any]]:
    """Sums the nodes' arrays by name, and extends `known`. `own` must default to zeros."""
    while True:
        new = [name for name in own if name not in known]
        values = np.array([own[name] for name in known])
        some_are_new, *sums = collectives.sum([len(new), *values.ravel()])
        if not some_are_new:
            return dict(zip(known, np.reshape(sums, values.shape).tolist(), strict=True))
        known += collectives.exchange({0: new} if new else {}, 1).get(0, [])
