"""Delivers the events of a run to a Python function, without letting it hold up the job.

The delivering thread polls the queue. It never waits inside the extension module, where an exiting
interpreter could not end it safely.
"""

import contextlib
import json
import math
import sys
import threading
import time
import traceback
import warnings
from collections.abc import Callable
from typing import Any, Self

from .. import _core
from .._core import Error

Event = dict[str, Any]
EventCallback = Callable[[Event], object]

CAPACITY = 65536  # the maximum number of events that wait for the callback
POLL_SECONDS = 0.05
CALLBACK_TIMEOUT_SECONDS = 10.0  # how long flush() and close() wait for one call of the callback


def _warn(text: str) -> None:
    try:
        warnings.warn(text, RuntimeWarning, stacklevel=1)
    except RuntimeWarning:  # the program turns warnings into errors, which must not end the job
        print(f"hemiola: {text}", file=sys.stderr, flush=True)


class EventDelivery:
    """Calls `callback` with each event that is put into `queue`, in order, until close().

    Unless `waits_forever` is set, flush() and close() give up on a call of the callback that has
    lasted for CALLBACK_TIMEOUT_SECONDS.
    """

    def __init__(self, callback: EventCallback, waits_forever: bool = False) -> None:
        if not callable(callback):
            raise Error(f"on_event must be a function that takes an event, not {callback!r}")
        self.queue = _core.EventQueue(CAPACITY)
        self._callback = callback
        self._timeout = math.inf if waits_forever else CALLBACK_TIMEOUT_SECONDS
        self._has_raised = False
        self._changed = threading.Condition()  # guards the next three fields
        self._delivered = 0
        self._call_began: float | None = None  # set while the callback runs
        self._is_closed = False
        # The thread starts now, because an interpreter that is exiting cannot start threads.
        self._thread = threading.Thread(target=self._work, name="hemiola-events", daemon=True)
        self._thread.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def is_current_thread(self) -> bool:
        return threading.current_thread() is self._thread

    def flush(self) -> bool:
        """Waits until the events so far are delivered. Returns False if the callback is stuck."""
        accepted = self.queue.accepted()
        with self._changed:
            self._changed.notify_all()
            while self._delivered < accepted:
                if self._call_began and time.monotonic() - self._call_began > self._timeout:
                    return False
                self._changed.wait(POLL_SECONDS)
        return True

    def close(self) -> None:
        """Delivers the remaining events. Afterwards no further call of the callback begins."""
        try:
            is_complete = self.flush()
        finally:
            with self._changed:
                self._is_closed = True
                self._changed.notify_all()
        if is_complete:
            self._thread.join(self._timeout if math.isfinite(self._timeout) else None)
        else:
            _warn(f"on_event has not returned for {self._timeout:g} seconds, so it does not get "
                  "the remaining events")
        if dropped := self.queue.dropped():
            _warn(f"on_event has missed {dropped} events, because it was too slow")

    def _work(self) -> None:
        while (text := self._next_event()) is not None:
            try:
                self._callback(json.loads(text))
            except BaseException as error:  # also sys.exit(), which would only end this thread
                self._report_first_exception(error)
            with self._changed:
                self._delivered += 1
                self._call_began = None
                self._changed.notify_all()

    def _next_event(self) -> str | None:
        """Waits for an event, and returns None after close()."""
        with self._changed:
            while not self._is_closed:
                if (text := self.queue.pop()) is not None:
                    self._call_began = time.monotonic()
                    return text
                self._changed.wait(POLL_SECONDS)
        return None

    def _report_first_exception(self, error: BaseException) -> None:
        if not self._has_raised:
            self._has_raised = True
            _warn("on_event has raised an exception. The job continues, and later exceptions are "
                  "not shown.\n" + "".join(traceback.format_exception(error)).rstrip())


def delivery_to(on_event: EventCallback | None) -> contextlib.AbstractContextManager:
    return contextlib.nullcontext() if on_event is None else EventDelivery(on_event)
