"""Recommender: matrix factorisation, by the model `mf` for ratings and `ranking` for clicks."""

import array
import contextlib
import dataclasses
import os
import threading
import warnings
from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any, Self

import numpy as np

from .._base.events import EventCallback
from .._base.temp import temporary_path
from .._core import (Error, Memory, detect_interactions_in_file, detect_interactions_in_text,
                     scores_of_pairs)
from .estimator import (Estimator, checked_count, column_setting, copy_run, is_collection,
                        temporary_run)
from .frames import as_list, select_columns, is_text_file, write_parts
from .ids import Ids


class ThirdColumn:
    """Decides, as `hemiola train` would, whether a table's third column holds ratings."""

    SAMPLE_SIZE = 2000

    def __init__(self):
        self.sample, self.other_value = [], None

    def observe(self, parts):
        for part in parts:
            yield part  # yield first, so that the consumer rejects values that are not numbers
            values = np.asarray(part[2], float)
            self.sample += values[:self.SAMPLE_SIZE - len(self.sample)].tolist()
            if self.other_value is None and len(values) and (values != self.sample[0]).any():
                self.other_value = float(values[values != self.sample[0]][0])

    def holds_ratings(self, name):
        values = list(self.sample)
        # The sample may hold only one value because the table is sorted by rating.
        if self.other_value is not None and len(set(values)) == 1:
            values[0] = self.other_value
        heading = "".join(c if c.isascii() and c.isalnum() else "_" for c in str(name))
        heading = heading if isinstance(name, str) and name else "third"
        lines = "".join(f"u\ti\t{value!r}\n" for value in values)
        return detect_interactions_in_text(f"user\titem\t{heading}\n{lines}")[0] != "clicks"


def warn_of_ignored_column(name, stacklevel):
    warnings.warn(f"the column {name!r} does not look like ratings, so the rows are learnt as "
                  "clicks; pass three columns in columns=[...] to use it as ratings, pass two to "
                  "ignore it, or pass it as `weights`", stacklevel=stacklevel)


def reject_all_zero_weights(parts):
    has_nonzero_weight = False
    for part in parts:
        yield part  # yield first, so that the consumer rejects values that are not numbers
        has_nonzero_weight = has_nonzero_weight or np.asarray(part[2], float).any()
    if not has_nonzero_weight:
        raise Error("all `weights` are zero, so there is nothing to learn; give some clicks a "
                    "positive weight")


def weighted_clicks(events, ids, columns, weights):
    """Like select_columns(), but with the weights as the third column."""
    if not is_collection(weights):
        return select_columns(events, ("user", "item"), ids, columns, extra=weights)
    weights = np.asarray(weights)
    if hasattr(events, "tocoo") and weights.shape == (events.nnz,):
        weights = weights[events.tocoo(copy=False).data != 0]  # stored zeros are not events
    names, parts = select_columns(events, ("user", "item", "rating"), ids, columns)

    def with_weights():
        rows = 0
        for part in parts:
            rows += len(part[0])
            if weights.ndim == 1 and rows <= len(weights):
                yield [*part[:2], weights[rows - len(part[0]):rows].tolist()]
        if weights.shape != (rows,):
            raise Error(f"`weights` has the shape {weights.shape}, but needs a number for each of "
                        f"the {rows} events")
    return [*names[:2], "weight"], with_weights()


@dataclasses.dataclass(kw_only=True, eq=False, repr=False)
class Recommender(Estimator):
    """Learns from rows of user and item (clicks), or of user, item and rating.

    Without `epochs` it holds a tenth of the rows out to find the best number of epochs, and then
    trains on all rows for that number.
    `loss` is for clicks: "squared", which is the default, or the ranking loss "bpr".
    """

    factors: int | None = None
    regularization: float | None = None
    loss: str | None = None

    _KINDS = ("mf", "ranking")
    _ROLES = ("user", "item", "rating")
    _KEPT_SETTINGS = (*Estimator._KEPT_SETTINGS, "model.loss", "model.bias")
    _KEYS = Estimator._KEYS | {"factors": "model.dim", "regularization": "model.l2",
                               "loss": "model.loss"}

    def fit(self, events: Any, *, columns: Sequence[str | int] | None = None,
            weights: Any = None, on_event: EventCallback | None = None) -> Self:
        """Learns from `events`: a table, a file, or a sparse matrix of users by items.

        `columns` has the names or numbers (from 0) of the columns for user, item and, optionally,
        rating.

        With `weights` the events are clicks, each of which counts as often as its weight says.
        `weights` is the name or number of a column, or an array with a number for each row.
        """
        columns = None if columns is None else list(columns)
        if weights is not None and columns is not None and len(columns) != 2:
            raise Error("`weights` are for clicks, so `columns` must name only user and item")
        if is_text_file(events):
            return self._train_on_file(events, self._settings_for_file(events, columns, weights),
                                       {"columns": columns}, on_event)
        ids, third_column = self._ids_for_fit(Ids(), Ids()), ThirdColumn()
        if weights is None:
            names, parts = select_columns(events, self._ROLES, ids, columns)
        else:
            names, parts = weighted_clicks(events, ids, columns, weights)
            parts = reject_all_zero_weights(parts)
        is_guessed = len(names) == 3 and columns is None and weights is None
        if is_guessed:
            parts = third_column.observe(parts)
        selected = self._columns_for_later_files(columns)
        with contextlib.ExitStack() as stack:
            if self._needs_file():
                source = stack.enter_context(temporary_path("events.tsv"))
                write_parts(names, parts, source, self._ROLES, ids, selected)
            else:
                source = Memory()
                for part in parts:
                    source.add_events(part, [ids[0].encode_name, ids[1].encode_name, None])
            if is_guessed and not third_column.holds_ratings(names[2]):
                warn_of_ignored_column(names.pop(), stacklevel=3)
            defaults = {"data.kind": "ratings", "model.dim": 32}
            defaults |= self._columns_of_file(selected.values())
            if weights is not None:
                names, defaults["model.weighted"] = names[:2], True
            if self.loss and len(names) == 3:
                raise Error("`loss` applies only to clicks; remove either `loss` or the column of "
                            "ratings")
            defaults["model.kind"] = "mf" if len(names) == 3 else "ranking"
            return self._train(source, defaults, {"ids": [vars(i) for i in ids], "columns": names},
                               on_event)

    def _settings_for_file(self, path, columns, weights):
        if is_collection(weights):
            raise Error("for clicks in a file, `weights` must name one of the file's columns")
        given = self._columns_of_file(columns)
        if weights is not None:
            given["data.columns.rating"] = column_setting(weights)
            return given | {"data.kind": "ratings", "model.kind": "ranking", "model.weighted": True}
        if columns and len(columns) == 2:
            return given | {"data.kind": "clicks", "model.kind": "ranking"}
        if columns or any(key.startswith(("data.columns", "data.kind", "model.kind"))
                          for key in self.settings or {}):
            return given | {"data.kind": "ratings"}
        kind, ignored = detect_interactions_in_file(os.path.expanduser(path))
        if ignored:
            warn_of_ignored_column(ignored, stacklevel=4)
        if kind:
            return {"model.kind": "mf" if kind == "ratings" else "ranking"}
        warnings.warn(f"{path} does not look like ratings or clicks, so its columns are taken as "
                      "user, item and rating; name them with columns=[...]", stacklevel=3)
        return {"data.kind": "ratings"}

    def _is_deterministic_with_threads(self, settings):
        """True for alternating least squares, where no thread reads a row that another changes."""
        return settings.get("model.kind") == "ranking" and settings.get("model.loss") != "bpr"

    def fold_in(self, events: Any) -> Self:
        """Adds new users and items to the model, and learns their vectors from their events.

        In a model of clicks, a known user with a new click on a known item is fitted again too. All
        other vectors stay the same. It rewrites the whole model, so give it many events at once.
        """
        with vars(self).setdefault("_folding", threading.Lock()):
            new_run = temporary_run()
            copy_run(self.run_, new_run.path, model=False)
            with self._in_training_format(events, self._ids) as path:
                self.run_._reader.fold_in(path, str(new_run.path / "model"), self._selected_columns)
            self._set_run(new_run)
        return self

    def recommend(self, users: Any, n: int = 10, *, candidates: Any = None,
                  exclude: Any = None) -> list:
        """The `n` best (item, score) pairs that a user has not seen, or a list of them per user.

        An unknown user gets the popular items. Only `candidates` are recommended, and no item of
        `exclude`. Each is a list of items for all users, or a dict with a list for some of them.

        In a model of ratings the score is the predicted rating, but the order also depends on how
        likely the user is to choose the item (docs/models/recommender.md).
        """
        if not is_collection(users):
            return self.recommend([users], n, candidates=candidates, exclude=exclude)[0]
        model = self._predictor("user")
        names = [self._ids[0].encode_name(u) for u in as_list(users)]
        allowed, excluded = self._item_lists(candidates), self._item_lists(exclude)
        # The users are processed in batches, so that Ctrl-C and other threads can run in between.
        step = 1 if isinstance(candidates, Mapping) or isinstance(exclude, Mapping) else 96
        return [self._items(best) for at in range(0, len(names), step)
                for best in model.recommend(names[at:at + step], checked_count(n),
                                            allowed(names[at]), excluded(names[at]) or [])]

    def _item_lists(self, lists):
        """A function that gives the names of the items listed for a user's name, or None."""
        def item_names(items):
            if isinstance(items, (str, bytes)) or not hasattr(items, "__iter__"):
                raise Error(f"`candidates` and `exclude` take lists of items, not {items!r}")
            items = as_list(items)
            for pair in filter(self._is_scored_item, items):
                raise Error(f"`candidates` and `exclude` take items, but {pair!r} is an item with "
                            "its score; pass [item for item, score in recommendations]")
            return [self._ids[1].encode_name(item) for item in items]
        if isinstance(lists, Mapping):
            return {self._ids[0].encode_name(user): item_names(items)
                    for user, items in lists.items()}.get
        for_all = None if lists is None else item_names(lists)
        return lambda _: for_all

    def _is_scored_item(self, entry):
        """Whether `entry` is an (item, score) pair from recommend(), not a tuple used as an id."""
        if not (isinstance(entry, tuple) and len(entry) == 2
                and isinstance(entry[1], (float, np.floating))):
            return False
        name = self._ids[1].name
        return name(entry[0]) in self._item_names and name(entry) not in self._item_names

    @cached_property
    def _item_names(self):
        return set(self._names[1])

    def similar_items(self, items: Any, n: int = 10) -> list:
        """The `n` nearest items as (item, cosine similarity) pairs, or a list of them per item."""
        if is_collection(items):
            return [self.similar_items(item, n) for item in as_list(items)]
        name = b"item " + self._ids[1].encode_name(items)
        return self._items(self._top_predictions("near", [name], n))

    def predict(self, pairs: Any) -> np.ndarray:
        """The rating or score for each row of user and item.

        A table that has all the `columns` of fit() is read as it was there. Other pairs are (user,
        item). A pair with an unknown id gets a default prediction (docs/models/recommender.md).
        """
        if is_text_file(pairs):
            return self._scored(pairs, self._ids)[0]
        model, encoders = self._predictor("user"), [ids.encode_name for ids in self._ids]
        scores = array.array("d")
        for part in select_columns(pairs, self._ROLES, self._ids, None,
                                   self._metadata.get("columns"),
                                   column_settings=self._selected_columns)[1]:
            scores.extend(scores_of_pairs(model, part[:2], encoders, len(scores)))
        return np.asarray(scores)

    def evaluate(self, events: Any) -> dict[str, float]:
        """rmse for ratings, else auc, hit10 and ndcg10; `unknown` counts rows with unknown ids."""
        return self._quality(events, self._ids)

    def score(self, events: Any) -> float:
        """Higher is better: ndcg10 for clicks, minus the RMSE for ratings."""
        quality = self.evaluate(events)
        return -quality["rmse"] if "rmse" in quality else quality["ndcg10"]

    def _items(self, pairs):
        return [(self._ids[1].value(name.removeprefix("item ")), score) for name, score in pairs]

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
