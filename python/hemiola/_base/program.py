"""Starts the C++ program, follows a job's events, and stops the job on Ctrl-C."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from .. import _core

PROGRAM = str(Path(_core.__file__).parent / "bin" / "hemiola")
FAILED = 1  # the exit status of a job that would fail again, or of an agent that was refused
STOPPED_EARLY = 130  # the exit status of a job that was asked to stop and has shut down gracefully
POLL_SECONDS = 0.1
_CONTROL_CHARACTER = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]")


def environment_without_ranks():
    rank_variables = "(SLURM|OMPI|PMI|PET|SKYPILOT|MASTER)_|(RANK|WORLD_SIZE|HEMIOLA_NODES)$"
    return {key: text for key, text in os.environ.items() if not re.match(rank_variables, key)}


def killed_with_parent(command):
    """If `setpriv` is installed, the process is killed when the thread that starts it ends."""
    return ["setpriv", "--pdeathsig", "KILL", *command] if shutil.which("setpriv") else command


class Launcher(subprocess.Popen):
    """`hemiola WORDS`, which signals of the terminal do not reach. The end of `with` kills it."""

    def __init__(self, words, variables=None, **streams):
        super().__init__(killed_with_parent([PROGRAM, *words]), stdin=subprocess.DEVNULL,
                         env=environment_without_ranks() | (variables or {}),
                         start_new_session=True, **streams)

    def __exit__(self, *failure):
        self.kill()
        super().__exit__(*failure)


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


def _without_control_characters(fields):
    """Other machines write events too, whose names and texts reach the terminal."""
    def safe(value):
        return _CONTROL_CHARACTER.sub("?", value) if isinstance(value, str) else value
    return {safe(name): safe(value) for name, value in fields.items()}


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
                event = json.loads(line, object_hook=_without_control_characters)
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
