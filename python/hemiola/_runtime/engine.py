"""The lifetime of the C++ engine behind a Run, and the exceptions that end it.

Errors that are not the script's fault become JobEnded, a SystemExit, because a traceback would hide
the reason and Python's exit code 1 would mislead a scheduler.
"""

import contextlib
import functools
import os
import sys
import traceback
from collections.abc import Callable, Generator, Iterator
from typing import Any

from .. import _core
from .._base.events import EventCallback, EventDelivery
from .._core import Error
from .._saved.files import MANIFEST, json_object, read_inside
from .fingerprints import exit_when_code_is_restored
from .remote_checkpoints import RemoteCheckpoints

# These are raised as Error, with a traceback. All other codes become JobEnded.
USER_ERROR_CODES = ("invalid_input", "incompatible", "diverged")

# These may involve the other nodes. After a `break`, they may record the loop as finished.
_COLLECTIVE_CALLS = frozenset({
    "barrier", "blocks", "checkpoint", "count_rows", "finish", "log", "next", "once", "owned_keys",
    "push", "push_tables", "require_same", "save", "step", "steps", "sum"})

# Every call must know whether it is in a forked child, and os.getpid() is a system call.
_this_process = [os.getpid()]
os.register_at_fork(after_in_child=lambda: _this_process.append(os.getpid()))


class JobEnded(SystemExit):
    """The job has ended for this process. If uncaught, the process exits without a traceback.

    Attributes:
        code: the exit code, as in docs/reference/events.md.
        reason: the cause, such as "interrupted", "left", "removed" or "job_over".
        message: the cause as a sentence.
    """

    code: int

    def __init__(self, reason: str, message: str):
        super().__init__(reason, message)
        self.code, self.reason, self.message = _core.exit_code(reason), reason, message

    def __str__(self) -> str:
        return self.message


def is_normal_end(error: BaseException | None) -> bool:
    return error is None or (isinstance(error, SystemExit) and error.code in (None, 0))


def describe(error: BaseException) -> str:
    if isinstance(error, SystemExit):
        return f"the script has called exit({error.code!r})"
    text = f"{type(error).__name__}: {error}" if str(error) else type(error).__name__
    if isinstance(error, MemoryError):
        text = f"out of memory ({text})"
    for frame in traceback.extract_tb(error.__traceback__)[-1:]:
        text += f" ({os.path.basename(frame.filename)}, line {frame.lineno})"
    return text.encode(errors="replace").decode()


def exception_for(error: Error) -> BaseException:
    if error.code in USER_ERROR_CODES:
        return error
    if error.code == "differs":
        exit_when_code_is_restored(str(error))
    # Our launcher prints why a node has ended, and a stopped run has reported that itself.
    if not _core.has_supervisor() and error.code != "interrupted":
        print(f"hemiola: {error}", file=sys.stderr, flush=True)
    return JobEnded(error.code, str(error))


def _wait_for_uploads(remote: RemoteCheckpoints) -> None:
    try:
        remote.close()
    except Error as error:
        # The launcher has already received the job's outcome, so it will not print this error.
        print(f"hemiola: {error}", file=sys.stderr, flush=True)
        raise JobEnded(error.code, str(error)) from None


def _is_saved_model(folder: str) -> bool:
    manifest = read_inside(folder, MANIFEST)
    return bool(manifest) and "run" not in json_object(manifest, os.path.join(folder, MANIFEST))


def _newest_checkpoint_or(model: str, remote: RemoteCheckpoints) -> str:
    return remote.fetch() or model


class Engine:
    """Owns a _core.Worker. `release` is called before its memory is freed."""

    def __init__(self, release: Callable[[], None], checkpoint_url: str | None,
                 on_event: EventCallback | None, **config: Any):
        self._listeners = contextlib.ExitStack()  # they are closed after the worker
        self._user_events: EventDelivery | None = None
        try:
            self._worker: _core.Worker | None = self._join(checkpoint_url, on_event, config)
        except BaseException as error:
            self._listeners.close()
            if isinstance(error, Error) and error.code not in USER_ERROR_CODES:
                raise exception_for(error) from None
            raise
        self._release, self._process = release, _this_process[-1]
        self._history: list[dict[str, float]] = []  # close() saves this and `_folder`
        self._folder = ""
        self._ending: BaseException | None = None
        self.before_next_collective: Callable[[], None] | None = None
        # If it returns a text for the script's exception, the node comes back with a lower size.
        self.take_fewer: Callable[[BaseException], str | None] = lambda error: None
        self._postponed_errors: list[Exception] = []
        # For the loops that are open, and for those that have just been left early: the exception
        # that was already being handled when the loop began, by the number of the loop.
        self._open_loops: dict[int, BaseException | None] = {}
        self._left_loops: dict[int, BaseException | None] = {}

    def _join(self, checkpoint_url: str | None, on_event: EventCallback | None,
              config: dict[str, Any]) -> _core.Worker:
        queues, fetch = [], None
        if on_event is not None:
            self._user_events = self._listeners.enter_context(EventDelivery(on_event))
            queues.append(self._user_events.queue)
        if checkpoint_url:
            remote = RemoteCheckpoints(checkpoint_url)
            self._listeners.callback(_wait_for_uploads, remote)
            # Uploads have their own queue, so that a slow `on_event` cannot delay them.
            uploads = EventDelivery(remote.on_event, waits_forever=True)
            queues.append(self._listeners.enter_context(uploads).queue)
            fetch = remote.fetch
        # The engine calls `fetch` if the job has no other checkpoint.
        if config["resume"] not in (None, "", "auto"):
            start = os.path.abspath(config["resume"])
            if checkpoint_url and _is_saved_model(start):
                # The model is only where the job begins, so the job's own checkpoints come first.
                config = config | {"resume": "auto" if config["folder"] else None}
                fetch = functools.partial(_newest_checkpoint_or, start, remote)
            elif _core.has_supervisor():  # under `hemiola run` the engine ignores `resume`
                fetch = functools.partial(os.path.abspath, start)
        return _core.Worker(**config, fetch_checkpoint=fetch, event_queues=queues)

    @property
    def is_open(self) -> bool:
        """False after close(), and in a forked child, which has none of the engine's threads."""
        return self._worker is not None and self._process == _this_process[-1]

    def call(self, method: str, *arguments: Any) -> Any:
        """Calls a method of the worker, and closes it if the job has ended for this process."""
        worker = self._worker
        if worker is None or self._process != _this_process[-1]:
            if isinstance(self._ending, JobEnded):
                raise self._ending
            raise Error("this run has ended, or belongs to another process; call hemiola.join() "
                        "again, or load its saved model")
        if self._user_events and self._is_in_on_event():
            raise Error("on_event runs in a thread of its own, so it cannot use the Run; take what "
                        "it needs from the events")
        if method == "finish":  # it leaves all loops
            self._left_loops |= self._open_loops
        if self._left_loops and method in _COLLECTIVE_CALLS:
            self._confirm_break()
        if self.before_next_collective and method in _COLLECTIVE_CALLS:
            action, self.before_next_collective = self.before_next_collective, None
            action()
        try:
            if self._postponed_errors:
                raise self._postponed_errors.pop()
            return getattr(worker, method)(*arguments)
        except BaseException as error:
            if worker.callback_failed():  # the exception has interrupted an engine operation
                self.close(error)
                raise
            if not isinstance(error, Error) or error.code in USER_ERROR_CODES:
                raise
            self.close(error)
            self._ending = exception_for(error)
        raise self._ending

    def loop(self, method: str, *arguments: Any) -> Generator[int]:
        """The values of one of the engine's loops. Closing the generator leaves the loop."""
        number = self.call(method, *arguments)
        self._open_loops[number] = sys.exception()
        try:
            while (value := self.call("next", number)) is not None:
                yield value
        except BaseException:
            self._left_loops[number] = self._open_loops[number]
            raise
        finally:
            del self._open_loops[number]
            if self._worker and self.is_open:
                self._worker.leave(number)

    def break_out_of(self, loop: Generator[Any]) -> None:
        """For a certain `break`. Its checkpoint is written now, so the model is not copied."""
        try:
            self._copy_model_at_break(False)
            loop.close()
            self._left_loops.clear()
            with self.postponing_errors():
                if self._worker and self.is_open:
                    self._worker.log([])
        finally:
            self._copy_model_at_break(True)

    def _copy_model_at_break(self, copies: bool) -> None:
        if self._worker and self.is_open:
            self._worker.copy_model_at_break(copies)

    @contextlib.contextmanager
    def postponing_errors(self) -> Iterator[None]:
        """For a closing generator, which cannot raise. The next call raises instead."""
        try:
            yield
        except JobEnded as ended:  # the script may make no further call
            _core.override_exit_code(ended.code)
        except Exception as error:
            self._postponed_errors.append(error)

    def _confirm_break(self) -> None:
        """Fails this node if an exception has left a loop, which a generator takes for a break."""
        error = sys.exception()
        if not is_normal_end(error) and error not in self._left_loops.values():
            self.close(error)
            raise Error("an exception has left the training loop, so the model may be half "
                        "updated; remove this call from `except` and `finally`, and resume from "
                        "the last checkpoint")
        self._left_loops.clear()

    def history(self) -> list[dict[str, float]]:
        return self.call("history") if self.is_open else self._history

    def folder(self) -> str:
        """The run's folder, or "" if this process does not know it."""
        worker = self._worker
        return worker.folder() if worker and self.is_open else self._folder

    def erase_progress_bar(self) -> None:
        """Unlike call(), it leaves postponed errors for the script."""
        if self._worker and self.is_open:
            self._worker.erase_progress_bar()

    def flush_events(self) -> None:
        if self._user_events:
            self._user_events.flush()

    def close(self, error: BaseException | None = None) -> None:
        """Frees the engine. An Error fails the job, and any other exception only this node."""
        worker = self._worker
        if worker is None or not self.is_open or worker.is_in_call() or self._is_in_on_event():
            return
        self._worker = None
        try:
            if error is not None and (text := self.take_fewer(error)):
                worker.fail_job(text, "too_many_at_once")  # it may save the model, so it goes first
            self._history, self._folder = worker.history(), worker.folder()
            self._release()
        finally:
            if isinstance(error, Error):
                worker.fail_job(str(error), error.code)
            elif error is not None:
                worker.fail_node(describe(error))
            worker.close()
            self._listeners.close()

    def _is_in_on_event(self) -> bool:
        return self._user_events is not None and self._user_events.is_current_thread()
