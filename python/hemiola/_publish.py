"""Writes a file so that it appears completely or not at all."""

import os
import secrets
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from ._optional import needed


def publish(path: str | os.PathLike, parts: Iterable[Any]) -> None:
    """Writes the buffers one after the other to a local path or an fsspec URL."""
    if "://" in os.fspath(path):
        files, name = needed("fsspec", "saving to a URL").core.url_to_fs(os.fspath(path))
        if "file" not in files.protocol:
            with files.transaction, files.open(name, "wb") as file:
                for part in parts:
                    file.write(part)
            return
        path = name
    target = Path(path)
    target.parent.mkdir(parents=True, exist_ok=True)
    draft = target.with_name(f".{target.name}.{secrets.token_hex(4)}")
    try:
        with open(draft, "wb") as file:
            file.writelines(parts)
            file.flush()
            os.fsync(file.fileno())
        draft.replace(target)
    finally:
        draft.unlink(missing_ok=True)
