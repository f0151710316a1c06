"""Makes the metrics that a subclass collects in compute_loss() cover the whole job.

The subclass keeps them in attributes until its log() reports them. They are taken out of there
after each batch and added up over the nodes, and the totals are put back only while log() runs.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any

import numpy as np
import torch

from .._frameworks import check_version
from .._frameworks.collectives import Collectives
from .._frameworks.named_sums import StepMetrics, Term, downloaded, downloaded_later, sum_tallies
from ..torch._devices.transfers import float_or_double


class _Attributes:
    """Where a library keeps its metrics. A term's name is ("train" or "eval", the metric)."""

    names: Sequence[Any] = ()  # those that are known in advance

    def take(self, trainer: Any, at_once: int = 1) -> list[Term]:
        return []

    def put(self, trainer: Any, terms: Iterable[Term]) -> None:
        pass


class _Trl(_Attributes):
    """Lists of values, whose means are logged. That of `num_tokens` only has a running total."""

    _TOKENS = ("train", "_total_train_tokens")
    names = (_TOKENS,)

    def take(self, trainer: Any, at_once: int = 1) -> list[Term]:
        terms = [((mode, name), at_once * float(sum(values)), at_once * float(len(values)))
                 for mode, lists in trainer._metrics.items() for name, values in lists.items()
                 if values]
        for lists in trainer._metrics.values():
            lists.clear()
        tokens, trainer._total_train_tokens = trainer._total_train_tokens, 0
        return [(self._TOKENS, tokens, 1.0), *terms]

    def put(self, trainer: Any, terms: Iterable[Term]) -> None:
        totals = {name: (total, round(count)) for name, total, count in terms}
        tokens = trainer._total_train_tokens = round(totals.pop(self._TOKENS)[0])
        for (mode, name), (total, count) in totals.items():
            values = [tokens] if name == "num_tokens" else [total / count] * count
            trainer._metrics[mode][name] = values


class _SentenceTransformers(_Attributes):
    """The sums of a loss's components, and the number of their terms."""

    def take(self, trainer: Any, at_once: int = 1) -> list[Term]:
        components = trainer.accum_loss_components
        trainer.accum_loss_components = {mode: {} for mode in components}
        return [((mode, name), at_once * float_or_double(total), 1.0)
                for mode, totals in components.items() for name, total in totals.items()]

    def put(self, trainer: Any, terms: Iterable[Term]) -> None:
        for (mode, name), total, _ in terms:
            trainer.accum_loss_components[mode][name] = torch.tensor(total)


def _attributes_of(trainer: Any) -> _Attributes:
    if any(base.__module__.startswith("trl.") for base in type(trainer).__mro__):
        check_version("trl")
    if hasattr(trainer, "_metrics") and hasattr(trainer, "_total_train_tokens"):
        return _Trl()
    return _SentenceTransformers() if hasattr(trainer, "accum_loss_components") else _Attributes()


class SubclassMetrics:
    """The totals that have not been logged yet, which are equal on all nodes.

    Attributes:
        step: Sums the terms of an exact step.
    """

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer
        self._attributes = _attributes_of(trainer)
        self.step = StepMetrics(self._attributes.names)
        self._totals: dict[Any, tuple[float, float]] = {}
        self._tally: dict[Any, np.ndarray] = defaultdict(partial(np.zeros, 2))
        self._last_terms = downloaded_later([])  # not yet in the tally

    def capture(self, compute: Callable[[], Any]) -> tuple[Any, list[Term]]:
        """Returns the result and the metrics of work that only this node does."""
        result, terms = self.capture_on_device(compute)
        return result, downloaded(terms)

    def capture_on_device(self, compute: Callable[[], Any],
                          at_once: int = 1) -> tuple[Any, list[Term]]:
        """Like capture(), without a wait. The means count for `at_once` micro-batches."""
        earlier = self._attributes.take(self._trainer)  # from code that every node runs
        try:
            result = compute()
        finally:  # the training goes on after a failed warm-up
            terms = self._attributes.take(self._trainer, at_once)
            self._attributes.put(self._trainer, downloaded(earlier))
        return result, terms

    def add(self, terms: Iterable[Term] = ()) -> None:
        """Adds the terms, and what is in the trainer's attributes. All nodes must call it alike."""
        for name, total, count in downloaded([*self._attributes.take(self._trainer), *terms]):
            if count:
                earlier_total, earlier_count = self._totals.get(name, (0.0, 0.0))
                self._totals[name] = earlier_total + total, earlier_count + count

    def add_to_tally(self, terms: Sequence[Term]) -> None:
        for name, *sums in self._last_terms():
            self._tally[name] += sums
        self._last_terms = downloaded_later(terms)

    def add_up_tallies(self, collectives: Collectives) -> None:
        self.add_to_tally([])
        sums = sum_tallies(self._tally, self.step.known, collectives)
        self._tally.clear()
        self.add((name, total, count) for name, (total, count) in sums.items())

    def log_with_totals(self, log: Callable[..., None], *arguments: Any, **options: Any) -> None:
        self.add()
        totals, self._totals = self._totals, {}
        self._attributes.put(self._trainer, [(name, *sums) for name, sums in totals.items()])
        log(*arguments, **options)
        self.add()  # what it has not reported

    def state_dict(self) -> list[Any]:
        return [self.step.known, list(self._totals.items())]

    def load_state_dict(self, state: list[Any]) -> None:
        self.step.known, self._totals = state[0], dict(state[1])
