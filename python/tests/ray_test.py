"""Tests on a real local Ray cluster: a head without CPUs, and four raylets with one each."""

import contextlib
import importlib
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import hemiola as hm
import hemiola.ray
import numpy_program
import pytest
import ray
from conftest import COMMAND, ROOT, ratings, wait_until
from hemiola._runtime import exit as _exit
from jobs import TIMEOUT_S, Job, events_in, write_script
from pages_test import run_page
from ray.cluster_utils import Cluster
from records import record_of

import psutil  # Ray bundles it


@pytest.fixture(scope="module")
def workers_folder(tmp_path_factory):
    return tmp_path_factory.mktemp("ray")


@pytest.fixture(scope="module", autouse=True)
def cluster(workers_folder):
    checks = {"health_check_period_ms": 500, "health_check_initial_delay_ms": 0,
              "health_check_timeout_ms": 5000, "health_check_failure_threshold": 1,
              "worker_niceness": 0}  # otherwise all other processes have a higher priority
    ray_cluster = Cluster()
    with contextlib.chdir(workers_folder):
        ray_cluster.add_node(num_cpus=0, include_dashboard=False, _system_config=checks)
        for _ in range(4):
            ray_cluster.add_node(num_cpus=1, wait=False)
    ray_cluster.wait_for_nodes(120)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("RAY_ADDRESS", ray_cluster.address)
        ray.init()
        yield ray_cluster
    ray.shutdown()
    ray_cluster.shutdown()


def agents_and_nodes_of(raylet):
    """Each agent precedes its node."""
    found = []
    with contextlib.suppress(psutil.Error):
        for process in psutil.Process(raylet.all_processes["raylet"][0].process.pid).children(True):
            if process.cmdline()[1:2] == ["join"]:
                found += [process, *process.children()]
    return found


@pytest.fixture(autouse=True)
def nothing_is_left_behind(cluster):
    yield
    wait_until(lambda: ray.available_resources().get("CPU") == ray.cluster_resources()["CPU"])
    wait_until(lambda: not any(map(agents_and_nodes_of, cluster.worker_nodes)))


@pytest.fixture
def on_own_disk(workers_folder):
    """Runs the command in this folder, by a path that the workers lack, and hides theirs."""
    def run(*words):
        script = ('mount -t tmpfs none "$0"; mkdir "$0/own"; mount --bind . "$0/own"; '
                  'cd "$0/own"; exec "$@"')
        done = subprocess.run(["unshare", "-rm", "sh", "-ec", script, workers_folder, *COMMAND,
                               *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=TIMEOUT_S)
        assert done.returncode == 0, done.stdout
        return done.stdout

    if subprocess.run(["unshare", "-rm", "true"]).returncode != 0:
        pytest.skip("mount namespaces are not available")
    return run


def solo_result():
    result = numpy_program.train(name="solo", quiet=True)
    _exit.end_open_run()
    return result


@pytest.fixture(autouse=True)
def every_machine_trains(monkeypatch):
    monkeypatch.setenv("HEMIOLA_SETTINGS", "cluster.admit=all")


def test_the_page_runs():
    run_page(ROOT / "docs/python/ray.md")


@pytest.mark.parametrize("option", ["--listen=7070", "--hosts=a,b"])
def test_ray_alone_chooses_the_machines(option):
    job = Job(numpy_program.__file__, nodes=2, options=["--on=ray", option])
    assert job.wait() == 1 and "leave out --listen, --hosts" in job.output


def test_a_built_in_model_trains_and_resumes_without_a_shared_disk(on_own_disk):
    ratings().to_csv("r.csv", index=False)
    on_own_disk("train", "r.csv", "train.epochs=2", "--on", "ray", "cluster.nodes=3")
    assert [hm.load("r").summary[key] for key in ("nodes", "workers")] == [3, 3]
    on_own_disk("train", "r.csv", "train.epochs=4", "--on=ray", "-n", "2", "--events=e", "--resume")
    assert [event["epoch"] for event in events_in("e", "epoch_finished")] == [3, 4]
    assert len(hm.load("r").vectors()[0]) == 400 + 300  # users and items


@pytest.mark.parametrize("shares", [False, True])
def test_the_output_and_the_files_of_a_script_arrive_without_a_shared_disk(on_own_disk, shares):
    script = write_script("""
        import hemiola as hm
        import numpy as np

        with hm.join() as run:
            run.state("model", {"weights": np.ones(3, np.float32)})
            print(f"hello from {run.id}")
            run.save("model.safetensors")
    """)
    command = ["--share", "python", script] if shares else ["python", os.path.abspath(script)]
    output = on_own_disk("run", "-n2", "--on=ray", *command)
    assert [output.count(f"hello from {node}") for node in (0, 1)] == [1, 1]
    assert Path("runs/train/1/files/model.safetensors").exists()


def test_a_function_runs_on_the_cluster_and_its_failure_is_raised():
    folder = os.path.dirname(numpy_program.__file__)

    def train(faults):
        sys.path.append(folder)
        return importlib.import_module("numpy_program").train(faults)

    events = []
    assert hemiola.ray.run(train, ["1:3:kill"], nodes=2, on_event=events.append) == solo_result()
    [report] = [Path(event["path"]) for event in events if event["event"] == "report_written"]
    assert report.samefile("runs/train/1/report.html")
    assert record_of("runs/train/1")["run"]["state"] == "finished"
    assert hm.load("train/1").summary["survived"]["nodes_lost"] == 1
    with pytest.raises(hm.Error, match="planted"):
        hemiola.ray.run(train, ["0:1:raise"], nodes=1)


def test_a_node_that_leaves_supplies_no_result():
    def train():
        run = hm.join()
        try:
            for epoch in run.epochs(4):
                if epoch == 1 and run.id == 1:
                    os.kill(os.getpid(), signal.SIGTERM)
                while epoch == 1 and run.sum(1) > 1:
                    pass
            run.finish()
        except hm.JobEnded:
            while not Path("runs/train/1/summary.json").exists():  # so that it runs the longest
                time.sleep(0.05)
            return "partial"
        return "complete"

    assert hemiola.ray.run(train, nodes=2) == "complete"


def test_a_job_fails_with_the_reason_if_no_worker_can_import_hemiola():
    Path("hemiola.py").write_text("raise ImportError('planted')")
    options = {"runtime_env": {"env_vars": {"PYTHONPATH": os.getcwd()}}}
    with pytest.raises(hm.Error, match="all Ray tasks have failed: ImportError: planted"):
        hemiola.ray.run(print, nodes=2, actor_options=options)


def test_the_nodes_end_with_a_killed_driver_and_the_run_resumes(cluster):
    options = ["--on=ray", "checkpoint.every=1 epoch"]
    job = Job(numpy_program.__file__, "0:10:wait", "1:10:wait", nodes=2, options=options)
    job.wait_until(Path("waiting").exists)
    job.wait_for("checkpoint_saved")
    processes = sum(map(agents_and_nodes_of, cluster.worker_nodes), [])
    assert len(processes) == 4
    job.process.kill()
    wait_until(lambda: not any(os.path.exists(f"/proc/{p.pid}/cwd") for p in processes))
    resumed = Job(numpy_program.__file__, nodes=2, options=[*options, "--resume"])
    assert resumed.wait() == 0 and resumed.events("run_started")[0]["resumed_from"]
    assert json.loads(Path("result-0.json").read_text()) == solo_result()


def test_tasks_and_raylets_fail_or_are_drained_and_nothing_is_lost(cluster):
    """It comes last, because it uses up two raylets."""
    def count(kind, **fields):
        return len(events_in("events.jsonl", kind, **fields))

    def wait_for_more(kind, before, **fields):
        wait_until(lambda: count(kind, **fields) > before, TIMEOUT_S)
        return time.monotonic()

    def check_survival(fault):
        # The launcher gives up on a node whose processes keep failing within two seconds.
        wait_for_more("checkpoint_saved", count("checkpoint_saved") + 2)
        raylet, (agent, node) = min(((raylet, found) for raylet in cluster.worker_nodes
                                     if (found := agents_and_nodes_of(raylet))),
                                    key=lambda pair: pair[1][1].create_time())
        before = {nodes: count("nodes_changed", nodes=nodes) for nodes in (1, 2)}
        begun = time.monotonic()
        fault(raylet, agent.parent())
        wait_until(lambda: not os.path.exists(f"/proc/{node.pid}/cwd"))
        ended = time.monotonic()
        on, back = (wait_for_more("nodes_changed", before[nodes], nodes=nodes) for nodes in (1, 2))
        print(f"the others went on after {on - ended:.2f} s; back after {back - begun:.1f} s")
        if os.environ.get("HEMIOLA_TIMED"):  # set by bench/time_limits.sh
            assert on - ended <= 1 and back - begun <= 30

    def drain(raylet, _):
        deadline_ms = int(time.time() + 600) * 1000
        ray._raylet.GcsClient(cluster.address).drain_node(raylet.node_id, 2, "test", deadline_ms)

    Path("count.toml").write_text("[cluster]\nnodes = 2\nworkers = 1\n")
    job = subprocess.Popen(
        [*COMMAND, "train", "count.toml", "--on", "ray", "model.kind=count", "cluster.admit=all",
         "data.generator=numbers", "data.examples=10000", "train.epochs=10000",
         "train.evaluate_every=0", "sync.scheme=async", "--stall-chance=1", "--stall=5ms",
         "checkpoint.every=1s", "--quiet", "--events=events.jsonl"])
    try:
        check_survival(lambda raylet, _: cluster.remove_node(raylet, allow_graceful=False))
        check_survival(lambda _, worker: worker.kill())
        check_survival(drain)
        job.send_signal(signal.SIGINT)
        assert job.wait(TIMEOUT_S) == 130
    finally:
        job.kill()
    run = hm.load("count")
    survived = run.summary["survived"]
    assert [survived[key] for key in ("nodes_lost", "nodes_left", "rows_lost")] == [2, 1, 0]
    assert set(run.history.samples) == {10_000}, "each block counts once"
    assert run.vectors()[1].min() >= len(run.history)
