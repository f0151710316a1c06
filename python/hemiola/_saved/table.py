"""Reads a table of a saved model without a job, for serving or for export."""

import os
from collections.abc import Iterator
from typing import Any

import numpy as np

from .. import _core
from .._base.arrays import FLOAT32, INT64, as_floats, as_ids, whole_number
from .._base.optional import import_optional
from .._base.publish import open_atomically
from .._core import Error

BATCH_BYTES = 16 << 20


def rows_per_batch(dim: int) -> int:
    return max(1, BATCH_BYTES // (INT64.itemsize + FLOAT32.itemsize * dim))


class SavedTable:
    """A read-only table in memory-mapped files. hemiola.load(run).table(name) opens it.

    It takes ids as Table does, and threads may share it. The first look-up builds an index of
    6 bytes for each row.
    """

    def __init__(self, model: _core.Model, name: str):
        self._name, self._mapped = name, _core.MappedTable(model, name)

    def __repr__(self) -> str:
        return f"<SavedTable {self._name}, {len(self)} rows of {self.dim} floats>"

    def __len__(self) -> int:
        """The number of stored rows."""
        return self._mapped.size()

    @property
    def name(self) -> str:
        return self._name

    @property
    def dim(self) -> int:
        return self._mapped.dim()

    @property
    def rows(self) -> int | None:
        """The `rows` that run.table() was given, or None if the table takes any ids."""
        return self._mapped.rows() or None

    def contains(self, ids: Any) -> np.ndarray:
        """For each id, whether the table has its row."""
        ids = self._as_ids(ids)
        found = np.empty(ids.shape, bool)
        self._mapped.look_up(ids, found, np.empty(0, FLOAT32))
        return found

    def pull(self, ids: Any, default: Any = None) -> np.ndarray:
        """Returns the rows in a new array of the shape (*ids.shape, dim).

        An id without a row gets `default`, which is a number or a vector. If there is none, such an
        id raises Error.
        """
        keys = self._as_ids(ids)
        found, rows = np.empty(keys.shape, bool), np.empty((*keys.shape, self.dim), FLOAT32)
        self._mapped.look_up(keys, found, rows)
        if default is not None:
            default = as_floats(default, "the values of `default`")
            if default.shape not in ((), (self.dim,)):
                raise Error(f"`default` has the shape {default.shape}, but must be a number or "
                            f"have {(self.dim,)}")
            rows[~found] = default
        elif not found.all():
            first = np.argmin(found)
            raise Error(f"table `{self._name}` has no row for the id {keys.flat[first]}, at index "
                        f"{first} of the ids; pass default=0 to get zeros for such ids")
        return rows

    def batches(self, size: int | None = None) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        """Yields all rows as (ids, vectors) in no particular order, by default 16 MB at a time."""
        size = rows_per_batch(self.dim) if size is None else whole_number(size, "the batch size", 1)
        for first in range(0, len(self), size):
            ids = np.empty(min(size, len(self) - first), INT64)
            vectors = np.empty((len(ids), self.dim), FLOAT32)
            self._mapped.read(first, ids, vectors)
            yield ids, vectors

    def to_parquet(self, path: str | os.PathLike) -> None:
        """Writes the columns `id` and `vector` to a file or an fsspec URL, a batch at a time."""
        arrow = import_optional("pyarrow", "Parquet")
        parquet = import_optional("pyarrow.parquet", "Parquet")
        schema = arrow.schema({"id": arrow.int64(),
                               "vector": arrow.list_(arrow.float32(), self.dim)})
        with open_atomically(path) as file, \
                parquet.ParquetWriter(file, schema, use_dictionary=False) as writer:
            for ids, vectors in self.batches():
                lists = arrow.FixedSizeListArray.from_arrays(vectors.ravel(), self.dim)
                writer.write_table(arrow.table([ids, lists], schema=schema))

    def _as_ids(self, ids: Any) -> np.ndarray:
        return as_ids(ids, f"the ids for `{self._name}`", not self.rows)
