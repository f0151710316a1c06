"""Runs whose processes are killed and frozen while they train."""
import os
import pathlib
import re
import signal
import time

import pytest

from conftest import (EVENTS, PACE, children, end, kill_and_await_replacement, nodes_of, time_limit,
                      wait_until)
from resume_test import good_epoch

pytestmark = pytest.mark.slow

EPOCHS = 40
SLOW = ["--nodes", "3", f"train.epochs={EPOCHS}", "data.examples=20000", "sync.copies=2",
        "train.batch_size=64", "train.evaluate_every=0", *PACE]
SAMPLES = 18_000  # of an epoch of SLOW; the other examples are held out
# For runs whose only fault comes before training or in the first epoch.
FEW_EPOCHS = 8
SHORT = [*SLOW[2:], f"train.epochs={FEW_EPOCHS}"]
SCHEMES = [["sync.scheme=bsp"], ["sync.scheme=essp(2)", "sync.placement=static"],
           ["sync.scheme=async", "sync.placement=intent"], ["sync.scheme=allreduce"],
           ["sync.scheme=gossip"], ["sync.scheme=backup_workers"]]


def finish(hemiola, run, epochs=EPOCHS):
    said = run.communicate(timeout=120)[1]
    assert run.returncode == 0, said
    summary = hemiola.summary()
    assert [e["epoch"] for e in summary["epochs"]] == list(range(1, epochs + 1))
    # Each block counts once in each epoch, whichever node failed.
    assert summary["samples"] == SAMPLES * epochs, said
    return said, summary


@pytest.mark.parametrize("scheme", SCHEMES, ids=lambda s: s[0].removeprefix("sync.scheme="))
def test_a_run_continues_when_any_node_is_killed_and_takes_it_back(hemiola, scheme):
    run = hemiola.start("train", hemiola.job, *SLOW, *scheme)
    try:
        for victim in (0, 2):  # the one that leads, and another
            wait_until(lambda: hemiola.epochs_done() >= 2 + 5 * victim)
            kill_and_await_replacement(run, nodes_of(run.pid)[victim])
        said, summary = finish(hemiola, run)
        assert summary["view_changes"] >= 2
        assert summary["survived"]["nodes_lost"] == 2, said
        assert 0 < summary["survived"]["longest_pause"] < 5, said
    finally:
        end(run)


def test_a_leader_that_is_killed_before_all_have_met_is_started_again_where_they_wait(hemiola):
    run = hemiola.start("train", hemiola.job, *SHORT, "--nodes=4", "sync.scheme=async", EVENTS)
    try:
        wait_until(lambda: len(nodes_of(run.pid)) >= 1)
        os.kill(nodes_of(run.pid)[0], signal.SIGKILL)
        said, _ = finish(hemiola, run, FEW_EPOCHS)
        assert hemiola.events("node_killed") == [{"event": "node_killed", "node": 0, "signal": 9}]
        assert "node 0 (process" in said and "started again" in said, said
    finally:
        end(run)


@pytest.mark.parametrize("node", [0, 2])
def test_a_node_that_is_asked_to_leave_before_all_have_met_holds_nobody_up(hemiola, node):
    run = hemiola.start("train", hemiola.job, *SHORT, "--nodes=3", "sync.scheme=async")
    try:
        wait_until(lambda: len(nodes_of(run.pid)) > node)
        os.kill(nodes_of(run.pid)[node], signal.SIGTERM)
        said = run.communicate(timeout=45)[1]
        assert run.returncode == 0, said
    finally:
        end(run)


@pytest.mark.timed
def test_a_frozen_node_is_left_behind_and_told_so_when_it_wakes(hemiola):
    run = hemiola.start("train", hemiola.job, *SLOW, "sync.scheme=bsp", EVENTS)
    frozen = None
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        frozen = nodes_of(run.pid)[1]
        os.kill(frozen, signal.SIGSTOP)
        before, begun = hemiola.epochs_done(), time.monotonic()
        hemiola.wait_for_nodes(run, nodes=2, nodes_lost=1)
        wait_until(lambda: hemiola.epochs_done() >= before + 2)
        assert time.monotonic() - begun < time_limit(8)  # 2 s of silence, then two epochs
        os.kill(frozen, signal.SIGCONT)
        said, _ = finish(hemiola, run)
        assert "node 1 is silent for" in said, said
        assert "node 1 was dropped from the job while it did not answer" in said, said
    finally:
        if frozen:
            try:
                os.kill(frozen, signal.SIGCONT)
            except ProcessLookupError:
                pass
        end(run)


def test_the_run_continues_without_the_membership_store_and_with_the_next_one(hemiola):
    run = hemiola.start("train", hemiola.job, *SLOW, "sync.scheme=essp(2)")
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        store = [p for p in children(run.pid) if p not in nodes_of(run.pid)]
        kill_and_await_replacement(run, store[0])
        wait_until(lambda: hemiola.epochs_done() >= 5)
        os.kill(nodes_of(run.pid)[1], signal.SIGKILL)
        said, summary = finish(hemiola, run)
        assert summary["survived"]["nodes_lost"] == 1, said
    finally:
        end(run)


def test_with_fewer_than_the_least_nodes_the_job_ends_and_says_so(hemiola):
    run = hemiola.start("train", hemiola.job, *SLOW, "cluster.min_nodes=3", EVENTS)
    try:
        wait_until(lambda: hemiola.epochs_done() >= 1)
        os.kill(nodes_of(run.pid)[2], signal.SIGKILL)
        said = run.communicate(timeout=30)[1]
        assert (run.returncode, hemiola.failure_codes()) == (75, {"unavailable"}), said
    finally:
        end(run)


COUNT = ["--nodes", "4", "data.kind=synthetic", "data.generator=numbers", "data.examples=40000",
         "model.kind=count", "train.evaluate_every=0", "sync.copies=2", *PACE]


COUNT_SCHEMES = [["async"], ["essp(2)"], ["ssp(1)", "sync.placement=relocate"],
                 ["async", "sync.placement=intent"]]


def counted(scheme):
    """The settings for a scheme, and the number of epochs between two faults. A run has five such
    intervals. Where rows migrate, an epoch takes more than twice as long."""
    interval = 4 if scheme[1:] else 8
    return ["sync.scheme=" + scheme[0], *scheme[1:], f"train.epochs={5 * interval}"], interval


@pytest.mark.parametrize("scheme", COUNT_SCHEMES, ids=" ".join)
@pytest.mark.quick
def test_nothing_that_counts_as_done_is_lost_with_its_node(hemiola, scheme):
    (hemiola.folder / "count.toml").touch()
    settings, interval = counted(scheme)
    run = hemiola.start("train", "count.toml", *COUNT, *settings)
    try:
        for kill, victim in enumerate((1, 0, 3, 2)):
            wait_until(lambda: hemiola.epochs_done("runs/count") >= 3 + interval * kill)
            wait_until(lambda: len(nodes_of(run.pid)) == 4)
            os.kill(nodes_of(run.pid)[victim], signal.SIGKILL)
        said = run.communicate(timeout=120)[1]
        assert run.returncode == 0, said
        summary = hemiola.summary("runs/count")
        assert summary["samples"] == 40_000 * 5 * interval, said
        # A failed node's partial block is counted twice. Nothing is missing.
        assert summary["final"]["metrics"]["missing"] == 0, said
        assert summary["survived"]["nodes_lost"] == 4, said
        assert summary["survived"]["rows_lost"] == 0, said
    finally:
        end(run)


def hemiola_nodes(hemiola, verb, *words):
    done = hemiola.run(verb, "job.toml", *words)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("scheme", SCHEMES, ids=lambda s: s[0].removeprefix("sync.scheme="))
def test_a_run_continues_while_nodes_leave_and_others_come(hemiola, scheme):
    run = hemiola.start("train", hemiola.job, *SLOW[2:], "--nodes=4", "--max-nodes=6", *scheme,
                        "sync.copies=1", EVENTS)
    calm = hemiola.start("train", hemiola.job, *SLOW[2:], "--nodes=4", *scheme, "--out", "calm")
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        assert "node 1 is asked to leave" in hemiola_nodes(hemiola, "leave", "--node", "1")
        hemiola.wait_for_nodes(run, nodes=3, nodes_left=1)
        wait_until(lambda: len(nodes_of(run.pid)) == 3)
        wait_until(lambda: hemiola.epochs_done() >= 10)
        said = hemiola_nodes(hemiola, "join", "--nodes", "3")
        assert [f"node {n} (process" in said for n in (1, 4, 5)] == [True] * 3, said
        wait_until(lambda: hemiola.epochs_done() >= 20)
        assert len(nodes_of(run.pid)) == 6
        refused = hemiola.run("join", "job.toml")
        assert refused.returncode == 1 and "at most 6 nodes" in refused.stderr
        said, summary = finish(hemiola, run)
        survived = summary["survived"]
        assert (survived["nodes_left"], survived["nodes_lost"]) == (1, 0), said
        assert survived["rows_lost"] == 0, said
        assert re.search(r"^ +1 +\d+ +here +[\d.]+ s +0 +left$", said, re.M), said
        assert calm.wait(timeout=120) == 0
        now, then = summary["final"]["loss"], hemiola.summary("calm")["final"]["loss"]
        assert now < then * 1.1 + 0.001, (now, then)
    finally:
        end(calm)
        end(run)


@pytest.mark.parametrize("scheme", COUNT_SCHEMES, ids=" ".join)
@pytest.mark.quick
def test_nothing_is_lost_when_nodes_leave_with_the_only_copy(hemiola, scheme):
    (hemiola.folder / "count.toml").touch()
    settings, interval = counted(scheme)
    run = hemiola.start("train", "count.toml", *COUNT, "sync.copies=1", "--max-nodes=6", *settings)
    try:
        for turn, leavers in enumerate(((0,), (2, 3), (1,))):
            wait_until(lambda: hemiola.epochs_done("runs/count") >= 3 + interval * turn)
            words = [f"--node={node}" for node in leavers]
            assert hemiola.run("leave", "count.toml", *words).returncode == 0
            wait_until(lambda: len(nodes_of(run.pid)) == 4 - len(leavers))
            words = f"--nodes={len(leavers)}"
            assert hemiola.run("join", "count.toml", words).returncode == 0
        said = run.communicate(timeout=120)[1]
        assert run.returncode == 0, said
        summary = hemiola.summary("runs/count")
        assert summary["samples"] == 40_000 * 5 * interval, said
        assert summary["final"]["metrics"]["missing"] == 0, said
        survived = summary["survived"]
        assert survived["nodes_left"] > 0, said
        assert survived["nodes_lost"] == survived["rows_lost"] == 0, said
    finally:
        end(run)


def test_who_would_leave_too_few_is_refused_and_a_signal_ends_the_run_gracefully(hemiola):
    run = hemiola.start("train", hemiola.job, *SLOW, "--min-nodes=3")
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        refused = hemiola.run("leave", "job.toml", "--node", "2")
        assert refused.returncode == 1 and "the job needs at least 3" in refused.stderr
        assert hemiola.refused("leave", "job.toml", "--node", "7").startswith("node 7")
        os.kill(nodes_of(run.pid)[2], signal.SIGTERM)
        said = run.communicate(timeout=30)[1]
        assert run.returncode == 130, said
        assert hemiola.summary()["ended_early"]
        assert "no run of the job `job` is alive" in hemiola.refused("join", "job.toml")
    finally:
        end(run)


def test_a_node_that_cannot_come_in_does_not_end_the_run(hemiola):
    ratings = "".join(f"{u}\t{i}\t{(u + i) % 5}\n" for u in range(60) for i in range(50))
    file = hemiola.write("ratings.tsv", ratings)
    run = hemiola.start("train", hemiola.job, "data.kind=ratings", f"data.train={file}",
                        "--nodes=2", "--max-nodes=3", "train.epochs=120", "train.batch_size=64",
                        "train.evaluate_every=0", *PACE)
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        with open(file, "a") as grown:
            grown.write("60\t1\t3\n")
        assert hemiola.run("join", "job.toml").returncode == 0
        said = run.communicate(timeout=60)[1]
        assert run.returncode == 0, said
        assert "is not restarted" in said, said
        assert len(hemiola.summary()["epochs"]) == 120
    finally:
        end(run)


def kill_all_at_once(run):
    nodes = nodes_of(run.pid)
    for signal_ in (signal.SIGSTOP, signal.SIGKILL):
        for node in nodes:
            os.kill(node, signal_)


def test_if_all_nodes_fail_at_once_the_job_resumes_from_its_last_checkpoint(hemiola):
    run = hemiola.start("train", hemiola.job, *SLOW, "sync.scheme=essp(2)",
                        "checkpoint.every=2 epochs", EVENTS)
    try:
        wait_until(lambda: hemiola.epochs_done() >= 8 and good_epoch(hemiola) >= 4)
        kill_all_at_once(run)
        said, summary = finish(hemiola, run)
        assert summary["resumed"]["epoch"] >= 4, said
        restart = hemiola.events("run_started")[-1]
        assert restart["resumed_from"] == summary["resumed"]["checkpoint"], said
    finally:
        end(run)


def test_where_all_nodes_fail_before_any_checkpoint_the_job_begins_again(hemiola):
    hemiola.train(*SLOW[2:], "train.epochs=1", "--quiet")  # another run's checkpoint
    run = hemiola.start("train", hemiola.job, *SLOW, "sync.scheme=bsp", "train.epochs=20", EVENTS)
    try:
        wait_until(lambda: hemiola.epochs_done() >= 3)
        kill_all_at_once(run)
        said, _ = finish(hemiola, run, 20)
        restarts = hemiola.events("run_started")[1:]
        assert {event["resumed_from"] for event in restarts} == {""}, said
    finally:
        end(run)


@pytest.mark.parametrize("node", [0, 2])
def test_a_worker_that_throws_takes_only_its_node_with_it(hemiola, node):
    run = hemiola.start("train", hemiola.job, *SHORT, "--nodes=3", "sync.scheme=essp(2)",
                        f"--throw={node}:60")
    try:
        said, summary = finish(hemiola, run, FEW_EPOCHS)
        assert (f"node {node}, worker {node}: step 60 throws, as --throw asks; "
                "it is not restarted") in said
        assert "failed" in said and "Traceback" not in said, said
        assert summary["survived"]["nodes_lost"] == 1, said
    finally:
        end(run)


def test_a_worker_that_throws_ends_the_job_where_too_few_would_be_left(hemiola):
    run = hemiola.run("train", hemiola.job, *SHORT, "--nodes=2", "--min-nodes=2", "--throw=1:60")
    assert run.returncode == 1
    assert "node 1, worker 1" in run.stderr and "1 node is left" in run.stderr


BIG = ["--nodes=4", "data.users=150000", "data.items=100000", "model.dim=32",
       "data.examples=40000", "train.batch_size=64", "train.evaluate_every=0", "train.save=false",
       "sync.scheme=async", "checkpoint.every=2 s", *PACE]


def peak_megabytes(pid):
    """The most memory that the process has ever had."""
    try:
        status = pathlib.Path(f"/proc/{pid}/status").read_text()
    except OSError:
        return 0
    found = re.search(r"VmHWM:\s+(\d+) kB", status)
    return int(found[1]) / 1024 if found else 0


def role_of(pid):
    """By its own words; one that has only begun, or has ended, has none."""
    try:
        words = pathlib.Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
    except OSError:
        return None
    return "node" if b"node" in words else "store" if b"membership-store" in words else None


def peaks_of(hemiola, epochs, kills):
    """By role, over all processes that there ever were; nodes are killed in turn."""
    out = f"peaks-{kills}"
    run = hemiola.start("train", hemiola.job, *BIG, f"train.epochs={epochs}", "--out", out)
    peaks = {"launcher": 0, "store": 0, "node": 0}
    killed = 0
    try:
        while run.poll() is None:
            nodes = nodes_of(run.pid)
            for pid in [run.pid, *children(run.pid)]:
                role = "launcher" if pid == run.pid else role_of(pid)
                if role:
                    peaks[role] = max(peaks[role], peak_megabytes(pid))
            done = hemiola.epochs_done(out)
            if killed < kills and len(nodes) == 4 and done >= 3 + 6 * killed:
                os.kill(nodes[killed % 4], signal.SIGKILL)
                killed += 1
            time.sleep(0.03)  # the interval of sampling
        assert run.returncode == 0 and killed == kills, run.communicate()[1]
        return peaks
    finally:
        end(run)


def test_no_process_takes_more_memory_the_more_nodes_fail(hemiola):
    calm = peaks_of(hemiola, 10, 0)
    storm = peaks_of(hemiola, 40, 5)
    # During a membership change a node holds its old rows, its new rows, and those in transit.
    assert storm["node"] < 2.2 * calm["node"] + 32, (calm, storm)
    assert storm["launcher"] < 1.2 * calm["launcher"] + 2, (calm, storm)
    assert storm["store"] < 1.2 * calm["store"] + 2, (calm, storm)


def kill_while_rotating(hemiola, epochs, *settings):
    """Kills a node after so many epochs. Returns what the run has said."""
    run = hemiola.start("train", hemiola.job, "--nodes=3", "--workers=1", "sync.scheme=rotate",
                        "train.epochs=100000", "train.evaluate_every=1", *settings)
    try:
        wait_until(lambda: hemiola.epochs_done() >= epochs, of=[run])
        os.kill(nodes_of(run.pid)[-1], signal.SIGKILL)
        until = hemiola.epochs_done() + 20
        wait_until(lambda: hemiola.epochs_done() >= until, of=[run])
        run.send_signal(signal.SIGINT)
        return run.communicate(timeout=60)[1]
    finally:
        end(run)


def test_a_failure_while_rotated_rows_are_measured_takes_no_other_node_with_it(hemiola):
    said = kill_while_rotating(hemiola, 10, "data.examples=1000000", "data.test_share=0.9",
                              "data.users=5000", "data.items=2000")
    assert hemiola.summary()["survived"]["nodes_lost"] == 1, said


def test_rotated_rows_of_a_failed_node_keep_what_they_have_learnt(hemiola):
    kill_while_rotating(hemiola, 60, "data.examples=50000", "data.users=1000", "data.items=500")
    losses = [epoch["loss"] for epoch in hemiola.summary()["epochs"]]
    assert max(losses[59:]) < losses[50]


def simulate(hemiola, *words):
    done = hemiola.run("sim", hemiola.job, "--nodes", "3", "--cost-per-example", "1us", *words)
    assert done.returncode == 0, done.stderr
    return done


def test_rows_that_are_lost_after_the_last_epoch_show_in_the_result(hemiola):
    far = ["--latency", "5ms", "train.epochs=2", "cluster.allow_row_reset=true"]
    simulate(hemiola, *far, "--out", "whole")
    whole = hemiola.summary("whole")
    for ms in range(int(1000 * whole["seconds"]), 10_000, 10):
        done = simulate(hemiola, *far, f"--kill=1:{ms}ms", f"--kill=2:{ms}ms", "--out", str(ms))
        summary = hemiola.summary(str(ms))
        if summary["epochs"][-1]["metrics"] == whole["epochs"][-1]["metrics"]:
            break
    assert summary["survived"]["rows_lost"] > 0
    assert "are from older copies, and may lack what lost nodes added" in done.stderr
    assert summary["final"]["metrics"]["rmse"] > whole["final"]["metrics"]["rmse"]


def test_a_failure_under_merge_is_not_said_to_cost_nothing(hemiola):
    done = simulate(hemiola, "sync.scheme=merge", "--kill=1:30ms")
    assert "updates that the lost nodes had not averaged are lost" in done.stdout
    assert hemiola.summary("runs/job/sim")["survived"]["replicas_lost"] == 1
