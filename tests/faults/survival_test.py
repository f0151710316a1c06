"""Runs whose processes are killed and frozen while they train."""
import os
import pathlib
import re
import signal
import time

import pytest

from conftest import (EVENTS, STALL_1MS, kill_and_await_replacement, kill_and_wait, local_agent_of,
                      nodes_of, time_limit, wait_until)
from resume_test import last_intact_checkpoint_epoch

EPOCHS = 40
SLOW = ["--nodes", "3", f"train.epochs={EPOCHS}", "data.examples=20000", "sync.copies=2",
        "train.batch_size=64", "train.evaluate_every=0", *STALL_1MS]
SAMPLES = 18_000  # per epoch of SLOW; the other examples are held out
# For runs whose only fault comes before training or in the first epoch.
FEW_EPOCHS = 8
SHORT = [*SLOW[2:], f"train.epochs={FEW_EPOCHS}"]
SCHEMES = [["sync.scheme=bsp"], ["sync.scheme=essp(2)", "sync.placement=static"],
           ["sync.scheme=async", "sync.placement=intent"], ["sync.scheme=allreduce"],
           ["sync.scheme=gossip"], ["sync.scheme=backup_workers"]]


def finish(hemiola, run, epochs=EPOCHS):
    stderr = run.communicate(timeout=120)[1]
    assert run.returncode == 0, stderr
    summary = hemiola.summary()
    assert [e["epoch"] for e in summary["epochs"]] == list(range(1, epochs + 1))
    # Each block counts once in each epoch, whichever node failed.
    assert summary["samples"] == SAMPLES * epochs, stderr
    return stderr, summary


@pytest.mark.parametrize("scheme", SCHEMES, ids=lambda s: s[0].removeprefix("sync.scheme="))
def test_a_run_continues_when_any_node_is_killed_and_replaced(hemiola, scheme):
    run = hemiola.start("train", hemiola.job, *SLOW, *scheme)
    try:
        for victim in (0, 2):  # the leader, and then another node
            wait_until(lambda: hemiola.epochs_done() >= 2 + 5 * victim)
            kill_and_await_replacement(run, nodes_of(run.pid)[victim])
        stderr, summary = finish(hemiola, run)
        assert summary["membership_changes"] >= 2
        assert summary["survived"]["nodes_lost"] == 2, stderr
        assert 0 < summary["survived"]["longest_pause"] < 5, stderr
    finally:
        kill_and_wait(run)


def test_a_leader_killed_before_all_nodes_have_connected_is_restarted(hemiola):
    run = hemiola.start("train", hemiola.job, *SHORT, "--nodes=4", "sync.scheme=async", EVENTS)
    try:
        wait_until(lambda: len(nodes_of(run.pid)) >= 1)
        os.kill(nodes_of(run.pid)[0], signal.SIGKILL)
        stderr, _ = finish(hemiola, run, FEW_EPOCHS)
        assert hemiola.events("node_killed") == [{"event": "node_killed", "node": 0, "signal": 9}]
        assert "node 0 (process" in stderr and "started again" in stderr, stderr
    finally:
        kill_and_wait(run)


@pytest.mark.parametrize("node", [0, 2])
def test_a_node_asked_to_leave_before_all_have_connected_does_not_block_the_run(hemiola, node):
    run = hemiola.start("train", hemiola.job, *SHORT, "--nodes=3", "sync.scheme=async")
    try:
        wait_until(lambda: len(nodes_of(run.pid)) > node)
        os.kill(nodes_of(run.pid)[node], signal.SIGTERM)
        stderr = run.communicate(timeout=45)[1]
        assert run.returncode == 0, stderr
    finally:
        kill_and_wait(run)


@pytest.mark.timed
def test_a_frozen_node_is_dropped_and_learns_of_it_when_it_resumes(hemiola):
    run = hemiola.start("train", hemiola.job, *SLOW, "sync.scheme=bsp", EVENTS)
    frozen = None
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        frozen = nodes_of(run.pid)[1]
        os.kill(frozen, signal.SIGSTOP)
        before, frozen_at = hemiola.epochs_done(), time.monotonic()
        hemiola.wait_for_nodes(run, nodes=2, nodes_lost=1)
        wait_until(lambda: hemiola.epochs_done() >= before + 2)
        assert time.monotonic() - frozen_at < time_limit(11)  # 5 s of silence, then two epochs
        os.kill(frozen, signal.SIGCONT)
        stderr, _ = finish(hemiola, run)
        assert "node 1 has been silent for" in stderr, stderr
        assert "node 1 was removed from the job while it was not responding" in stderr, stderr
    finally:
        if frozen:
            try:
                os.kill(frozen, signal.SIGCONT)
            except ProcessLookupError:
                pass
        kill_and_wait(run)


def test_a_run_survives_a_restart_of_its_agent_and_a_later_node_failure(hemiola):
    run = hemiola.start("train", hemiola.job, *SLOW, "sync.scheme=essp(2)",
                        "checkpoint.every=2 epochs", EVENTS)
    try:
        wait_until(lambda: last_intact_checkpoint_epoch(hemiola) >= 2, while_running=[run])
        os.kill(local_agent_of(run.pid), signal.SIGKILL)
        hemiola.wait_for_event(run, "run_started", lambda event: event["resumed_from"])
        before = len(hemiola.events("epoch_finished"))
        wait_until(lambda: len(hemiola.events("epoch_finished")) > before, while_running=[run])
        os.kill(nodes_of(run.pid)[1], signal.SIGKILL)
        stderr, summary = finish(hemiola, run)
        assert summary["survived"]["nodes_lost"] == 1, stderr
    finally:
        kill_and_wait(run)


def test_the_job_fails_as_unavailable_when_fewer_than_min_nodes_remain(hemiola):
    run = hemiola.start("train", hemiola.job, *SLOW, "cluster.min_nodes=3", EVENTS)
    try:
        wait_until(lambda: hemiola.epochs_done() >= 1)
        os.kill(nodes_of(run.pid)[2], signal.SIGKILL)
        stderr = run.communicate(timeout=30)[1]
        assert (run.returncode, hemiola.failure_codes()) == (75, {"unavailable"}), stderr
    finally:
        kill_and_wait(run)


COUNT = ["--nodes", "4", "data.kind=synthetic", "data.generator=numbers", "data.examples=40000",
         "model.kind=count", "train.evaluate_every=0", "sync.copies=2", *STALL_1MS]


COUNT_SCHEMES = [["async"], ["essp(2)"], ["ssp(1)", "sync.placement=relocate"],
                 ["async", "sync.placement=intent"]]


def count_settings(scheme):
    """The settings for a scheme, and the number of epochs between two faults. A run has five such
    intervals. Where rows migrate, an epoch takes more than twice as long."""
    interval = 4 if scheme[1:] else 8
    return ["sync.scheme=" + scheme[0], *scheme[1:], f"train.epochs={5 * interval}"], interval


@pytest.mark.parametrize("scheme", COUNT_SCHEMES, ids=" ".join)
def test_no_update_of_a_completed_block_is_lost_when_its_node_is_killed(hemiola, scheme):
    (hemiola.folder / "count.toml").touch()
    settings, interval = count_settings(scheme)
    run = hemiola.start("train", "count.toml", *COUNT, *settings)
    try:
        for kill, victim in enumerate((1, 0, 3, 2)):
            wait_until(lambda: hemiola.epochs_done("runs/count") >= 3 + interval * kill)
            wait_until(lambda: len(nodes_of(run.pid)) == 4)
            os.kill(nodes_of(run.pid)[victim], signal.SIGKILL)
        stderr = run.communicate(timeout=120)[1]
        assert run.returncode == 0, stderr
        summary = hemiola.summary("runs/count")
        assert summary["samples"] == 40_000 * 5 * interval, stderr
        # A failed node's partial block is counted twice. Nothing is missing.
        assert summary["final"]["metrics"]["missing"] == 0, stderr
        assert summary["survived"]["nodes_lost"] == 4, stderr
        assert summary["survived"]["rows_lost"] == 0, stderr
    finally:
        kill_and_wait(run)


def run_on_job(hemiola, command, *args):
    done = hemiola.run(command, "job.toml", *args)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("scheme", SCHEMES, ids=lambda s: s[0].removeprefix("sync.scheme="))
def test_a_run_continues_while_nodes_leave_and_join(hemiola, scheme):
    run = hemiola.start("train", hemiola.job, *SLOW[2:], "--nodes=4", "--max-nodes=6", *scheme,
                        "sync.copies=1", EVENTS)
    # As many nodes as the run has for most of its epochs: an average of more moves less per epoch.
    fault_free = hemiola.start("train", hemiola.job, *SLOW[2:], "--nodes=6", *scheme,
                               "--out", "fault_free")
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        assert "asked node 1 to leave" in run_on_job(hemiola, "leave", "--node", "1")
        hemiola.wait_for_nodes(run, nodes=3, nodes_left=1)
        wait_until(lambda: len(nodes_of(run.pid)) == 3)
        wait_until(lambda: hemiola.epochs_done() >= 10)
        stdout = run_on_job(hemiola, "join", "--nodes", "3")
        assert [f"started node {n}\n" in stdout for n in (1, 4, 5)] == [True] * 3, stdout
        wait_until(lambda: hemiola.epochs_done() >= 20)
        assert len(nodes_of(run.pid)) == 6
        refused = hemiola.run("join", "job.toml")
        assert refused.returncode == 1 and "at most 6 nodes" in refused.stderr
        stderr, summary = finish(hemiola, run)
        survived = summary["survived"]
        assert (survived["nodes_left"], survived["nodes_lost"]) == (1, 0), stderr
        assert survived["rows_lost"] == 0, stderr
        assert re.search(r"^ +1 +\d+ +here +[\d.]+ s +0 +left$", stderr, re.M), stderr
        assert fault_free.wait(timeout=120) == 0
        loss, reference = summary["final"]["loss"], hemiola.summary("fault_free")["final"]["loss"]
        assert loss < reference * 1.1 + 0.001, (loss, reference)
    finally:
        kill_and_wait(fault_free)
        kill_and_wait(run)


@pytest.mark.parametrize("scheme", COUNT_SCHEMES, ids=" ".join)
def test_nothing_is_lost_when_nodes_leave_with_the_only_copy(hemiola, scheme):
    (hemiola.folder / "count.toml").touch()
    settings, interval = count_settings(scheme)
    run = hemiola.start("train", "count.toml", *COUNT, "sync.copies=1", "--max-nodes=6", *settings)
    try:
        for turn, leavers in enumerate(((0,), (2, 3), (1,))):
            wait_until(lambda: hemiola.epochs_done("runs/count") >= 3 + interval * turn)
            args = [f"--node={node}" for node in leavers]
            assert hemiola.run("leave", "count.toml", *args).returncode == 0
            wait_until(lambda: len(nodes_of(run.pid)) == 4 - len(leavers))
            args = f"--nodes={len(leavers)}"
            assert hemiola.run("join", "count.toml", args).returncode == 0
        stderr = run.communicate(timeout=120)[1]
        assert run.returncode == 0, stderr
        summary = hemiola.summary("runs/count")
        assert summary["samples"] == 40_000 * 5 * interval, stderr
        assert summary["final"]["metrics"]["missing"] == 0, stderr
        survived = summary["survived"]
        assert survived["nodes_left"] > 0, stderr
        assert survived["nodes_lost"] == survived["rows_lost"] == 0, stderr
    finally:
        kill_and_wait(run)


def test_at_min_nodes_a_leave_is_refused_and_sigterm_ends_the_run_gracefully(hemiola):
    run = hemiola.start("train", hemiola.job, *SLOW, "--min-nodes=3")
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        refused = hemiola.run("leave", "job.toml", "--node", "2")
        assert refused.returncode == 1 and "the job needs at least 3" in refused.stderr
        assert hemiola.refused("leave", "job.toml", "--node", "7").startswith("node 7")
        os.kill(nodes_of(run.pid)[2], signal.SIGTERM)
        stderr = run.communicate(timeout=30)[1]
        assert run.returncode == 130, stderr
        assert hemiola.summary()["ended_early"]
        assert "no run of the job `job` is in progress" in hemiola.refused("join", "job.toml")
    finally:
        kill_and_wait(run)


def test_a_node_that_fails_to_join_does_not_end_the_run(hemiola):
    ratings = "".join(f"{u}\t{i}\t{(u + i) % 5}\n" for u in range(60) for i in range(50))
    file = hemiola.write("ratings.tsv", ratings)
    run = hemiola.start("train", hemiola.job, "data.kind=ratings", f"data.train={file}",
                        "--nodes=2", "--max-nodes=3", "train.epochs=120", "train.batch_size=64",
                        "train.evaluate_every=0", *STALL_1MS)
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        with open(file, "a") as grown:
            grown.write("60\t1\t3\n")
        assert hemiola.run("join", "job.toml").returncode == 0
        stderr = run.communicate(timeout=60)[1]
        assert run.returncode == 0, stderr
        assert "left out" in stderr and "started again" not in stderr, stderr
        assert len(hemiola.summary()["epochs"]) == 120
    finally:
        kill_and_wait(run)


def kill_all_at_once(run):
    nodes = nodes_of(run.pid)
    for signal_ in (signal.SIGSTOP, signal.SIGKILL):
        for node in nodes:
            os.kill(node, signal_)


def test_if_all_nodes_fail_at_once_the_job_resumes_from_its_last_checkpoint(hemiola):
    run = hemiola.start("train", hemiola.job, *SLOW, "sync.scheme=essp(2)",
                        "checkpoint.every=2 epochs", EVENTS)
    try:
        wait_until(lambda: hemiola.epochs_done() >= 8 and
                   last_intact_checkpoint_epoch(hemiola) >= 4)
        kill_all_at_once(run)
        stderr, summary = finish(hemiola, run)
        assert summary["resumed"]["epoch"] >= 4, stderr
        restart = hemiola.events("run_started")[-1]
        assert restart["resumed_from"] == summary["resumed"]["checkpoint"], stderr
    finally:
        kill_and_wait(run)


def test_if_all_nodes_fail_before_any_checkpoint_the_job_restarts_from_scratch(hemiola):
    hemiola.train(*SLOW[2:], "train.epochs=1", "--quiet")  # another run's checkpoint
    run = hemiola.start("train", hemiola.job, *SLOW, "sync.scheme=bsp", "train.epochs=20", EVENTS)
    try:
        wait_until(lambda: hemiola.epochs_done() >= 3)
        kill_all_at_once(run)
        stderr, _ = finish(hemiola, run, 20)
        restarts = hemiola.events("run_started")[1:]
        assert {event["resumed_from"] for event in restarts} == {""}, stderr
    finally:
        kill_and_wait(run)


@pytest.mark.parametrize("node", [0, 2])
def test_a_worker_that_throws_ends_only_its_own_node(hemiola, node):
    run = hemiola.start("train", hemiola.job, *SHORT, "--nodes=3", "sync.scheme=essp(2)",
                        f"--throw={node}:60")
    try:
        stderr, summary = finish(hemiola, run, FEW_EPOCHS)
        assert re.search(f"node {node}, worker {node}: step 60 throws because of --throw; "
                         "(it will be )?started again", stderr), stderr
        assert "failed" in stderr and "Traceback" not in stderr, stderr
        assert summary["survived"]["nodes_lost"] == 1, stderr
    finally:
        kill_and_wait(run)


def test_a_worker_that_throws_ends_the_job_if_too_few_nodes_remain(hemiola):
    run = hemiola.run("train", hemiola.job, *SHORT, "--nodes=2", "--min-nodes=2", "--throw=1:60")
    assert run.returncode == 1
    assert "node 1, worker 1" in run.stderr and "1 node is left" in run.stderr


BIG = ["--nodes=4", "data.users=150000", "data.items=100000", "model.dim=32",
       "data.examples=40000", "train.batch_size=64", "train.evaluate_every=0", "train.save=false",
       "sync.scheme=async", "checkpoint.every=2 s", *STALL_1MS]


def peak_megabytes(pid):
    """The peak resident memory of the process, or 0 if it has exited."""
    try:
        status = pathlib.Path(f"/proc/{pid}/status").read_text()
    except OSError:
        return 0
    found = re.search(r"VmHWM:\s+(\d+) kB", status)
    return int(found[1]) / 1024 if found else 0


def peaks_of(hemiola, epochs, kills):
    """Trains while killing nodes in turn, and returns the peak megabytes of any process by role."""
    out = f"peaks-{kills}"
    run = hemiola.start("train", hemiola.job, *BIG, f"train.epochs={epochs}", "--out", out)
    peaks = {"launcher": 0, "agent": 0, "node": 0}
    killed = 0
    try:
        while run.poll() is None:
            nodes = nodes_of(run.pid)
            roles = {run.pid: "launcher", local_agent_of(run.pid): "agent"}
            for pid in filter(None, [*roles, *nodes]):
                role = roles.get(pid, "node")
                peaks[role] = max(peaks[role], peak_megabytes(pid))
            done = hemiola.epochs_done(out)
            if killed < kills and len(nodes) == 4 and done >= 3 + 6 * killed:
                os.kill(nodes[killed % 4], signal.SIGKILL)
                killed += 1
            time.sleep(0.03)  # the interval of sampling
        assert run.returncode == 0 and killed == kills, run.communicate()[1]
        return peaks
    finally:
        kill_and_wait(run)


def test_peak_memory_stays_bounded_under_repeated_node_failures(hemiola):
    fault_free = peaks_of(hemiola, 10, 0)
    faulty = peaks_of(hemiola, 40, 5)
    # During a membership change a node holds its old rows, its new rows, and those in transit.
    assert faulty["node"] < 2.2 * fault_free["node"] + 32, (fault_free, faulty)
    assert faulty["launcher"] < 1.2 * fault_free["launcher"] + 2, (fault_free, faulty)
    assert faulty["agent"] < 1.2 * fault_free["agent"] + 2, (fault_free, faulty)


def kill_while_rotating(hemiola, epochs, *settings):
    """Kills a node after `epochs` epochs, interrupts the run 20 later, and returns its stderr."""
    run = hemiola.start("train", hemiola.job, "--nodes=3", "--workers=1", "sync.scheme=rotate",
                        "train.epochs=100000", "train.evaluate_every=1", *settings)
    try:
        wait_until(lambda: hemiola.epochs_done() >= epochs, while_running=[run])
        os.kill(nodes_of(run.pid)[-1], signal.SIGKILL)
        until = hemiola.epochs_done() + 20
        wait_until(lambda: hemiola.epochs_done() >= until, while_running=[run])
        run.send_signal(signal.SIGINT)
        return run.communicate(timeout=60)[1]
    finally:
        kill_and_wait(run)


def test_a_failure_during_the_evaluation_of_rotated_rows_ends_no_other_node(hemiola):
    stderr = kill_while_rotating(hemiola, 10, "data.examples=1000000", "data.test_share=0.9",
                                 "data.users=5000", "data.items=2000")
    assert hemiola.summary()["survived"]["nodes_lost"] == 1, stderr


def test_training_progress_in_rotated_rows_survives_a_node_failure(hemiola):
    kill_while_rotating(hemiola, 60, "data.examples=50000", "data.users=1000", "data.items=500")
    losses = [epoch["loss"] for epoch in hemiola.summary()["epochs"]]
    assert max(losses[59:]) < losses[50]


def simulate(hemiola, *args):
    done = hemiola.run("sim", hemiola.job, "--nodes", "3", "--cost-per-example", "1us", *args)
    assert done.returncode == 0, done.stderr
    return done


def test_rows_lost_after_the_last_epoch_are_reported_and_worsen_the_final_metrics(hemiola):
    high_latency = ["--latency", "5ms", "train.epochs=2", "cluster.allow_row_reset=true"]
    simulate(hemiola, *high_latency, "--out", "whole")
    fault_free = hemiola.summary("whole")
    # Kill two nodes later and later, until the failure no longer affects the last epoch.
    for ms in range(int(1000 * fault_free["seconds"]), 10_000, 10):
        done = simulate(hemiola, *high_latency, f"--kill=1:{ms}ms", f"--kill=2:{ms}ms",
                        "--out", str(ms))
        summary = hemiola.summary(str(ms))
        if summary["epochs"][-1]["metrics"] == fault_free["epochs"][-1]["metrics"]:
            break
    assert summary["survived"]["rows_lost"] > 0
    assert "were restored from older copies, and may lack later updates" in done.stderr
    assert summary["final"]["metrics"]["rmse"] > fault_free["final"]["metrics"]["rmse"]


def test_a_failure_under_merge_is_reported_as_a_loss_of_updates(hemiola):
    done = simulate(hemiola, "sync.scheme=merge", "--kill=1:30ms")
    assert "updates that the lost nodes had not averaged are lost" in done.stdout
    assert hemiola.summary("runs/job/sim")["survived"]["replicas_lost"] == 1
