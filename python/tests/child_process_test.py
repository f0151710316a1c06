"""Commands that train in a child process, to which they do not pass their node's place."""

import os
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
        pass
    open("trained", "a").close()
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


@pytest.mark.parametrize("nodes, options, checks", [
    (2, [], False), (1, ["--max-nodes=2"], False), (1, ["--listen"], False),
    (1, ["--listen"], True)])
def test_a_job_that_can_have_several_nodes_fails_whatever_the_parent_does(nodes, options, checks):
    options = [*options, free_address()] if "--listen" in options else options
    job = Job(parent(f"{CHILD}, check={checks})"), nodes=nodes, options=options)
    assert job.wait() == 1 and not Path("trained").exists()
    assert job.output.count("hemiola: the command trains in a child process") == 1


def test_so_does_a_machine_that_joins():
    address, command = free_address(), [sys.executable, parent(f"{CHILD})")]
    with subprocess.Popen([*COMMAND, "run", "--listen", address, "-n", "0", *command]) as launcher:
        try:
            joined = subprocess.run([*COMMAND, "join", address, *command], timeout=TIMEOUT_S)
            assert joined.returncode == 1 and launcher.wait(TIMEOUT_S) == 1
        finally:
            launcher.kill()
    assert not Path("trained").exists()


@pytest.mark.parametrize("text, options", [
    (f"{CHILD}, check=True)", []),
    (f"{CHILD}, check=True, close_fds=False)", ["--max-nodes=2"]),
    (f"del os.environ['HEMIOLA_NODES']; {CHILD}, check=True)", ["--max-nodes=2"]),
    (f"hemiola.join(); {CHILD}, check=True, env=os.environ)", ["--max-nodes=2"]),
    (f"{CHILD}); import train", ["--max-nodes=2"])],
    ids=["one node", "inherits", "opts out", "parent has joined", "parent joins later"])
def test_a_child_may_train_if_that_splits_no_job(text, options):
    assert Job(parent(text), nodes=1, options=options).wait() == 0 and os.path.exists("trained")
