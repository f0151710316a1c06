"""Table and KeySampler, as in include/hemiola/table.h.

During a change of the membership, their calls wait and then continue.
"""

from collections.abc import Callable, Mapping
from typing import Any

import numpy as np

from .. import _core
from .._base.arrays import as_floats, as_ids, whole_number
from .._base.errors import error_with_code
from .._core import Error
from .declarations import Init, RowOptimizer, finite_number, optimizer_fields
from .engine import Engine
from .exact_steps import AveragedValues

MAX_COUNT = 2**32 - 1
_NUMPY = _core.NumPy()


def init_fields(init: Any, table: str, rows: int | None, dim: int) -> tuple:
    if init is None or isinstance(init, Init):
        init = init or Init("constant", 0)
        return init.kind, init.first, init.second, ()
    if not rows or not (hasattr(init, "__len__") or hasattr(init, "__dlpack__")):
        raise Error(f"`init` of `{table}` must be hemiola.normal(...), uniform(...) or "
                    "constant(...), or an array if the table has `rows`; a table without them gets "
                    "pretrained vectors through hemiola.write_model()")
    values = as_floats(init, f"the initial values of `{table}`")
    if values.shape != (rows, dim):
        raise Error(f"the initial values of `{table}` have the shape {values.shape}, but must have "
                    f"{(rows, dim)}")
    if not np.isfinite(values).all():
        raise Error(f"an initial value of `{table}` is NaN or infinite")
    return "values", 0.0, 0.0, values


class Table:
    """Rows of float32 that all workers share. Run.table() makes it, and describes the attributes.

    Ids may have any shape, and may repeat. They are integers or strings, in a list, a NumPy array,
    or anything that supports DLPack or that NumPy can convert. Signed and unsigned integers with
    the same 64 bits are the same id, and strings are hashed (see hash_ids()).
    """

    def __init__(self, engine: Engine, name: str, dim: int, rows: int | None, init: Any,
                 optimizer: RowOptimizer | None, exactly_once: bool, partitions: int,
                 admit_after: int, expire_after: int | None):
        if not isinstance(name, str) or not name.isprintable():
            raise Error(f"the name of a table must be a printable string, not {name!r}")
        self._name, self._adds = name, optimizer is None
        self._dim = whole_number(dim, f"`dim` of `{name}`", 1, MAX_COUNT)
        self._rows = None if rows is None else whole_number(rows, f"`rows` of `{name}`", 1)
        lifetime = (0 if expire_after is None else
                    whole_number(expire_after, f"`expire_after` of `{name}`", 1))
        self._engine = engine
        self._number = engine.call(
            "table", name, self._rows or 0, self._dim,
            init_fields(init, name, self._rows, self._dim), optimizer_fields(optimizer, name),
            whole_number(partitions, f"`partitions` of `{name}`", 0, MAX_COUNT),
            bool(exactly_once),
            whole_number(admit_after, f"`admit_after` of `{name}`", 1, MAX_COUNT), lifetime)

    def __repr__(self) -> str:
        return f"<Table {self._name}, {self._rows or 'sparse'} rows of {self._dim} floats>"

    @property
    def name(self) -> str:
        return self._name

    @property
    def dim(self) -> int:
        return self._dim

    @property
    def rows(self) -> int | None:
        """The declared number of rows, or None for a sparse table (see Run.count_rows())."""
        return self._rows

    def pull(self, ids: Any) -> np.ndarray:
        """Returns the rows in a new array of the shape (*ids.shape, dim).

        It waits until they are as fresh as the scheme demands. They always contain this worker's
        own pushes. An id that nobody has pushed to has its initial values.
        """
        rows = self._engine.call("pull", _NUMPY, self._number, self._dim, ids)
        if rows is None:  # the ids must be converted first
            rows = self._engine.call("pull", _NUMPY, self._number, self._dim, self._as_ids(ids))
        return rows

    def lookup(self, ids: Any) -> np.ndarray:
        """Like pull(), but it never makes a sparse table store a row, under any scheme."""
        return pull_tables(self._engine, {self: ids}, is_lookup=True)[self]

    def push(self, ids: Any, updates: Any) -> None:
        """Adds `updates`, of the shape (*ids.shape, dim), to the rows.

        If the table has an optimizer they are gradients, and each row takes one step with the sum
        of its gradients. If one is NaN or infinite, nothing is pushed, and the Error has the code
        "diverged".
        """
        if not self._engine.call("push", _NUMPY, self._number, self._dim, self._adds, ids, updates):
            push_tables(self._engine, {self: (ids, updates)})

    def prefetch(self, ids: Any, steps: int = 1) -> None:
        """A hint that this worker will pull these rows after `steps` steps. Returns at once."""
        prefetch_tables(self._engine, {self: ids}, steps)

    def set_learning_rate(self, rate: float) -> None:
        """Changes the optimizer's learning rate for the later pushes of this worker.

        Like an object of Run.state(), it is restored in a process that resumes or replaces another.
        """
        self._engine.call("set_learning_rate", self._number,
                          finite_number(rate, f"the learning rate of `{self._name}`"))

    def _as_ids(self, ids: Any) -> np.ndarray:
        return as_ids(ids, f"the ids for `{self._name}`", allows_strings=not self._rows)

    def _as_push(self, ids: Any, updates: Any) -> tuple[np.ndarray, np.ndarray]:
        what = f"the {'updates' if self._adds else 'gradients'} for `{self._name}`"
        ids, updates = self._as_ids(ids), as_floats(updates, what)
        if updates.shape != (*ids.shape, self._dim):
            raise Error(f"{what} have the shape {updates.shape}, but ids of the shape {ids.shape} "
                        f"need {(*ids.shape, self._dim)}")
        if self._adds and not np.isfinite(updates).all():
            raise error_with_code(
                f"training diverged: an update for `{self._name}` is NaN or infinite; "
                "lower the learning rate, or look for extreme values in the data", "diverged")
        return ids, updates


def number_of(table: Table, engine: Engine) -> int:
    if not isinstance(table, Table) or table._engine is not engine:
        raise Error(f"{table!r} is not a table of this run; pass what its table() has returned")
    return table._number


def _check_tables(engine: Engine, by_table: Any) -> None:
    if not isinstance(by_table, Mapping):
        raise Error("a call for several tables takes a dictionary whose keys are the tables, not "
                    f"a {type(by_table).__name__}")
    for table in by_table:
        number_of(table, engine)


def pull_tables(engine: Engine, ids: Mapping[Table, Any],
                is_lookup: bool) -> dict[Table, np.ndarray]:
    _check_tables(engine, ids)
    parts = [(table._number, table._dim, table_ids) for table, table_ids in ids.items()]
    rows = engine.call("pull_tables", _NUMPY, parts, is_lookup)
    if rows is None:  # the ids must be converted first
        parts = [(table._number, table._dim, table._as_ids(ids[table])) for table in ids]
        rows = engine.call("pull_tables", _NUMPY, parts, is_lookup)
    return dict(zip(ids, rows))


def pull_buffers(engine: Engine, ids: Mapping[Table, np.ndarray]) -> list[_core.Pulled]:
    """Like Run.pull() for vectors of int64, but it leaves the rows in the engine's buffers."""
    return engine.call("pull_buffers", [(table._number, keys) for table, keys in ids.items()])


def push_tables(engine: Engine, pushes: Mapping[Table, tuple[Any, Any]]) -> None:
    _check_tables(engine, pushes)
    for table, push in pushes.items():
        if not isinstance(push, (tuple, list)) or len(push) != 2:
            raise Error(f"the push to `{table.name}` must be a pair of ids and updates")
    parts = [(table._number, table._dim, table._adds, *push) for table, push in pushes.items()]
    if not engine.call("push_tables", _NUMPY, parts):
        engine.call("push_tables", _NUMPY,
                    [(table._number, table._dim, table._adds, *table._as_push(*push))
                     for table, push in pushes.items()])


def prefetch_tables(engine: Engine, ids: Mapping[Table, Any], steps: int) -> None:
    _check_tables(engine, ids)
    engine.call("prefetch_tables", [(table._number, table._as_ids(ids[table])) for table in ids],
                whole_number(steps, "the steps of prefetch()", 0, 2**30 - 1))


def declare_replica(engine: Engine, name: str, memory: AveragedValues) -> None:
    """The array cannot be converted, because it is changed in place."""
    values = memory.values
    if not isinstance(name, str) or not name.isprintable():
        raise Error(f"the name of a replica must be a printable string, not {name!r}")
    if not (isinstance(values, np.ndarray) and values.dtype == np.float32 and values.flags.carray):
        raise Error(f"the replica `{name}` must be a contiguous and writable NumPy array of "
                    "float32, because it is changed in place")
    if not np.isfinite(values).all():
        raise Error(f"an initial value of `{name}` is NaN or infinite")
    engine.call("replica", name,
                memory._replace(statistics=whole_number(memory.statistics, "statistics")))


class KeySampler:
    """Draws random rows of a table, for example negative samples. Run.sampler() makes it.

    The engine chooses the rows, so it can prefer those on this node (the setting sync.sampling).
    In PyTorch's exact steps they depend only on the state of PyTorch's random generator.
    """

    def __init__(self, engine: Engine, table: Table, weights: Any,
                 next_seed: Callable[[], int | None]):
        number = number_of(table, engine)
        what = f"the weights for sampling `{table.name}`"
        floats = as_floats(() if weights is None else weights, what)
        if weights is not None and table.rows:
            if floats.shape != (table.rows,):
                raise Error(f"{what} have the shape {floats.shape}, but must have {(table.rows,)}")
            if not (np.isfinite(floats).all() and floats.min() >= 0 and floats.max() > 0):
                raise Error(f"{what} must be finite and not negative, and one must be above 0")
        self._engine, self._number = engine, engine.call("sampler", number, floats)
        self._next_seed = next_seed

    def draw(self, count: int) -> np.ndarray:
        """Returns `count` ids, as int64. They may repeat."""
        return self._engine.call("draw", self._number,
                                 whole_number(count, "the number of samples", 0, MAX_COUNT),
                                 self._next_seed())
