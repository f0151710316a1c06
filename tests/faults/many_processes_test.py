"""A job of 64 real processes, which is enough to use the heartbeat pattern of large jobs."""

import os
import signal

import pytest
from conftest import EVENTS, kill_and_wait, nodes_of, wait_until

NODES, EPOCHS, SAMPLES = 64, 6, 54_000
# The leader and three others. None of them keeps the backups of another.
VICTIMS = (0, 17, 34, 51)


@pytest.mark.parametrize("scheme", [["sync.scheme=ssp(3)", "sync.placement=static"],
                                    ["sync.scheme=gossip"]], ids=["tables", "gossip"])
def test_a_job_of_64_processes_finishes_after_four_fail_at_once(hemiola, scheme):
    run = hemiola.start("train", hemiola.job, EVENTS, f"--nodes={NODES}", *scheme,
                        f"train.epochs={EPOCHS}", "train.evaluate_every=0", "sync.copies=2",
                        "train.batch_size=64", "--stall-chance=1", "--stall=20ms")
    try:
        wait_until(hemiola.epochs_done, seconds=300, while_running=[run])
        # Freeze all nodes first, so that the job cannot finish even if the kills are delayed.
        nodes = nodes_of(run.pid)
        for pid in nodes:
            os.kill(pid, signal.SIGSTOP)
        for number, pid in enumerate(nodes):
            if number in VICTIMS:
                os.kill(pid, signal.SIGKILL)
        for number, pid in enumerate(nodes):
            if number not in VICTIMS:
                os.kill(pid, signal.SIGCONT)
        stderr = run.communicate(timeout=600)[1]
    finally:
        kill_and_wait(run)
    assert run.returncode == 0, stderr
    summary = hemiola.summary()
    assert summary["survived"]["nodes_lost"] >= len(VICTIMS), stderr
    # Each block counts once in each epoch.
    assert summary["samples"] == SAMPLES * EPOCHS, stderr
