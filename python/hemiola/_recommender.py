"""The models `mf` and `ranking`."""

import array
import contextlib
import dataclasses
import threading
from collections.abc import Sequence
from functools import cached_property
from typing import Any, Self

import numpy as np

from ._core import Error, Memory, scores_of_pairs
from ._estimator import Estimator, copy_run, how_many, is_many, own_run
from ._ids import Ids
from ._tables import as_list, chosen, is_text_file, write_table
from ._temp import scratch


@dataclasses.dataclass(kw_only=True, eq=False, repr=False)
class Recommender(Estimator):
    """Learns from rows of user and item (clicks), or of user, item and rating.

    Without `epochs` it holds a tenth of the rows out, and ends when it predicts them no better.
    `loss` is for clicks: "squared", which is the default, or the ranking loss "bpr".
    """

    factors: int | None = None
    regularization: float | None = None
    loss: str | None = None

    _KINDS = ("mf", "ranking")
    _ROLES = ("user", "item", "rating")
    _KEYS = Estimator._KEYS | {"factors": "model.factors", "regularization": "model.l2",
                               "loss": "model.loss"}

    def fit(self, events: Any, *, columns: Sequence[str | int] | None = None) -> Self:
        """`events`: a table, a file, or a sparse matrix of users by items."""
        if is_text_file(events):
            kind = "clicks" if columns and len(columns) == 2 else "ratings"
            return self._train(events, {"data.kind": kind} | self._columns_of_file(columns),
                               {"columns": columns})
        ids = [Ids(), Ids()]
        with contextlib.ExitStack() as stack:
            if self._needs_file():
                source = stack.enter_context(scratch("events.tsv"))
                names = write_table(events, source, self._ROLES, ids, columns)
            else:
                source, (names, parts) = Memory(), chosen(events, self._ROLES, ids, columns)
                for part in parts:
                    source.add_events(part, [ids[0].spell, ids[1].spell, None])
            if self.loss and len(names) == 3:
                raise Error("`loss` is for clicks; leave it out, or the column of ratings")
            usual = {"data.kind": "ratings", "model.kind": "mf" if len(names) == 3 else "ranking",
                     "model.factors": 32}
            return self._train(source, usual, {"ids": [vars(i) for i in ids], "columns": names})

    def fold_in(self, events: Any) -> Self:
        """Learns new users and items from their events, and old users from all their clicks.

        It writes the whole model anew, so give it many events at once.
        """
        with vars(self).setdefault("_folding", threading.Lock()):
            grown = own_run()
            copy_run(self.run_, grown.path, model=False)
            (grown.path / "model").mkdir()
            with self._like_training(events, self._ids) as path:
                self.run_._reader.fold_in(path, str(grown.path / "model"), self._called)
            self._take(grown)
        return self

    def recommend(self, users: Any, n: int = 10) -> list:
        """The best (item, score) that a user has not seen. For a list of users, a list of those."""
        if not is_many(users):
            return self.recommend([users], n)[0]
        model, names = self._answerer("user"), [self._ids[0].spell(u) for u in as_list(users)]
        # Ctrl-C and other threads get their turn between two parts.
        return [self._items(best) for at in range(0, len(names), 96)
                for best in model.recommend(names[at:at + 96], how_many(n))]

    def similar_items(self, item: Any, n: int = 10) -> list[tuple[Any, float]]:
        """The nearest (item, cosine)."""
        return self._items(self._ask("near", [b"item " + self._ids[1].spell(item)], n))

    def predict(self, pairs: Any) -> np.ndarray:
        """The rating or score for each row of user and item; NaN if one of them is unknown."""
        if is_text_file(pairs):
            return self._scored(pairs, self._ids)[0]
        model, spell = self._answerer("user"), [ids.spell for ids in self._ids]
        scores = array.array("d")
        for part in chosen(pairs, self._ROLES, self._ids, None, self._about.get("columns"))[1]:
            scores.extend(scores_of_pairs(model, part[:2], spell, len(scores)))
        return np.asarray(scores)

    def evaluate(self, events: Any) -> dict[str, float]:
        """rmse, or auc, hit10 and ndcg10; and how many rows were left out for `unknown` ids."""
        return self._quality(events, self._ids)

    def score(self, events: Any) -> float:
        """More is better: ndcg10 for clicks, minus the RMSE for ratings."""
        quality = self.evaluate(events)
        return -quality["rmse"] if "rmse" in quality else quality["ndcg10"]

    def _items(self, answers):
        return [(self._ids[1].value(name.removeprefix("item ")), score) for name, score in answers]

    @cached_property
    def _names(self):
        labels = self.run_._reader.labels("factors")
        return [[label.removeprefix(kind) for label in labels if label.startswith(kind)]
                for kind in ("user ", "item ")]

    @cached_property
    def users_(self) -> list:
        return [self._ids[0].value(name) for name in self._names[0]]

    @cached_property
    def items_(self) -> list:
        return [self._ids[1].value(name) for name in self._names[1]]

    @cached_property
    def _factors(self):
        return self.run_._reader.values("factors")

    @property
    def user_factors_(self) -> np.ndarray:
        """A row for each of users_. Where ratings were learnt, the last column is the bias."""
        return self._factors[:len(self._names[0])]

    @property
    def item_factors_(self) -> np.ndarray:
        return self._factors[len(self._names[0]):]
