"""`--events` gives a script all that it needs to follow a run, without reading printed text."""

import os
import signal

import pytest

from conftest import EVENTS, STALL_1MS, kill_and_wait, nodes_of, wait_until


@pytest.mark.parametrize("command, nodes", [("train", 1), ("train", 2), ("sim", 2)])
def test_a_run_reports_its_start_its_epochs_and_its_result(hemiola, command, nodes):
    done, events = hemiola.run_with_events(command, hemiola.job, f"--nodes={nodes}", "--quiet",
                                           "--out=out")
    assert done.returncode == 0 and done.stdout == "", done.stderr
    milestones = [e for e in events if e["event"] in
                  ("run_started", "epoch_finished", "run_finished", "run_failed")]
    assert [e["event"] for e in milestones] == ["run_started", *["epoch_finished"] * 4,
                                                "run_finished"]
    started, *epochs, finished = milestones
    summary = hemiola.summary("out")
    assert (started["nodes"], started["resumed_from"]) == (nodes, "")
    assert epochs == [{"event": "epoch_finished", "epochs": 4, **e} for e in summary["epochs"]]
    assert finished["metrics"] == summary["final"]["metrics"]
    assert (finished["epochs"], finished["ended_early"]) == (4, False)


def test_the_saved_model_is_reported_once(hemiola):
    hemiola.train("--nodes=2", EVENTS)
    (saved,) = hemiola.events("model_saved")
    assert (hemiola.folder / saved["folder"] / "manifest.json").exists() and saved["bytes"] > 0


def test_a_run_that_cannot_start_reports_why(hemiola):
    done, _ = hemiola.run_with_events("train", hemiola.job, "train.no_such_setting=1")
    (failed,) = hemiola.events("run_failed")
    assert done.returncode == 1 and failed["code"] == "invalid_input"
    assert done.stderr == f"hemiola: {failed['text']}\n"


def test_an_events_file_that_cannot_be_opened_is_refused(hemiola):
    assert "nowhere/events" in hemiola.refused("train", hemiola.job, "--events=nowhere/events")


def test_a_lost_node_and_an_interruption_are_events(hemiola):
    run = hemiola.start("train", hemiola.job, "--nodes=3", "train.epochs=1000000", *STALL_1MS,
                        "--quiet", EVENTS)
    try:
        wait_until(lambda: hemiola.events("progress") and hemiola.events("epoch_finished"),
                   while_running=[run])
        os.kill(nodes_of(run.pid)[-1], signal.SIGKILL)
        # The launcher replaces the node, and the interruption must not fall into that change.
        wait_until(lambda: any(e["nodes_lost"] == 1 and e["nodes"] == 3
                               for e in hemiola.events("nodes_changed")), while_running=[run])
        run.send_signal(signal.SIGINT)
        assert run.wait(timeout=60) == 130
    finally:
        kill_and_wait(run)
    (finished,) = hemiola.events("run_finished")
    assert finished["ended_early"] and finished["nodes_lost"] == 1
