"""Keeps a job's checkpoints at a URL, so that the job survives the loss of all its disks.

The node that has completed a checkpoint uploads it in the background. If the job has no checkpoint,
every node downloads the newest.
"""

import concurrent.futures
import contextlib
import fcntl
import hashlib
import re
import shutil
import sys
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .._base.errors import error_with_code
from .._base.events import Event
from .._saved.checkpoint_store import (CheckpointStore, DamagedCheckpoint, LocalCheckpoint,
                                       checkpoint_name)

# The path is relative, so that it is the same on all nodes.
_DOWNLOADS = Path("runs/.packed/received")


class RemoteCheckpoints:
    """One process's connection to the checkpoints at `url`. It must be closed after the run."""

    def __init__(self, url: str) -> None:
        self._shown_url = re.sub(r"://[^/]*@", "://", url).rstrip("/")  # without a password
        try:
            self._store = CheckpointStore(url)
        except ValueError as error:
            text = f"checkpoint_url {self._shown_url} cannot be used: {error}"
            raise error_with_code(text, "invalid_input") from None
        self._downloads = _DOWNLOADS / hashlib.sha256(url.encode()).hexdigest()[:16]
        self._damaged: set[int] = set()
        self._changed = threading.Condition()  # guards the next two fields
        self._waiting: LocalCheckpoint | None = None
        self._is_closing = False
        self._failure: str | None = None  # why the latest upload has failed
        self._unreadable: str | None = None  # why the latest checkpoint could not be opened
        # The thread starts now, because an interpreter that is exiting cannot start threads.
        self._thread = threading.Thread(target=self._work, name="hemiola-upload", daemon=True)
        self._thread.start()

    def fetch(self) -> str:
        """Downloads the newest intact checkpoint and returns its folder, or "" if there is none.

        Raises Error if the store does not answer or has only damaged checkpoints, because a job
        that started from the beginning would soon replace them.
        """
        try:
            numbers = self._store.numbers()
            folder = self._download_first_intact(numbers) if numbers else ""
        except Exception as error:
            text = f"cannot fetch a checkpoint from {self._shown_url}: {_reason(error)}"
            raise error_with_code(text, "unavailable") from error
        if not folder and self._damaged:
            text = f"all checkpoints at {self._shown_url} are damaged; remove them to start over"
            raise error_with_code(text, "invalid_input")
        return folder

    def on_event(self, event: Event) -> None:
        if event["event"] == "checkpoint_saved":
            self.upload(event["folder"])

    def upload(self, folder: str) -> None:
        """Queues a complete checkpoint, replacing any that is still queued. Returns at once."""
        try:
            checkpoint = LocalCheckpoint(folder)
        except (OSError, DamagedCheckpoint) as error:
            self._unreadable = self._not_uploaded(folder, error)
            # The engine removes a checkpoint only for a newer one, whose event follows.
            if not isinstance(error, FileNotFoundError):
                _warn(self._unreadable)
            return
        self._unreadable = None
        with self._changed:
            if self._waiting:
                self._waiting.close()
            self._waiting = checkpoint
            self._changed.notify()

    def close(self) -> None:
        """Waits for the upload of the last checkpoint, and raises Error if it has failed."""
        with self._changed:
            self._is_closing = True
            self._changed.notify()
        self._thread.join()
        failure = self._unreadable or self._failure
        self._unreadable = self._failure = None
        if failure:
            raise error_with_code(failure, "unavailable")

    def _download_first_intact(self, numbers: list[int]) -> str:
        self._downloads.mkdir(parents=True, exist_ok=True)
        with (self._downloads / "lock").open("a") as lock:
            # Nodes that share a disk download only once. Without locks they merely repeat the work.
            with contextlib.suppress(OSError):
                fcntl.flock(lock, fcntl.LOCK_EX)
            for number in numbers:
                if (manifest := self._store.manifest(number)) is None:
                    continue
                folder = self._downloads / checkpoint_name(number)
                try:
                    self._store.download(number, manifest, folder)
                except DamagedCheckpoint as error:
                    self._damaged.add(number)
                    _warn(f"skipping a checkpoint: {self._shown_url}/{folder.name}: {error}")
                    continue
                self._remove_downloads(keep=folder)
                return str(folder)
        return ""

    def _remove_downloads(self, keep: Path | None = None) -> None:
        for folder in self._downloads.glob("ckpt-*"):
            if folder != keep:
                shutil.rmtree(folder, ignore_errors=True)

    def _work(self) -> None:
        """Uploads until close(). If the last upload has failed by then, it is tried once more."""
        failed: LocalCheckpoint | None = None
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._waiting or self._is_closing)
                checkpoint, self._waiting = self._waiting, None
            if checkpoint is None:
                break
            if failed:
                failed.close()
            self._failure = self._try_upload(checkpoint)
            failed = checkpoint if self._failure else None
            if not failed:
                checkpoint.close()
            elif not self._is_closing:
                _warn(f"{self._failure}; training continues")
        if failed:
            self._failure = self._try_upload(failed)
            failed.close()

    def _try_upload(self, checkpoint: LocalCheckpoint) -> str | None:
        """Returns the reason if the checkpoint should have been stored, but has not been."""
        try:
            _keep_fsspec_working_at_exit()
            number = self._store.upload(checkpoint)
        except Exception as error:
            return self._not_uploaded(checkpoint.folder, error)
        if number is None:
            return None
        self._remove_downloads()  # the job has moved beyond the checkpoint that it resumed from
        try:
            self._store.remove_old(number, checkpoint.keep, self._damaged)
        except Exception as error:
            _warn(f"old checkpoints at {self._shown_url} were not removed: {_reason(error)}")
        return None

    def _not_uploaded(self, folder: str, error: Exception) -> str:
        return f"the checkpoint {folder} was not uploaded to {self._shown_url}: {_reason(error)}"


class _InlineExecutor(concurrent.futures.ThreadPoolExecutor):
    def submit(self, task: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        future: concurrent.futures.Future[Any] = concurrent.futures.Future()
        try:
            future.set_result(task(*args, **kwargs))
        except Exception as error:
            future.set_exception(error)
        return future


def _keep_fsspec_working_at_exit() -> None:
    """Lets the last checkpoint be uploaded by a script that has not called finish().

    By then the interpreter has shut down all thread pools, and the event loop of fsspec's
    asynchronous file systems needs one, for example to look up host names.
    """
    if not threading.main_thread().is_alive() and "fsspec.asyn" in sys.modules:
        sys.modules["fsspec.asyn"].get_loop().set_default_executor(_InlineExecutor())


def _reason(error: Exception) -> str:
    return f"{type(error).__name__}: {error}"


def _warn(text: str) -> None:
    print(f"hemiola: {text}", file=sys.stderr, flush=True)
