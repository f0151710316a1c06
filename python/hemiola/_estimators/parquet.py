"""Lets the command `hemiola` read Parquet, by converting it to CSV for the C++ program.

The copy is kept, because a run's job file, `--resume` and a knowledge graph refer to it later.
"""

import hashlib
import itertools
import os
import re
import tempfile
from pathlib import Path
from urllib.parse import unquote

from .._base.optional import import_optional
from .._core import Error

CSV_CACHE = Path("runs/.packed/parquet")  # beside the program's own cached copies of data
FILE_SETTINGS = ("data.train", "data.valid", "data.test", "--input")
OUTPUT_OPTIONS = ("--out", "--resume")
MISSING_PARTITION_VALUE = "__HIVE_DEFAULT_PARTITION__"


def is_parquet(path):
    return path.rstrip("/").endswith((".parquet", ".pq"))


def with_csv_copies(arguments):
    converted = []
    for previous, argument in zip(["", *arguments], arguments):
        key, equals, value = argument.partition("=")
        if equals and key in FILE_SETTINGS:
            argument = f"{key}={replace_parquet_paths(value)}"
        elif previous not in OUTPUT_OPTIONS and (not equals or os.path.exists(argument)):
            argument = replace_parquet_paths(argument)
        converted.append(argument)
    return converted


def replace_parquet_paths(paths):
    listed = [paths] if os.path.exists(paths) else paths.split(",")
    return ",".join(csv_copy(Path(path)) if is_parquet(path) else path for path in listed)


def stamp_of(source):
    """A text that changes with any file in `source`. Like pyarrow, it follows links to folders."""
    files = [Path(folder, name) for folder, _, names in os.walk(source, followlinks=True)
             for name in names]
    return repr([(os.path.relpath(file, source), file.stat().st_size, file.stat().st_mtime_ns)
                 for file in sorted([source, *files]) if file.exists()])


def csv_copy(source):
    """Returns the path of the copy, which has the same stem, so that the job has the same name."""
    if not source.exists():
        raise Error(f"there is no file {source}")
    folder = CSV_CACHE / hashlib.sha256(os.fsencode(source.resolve())).hexdigest()[:16]
    copy, stamp_file = folder / f"{source.stem}.csv", folder / "stamp"
    stamp = stamp_of(source)
    if not (copy.exists() and stamp_file.exists() and stamp_file.read_text() == stamp):
        folder.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=folder) as drafts:
            write_csv(source, Path(drafts, "data"))
            Path(drafts, "stamp").write_text(stamp)
            Path(drafts, "data").replace(copy)
            Path(drafts, "stamp").replace(stamp_file)
    return str(copy)


def partition_type(values):
    """A numeric type only if all values are canonical numbers, so an id such as 007 stays text."""
    values = values - {MISSING_PARTITION_VALUE}
    if all(re.fullmatch(r"-?(0|[1-9][0-9]{0,17})", value) for value in values):
        return "int64"
    if all(re.fullmatch(r"-?(0|[1-9][0-9]{0,14})(\.[0-9]+)?", value) for value in values):
        return "float64"
    return "string"


def partition_columns(source, files):
    """The name and type of each column that is stored only in folder names such as rating=5."""
    values = {}
    for file in files.files:
        for folder in Path(os.path.relpath(file, source)).parts[:-1]:
            name, equals, value = map(unquote, folder.partition("="))
            if equals and name not in files.schema.names:
                values.setdefault(name, set()).add(value)
    return [(name, partition_type(found)) for name, found in values.items()]


def data_columns(schema):
    """The names of the columns, except for those in which pandas keeps its index."""
    return [name for name in schema.names if not name.startswith("__index_level_")]


def require_same_columns(files):
    """pyarrow would use the first file's columns, and silently drop or leave empty the others."""
    columns = {file.path: set(data_columns(file.physical_schema)) for file in files.get_fragments()}
    for pair in itertools.pairwise(columns):
        for one, other in pair, pair[::-1]:
            if extra := columns[one] - columns[other]:
                raise Error(f"{one} has the column `{min(extra)}`, which {other} lacks; give all "
                            "files the same columns")


def read_batches(source):
    datasets = import_optional("pyarrow.dataset", "reading Parquet")
    source = os.path.expanduser(source)
    files = datasets.dataset(source)
    require_same_columns(files)
    if partitions := partition_columns(source, files):
        schema = import_optional("pyarrow", "reading Parquet").schema(partitions)
        files = datasets.dataset(source, partitioning=datasets.partitioning(schema, flavor="hive"))
    columns = data_columns(files.schema)
    # pyarrow puts partition columns last. The order may decide the roles of the columns, so restore
    # the one that pandas has recorded.
    metadata = files.schema.pandas_metadata or {}
    recorded = [column["name"] for column in metadata.get("columns", [])]
    if partitions and set(columns) <= set(recorded):
        columns.sort(key=recorded.index)
    return files.scanner(columns=columns).to_reader()


def name_in_header(name):
    """Renames a column such as "2021", or the program would take the header for an example."""
    try:
        float(name)
    except ValueError:
        return name
    return f"column {name}"


def write_csv(source, path):
    arrow = import_optional("pyarrow", "reading Parquet")
    csv = import_optional("pyarrow.csv", "reading Parquet")
    try:
        batches = read_batches(source)
        schema = arrow.schema(field.with_name(name_in_header(field.name))
                              for field in batches.schema)
        with csv.CSVWriter(str(path), schema) as writer:
            for batch in batches:
                writer.write(arrow.RecordBatch.from_arrays(batch.columns, schema=schema))
    except arrow.ArrowException as error:
        raise Error(f"{source} cannot be read as a Parquet table of text, numbers and dates: "
                    f"{error}") from None
