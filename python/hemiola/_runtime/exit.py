"""Ends the open run when the script ends: it finishes after success, and fails otherwise.

Finishing may call the model's `save`, so Python must still work. But exit handlers are not told why
it exits. An uncaught exception is in `sys.last_exc`. A SystemExit leaves no trace, except that
the interpreter reads its `code` outside any Python function, so we watch that attribute.
"""

import atexit
import concurrent.futures.thread  # noqa: F401 (its exit handler must run after ours)
import contextlib
import ctypes
import functools
import gc
import sys
import threading
import traceback
from collections.abc import Callable
from typing import NamedTuple

from .. import _core
from .engine import JobEnded


class _OpenRun(NamedTuple):
    end: Callable[[BaseException | None], None]
    thread: threading.Thread
    earlier_exception: int  # the id() of sys.last_exc when the run began


_open_run: _OpenRun | None = None
_final_exit: list[SystemExit] = []  # holds the SystemExit with which the interpreter is exiting


def is_interactive() -> bool:
    """Whether this is a prompt or a notebook, which Ctrl-C must not end."""
    return hasattr(sys, "ps1") or "ipykernel" in sys.modules


def flush_output() -> None:
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(AttributeError, OSError, ValueError):  # it is missing or closed
            stream.flush()


def end_with_script(end: Callable[[BaseException | None], None]) -> None:
    """Arranges for `end` to get the exception that ends the script, or None."""
    global _open_run
    _watch_for_exit()
    _open_run = _OpenRun(end, threading.current_thread(), id(getattr(sys, "last_exc", None)))


def end_open_run() -> None:
    """Ends the open run, if any, with the uncaught exception or SystemExit since it began."""
    global _open_run
    run, _open_run = _open_run, None
    if run is None:
        return
    last = getattr(sys, "last_exc", None)
    if run.thread is not threading.current_thread():  # its exceptions are not visible here
        run.end(RuntimeError("a thread has left its run open; use `with hemiola.join()`"))
    elif _final_exit:
        run.end(_final_exit[0])
    else:
        run.end(last if id(last) != run.earlier_exception else None)


def _end_at_exit() -> None:
    flush_output()
    try:
        end_open_run()
    except JobEnded as ended:
        _core.override_exit_code(ended.code)
    except BaseException:
        traceback.print_exc()
        _core.override_exit_code(1)


def _end_before_threads_are_joined() -> None:
    if _open_run and _open_run.thread is threading.current_thread():
        _end_at_exit()


@functools.cache
def _watch_for_exit() -> None:
    # The ordinary exit handlers run only after all threads have ended. That may take forever, and
    # thread pools, which remote file systems use, no longer work then.
    threading._register_atexit(_end_before_threads_are_joined)  # type: ignore[attr-defined]
    atexit.register(_end_at_exit)

    attributes = gc.get_referents(SystemExit.__dict__)[0]
    code, current_frame, final_exit = attributes["code"], sys._getframe, _final_exit

    def read_code(error: SystemExit) -> object:
        if current_frame().f_back is None:
            final_exit.append(error)
        return code.__get__(error)

    attributes["code"] = property(read_code, code.__set__, code.__delete__, code.__doc__)
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(SystemExit))
