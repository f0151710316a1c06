"""Starts Python scripts as jobs, alone or under `hemiola run`, and reads what they have done.

Scripts inject their own faults at fixed steps, so tests do not depend on the machine's load.
"""

import itertools
import json
import os
import re
import signal
import socket
import subprocess
import sys
import textwrap
import time
from pathlib import Path

TIMEOUT_S = 240  # only a guard against hangs
STATE_DIFFERS = "the registered state"  # no test's job may get this warning by accident
_numbers = itertools.count(1)


def write_script(text, name="train.py"):
    Path(name).write_text(textwrap.dedent(text))
    return name


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return f"127.0.0.1:{probe.getsockname()[1]}"


def events_in(path, kind, **fields):
    lines = Path(path).read_text().split("\n")[:-1] if Path(path).exists() else []
    wanted = (fields | {"event": kind}).items()
    return [event for event in map(json.loads, lines) if wanted <= event.items()]


def _processes_that_asked_to_join(events_file):
    admitted, waiting = 0, set()  # a process that waits asks each new leader again
    for event in events_in(events_file, "log"):
        if asking := re.fullmatch(r"node (\d+) .* asks to join", event["text"]):
            waiting.add(asking[1])
        elif "joined: continuing" in event["text"]:
            joined = set(re.findall(r"\d+", event["text"].partition("joined")[0]))
            admitted, waiting = admitted + len(joined), waiting - joined
    return admitted + len(waiting)


def wait_for_join_requests(count):
    """Lets a node wait until so many processes have asked to join. It needs the option --verbose.

    Waiting until they have joined would keep the job from reaching the boundary that admits them.
    """
    end = time.monotonic() + TIMEOUT_S
    while sum(map(_processes_that_asked_to_join, Path().glob("*.jsonl"))) < count:
        assert time.monotonic() < end, "no process has asked to join"
        time.sleep(0.02)


class Job:
    """A script that runs in the background. Without `nodes` it runs without a launcher.

    `options` are options and settings of `hemiola run`. A script without a launcher has events
    only if it writes them to the file in TEST_EVENTS_FILE.
    """

    def __init__(self, script, *arguments, nodes=None, options=(), env=None):
        stem = f"job{next(_numbers)}"
        self._output = Path(f"{stem}.log").absolute()
        self._events = self._output.with_suffix(".jsonl")
        command = [sys.executable, str(script), *map(str, arguments)]
        if nodes:
            command = [sys.executable, "-m", "hemiola", "run", "-n", str(nodes), "--events",
                       str(self._events), *map(str, options), *command]
        else:
            env = {"TEST_EVENTS_FILE": str(self._events)} | (env or {})
        with open(self._output, "w") as output:
            self.process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT,
                env=os.environ | {"OMP_NUM_THREADS": "1"} | (env or {}), start_new_session=True)

    def __del__(self):
        self.process.kill()  # the nodes end with their launcher

    @property
    def output(self):
        """All that the job has printed so far, on both streams."""
        return self._output.read_text(errors="replace")

    def events(self, kind, **fields):
        return events_in(self._events, kind, **fields)

    def wait_until(self, condition):
        """Waits until `condition` returns a true value, and returns it. The job must not end."""
        end = time.monotonic() + TIMEOUT_S
        while True:
            has_ended = self.process.poll() is not None
            if value := condition():
                return value
            assert not has_ended and time.monotonic() < end, self.output
            time.sleep(0.02)

    def wait_for(self, kind, **fields):
        return self.wait_until(lambda: self.events(kind, **fields))[0]

    def signal(self, number=signal.SIGINT):
        """Sends a signal to the whole process group, as a terminal does."""
        os.killpg(self.process.pid, number)

    def wait(self, state_may_differ=False):
        """Returns the exit code. The output is printed, so that a failing test shows it."""
        try:
            code = self.process.wait(TIMEOUT_S)
            assert state_may_differ or STATE_DIFFERS not in self.output
            return code
        finally:
            self.process.kill()
            print(self.output)
