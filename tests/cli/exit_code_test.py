"""Exit code 0 means that the job finished and that its model is finite and complete."""

import os
import signal

import pytest

from conftest import EVENTS, STALL_1MS, kill_and_wait, nodes_of, wait_until

COUNT = ["data.kind=synthetic", "data.generator=numbers", "data.examples=40000", "model.kind=count",
         "train.evaluate_every=0", "sync.scheme=async", "sync.placement=static"]


def write_regression_with_one_extreme_value(hemiola):
    """The extreme example makes a weight NaN, but its own loss is still finite."""
    lines = [f"{i % 100} {1 + i % 9}:{i % 100 / 100}" for i in range(4000)]
    lines.insert(1234, "1000 10:1e37")
    return hemiola.write("data.svm", "\n".join(lines) + "\n")


@pytest.mark.parametrize("how", [
    ["--nodes=1"], ["--nodes=1", "train.save=false"], ["--nodes=1", "checkpoint.every=1 epoch"],
    ["--nodes=3"], ["--nodes=3", "sync.scheme=ssp(2)"], ["--nodes=3", "sync.scheme=allreduce"]],
    ids=" ".join)
def test_a_model_that_is_not_finite_is_neither_saved_nor_reported(hemiola, how):
    data = write_regression_with_one_extreme_value(hemiola)
    done = hemiola.run("train", data, "model.kind=linear", "model.loss=squared", "train.epochs=1",
                       "data.hold_out=0", "--out", "out", EVENTS, *how)
    assert done.returncode == 1, done.stdout + done.stderr
    assert hemiola.failure_codes() == {"diverged"}
    assert done.stderr.startswith("hemiola: node ")
    assert not list((hemiola.folder / "out").rglob("manifest.json"))
    assert not (hemiola.folder / "out" / "summary.json").exists()


def test_a_run_that_had_to_reset_rows_exits_with_0_only_if_that_is_allowed(hemiola):
    hemiola.write("count.toml", "")
    words = ["sim", "count.toml", *COUNT, "--nodes=4", "train.epochs=4", "--cost-per-example=10us",
             "--kill=1:200ms", "--kill=2:200ms"]
    refused = hemiola.run(*words, "--out", "refused", EVENTS)
    assert hemiola.failure_codes() == {"rows_lost"}
    assert refused.returncode == 75 and "cluster.allow_row_reset" in refused.stderr
    assert not (hemiola.folder / "refused" / "model").exists()
    allowed = hemiola.run(*words, "cluster.allow_row_reset=true", "--out", "allowed")
    assert allowed.returncode == 0, allowed.stderr
    survived = hemiola.summary("allowed")["survived"]
    assert survived["rows_lost"] == survived["rows_reset"] > 0


def test_an_interrupted_run_that_could_save_nothing_exits_with_the_retry_code(hemiola):
    hemiola.write("count.toml", "")
    run = hemiola.start("train", "count.toml", *COUNT, "--nodes=3", "train.epochs=5000", *STALL_1MS,
                        "--out=out")
    try:
        wait_until(lambda: hemiola.epochs_done("out") >= 1, while_running=[run])
        for node in nodes_of(run.pid)[1:]:
            os.kill(node, signal.SIGSTOP)
        run.send_signal(signal.SIGINT)
        stderr = run.communicate(timeout=60)[1]
        assert run.returncode == 75, stderr
    finally:
        kill_and_wait(run)


def test_an_interrupted_run_whose_nodes_are_all_killed_exits_with_the_retry_code(hemiola):
    run = hemiola.start("train", hemiola.job, EVENTS, "--nodes=2", "train.epochs=50000", *STALL_1MS)
    try:
        hemiola.wait_for_event(run, "epoch_finished")
        nodes = nodes_of(run.pid)
        for node in nodes:
            os.kill(node, signal.SIGSTOP)
        run.send_signal(signal.SIGTERM)
        hemiola.wait_for_event(run, "stop_requested")
        for node in nodes:
            os.kill(node, signal.SIGKILL)
        stderr = run.communicate(timeout=60)[1]
        assert run.returncode == 75, stderr
    finally:
        kill_and_wait(run)


def test_rows_that_fell_back_to_a_checkpoint_count_as_lost_also_after_a_resume(hemiola):
    hemiola.write("count.toml", "")
    words = ["train", "count.toml", *COUNT, "--nodes=4", "checkpoint.every=2 epochs", "--out=out",
             "cluster.allow_row_reset=true"]
    run = hemiola.start(*words, "train.epochs=5000", *STALL_1MS)
    try:
        wait_until(lambda: any(hemiola.folder.glob("out/checkpoints/*/manifest.json")),
                   while_running=[run])
        neighbours = nodes_of(run.pid)[1:3]
        for signal_ in (signal.SIGSTOP, signal.SIGKILL):
            for node in neighbours:
                os.kill(node, signal_)
        before = hemiola.epochs_done("out")
        wait_until(lambda: hemiola.epochs_done("out") >= before + 2, while_running=[run])
        run.send_signal(signal.SIGINT)
        stderr = run.communicate(timeout=60)[1]
        assert run.returncode == 130, stderr
    finally:
        kill_and_wait(run)
    survived = hemiola.summary("out")["survived"]
    assert survived["rows_lost"] == survived["rows_from_checkpoint"] > 0
    done = hemiola.run(*words, f"train.epochs={hemiola.epochs_done('out') + 2}", "--resume")
    assert done.returncode == 0, done.stderr
    assert hemiola.summary("out")["survived"]["rows_lost"] == survived["rows_lost"]
