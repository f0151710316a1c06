"""Commands that train in a child process, to which they pass no descriptor."""

import os
import secrets
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import COMMAND, wait_until
from jobs import TIMEOUT_S, Job, free_address, write_script

TRAIN = """
    import hemiola
    run = hemiola.join()
    for block in run.blocks(4, 1):
        print(block.start, file=open("trained", "a"))
"""
CHILD = "subprocess.run([sys.executable, 'train.py']"


@pytest.fixture(autouse=True)
def scripts(monkeypatch):
    write_script(TRAIN)
    monkeypatch.setenv("HEMIOLA_TOKEN", secrets.token_hex())


def parent(text):
    return write_script(f"import os, subprocess, sys, hemiola\n{text}\n", "parent.py")


def trained():
    return sorted(map(int, Path("trained").read_text().split()))


@pytest.mark.parametrize("text", [f"{CHILD})", f"{CHILD}, close_fds=False)",
                                  "os.system(f'cd . && {sys.executable} train.py')"])
def test_the_children_of_all_nodes_train_one_job(text):
    assert Job(parent(text), nodes=2).wait() == 0 and trained() == [0, 1, 2, 3]


def test_so_does_the_child_of_a_machine_that_joins():
    address, command = free_address(), [sys.executable, parent(f"{CHILD})")]
    with subprocess.Popen([*COMMAND, "run", "--listen", address, "-n", "0", *command]) as launcher:
        try:
            joined = subprocess.run([*COMMAND, "join", address, *command], timeout=TIMEOUT_S)
            assert joined.returncode == 0 and launcher.wait(TIMEOUT_S) == 0
        finally:
            launcher.kill()
    assert trained() == [0, 1, 2, 3]


@pytest.mark.parametrize("text, cause", [
    (f"{CHILD}); {CHILD}, check=True)", "has already taken this node's place"),
    (f"{CHILD}, check=True, env=os.environ | {{'WORLD_SIZE': '4'}})", "starts 4 workers")])
def test_only_one_process_of_a_node_may_train(text, cause):
    job = Job(parent(text), nodes=1)
    assert job.wait() == 1 and cause in job.output and "--like-gpus" in job.output


def test_a_child_that_cannot_ask_for_the_place_fails_the_job_whatever_the_parent_does():
    """Without that variable, Python does what a program in C++ does."""
    job = Job(parent(f"del os.environ['HEMIOLA_CONTROL_FD']; {CHILD})"), nodes=2)
    assert job.wait() == 1 and not Path("trained").exists()
    assert job.output.count("hemiola: the command trains in a child process") == 1


# It is in a session of its own, as under torchrun.
ENDLESS = """
    import os, time, hemiola
    run = hemiola.join()
    run.state("nothing", {})
    for epoch in run.epochs(100_000):
        for block in run.blocks(4, 1):
            time.sleep(0.01)
        if epoch == 1:
            with open(f"{os.getpid()}.{os.getppid()}.pids", "w"):
                pass
"""


def start_endless(nodes):
    """Returns the job, and for each node the ids of the training process and of its parent."""
    write_script(ENDLESS)
    job = Job(parent(f"{CHILD}, start_new_session=True, check=True)"), nodes=nodes)
    job.wait_until(lambda: len(list(Path().glob("*.pids"))) == nodes)
    return job, [list(map(int, path.stem.split("."))) for path in Path().glob("*.pids")]


def test_a_signal_to_all_processes_ends_the_parent_but_lets_the_child_save():
    job, [[child, its_parent]] = start_endless(1)
    for pid in its_parent, job.process.pid, child:
        os.kill(pid, signal.SIGTERM)
    assert job.wait() == 130 and job.events("checkpoint_saved")


def test_a_child_that_is_killed_counts_as_lost_and_one_that_is_frozen_does_not_outlive_the_job():
    job, [[killed, _], [frozen, _]] = start_endless(2)
    os.kill(killed, signal.SIGKILL)
    job.wait_until(lambda: "has lost its training process" in job.output)
    os.kill(frozen, signal.SIGSTOP)
    # The second signal ends the job at once.
    wait_until(lambda: job.process.send_signal(signal.SIGINT) or job.process.poll() is not None)
    status = Path(f"/proc/{frozen}/stat")
    wait_until(lambda: not status.exists() or ") Z" in status.read_text())


@pytest.mark.parametrize("text", [
    f"del os.environ['HEMIOLA_NODES']; {CHILD}, check=True); hemiola.join()",
    f"hemiola.join(); {CHILD}, check=True, env=os.environ)"],
    ids=["opts out", "parent has joined"])
def test_a_child_may_train_alone_if_that_splits_no_job(text):
    job = Job(parent(text), nodes=1, options=["--max-nodes=2"])
    assert job.wait() == 0 and trained() == [0, 1, 2, 3]
