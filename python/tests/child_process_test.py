"""Commands that train in a child process, to which they pass no descriptor."""

import secrets
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import COMMAND
from jobs import TIMEOUT_S, Job, write_script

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


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return f"127.0.0.1:{probe.getsockname()[1]}"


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


@pytest.mark.parametrize("text", [
    f"del os.environ['HEMIOLA_NODES']; {CHILD}, check=True); hemiola.join()",
    f"hemiola.join(); {CHILD}, check=True, env=os.environ)"],
    ids=["opts out", "parent has joined"])
def test_a_child_may_train_alone_if_that_splits_no_job(text):
    job = Job(parent(text), nodes=1, options=["--max-nodes=2"])
    assert job.wait() == 0 and trained() == [0, 1, 2, 3]
