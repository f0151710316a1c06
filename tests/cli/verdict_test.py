"""The record and the verdict of real runs. tests/runs/verdicts_test.cc covers all causes.

The workers sleep instead of computing, and the injected faults are severe, so that other load on
the machine does not change the verdict.
"""

import json
import os
import signal
import subprocess
import time

import pytest
from conftest import EVENTS, kill_and_wait, nodes_of, wait_until
from support import namespaces

SLEEPING = ["--stall-chance=1", "--stall=10ms", "train.batch_size=1000", "sync.scheme=bsp",
            "--nodes=3", EVENTS]


def record_of(hemiola, out="runs/job"):
    return json.loads((hemiola.run_folder(out) / "record.json").read_text())


def verdict(hemiola):
    [report] = hemiola.events("report_written")
    return report["cause"], report["node"]


def test_a_slow_node_is_named_and_a_killed_one_is_in_the_record(hemiola):
    done = hemiola.train(*SLEEPING, "--slow-node=2:6x", "--kill=1:300ms", "train.epochs=2",
                         "sync.placement=static")  # reads are not counted while rows rotate
    assert verdict(hemiola) == ("slow_node", 2)
    assert "\nreport:  runs/job/1/report.html\n" in done.stdout
    record = record_of(hemiola)
    incidents = [(incident["kind"], incident["node"]) for process in record["processes"]
                 for incident in process["incidents"]]
    assert ("failed", 1) in incidents
    leader = record["processes"][0]
    assert len(leader["metrics"]["rmse"]) == 2
    assert max(leader["memory_bytes"]) > 1e6 and sum(leader["cpu_seconds"]) > 0
    assert sum(leader["rows_local"]) > 0 and sum(leader["bytes_sent"]) > 0


def test_a_repeatedly_frozen_node_is_named_in_the_verdict(hemiola):
    run = hemiola.start("train", hemiola.job, *SLEEPING, "train.epochs=10000")
    try:
        hemiola.wait_for_event(run, "epoch_finished")
        node = nodes_of(run.pid)[1]
        record = hemiola.run_folder() / "record.json"
        wait_until(record.exists, while_running=[run])
        # Keep freezing the node for more than twice as long as the run has taken so far.
        for _ in range(3 + int(2 * record_of(hemiola)["processes"][0]["ended"])):
            os.kill(node, signal.SIGSTOP)
            time.sleep(1)
            os.kill(node, signal.SIGCONT)
            time.sleep(0.1)
        run.send_signal(signal.SIGINT)
        assert run.wait(60) == 130
    finally:
        kill_and_wait(run)
    assert verdict(hemiola) == ("stalls", 1)
    assert record_of(hemiola)["run"]["state"] == "stopped"


def test_a_low_bandwidth_link_gives_the_verdict_slow_link(hemiola):
    name = f"thin{os.getpid()}"
    with namespaces.three_machines(name):
        for space, device in ((f"{name}-2", "own"), (f"{name}-switch", "port2")):
            subprocess.run(["tc", "-n", space, "qdisc", "add", "dev", device, "root", "tbf", "rate",
                            "8mbit", "burst", "4kb", "latency", "1s"], check=True)
        hemiola.train(*SLEEPING, *namespaces.host_options(name, hemiola.folder), "model.dim=64",
                      "train.epochs=1")
    assert verdict(hemiola)[0] == "slow_link"
    slow_node = next(process for process in record_of(hemiola)["processes"] if process["node"] == 2)
    assert 8 * slow_node["transfer_bytes"] / slow_node["transfer_seconds"] < 16e6


@pytest.mark.parametrize("option", ["--slow-node=3:2x", "--kill=3:1s"])
def test_a_fault_option_for_a_nonexistent_node_is_refused(hemiola, option):
    assert "names node 3" in hemiola.refused("train", hemiola.job, "--nodes=3", option)
