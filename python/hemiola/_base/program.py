"""Runs a training job: in a thread for data in memory, and as `hemiola train` for files.

Either way, progress, warnings and errors come from the job's file of events.
"""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import warnings
from pathlib import Path

from .. import _core
from .._core import Error
from .errors import error_with_code
from .temp import temporary_path

PROGRAM = str(Path(_core.__file__).parent / "bin" / "hemiola")
STOPPED_EARLY = 130  # the exit status of a job that was asked to stop and has shut down gracefully
POLL_SECONDS = 0.1


def environment_without_ranks():
    rank_variables = "(SLURM|OMPI|PMI|PET|SKYPILOT|MASTER|JOB|JOBSET)_|(RANK|WORLD_SIZE)$"
    return {key: text for key, text in os.environ.items() if not re.match(rank_variables, key)}


def killed_with_parent(command):
    """If `setpriv` is installed, the process is killed when the thread that starts it ends."""
    return ["setpriv", "--pdeathsig", "KILL", *command] if shutil.which("setpriv") else command


class ProgressBar:
    WIDTH = 20

    def __init__(self, verbose):
        self.enabled = self.is_interactive() if verbose is None else bool(verbose)
        self.out = sys.stdout if "ipykernel" in sys.modules else sys.stderr
        self.event, self.longest = None, 0

    @staticmethod
    def is_interactive():
        return "ipykernel" in sys.modules or (sys.stderr is not None and sys.stderr.isatty())

    @classmethod
    def line(cls, event):
        share, text = event.get("epoch_share", 1), f"epoch {event['epoch']}"
        if event["epochs"]:
            text += f"/{event['epochs']}"
        if "epoch_share" in event:
            text += f" {100 * share:3.0f} %"
        figures = {"loss": event["loss"] or None, **event.get("metrics", {})}
        text += "".join(f"  {name} {value:.5g}" for name, value in figures.items()
                        if value is not None)
        if speed := event.get("samples_per_second"):
            text += f"  {speed:,.0f} samples/s"
        if seconds := event.get("seconds_left"):
            text += f"  {seconds:,.0f} s left"
        if event["epochs"]:
            share = (event["epoch"] - 1 + share) / event["epochs"]
        return f"[{'#' * int(share * cls.WIDTH):<{cls.WIDTH}}] {text}"

    def draw(self, end=""):
        if self.enabled and self.event:
            line = self.line(self.event)[:shutil.get_terminal_size((120, 0)).columns - 1]
            self.longest = max(self.longest, len(line))
            print("\r" + line.ljust(self.longest), end=end, file=self.out, flush=True)


class EventReader:
    """Follows a job's events, and passes them on to `delivery` (an EventDelivery or None)."""

    def __init__(self, file, bar, delivery=None):
        self.file, self.bar, self.delivery = file, bar, delivery
        self.partial_line = b""
        self.warnings = []
        self.failures = []  # the `run_failed` events

    def poll(self):
        *lines, self.partial_line = (self.partial_line + self.file.read()).split(b"\n")
        for line in lines:
            try:
                event = json.loads(line)
            except ValueError:  # a full disk has cut the line short
                continue
            if self.delivery:
                self.delivery.queue.push(json.dumps(event), event["event"] == "progress")
            if event["event"] in ("progress", "epoch_finished"):
                self.bar.event = event
            elif event["event"] == "log" and event["level"] in ("warning", "error"):
                self.warnings.append(event["text"])
            elif event["event"] == "run_failed":
                self.failures.append(event)
        if lines:
            self.bar.draw()

    def follow(self, has_ended):
        """Polls until has_ended(), which may itself wait for up to POLL_SECONDS."""
        while not has_ended():
            self.poll()
        self.poll()


def wait_or_stop(wait, stop):
    """Waits for the job, and returns whether Ctrl-C has stopped it.

    The first Ctrl-C calls stop() and waits for the job to save its model. A second one is raised.
    """
    try:
        wait()
        return False
    except KeyboardInterrupt:
        if stop() is False:  # training has not begun, so there is nothing to save
            raise
    wait()
    return True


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

    with contextlib.ExitStack() as stack:
        cache = stack.enter_context(temporary_path("cache"))
        path = os.path.expanduser(path)
        path = f"./{path}" if path.startswith("-") else path  # it must not look like an option
        command = [PROGRAM, "train", path, f"data.cache={cache}", *arguments,
                   "--out", str(run.path), "--quiet", "--events", events.file.name]
        command += [f"--resume={start}"] if start else []
        if on_ray:
            from ..ray._broker import Broker
            command += stack.enter_context(Broker()).arguments
        process = subprocess.Popen(killed_with_parent(command), stdin=subprocess.DEVNULL,
                                   stdout=subprocess.DEVNULL, stderr=stderr,
                                   env=environment_without_ranks(), start_new_session=True)
        stack.enter_context(process)
        stack.callback(process.kill)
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
