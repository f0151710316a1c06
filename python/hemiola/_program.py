"""Runs `hemiola train` in a process of its own, so that nothing in it can take Python along."""

import contextlib
import importlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import warnings
from pathlib import Path

from . import _core
from ._core import Error

PROGRAM = str(Path(_core.__file__).parent / "bin" / "hemiola")
EARLY = 130  # its exit status if it was asked to end, and has done so in order


def needed(module, what):
    try:
        return importlib.import_module(module)
    except ModuleNotFoundError:
        package = module.partition(".")[0]
        raise ImportError(f"{what} needs {package}: pip install {package}") from None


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

    def __init__(self):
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


def follow(process, output, bar):
    """Waits for the end. True if Ctrl-C has asked for it; a second one does not wait."""
    interrupted = False
    while True:
        try:
            with contextlib.suppress(OSError):  # how a terminal says that it was closed
                while text := os.read(output, 1 << 16):
                    bar.hear(text.decode(errors="replace"))
            process.wait()
            return interrupted
        except KeyboardInterrupt:
            if interrupted:
                raise
            interrupted = True
            process.send_signal(signal.SIGINT)


def train(words, out, nodes, verbose):
    """Trains into the folder `out`. Returns whether it has ended early."""
    shows = Bar.is_seen() if verbose is None else verbose
    command = [PROGRAM, "train", *words, "--out", str(out), *([] if shows else ["--quiet"])]
    with contextlib.ExitStack() as stack:
        if nodes > 1 and "ray" in sys.modules and sys.modules["ray"].is_initialized():
            from ._ray import Broker
            command += stack.enter_context(Broker()).words
        errors = stack.enter_context(tempfile.TemporaryFile("a+", errors="replace"))
        output, theirs = os.openpty() if shows else os.pipe()
        stack.callback(os.close, output)
        with open(theirs, "wb") as file:
            process = subprocess.Popen(tied(command), stdin=subprocess.DEVNULL, stdout=file,
                                       stderr=errors, env=environment(), start_new_session=True)
        stack.enter_context(process)
        stack.callback(process.kill)
        bar = Bar()
        stack.callback(bar.show, "\n")
        interrupted = follow(process, output, bar)
        errors.seek(0)
        said = re.sub(r"(?m)^hemiola: ", "", re.sub(r"\x1b\[[\d;]*[mK]", "", errors.read())).strip()
    has_model = (out / "model" / "manifest.json").exists()
    if interrupted and not has_model:
        raise KeyboardInterrupt
    if process.returncode < 0:
        raise Error(f"signal {-process.returncode} has ended the training; if it is 9, the memory "
                    f"may have been full. {said}".strip())
    if not has_model or (process.returncode not in (0, EARLY) and not interrupted):
        raise Error(said or "training has left no model")
    if said and not interrupted:
        warnings.warn(said, stacklevel=4)
    return process.returncode != 0
