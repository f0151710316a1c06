"""Copies checkpoints to and from a URL that fsspec can open, such as s3://bucket/job.

An object store cannot rename a folder, so URL/ckpt-NNNNNN/manifest.json is written last and removed
first. The numbers count uploads, because each run numbers its local checkpoints from 1. A departing
leader may still be uploading, and must not give a higher number to an older checkpoint.
"""

import contextlib
import json
import os
import re
import shutil
import uuid
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from .._base.optional import import_optional
from .._core import Error
from .files import MANIFEST, files_in

_UPLOAD_MARKER = "uploading"
_CHUNK_BYTES = 8 << 20


class DamagedCheckpoint(Exception):
    """A checkpoint contradicts its manifest, so an older one should be used."""


def checkpoint_name(number: int) -> str:
    return f"ckpt-{number:06}"


def files_of(manifest: bytes) -> dict[str, tuple[int, int]]:
    """Returns the size and the CRC-32 of each file that a manifest lists, by the file's name."""
    try:
        fields = json.loads(manifest)
        if zlib.crc32(manifest.rpartition(b',\n  "checksum": ')[0]) != fields["checksum"]:
            raise ValueError("its checksum is wrong")
        return {name: (file["bytes"], file["crc32"]) for name, file in files_in(manifest).items()}
    except (Error, ValueError, KeyError, TypeError, RecursionError) as error:
        raise DamagedCheckpoint(f"{MANIFEST} is damaged: {error}") from None


def checkpoints_to_keep(manifest: bytes) -> int:
    return int(json.loads(manifest)["settings"].get("checkpoint.keep", 2))


def _progress_of(manifest: bytes) -> tuple[int, int]:
    """Returns a key that orders the checkpoints of one run, and is lowest for a damaged one."""
    try:
        run = json.loads(manifest)["run"]
        return int(run["progress"]["pass"]), int(run["sequence"])
    except (ValueError, KeyError, TypeError, RecursionError):
        return 0, 0


class LocalCheckpoint:
    """The open files of a checkpoint, which stay readable even if the engine removes it."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.manifest = Path(folder, MANIFEST).read_bytes()
        self.keep = checkpoints_to_keep(self.manifest)
        with contextlib.ExitStack() as opened:
            self.files = {
                name: opened.enter_context(Path(folder, name).open("rb"))
                for name in files_of(self.manifest)
            }
            self.close = opened.pop_all().close


class CheckpointStore:
    """The checkpoints at one URL. Failures of the store raise whatever its file system raises."""

    def __init__(self, url: str) -> None:
        fsspec = import_optional("fsspec", "checkpoint_url")
        self._files, root = fsspec.core.url_to_fs(url)
        self._root = root.rstrip("/")
        # The highest number in the first listing. Higher ones were uploaded while this process ran.
        self._first_seen: int | None = None

    def numbers(self) -> list[int]:
        """Returns the numbers of all checkpoints, complete or not, newest first."""
        self._files.invalidate_cache()  # another process may have been the leader meanwhile
        try:
            paths = self._files.ls(self._root, detail=False)
        except FileNotFoundError:
            paths = []
        names = (path.rstrip("/").rpartition("/")[2] for path in paths)
        found = (re.fullmatch(r"ckpt-([0-9]{6,9})", name) for name in names)
        numbers = sorted({int(match[1]) for match in found if match}, reverse=True)
        if self._first_seen is None:
            self._first_seen = max(numbers, default=0)
        return numbers

    def manifest(self, number: int) -> bytes | None:
        """Returns a checkpoint's manifest, or None if the checkpoint is incomplete."""
        return self._read(number, MANIFEST)

    def upload(self, checkpoint: LocalCheckpoint) -> int | None:
        """Returns the new number, or None if a later leader's upload supersedes this one."""
        numbers = self.numbers()
        if any(self._supersedes(number, checkpoint) for number in numbers):
            return None
        number = max(numbers, default=0) + 1
        self._files.makedirs(self._path(number), exist_ok=True)
        # A large object is invisible until it is complete. The marker takes the number at once, so
        # that another leader does not choose it too, and says which checkpoint is on its way.
        self._files.pipe_file(self._path(number, _UPLOAD_MARKER), checkpoint.manifest)
        for name, source in checkpoint.files.items():
            source.seek(0)
            with self._files.open(self._path(number, name), "wb") as target:
                shutil.copyfileobj(source, target, _CHUNK_BYTES)
        self._files.rm_file(self._path(number, _UPLOAD_MARKER))
        self._files.pipe_file(self._path(number, MANIFEST), checkpoint.manifest)
        return number

    def remove_old(self, newest: int, keep: int, damaged: set[int]) -> None:
        """Removes the checkpoints older than `newest`, except the latest `keep - 1` intact ones."""
        kept = 1
        for number in self.numbers():
            if number >= newest:
                continue
            is_complete = self.manifest(number) is not None
            if is_complete and kept < keep and number not in damaged:
                kept += 1
                continue
            with contextlib.suppress(FileNotFoundError):
                if is_complete:
                    self._files.rm_file(self._path(number, MANIFEST))
                self._files.rm(self._path(number), recursive=True)

    def download(self, number: int, manifest: bytes, folder: Path) -> None:
        """Reuses the intact files in `folder`. Raises DamagedCheckpoint if verification fails."""
        files = files_of(manifest)
        folder.mkdir(parents=True, exist_ok=True)
        for name, expected in files.items():
            if _is_intact(folder / name, expected):
                continue
            with _atomic_write(folder / name) as target:
                try:
                    with self._files.open(self._path(number, name), "rb") as source:
                        found = _size_and_checksum(source, expected[0], copy_to=target)
                except FileNotFoundError:
                    raise DamagedCheckpoint(f"{name} is missing") from None
                if found != expected:
                    raise DamagedCheckpoint(f"{name} differs from the manifest")
        with _atomic_write(folder / MANIFEST) as target:
            target.write(manifest)

    def _supersedes(self, number: int, checkpoint: LocalCheckpoint) -> bool:
        if number <= (self._first_seen or 0):
            return False  # it may be of another run
        manifest = self._read(number, _UPLOAD_MARKER) or self.manifest(number)
        return manifest is not None and _progress_of(manifest) > _progress_of(checkpoint.manifest)

    def _read(self, number: int, name: str) -> bytes | None:
        try:
            return self._files.cat_file(self._path(number, name))
        except FileNotFoundError:
            return None

    def _path(self, number: int, *name: str) -> str:
        return "/".join([self._root, checkpoint_name(number), *name])


def _size_and_checksum(
    source: BinaryIO, expected_size: int, copy_to: BinaryIO | None = None
) -> tuple[int, int]:
    """Returns a file's size and CRC-32. It stops reading once the size exceeds `expected_size`."""
    size = checksum = 0
    while size <= expected_size and (chunk := source.read(_CHUNK_BYTES)):
        size, checksum = size + len(chunk), zlib.crc32(chunk, checksum)
        if copy_to is not None:
            copy_to.write(chunk)
    return size, checksum


def _is_intact(path: Path, expected: tuple[int, int]) -> bool:
    if path.is_symlink() or not path.is_file():
        return False
    with path.open("rb") as file:
        return _size_and_checksum(file, expected[0]) == expected


@contextlib.contextmanager
def _atomic_write(path: Path) -> Iterator[BinaryIO]:
    temporary = path.with_name(f".{uuid.uuid4().hex}.part")
    try:
        with temporary.open("xb") as file:
            yield file
        os.replace(temporary, path)
    finally:
        temporary.unlink(missing_ok=True)
