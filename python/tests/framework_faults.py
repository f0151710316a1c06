"""The faults that the programs of transformers_test.py and lightning_test.py inflict on themselves.

Each program runs on two nodes, and its leader is killed twice. The survivor waits for each
replacement at a chosen point, so that it has to catch up from there. After the second kill, the
job's logs and decisions rest on what the first replacement has received.
"""

import json
import os
import signal
import time
from pathlib import Path

from jobs import Job


def kill_first_at(fault):
    """Kills the one process of the job that gets here first."""
    try:
        os.symlink(str(os.getpid()), fault)
    except FileExistsError:
        return
    os.kill(os.getpid(), signal.SIGKILL)


def wait_for_joins(count):
    deadline = time.monotonic() + 200
    while True:
        lines = next(Path().glob("job*.jsonl")).read_text().split("\n")[:-1]
        if any(event["event"] == "nodes_changed" and event["nodes_joined"] >= count
               for event in map(json.loads, lines)):
            return
        assert time.monotonic() < deadline, "no replacement has joined"
        time.sleep(0.05)


def note(name, value):
    """Appends a line to a file that all processes share."""
    with open(name, "a") as file:
        file.write(json.dumps(value) + "\n")


def notes(path):
    return [json.loads(line) for line in Path(path).read_text().splitlines()]


def run_with_faults(program):
    """Returns the results of the two processes that reach the end."""
    assert Job(program, nodes=2).wait() == 0
    assert os.path.islink("first_kill") and os.path.islink("second_kill")
    results = notes("results")
    assert len(results) == 2
    return results
