"""Trains: on data in memory in this process, on files by `hemiola train`."""

import contextlib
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

from . import _core
from ._core import Error
from ._temp import scratch

PROGRAM = str(Path(_core.__file__).parent / "bin" / "hemiola")
EARLY = 130  # its exit status if it was asked to end, and has done so in order


def environment():
    """Without what says that this process is one of several, as under Slurm or torchrun."""
    places = "(SLURM|OMPI|PMI|PET|SKYPILOT|MASTER|JOB|JOBSET)_|(RANK|WORLD_SIZE)$"
    return {key: text for key, text in os.environ.items() if not re.match(places, key)}


def tied(command):
    """The same command, whose process dies with the thread that starts it."""
    return ["setpriv", "--pdeathsig", "KILL", *command] if shutil.which("setpriv") else command


class Bar:
    """Shows the program's newest line about an epoch, in a terminal or a notebook."""

    WIDTH = 20

    def __init__(self, verbose):
        self.shows = self.is_seen() if verbose is None else bool(verbose)
        self.out = sys.stdout if "ipykernel" in sys.modules else sys.stderr
        self.rest, self.line, self.shown_at, self.longest = "", "", 0.0, 0

    @staticmethod
    def is_seen():
        return "ipykernel" in sys.modules or (sys.stderr is not None and sys.stderr.isatty())

    def hear(self, text):
        *lines, self.rest = re.split(r"[\r\n]|\x1b\[K", self.rest + text)
        for line in (re.sub(r"\x1b\[[\d;]*m", "", line) for line in lines):
            if found := re.match(r"epoch +(\d+)(?:/(\d+))?(?: +(\d+) %)?", line):
                share = int(found[3] or 100) / 100
                if found[2]:
                    share = (int(found[1]) - 1 + share) / int(found[2])
                self.line = f"[{'#' * int(share * self.WIDTH):<{self.WIDTH}}] {line}"
        if time.monotonic() > self.shown_at + 0.1:
            self.show()

    def show(self, end=""):
        if self.line:
            line = self.line[:shutil.get_terminal_size((120, 0)).columns - 1]
            self.shown_at, self.longest = time.monotonic(), max(self.longest, len(line))
            print("\r" + line.ljust(self.longest), end=end, file=self.out, flush=True)


def follow(wait, end):
    """Waits for the end. True if Ctrl-C has asked for it; a second one does not wait."""
    try:
        wait()
        return False
    except KeyboardInterrupt:
        if end() is False:  # nothing was learnt
            raise
    wait()
    return True


def in_thread(memory, words, run, bar, start):
    """Returns the exit status, the warnings and errors, and whether Ctrl-C was heard."""
    training, over, status = _core.Training(), threading.Event(), []

    def work():  # it keeps the data and the run's folder, also if nobody waits for it
        try:
            status.append(training.run(memory, words, str(run.path), bar.shows, start))
        finally:
            over.set()

    def wait():
        while not over.wait(0.1):
            bar.hear(training.output())
        bar.hear(training.output())
    try:
        threading.Thread(target=work, name="hemiola").start()
        interrupted = follow(wait, training.end)
    finally:
        training.end()
    return status[0] if status else 1, training.log(), interrupted


def in_program(path, words, run, bar, start, nodes):
    """Returns what in_thread() does."""
    def wait():
        with contextlib.suppress(OSError):  # how a terminal says that it was closed
            while text := os.read(output, 1 << 16):
                bar.hear(text.decode(errors="replace"))
        process.wait()
    with contextlib.ExitStack() as stack:
        packed = stack.enter_context(scratch("packed"))
        path = os.path.expanduser(path)
        path = f"./{path}" if path.startswith("-") else path  # it must not pass for an option
        command = [PROGRAM, "train", path, f"data.cache={packed}", *words,
                   "--out", str(run.path), *([] if bar.shows else ["--quiet"])]
        command += [f"--resume={start}"] if start else []
        if nodes > 1 and "ray" in sys.modules and sys.modules["ray"].is_initialized():
            from ._ray import Broker
            command += stack.enter_context(Broker()).words
        errors = stack.enter_context(tempfile.TemporaryFile("a+", errors="replace"))
        output, theirs = os.openpty() if bar.shows else os.pipe()
        stack.callback(os.close, output)
        with open(theirs, "wb") as file:
            process = subprocess.Popen(tied(command), stdin=subprocess.DEVNULL, stdout=file,
                                       stderr=errors, env=environment(), start_new_session=True)
        stack.enter_context(process)
        stack.callback(process.kill)
        interrupted = follow(wait, lambda: process.send_signal(signal.SIGINT))
        errors.seek(0)
        return process.returncode, errors.read(), interrupted


def train(source, settings, run, nodes, verbose, start=""):
    """Trains into the run's folder. Returns whether it has ended early.

    `start` is the folder of a model whose values it starts from.
    """
    for key in settings:
        if not re.fullmatch(r"\w[\w.]*", str(key)):  # it must not pass for an option
            raise Error(f"{key!r} is no name of a setting; `hemiola options --all` lists them")
    words = [f"{key}={str(value).lower() if isinstance(value, bool) else value}"
             for key, value in settings.items()]
    bar = Bar(verbose)
    try:
        if isinstance(source, _core.Memory):
            status, said, interrupted = in_thread(source, words, run, bar, start)
        else:
            status, said, interrupted = in_program(source, words, run, bar, start, nodes)
    finally:
        bar.show("\n")
    said = re.sub(r"(?m)^hemiola: ", "", re.sub(r"\x1b\[[\d;]*[mK]", "", said)).strip()
    has_model = (run.path / "model" / "manifest.json").exists()
    if interrupted and not has_model:
        raise KeyboardInterrupt
    if status < 0:
        raise Error(f"signal {-status} has ended the training; if it is 9, the memory "
                    f"may have been full. {said}".strip())
    if not has_model or (status not in (0, EARLY) and not interrupted):
        raise Error(said or "training has left no model")
    if said and not interrupted:
        warnings.warn(said, stacklevel=5)
    return status != 0
