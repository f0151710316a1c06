"""Writes files so that they appear completely or not at all."""

import contextlib
import fcntl
import glob
import os
import secrets
import shutil
import socket
import tempfile
import warnings
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any, BinaryIO

from .._core import Error
from .optional import import_optional

_DELIVERY_WAIT_S = 1200  # then the upload goes on alone, before the program counts as hung
_DRAFT_DIGITS = 8  # the length of the random hexadecimal number in the name of a draft
STAGING_PREFIX = ".incomplete-"
_LOCK = "lock"
_requests = 0  # how often this process has asked for a file to be sent or withdrawn


@contextlib.contextmanager
def open_atomically(path: str | os.PathLike, *, supersede: bool = False) -> Iterator[BinaryIO]:
    """An open file, which appears at a local path or an fsspec URL unless the block raises.

    With `supersede`, any writer that has begun the same local file earlier can no longer finish.
    """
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
    if supersede:
        for earlier in target.parent.glob(f".{glob.escape(target.name)}."
                                          + "[0-9a-f]" * _DRAFT_DIGITS):
            earlier.unlink(missing_ok=True)
    draft = target.with_name(f".{target.name}.{secrets.token_hex(_DRAFT_DIGITS // 2)}")
    try:
        with open(draft, "wb") as file:
            yield file
            file.flush()
            os.fsync(file.fileno())
        try:
            draft.replace(target)
        except FileNotFoundError:
            raise Error(f"{target} was not written, because another process has begun to write it "
                        "in the meantime, or has removed its folder") from None
    finally:
        draft.unlink(missing_ok=True)


def save_model_file(path: str | os.PathLike, make_parts: Callable[[], Iterable[Any]]) -> None:
    """Keeps an earlier leader that was suspended from later replacing this model with its own.

    The file is opened before `make_parts` runs, to cover a suspension during the serialisation.
    """
    with open_atomically(path, supersede=True) as file:
        for part in make_parts():
            file.write(part)
    follow(path)


def deliver(path: str | os.PathLike) -> None:
    """Has this machine's agent, if there is one, copy a file or folder to the launcher."""
    _ask_agent(b"deliver", path, wait=True)


def follow(path: str | os.PathLike, wait: bool = True) -> None:
    """Has this machine's agent upload a file or folder that the writer has written.

    Nothing happens without an agent, or if the launcher sees the files. The agent looks for
    changes once more when the leader's process ends. Wait inside once(), so that the next writer
    writes the files again if this machine is lost first.
    """
    _ask_agent(b"follow", path, wait)


def versions_in_copy() -> dict[str, tuple[int, ...]]:
    """A version of each file in this machine's copy of the launcher's folder, if it has one."""
    copy = os.environ.get("HEMIOLA_FOLDER_COPY")
    versions: dict[str, tuple[int, ...]] = {}
    for folder, folders, names in os.walk(copy) if copy else ():
        if ".fleet" in folders:  # a run's folder, after this machine has become the launcher
            folders.clear()
            continue
        folders[:] = [name for name in folders
                      if not name.startswith(".") and name != "__pycache__"]
        for path in (os.path.join(folder, name) for name in names if not name.startswith(".")):
            with contextlib.suppress(FileNotFoundError):
                info = os.lstat(path)
                versions[path] = info.st_ino, info.st_size, info.st_ctime_ns
    return versions


def follow_changes(before: dict[str, tuple[int, ...]]) -> None:
    """Follows the files that were written since that result of versions_in_copy().

    Nobody would look for them there. Those that are still open, such as logs, are left out.
    """
    changed = {path for path, _ in versions_in_copy().items() - before.items()}
    if changed:
        for path in sorted(changed - set(map(os.path.realpath, glob.glob("/proc/self/fd/*")))):
            follow(path)


@contextlib.contextmanager
def delivering_changes() -> Iterator[None]:
    """Follows what the block writes into a copy of the launcher's folder.

    Any other folder may be huge and have other programs' files, so there it only warns.
    """
    before, requests = versions_in_copy(), _requests
    yield
    follow_changes(before)
    if (machine := os.environ.get("HEMIOLA_REMOTE_MACHINE")) and _requests == requests:
        warnings.warn(f"run.once() has run on {machine} and not on the launcher's machine, so any "
                      f"file that it has written stays there, in {os.getcwd()}; to send one to the "
                      "launcher, call run.deliver(path) after writing it", stacklevel=1)


def withdraw(path: str | os.PathLike) -> None:
    """Deletes the launcher's copy of a rotated checkpoint. follow() its successor first."""
    _ask_agent(b"withdraw", path, wait=False)


def _ask_agent(verb: bytes, path: str | os.PathLike, wait: bool) -> None:
    global _requests
    _requests += 1
    address = os.environ.get("HEMIOLA_AGENT")
    if not address or "://" in os.fspath(path):
        return
    with socket.socket(socket.AF_UNIX) as agent, contextlib.suppress(TimeoutError):
        agent.connect(address)
        agent.sendall(verb + b" " + os.fsencode(os.path.realpath(path)))
        agent.shutdown(socket.SHUT_WR)
        agent.settimeout(_DELIVERY_WAIT_S)
        if wait and (error := agent.recv(4096)):
            raise Error(f"{path} has not reached the launcher: {error.decode(errors='replace')}")


@contextlib.contextmanager
def staging_folder(parent: str | os.PathLike) -> Iterator[Path]:
    """Yields a folder whose entries are moved to `parent` when they are all complete.

    A leader that leaves the job may still be writing when its successor begins. So each writer
    holds a lock, and removes only the folders of writers that have failed.
    """
    os.makedirs(parent, exist_ok=True)
    for other in Path(parent).glob(f"{STAGING_PREFIX}*"):
        if not _is_in_use(other):
            shutil.rmtree(other, ignore_errors=True)
    with (tempfile.TemporaryDirectory(prefix=STAGING_PREFIX, dir=parent) as folder,
          Path(folder, _LOCK).open("w") as lock):
        with contextlib.suppress(OSError):  # some file systems have no locks
            fcntl.flock(lock, fcntl.LOCK_EX)
        staging = Path(folder, "files")
        staging.mkdir()
        yield staging
        if not Path(folder, _LOCK).exists():
            raise Error(f"another process has removed {folder} while this one was writing to it; "
                        "use a file system with locks, and another output_dir for each job")
        for path in list(staging.iterdir()):
            target = Path(parent, path.name)
            if target.is_dir():
                target.rename(Path(folder, f"{path.name}.old"))
            path.replace(target)


def _is_in_use(folder: Path) -> bool:
    try:
        with Path(folder, _LOCK).open("r+") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False
