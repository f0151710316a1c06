"""The model `kge`."""

import dataclasses
from collections.abc import Sequence
from functools import cached_property
from typing import Any, Self

import numpy as np

from ._estimator import FACTS, Estimator, own_run
from ._ids import Ids
from ._tables import is_text_file, write_table


@dataclasses.dataclass(kw_only=True, eq=False, repr=False)
class KnowledgeGraph(Estimator):
    """Learns to complete rows of head, relation and tail.

    `model`: complex, distmult, transe, rotate or rescal. Without `epochs` it holds some rows out,
    and ends when it predicts them no better.
    """

    model: str | None = None
    dim: int | None = None
    negatives: int | None = None

    _KINDS = ("kge",)
    _ROLES = ("head", "relation", "tail")
    _KEYS = Estimator._KEYS | {"model": "model.scorer", "dim": "model.dim",
                               "negatives": "model.negatives"}

    def fit(self, triples: Any, *, columns: Sequence[str | int] | None = None) -> Self:
        """`triples`: a table or a file. A file must stay, for answers that leave its facts out."""
        usual = {"data.kind": "triples"}
        if is_text_file(triples):
            usual |= self._columns_of_file(columns)
            return self._train(triples, usual, {"columns": columns})
        run, ids = own_run(), [Ids(), Ids()]
        columns = write_table(triples, run.path / FACTS, self._ROLES, [*ids, ids[0]], columns)
        return self._train(run.path / FACTS, usual,
                           {"ids": [vars(i) for i in ids], "columns": columns}, run)

    def predict_tails(self, head: Any, relation: Any, n: int = 10,
                      new: bool = False) -> list[tuple[Any, float]]:
        """The best (tail, score). `new` leaves out the facts that fit() was given."""
        names = [self._ids[0].spell(head), self._ids[1].spell(relation)]
        return self._entities(self._ask("head", names, n, new))

    def predict_heads(self, relation: Any, tail: Any, n: int = 10,
                      new: bool = False) -> list[tuple[Any, float]]:
        names = [self._ids[1].spell(relation), self._ids[0].spell(tail)]
        return self._entities(self._ask("tail", names, n, new))

    def most_similar(self, entity: Any, n: int = 10) -> list[tuple[Any, float]]:
        """The nearest (entity, cosine)."""
        return self._entities(self._ask("near", [self._ids[0].spell(entity)], n))

    def predict(self, triples: Any) -> np.ndarray:
        """The score of each row; NaN if one of its ids is unknown."""
        return self._scored(triples, [*self._ids, self._ids[0]])[0]

    def evaluate(self, triples: Any) -> dict[str, float]:
        """Filtered mrr, hits1, hits3, hits10; and how many rows were left out for `unknown` ids."""
        return self._quality(triples, [*self._ids, self._ids[0]])

    def score(self, triples: Any) -> float:
        """The mean reciprocal rank."""
        return self.evaluate(triples)["mrr"]

    def _entities(self, answers):
        return [(self._ids[0].value(name), score) for name, score in answers]

    @cached_property
    def entities_(self) -> list:
        return [self._ids[0].value(name) for name in self._names[0]]

    @cached_property
    def vectors_(self) -> np.ndarray:
        """A row for each of entities_."""
        return self.run_._reader.values("entities")
