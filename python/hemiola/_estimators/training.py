"""Runs a training job: in a thread for data in memory, and as `hemiola train` for files.

Either way, progress, warnings and errors come from the job's file of events.
"""

import functools
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
import warnings

from .. import _core
from .._base.errors import error_with_code
from .._base.program import (POLL_SECONDS, STOPPED_EARLY, EventReader, Launcher, ProgressBar,
                             wait_or_stop)
from .._base.temp import temporary_path
from .._core import Error


def run_in_thread(memory, arguments, run, events, start):
    """Returns the exit status, and whether Ctrl-C has stopped the job."""
    training, ended, status = _core.Training(), threading.Event(), []
    events_file = events.file.name

    # The closure keeps the data and the run's folder alive if the caller stops waiting.
    def run_training():
        try:
            status.append(training.run(memory, arguments, str(run.path), events_file, start))
        finally:
            ended.set()

    try:
        threading.Thread(target=run_training, name="hemiola").start()
        interrupted = wait_or_stop(lambda: events.follow(lambda: ended.wait(POLL_SECONDS)),
                                   training.request_stop)
    finally:
        training.request_stop()
    return status[0] if status else 1, interrupted


def run_as_process(path, arguments, run, events, start, nodes, stderr):
    """Returns the exit status, and whether Ctrl-C has stopped the job."""
    on_ray = nodes > 1 and "ray" in sys.modules and sys.modules["ray"].is_initialized()

    def has_ended():
        if process.poll() is None:
            time.sleep(POLL_SECONDS / 4)
        return process.poll() is not None

    with temporary_path("cache") as cache:
        path, launch = os.path.expanduser(path), Launcher
        if on_ray:
            from ..ray._launcher import RayLauncher
            # On other machines the nodes start in temporary folders of their own.
            launch, cache = functools.partial(RayLauncher, folder=cache.parent), cache.name
            path = os.path.abspath(path)
            arguments = [re.sub(r"(?<=^checkpoint\.dir=).+", lambda m: os.path.abspath(m[0]), word)
                         for word in arguments]
        path = f"./{path}" if path.startswith("-") else path  # it must not look like an option
        words = ["train", path, f"data.cache={cache}", *arguments,
                 "--out", str(run.path), "--quiet", "--events", events.file.name]
        words += [f"--resume={start}"] if start else []
        with launch(words, stdout=subprocess.DEVNULL, stderr=stderr) as process:
            interrupted = wait_or_stop(lambda: events.follow(has_ended),
                                       lambda: process.send_signal(signal.SIGINT))
        return process.returncode, interrupted


def train(source, settings, run, nodes, verbose, start="", delivery=None):
    """Returns whether the job has ended early. `start` is the folder of an initial model."""
    for key in settings:
        if not re.fullmatch(r"\w[\w.]*", str(key)):  # it must not look like an option
            raise Error(f"{key!r} is not the name of a setting; `hemiola options` lists them")
    arguments = [f"{key}={str(value).lower() if isinstance(value, bool) else value}"
                 for key, value in settings.items()]
    bar = ProgressBar(verbose)
    with (temporary_path("events.jsonl") as path, open(str(path), "w+b", buffering=0) as file,
          tempfile.TemporaryFile("a+", errors="replace") as stderr):
        events = EventReader(file, bar, delivery)
        try:
            if isinstance(source, _core.Memory):
                status, interrupted = run_in_thread(source, arguments, run, events, start)
            else:
                status, interrupted = run_as_process(source, arguments, run, events, start, nodes,
                                                     stderr)
        finally:
            bar.draw("\n")
        stderr.seek(0)
        printed = stderr.read().strip()
    # A process that crashes leaves no event. Its error output is then passed on unchanged.
    has_model = (run.path / "model" / "manifest.json").exists()
    if interrupted and not has_model:
        raise KeyboardInterrupt
    if status < 0:
        raise error_with_code(f"training was killed by signal {-status}; signal 9 often means that "
                              f"the machine ran out of memory. {printed}".strip(), "job_failed")
    if not has_model or (status not in (0, STOPPED_EARLY) and not interrupted):
        if not events.failures:
            raise error_with_code(printed or "training ended without saving a model", "job_failed")
        texts = events.warnings + [failure["text"] for failure in events.failures]
        raise error_with_code("\n".join(dict.fromkeys(texts)), events.failures[0]["code"])
    if (warning := "\n".join(events.warnings) or printed) and not interrupted:
        warnings.warn(warning, stacklevel=5)
    return status != 0
