"""Writes a file so that it appears completely or not at all."""

import contextlib
import os
import secrets
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, BinaryIO

from ._optional import import_optional


@contextlib.contextmanager
def open_atomically(path: str | os.PathLike) -> Iterator[BinaryIO]:
    """An open file, which appears at a local path or an fsspec URL unless the block raises."""
    if "://" in os.fspath(path):
        # A transaction covers all files of a file system object, so this one must not be shared
        # with the thread that uploads checkpoints.
        files, name = import_optional("fsspec", "saving to a URL").core.url_to_fs(
            os.fspath(path), skip_instance_cache=True)
        if "file" not in files.protocol:
            with files.transaction, files.open(name, "wb") as file:
                yield file
            return
        path = name
    target = Path(path)
    target.parent.mkdir(parents=True, exist_ok=True)
    draft = target.with_name(f".{target.name}.{secrets.token_hex(4)}")
    try:
        with open(draft, "wb") as file:
            yield file
            file.flush()
            os.fsync(file.fileno())
        draft.replace(target)
    finally:
        draft.unlink(missing_ok=True)


def write_atomically(path: str | os.PathLike, parts: Iterable[Any]) -> None:
    """Writes the buffers one after the other."""
    with open_atomically(path) as file:
        for part in parts:
            file.write(part)
