"""Exact steps on machines with several nodes, which add their sums in shared memory."""

import contextlib
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
from jobs import Job, write_script

sys.path.append(str(Path(__file__).parents[2] / "tests/support"))
from namespaces import HOSTS, three_machines  # noqa: E402

VALUES, STEPS = 1_000_000, 6

# Every node checks every sum. With an argument, the first process of node 0 dies in the third step.
PROGRAM = f"""
    import os, sys, time, hemiola, numpy as np

    run = hemiola.join()
    exact = run._exact_steps([("sum", {VALUES}, False)], save=lambda: [b"0"], load=lambda _: None)
    ramp = np.arange({VALUES}, dtype=np.float32) % 61
    dies = sys.argv[1:] and os.environ["HEMIOLA_NODE"] == os.environ["HEMIOLA_RESTARTS"] == "0"
    for step in exact.steps({STEPS}):
        for index in exact.micro_batches(24):
            time.sleep(0.01)  # simulates work, or one machine might take all micro-batches
            exact.contribute([ramp + index + step], 1)
            if dies and step >= 2:
                os.kill(os.getpid(), 9)
        if (total := exact.result(0)) is not None:
            if not np.array_equal(total, 24 * (ramp + step) + sum(range(24))):
                open("wrong", "w").close()
            total[:] = 0
    run.finish()
"""


@pytest.fixture
def machines():
    """A process on each of two machines, whose /dev/shm is far smaller than the sums."""
    name = f"hemiola-sums-{os.getpid()}"
    with three_machines(name), contextlib.ExitStack() as stack:
        pids = []
        for n in range(2):
            process = stack.enter_context(subprocess.Popen(
                ["ip", "netns", "exec", f"{name}-{n}", "unshare", "--uts", "--mount", "sh", "-ec",
                 f"hostname m{n}; mount -t tmpfs -o size=64k shm /dev/shm; echo; exec cat"],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            assert process.stdout.readline()
            pids.append(process.pid)
            Path(HOSTS[n]).write_text(str(process.pid))
        ssh = Path("ssh").absolute()
        ssh.write_text(f'#!/bin/sh\nexec nsenter -t $(cat "{ssh.parent}/$1") -n -u -m sh -c "$2"\n')
        ssh.chmod(0o755)
        yield pids


def train(nodes_per_machine, *arguments):
    job = Job(write_script(PROGRAM), *arguments, nodes=2 * nodes_per_machine,
              options=["--hosts", ",".join(HOSTS[:2] * nodes_per_machine),
                       "--ssh", Path("ssh").absolute(), "cluster.admit=all"])
    assert job.wait() == 0 and not Path("wrong").exists()


def bytes_on_link(pid):
    counters = Path(f"/proc/{pid}/net/dev").read_text().split("own:")[1].split()
    return int(counters[0]) + int(counters[8])


def test_three_nodes_on_each_machine_use_the_network_like_one(machines):
    train(1)
    with_one = bytes_on_link(machines[0])
    train(3)
    with_three = bytes_on_link(machines[0]) - with_one
    print(f"bytes with one node on each machine: {with_one}, with three: {with_three}")
    assert 4 * VALUES * STEPS < with_three <= 1.1 * with_one


def test_a_killed_node_spoils_no_sum_and_leaves_no_segment(machines):
    train(2, "kill")
    summary = json.loads(next(Path("runs").rglob("summary.json")).read_text())
    assert summary["survived"]["nodes_lost"] == 1
    assert not any(os.listdir(Path(f"/proc/{pid}", "root", "dev/shm")) for pid in machines)
