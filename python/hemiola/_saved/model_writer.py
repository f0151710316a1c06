"""Writes pretrained vectors as a saved model, since pushes cannot set rows that have an optimizer.

Rows must be grouped by partition (hemiola/storage/shard.h) and may not fit in memory. The source is
therefore read twice: to count the rows of each partition, and to write each row to its place.
"""

import json
import math
import os
import secrets
import shutil
import zlib
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple

import numpy as np

from .. import _core
from .._base.arrays import as_array, as_floats, as_ids
from .._base.optional import import_optional
from .._core import Error
from .files import MANIFEST, write_manifest
from .table import BATCH_BYTES, SavedTable, rows_per_batch

Batches = Iterator[tuple[Any, Any]]
ITEM_BYTES = {"U32": 4, "U64": 8, "F32": 4}


class Source(NamedTuple):
    """The rows for one table. Each call of `read` yields them all, as (ids, vectors)."""

    name: str
    dim: int
    is_sparse: bool
    read: Callable[[], Batches]

    def checked_batches(self) -> Iterator[tuple[np.ndarray, np.ndarray, np.ndarray]]:
        """Yields ids, vectors and partitions. The file of a dense table needs no grouping."""
        for ids, vectors in self.read():
            ids = as_ids(ids, f"the ids for `{self.name}`")
            vectors = as_floats(vectors, f"the vectors for `{self.name}`")
            if ids.ndim != 1 or vectors.shape != (len(ids), self.dim):
                raise Error(f"every id for `{self.name}` needs one vector of {self.dim} numbers")
            if not np.isfinite(vectors).all():
                raise Error(f"a vector for `{self.name}` has a value that is NaN or infinite")
            partitions = np.zeros(len(ids), np.uint16)
            if self.is_sparse:
                _core.find_partitions(ids, partitions)
            yield ids, vectors, partitions


def _array_source(name: str, ids: Any, vectors: Any) -> Source:
    vectors = as_array(vectors, f"the vectors for `{name}`")
    if vectors.ndim != 2 or vectors.shape[1] == 0 or (ids is None and len(vectors) == 0):
        raise Error(f"the vectors for `{name}` have the shape {vectors.shape}, but must be a "
                    "matrix with a row for each id")
    keys = range(len(vectors)) if ids is None else as_ids(ids, f"the ids for `{name}`")
    if ids is not None and np.shape(keys) != vectors.shape[:1]:
        raise Error(f"`{name}` has {len(vectors)} vectors, but ids of the shape {np.shape(keys)}")
    size = rows_per_batch(vectors.shape[1])
    return Source(name, vectors.shape[1], ids is not None, lambda: (
        (keys[at:at + size], vectors[at:at + size]) for at in range(0, len(vectors), size)))


def _parquet_source(name: str, path: str) -> Source:
    arrow = import_optional("pyarrow", "Parquet")
    parquet = import_optional("pyarrow.parquet", "Parquet")
    compute = import_optional("pyarrow.compute", "Parquet")
    datasets = import_optional("pyarrow.dataset", "Parquet")

    def read(size: int) -> Batches:
        try:
            for file in datasets.dataset(path).files:
                reader = parquet.ParquetFile(file, buffer_size=1 << 20, pre_buffer=False)
                if not {"id", "vector"} <= set(reader.schema_arrow.names):
                    raise Error(f"{file} must have the columns `id` and `vector`, but has "
                                f"{reader.schema_arrow.names}")
                for batch in reader.iter_batches(size, columns=["id", "vector"]):
                    lengths = compute.list_value_length(batch["vector"])
                    if batch["id"].null_count or lengths.null_count or len(lengths.unique()) > 1:
                        raise Error(f"every row of {file} needs an id and a vector, and all "
                                    "vectors must have the same length")
                    values = batch["vector"].flatten().to_numpy(zero_copy_only=False)
                    yield (batch["id"].to_numpy(zero_copy_only=False),
                           values.reshape(len(batch), lengths[0].as_py()))
        except (arrow.ArrowException, FileNotFoundError) as error:
            raise Error(f"{path} cannot be read as Parquet with ids and vectors: {error}") from None

    dim = next((vectors.shape[1] for _, vectors in read(1)), 0)
    if dim == 0:
        raise Error(f"{path} has no vectors")
    return Source(name, dim, True, lambda: read(rows_per_batch(dim)))


def _source(name: str, given: Any) -> Source:
    if not isinstance(name, str) or not name.isprintable() or name[:1] in "." or "/" in name:
        raise Error(f"{name!r} cannot name a table: it must be a file name without a slash or a "
                    "leading dot")
    if isinstance(given, SavedTable):
        return Source(name, given.dim, given.rows is None, given.batches)
    if isinstance(given, (str, os.PathLike)):
        return _parquet_source(name, os.fspath(given))
    if isinstance(given, tuple) and len(given) == 2:
        return _array_source(name, *given)
    return _array_source(name, None, given)


def _write_header(file: BinaryIO, tensors: Mapping[str, tuple[str, list[int]]]) -> dict[str, int]:
    """Begins a safetensors file, and returns where each tensor starts in it."""
    header: dict[str, dict[str, Any]] = {}
    size = 0
    for name, (dtype, shape) in tensors.items():
        offsets = [size, size := size + ITEM_BYTES[dtype] * math.prod(shape)]
        header[name] = {"dtype": dtype, "shape": shape, "data_offsets": offsets}
    text = json.dumps(header).encode()
    text += b" " * (-len(text) % 8)
    file.write(len(text).to_bytes(8, "little") + text)
    return {name: 8 + len(text) + entry["data_offsets"][0] for name, entry in header.items()}


def _write_shard(file: BinaryIO, source: Source) -> int:
    """Writes the rows grouped by partition, and returns their number."""
    counts = np.zeros(_core.partitions, np.int64)
    for _, _, partitions in source.checked_batches():
        counts += np.bincount(partitions, minlength=len(counts))
    rows = int(counts.sum())
    if rows >= 2**32 - 1:
        raise Error(f"`{source.name}` has {rows} rows, but a file can hold at most {2**32 - 2}")
    tensors = {"keys": ("U64" if source.is_sparse else "U32", [rows]),
               "values": ("F32", [rows, source.dim])}
    if source.is_sparse:
        tensors["partition_rows"] = ("U32", [len(counts)])
    starts = _write_header(file, tensors)

    def write(tensor: str, row: int, array: np.ndarray) -> None:
        file.seek(starts[tensor] + row * array[0].nbytes)
        file.write(array.data)

    ends = np.cumsum(counts)
    next_rows = (ends - counts).tolist()
    for ids, vectors, partitions in source.checked_batches():
        order = np.argsort(partitions, kind="stable")
        present, firsts = np.unique(partitions[order], return_index=True)
        for partition, chosen in zip(present, np.split(order, firsts[1:])):
            keys = ids[chosen] if source.is_sparse else ids[chosen].astype(np.uint32)
            write("keys", next_rows[partition], keys)
            write("values", next_rows[partition], vectors[chosen])
            next_rows[partition] += len(chosen)
    if next_rows != ends.tolist():
        raise Error(f"the ids for `{source.name}` have changed while they were read")
    if source.is_sparse:
        write("partition_rows", 0, counts.astype(np.uint32))
        file.seek(starts["keys"])
        for count in counts:  # equal ids are in the same partition
            ids = np.sort(np.frombuffer(file.read(8 * int(count)), np.int64))
            for duplicate in ids[1:][ids[1:] == ids[:-1]]:
                raise Error(f"the id {duplicate} occurs twice for `{source.name}`; keep one vector")
    return rows


def _write_table(folder: Path, source: Source) -> dict[str, Any]:
    """Writes the table's file, and returns its entry in the manifest."""
    name, crc32 = f"{source.name}.0.safetensors", 0
    with open(folder / name, "w+b") as file:
        rows = _write_shard(file, source)
        file.seek(0)
        while part := file.read(BATCH_BYTES):
            crc32 = zlib.crc32(part, crc32)
        shard = {"file": name, "bytes": file.tell(), "crc32": crc32, "rows": rows}
        file.flush()
        os.fsync(file.fileno())
    return {"name": source.name, "rows": 0 if source.is_sparse else rows, "columns": source.dim,
            "state_columns": 0, "sparse": source.is_sparse, "shards": [shard]}


def write_model(folder: str | os.PathLike, tables: Mapping[str, Any]) -> None:
    """Writes vectors as a saved model, a batch at a time. It appears completely or not at all.

    A job starts from it with join(resume=folder) or `hemiola run --resume FOLDER`, and must then
    declare the same tables in the same order. hemiola.load(folder).table(name) serves it.

    Args:
        folder: the folder to write, which must not exist yet.
        tables: by name, the rows of each table. A sparse table takes (ids, vectors), or the path of
            a Parquet file or folder with the columns `id` and `vector`. A table with `rows` takes a
            matrix. Either takes a SavedTable of its kind. Arrays may be memory-mapped.
    """
    write_with_facts(folder, tables, {})


def write_with_facts(folder: str | os.PathLike, tables: Mapping[str, Any],
                     facts: Mapping[str, float]) -> None:
    if not isinstance(tables, Mapping) or not tables:
        raise Error("write_model() takes a dict of tables, such as {'users': (ids, vectors)}")
    target, sources = Path(folder), [_source(name, given) for name, given in tables.items()]
    if os.path.lexists(target):
        raise Error(f"{target} already exists; remove it, or choose another folder")
    draft = target.with_name(f".{target.name}.{secrets.token_hex(4)}")
    draft.mkdir(parents=True)
    try:
        write_manifest(draft, {"format": "hemiola model", "version": 3, "job": target.name,
                               "model": "user program", "settings": {}, "facts": facts,
                               "tables": [_write_table(draft, source) for source in sources]})
        with open(draft / MANIFEST) as file:
            os.fsync(file.fileno())
        draft.rename(target)
    finally:
        shutil.rmtree(draft, ignore_errors=True)
