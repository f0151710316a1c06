"""KnowledgeGraph: embeddings of entities and relations, trained by the model `kge`."""

import contextlib
import dataclasses
import os
import warnings
from collections.abc import Sequence
from functools import cached_property
from typing import Any, Self

import numpy as np

from .._base.events import EventCallback
from .._core import Error
from .estimator import FACTS, Estimator, temporary_run
from .frames import is_table, is_text_file, write_table
from .ids import Ids
from .known_facts import add_earlier_facts


@dataclasses.dataclass(kw_only=True, eq=False, repr=False)
class KnowledgeGraph(Estimator):
    """Learns to complete (head, relation, tail) triples.

    `model` is "complex", "distmult", "transe", "rotate" or "rescal". Without `epochs` it holds some
    triples out, and stops when their prediction no longer improves.
    """

    model: str | None = None
    dim: int | None = None
    negatives: int | None = None

    _KINDS = ("kge",)
    _ROLES = ("head", "relation", "tail")
    _KEYS = Estimator._KEYS | {"model": "model.scorer", "dim": "model.dim",
                               "negatives": "model.negatives"}

    def fit(self, triples: Any, *, columns: Sequence[str | int] | None = None,
            on_event: EventCallback | None = None) -> Self:
        """Learns from `triples`, which is a table or a file.

        `columns` has the names or numbers (from 0) of the columns for head, relation and tail.
        """
        columns = None if columns is None else list(columns)
        defaults = {"data.kind": "triples"}
        if is_text_file(triples):
            defaults |= self._columns_of_file(columns)
            return self._train_on_file(triples, defaults, {"columns": columns}, on_event)
        run, ids = temporary_run(), self._ids_for_fit(Ids(), Ids())
        selected = self._columns_for_later_files(columns)
        defaults |= self._columns_of_file(selected.values())
        columns = write_table(triples, run.path / FACTS, self._ROLES, [*ids, ids[0]], columns,
                              column_settings=selected)
        return self._train(run.path / FACTS, defaults,
                           {"ids": [vars(i) for i in ids], "columns": columns}, on_event, run)

    def _carry_over(self, run):
        add_earlier_facts(self.run_, run)

    def predict_tails(self, head: Any, relation: Any, n: int = 10,
                      new: bool = False) -> list[tuple[Any, float]]:
        """The `n` best (tail, score) pairs. `new` leaves out the facts that fit() was given."""
        names = [self._ids[0].encode_name(head), self._ids[1].encode_name(relation)]
        return self._entities(self._top_predictions("head", names, n, new))

    def predict_heads(self, relation: Any, tail: Any, n: int = 10,
                      new: bool = False) -> list[tuple[Any, float]]:
        names = [self._ids[1].encode_name(relation), self._ids[0].encode_name(tail)]
        return self._entities(self._top_predictions("tail", names, n, new))

    def most_similar(self, entity: Any, n: int = 10) -> list[tuple[Any, float]]:
        """The `n` nearest entities, as (entity, cosine similarity) pairs."""
        return self._entities(self._top_predictions("near", [self._ids[0].encode_name(entity)], n))

    def predict(self, triples: Any) -> np.ndarray:
        """The score of each row; NaN if one of its ids is unknown."""
        return self._scored(triples, [*self._ids, self._ids[0]])[0]

    def evaluate(self, triples: Any, *, known: Any = None) -> dict[str, float]:
        """The filtered mrr, hits1, hits3 and hits10; `unknown` counts rows with unknown ids.

        The ranks leave out the facts of `triples`, all facts that fit() was given, and those of
        `known`: a table, a file, or a list of these. The standard protocol is
        `fit(train).evaluate(test, known=valid)`. Pass `known=[]` if there are no further facts.
        """
        quality = self._filtered_quality(triples, known)
        if known is None and not self.run_.settings.get("data.valid"):
            warnings.warn("true facts that are in neither the training data nor these triples "
                          "count as wrong answers, which lowers the MRR; pass the validation set "
                          "as known=..., or known=[] if there are no further facts", stacklevel=2)
        return quality

    def score(self, triples: Any, *, known: Any = None) -> float:
        """The mean reciprocal rank of evaluate().

        It does not warn without `known`, because in cross-validation there are no further facts.
        """
        return self._filtered_quality(triples, known)["mrr"]

    def _filtered_quality(self, triples, known):
        if known is None:
            known = []
        elif not (isinstance(known, (list, tuple)) and all(map(is_table, known))):
            known = [known]
        ids = [*self._ids, self._ids[0]]
        with contextlib.ExitStack() as files:
            test_file, *known_files = [files.enter_context(self._in_training_format(facts, ids))
                                       for facts in (triples, *known)]
            _, quality, missing = self.run_._reader.score(test_file, len(os.sched_getaffinity(0)),
                                                          known_files)
        if missing:
            raise Error(f"{missing}; restore the file, or call fit() with a table instead of a "
                        "file")
        if "mrr" not in quality:
            raise Error("nothing can be evaluated, because every triple has an entity or a "
                        "relation that the model does not know")
        return quality

    def _entities(self, predictions):
        return [(self._ids[0].value(name), score) for name, score in predictions]

    @cached_property
    def entities_(self) -> list:
        return [self._ids[0].value(name) for name in self._names[0]]

    @cached_property
    def vectors_(self) -> np.ndarray:
        """The embeddings, with one row for each of entities_."""
        return self.run_._reader.values("entities")
