"""Reads tables of any library in batches of rows ("parts"), so that none is copied as a whole."""

import itertools
import os
from collections.abc import Iterable, Mapping

import numpy as np

from .. import _core
from .._core import Error
from .parquet import is_parquet, read_batches

BATCH_ROWS = 1 << 13


def is_path(data):
    return isinstance(data, (str, os.PathLike))


def is_text_file(data):
    """Whether `data` is the path of a file that `hemiola train` can read without Python."""
    return is_path(data) and not is_parquet(os.fspath(data))


def is_table(data):
    """Whether `data` is a whole table or file, as opposed to one row of a table."""
    if hasattr(data, "ndim"):
        return data.ndim == 2 or (isinstance(data, np.ndarray) and data.ndim == 1
                                  and bool(data.dtype.names))
    if isinstance(data, Mapping):
        return all(isinstance(column, list) or getattr(column, "ndim", 0) == 1
                   or hasattr(column, "__arrow_c_stream__") for column in data.values())
    if isinstance(data, list):
        return all(isinstance(row, (tuple, list, Mapping)) for row in data)
    return is_path(data) or hasattr(data, "__arrow_c_stream__")


def as_list(column):
    return part if isinstance(part := as_part(column), list) else part.tolist()


def as_part(column):
    """Converts a column to a list, or integers to an array of int64, which is faster to write."""
    if not hasattr(column, "__array__"):
        return list(column)
    array = np.asarray(column)
    if array.dtype.kind == "f" and (np.abs(array) < 2**53).all() and (array == array.round()).all():
        array = array.astype(np.int64)
    if array.ndim == 1 and array.dtype.kind in "iu" and np.can_cast(array.dtype, np.int64):
        return array.astype(np.int64)
    return list(array) if array.dtype.kind == "M" else array.tolist()


def open_columns(names, columns):
    if len({len(column) for column in columns}) > 1:
        raise Error(f"the columns have different lengths: {[len(c) for c in columns]}")
    sliceable = [getattr(column, "iloc", column) for column in columns]
    return names, lambda positions: ([as_part(sliceable[p][at:at + BATCH_ROWS]) for p in positions]
                                     for at in range(0, len(columns[0]), BATCH_ROWS))


def open_sparse(cells):
    slices = [slice(at, min(at + BATCH_ROWS, cells.nnz)) for at in range(0, cells.nnz, BATCH_ROWS)]

    def parts(positions):
        for cut in slices:
            if cells.format == "csr":
                at = np.arange(cut.start, cut.stop, dtype=cells.indptr.dtype)
                ids = cells.indptr.searchsorted(at, "right") - 1, cells.indices[cut]
            else:
                ids = cells.row[cut], cells.col[cut]
            columns = *ids, cells.data[cut]
            yield [as_part(columns[p][columns[2] != 0]) for p in positions]
    clicks = all(((cells.data[cut] == 1) | (cells.data[cut] == 0)).all() for cut in slices)
    return list(range(2 if clicks else 3)), parts


def open_rows(rows):
    first = next(rows, None)
    if first is None:
        raise Error("the data have no rows")
    if isinstance(first, (str, bytes)) or not hasattr(first, "__len__"):
        raise Error(f"a row must be a tuple or a similar sequence, not {first!r}")
    names = list(first if isinstance(first, Mapping) else range(len(first)))

    def parts(positions):
        rest = itertools.chain([first], rows)
        while part := list(itertools.islice(rest, BATCH_ROWS)):
            for row in part:
                if len(row) != len(names):
                    raise Error(f"the row {row!r} must have {len(names)} values, like the first "
                                "row")
            yield [[row[names[p]] for row in part] for p in positions]
    return names, parts


def open_table(data):
    """Returns the column names, and a function from column positions to their batches."""
    if is_path(data):
        data = read_batches(data)
    if hasattr(data, "tocoo"):
        return open_sparse(data if data.format == "csr" else data.tocoo(copy=False))
    if isinstance(data, Mapping) or (hasattr(data, "iloc") and data.ndim == 2):
        return open_columns(list(data), [column for _, column in data.items()])
    if hasattr(data, "__arrow_c_stream__"):
        rows = _core.ArrowRows(data.__arrow_c_stream__())
        return rows.names(), lambda positions: iter(lambda: rows.next(positions, BATCH_ROWS), [])
    if isinstance(data, np.ndarray) and data.dtype.names:
        return open_table({name: data[name] for name in data.dtype.names})
    if isinstance(data, np.ndarray) and data.ndim == 2:
        return open_columns(list(range(data.shape[1])), list(data.T))
    if not isinstance(data, Iterable):
        raise Error(f"a {type(data).__name__} is not a table; pass a data frame, an array or a "
                    "file")
    return open_rows(iter(data))


def file_layout(roles, column_settings):
    """For each column of a file, the index of its role or None.

    `column_settings` maps roles to their settings data.columns.*, which are names or numbers.
    """
    fixed = {int(column_settings[role]) - 1: r for r, role in enumerate(roles)
             if column_settings.get(role, "").isdigit()}
    free = (r for r in range(len(roles)) if r not in fixed.values())
    # With fewer than three columns, commas in ids could be mistaken for separators.
    return [fixed[c] if c in fixed else next(free, None) for c in range(max([2, *fixed]) + 1)]


def columns_by_name(names, roles, column_settings=None):
    """The columns that have these roles according to their names, or None if that is unclear.

    As in a file, a name in `column_settings` (see file_layout) takes precedence over typical names,
    and the roles that are left get the other columns in their order.
    """
    words = [str(name).encode("ascii", "replace").decode() for name in names]
    selected = {role: names.index(name) for role, name in (column_settings or {}).items()
                if name in names}
    typical = _core.columns_by_role(words, roles[0] == "head")
    positions = [selected.get(role, None if position in selected.values() else position)
                 for role, position in zip(roles, typical)]
    if any(position is not None for position in positions) and len(names) <= len(roles):
        free = (p for p in range(len(names)) if p not in positions)
        for r, role in enumerate(roles):
            if positions[r] is None and role != "rating":
                positions[r] = next(free, None)
    if roles[-1] == "rating" and positions[-1] is None:  # another column may hold the ratings
        positions[-1:] = [p for p, word in enumerate(words) if not selected
                          and p not in positions and not _core.is_time_or_count_name(word)]
    return None if None in positions or len(set(positions)) < len(positions) else [
        names[p] for p in positions]


def select_columns(data, roles, ids, columns=None, preferred=None, extra=None,
                   column_settings=None):
    """Returns the names and batches of the columns with these roles, such as user, item and rating.

    `ids` has an Ids object for each of the first roles, and only these roles are required.

    The first of these that applies is used: `columns`, the `preferred` columns if the table has
    them, the columns that columns_by_name() finds, or all columns in their order. The column
    `extra` has none of the roles, and comes last. Pairs without column names are not rows of a
    table with three or more columns, so its `preferred` numbers do not apply to them.
    """
    names, parts = open_table(data)
    if extra is not None:
        others = [name for name in names if name != extra]
        columns = [*(columns or columns_by_name(others, roles) or others), extra]
    is_unnamed_pairs = names == [0, 1] and not hasattr(data, "tocoo")  # not a sparse matrix
    if is_unnamed_pairs and len(preferred or []) > 2:
        preferred = None
    if columns is None and preferred and all(name in names for name in preferred[:len(ids)]):
        columns = [name for name in preferred if name in names]
    if columns is None:
        columns = columns_by_name(names, roles, column_settings)
    for name in columns or []:
        if name not in names:
            raise Error(f"there is no column {name!r}; the columns are {names}")
    positions = [names.index(name) for name in columns] if columns else list(range(len(names)))
    if not len(ids) <= len(positions) - (extra is not None) <= len(roles):
        raise Error(f"the columns are {columns or names}; select the columns for "
                    f"{', '.join(roles)}, in this order, with columns=[...]")

    def checked_parts():
        rows = 0
        for part in parts(positions):
            for kind, values in zip(ids, part):
                kind.infer_type(values)
            rows += len(part[0])
            yield part
        if rows == 0:
            raise Error("the data have no rows")
    return [names[p] for p in positions], checked_parts()


def write_table(data, path, roles, ids, columns=None, preferred=None, column_settings=None):
    """Writes the columns that select_columns() picks, and returns their names."""
    names, parts = select_columns(data, roles, ids, columns, preferred,
                                  column_settings=column_settings)
    return write_parts(names, parts, path, roles, ids, column_settings)


def write_parts(names, parts, path, roles, ids, column_settings=None):
    rows, column_settings = 0, column_settings or {}
    # If the table lacks a role that the settings give by column number, that column is left empty.
    order = [r if r is None or r < len(names) or column_settings.get(roles[r], "").isdigit()
             else None for r in file_layout(roles, column_settings)]
    heading = [role if column_settings.get(role, "0").isdigit() else column_settings[role]
               for role in roles]
    fillers = ["x" if r is None else "" if r >= len(names) else None for r in order]
    encoders = [str.encode if filler is not None else ids[r].encode_name if r < len(ids) else None
                for r, filler in zip(order, fillers)]
    with open(path, "wb") as file:
        file.write("\t".join("x" if r is None else heading[r] for r in order).encode() + b"\n")
        for part in parts:
            cells = [part[r] if filler is None else [filler] * len(part[0])
                     for r, filler in zip(order, fillers)]
            file.write(_core.format_rows(cells, encoders, rows))
            rows += len(part[0])
    return names
