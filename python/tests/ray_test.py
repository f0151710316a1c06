"""Tests on a real local Ray cluster: a head without CPUs, four raylets and a spare one."""

import contextlib
import importlib
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import hemiola as hm
import hemiola.ray
import numpy as np
import numpy_program
import pytest
import ray
from conftest import COMMAND, ROOT, command, ratings, wait_until
from hemiola._runtime import exit as _exit
from hemiola.ray import _files as _ray_files
from hemiola.ray._node import in_thread
from jobs import Job, events_in, write_script
from pages_test import run_page
from ray.cluster_utils import Cluster
from records import record_of

import psutil  # Ray bundles it


@pytest.fixture(scope="module", autouse=True)
def cluster():
    checks = {"health_check_period_ms": 500, "health_check_initial_delay_ms": 0,
              "health_check_timeout_ms": 5000, "health_check_failure_threshold": 1,
              "worker_niceness": 0}  # otherwise all other processes have a higher priority
    ray_cluster = Cluster()
    ray_cluster.add_node(num_cpus=0, include_dashboard=False, _system_config=checks)
    for _ in range(5):
        ray_cluster.add_node(num_cpus=1, wait=False)
    ray_cluster.wait_for_nodes(120)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("RAY_ADDRESS", ray_cluster.address)
        yield ray_cluster
    ray.shutdown()
    ray_cluster.shutdown()


def test_the_page_runs():
    run_page(ROOT / "docs/python/ray.md")


def test_data_and_model_are_transferred_when_no_disk_is_shared(monkeypatch):
    ray.init(ignore_reinit_error=True)
    sent = []
    monkeypatch.setattr(_ray_files, "file_version", lambda path: sent.append(path) or "unseen")
    remote, local = (hm.Recommender(nodes=nodes, workers=1, refit=False).fit(ratings())
                     for nodes in (4, 1))
    assert len(sent) == 4 and remote.run_.summary["nodes"] == 4
    assert remote.score(ratings(seed=1)) == pytest.approx(local.score(ratings(seed=1)), rel=0.01)
    wait_until(lambda: ray.available_resources().get("CPU") == 5)


def test_a_run_continues_from_its_checkpoint():
    ratings().to_csv("r.csv", index=False)
    command("train", "r.csv", "train.epochs=2")
    command("train", "r.csv", "train.epochs=4", "--resume", "--on=ray", "--nodes=2", "--events=e")
    assert hm.load("r").summary["resumed"]["epoch"] == 2
    assert [event["epoch"] for event in events_in("e", "epoch_finished")] == [3, 4]
    [started], [saved] = events_in("e", "run_started"), events_in("e", "model_saved")
    assert Path(started["folder"]).samefile("runs/r/latest")
    assert Path(started["resumed_from"]).parent.name == "checkpoints"
    assert Path(saved["folder"]).samefile("runs/r/latest/model")
    command("train", "r.csv", "train.epochs=5", "--resume")
    assert hm.load("r").summary["resumed"]["epoch"] == 4


def test_a_resumed_run_keeps_the_model_of_its_best_epoch_and_the_earlier_ratings():
    model = Path("runs/r/1/model")
    on_ray = ["--resume", "--on=ray", "--nodes=2"]
    noise = ratings(3000).assign(stars=np.random.default_rng(1).integers(1, 6, 3000))
    noise[:2000].to_csv("r.csv", index=False)
    command("train", "r.csv", "model.l2=0")
    summary, best = hm.load("r").summary, (model / "manifest.json").read_text()
    assert summary["final"]["epoch"] < len(hm.load("r").history), "it must have stopped early"
    command("train", "r.csv", "model.l2=0", *on_ray)
    assert (model / "manifest.json").read_text() == best

    noise[2000:].to_csv("r.csv", index=False)
    command("train", "r.csv", "model.l2=0", *on_ray)
    user = noise.who[0]
    recommended = command("predict", "r", "--user", user, "--top", "1000", "--json")
    names = {answer["name"] for answer in json.loads(recommended)["answers"]}
    rated = {f"item {item}" for item in noise.what[noise.who == user]}
    assert names and not names & rated


# Adds 1 to each row in each epoch. With `fails`, node 0 is killed once the driver has a checkpoint.
COUNTING_SCRIPT = """
    import os, signal, sys, time
    from pathlib import Path
    import hemiola as hm

    epochs, fails = int(sys.argv[1]), sys.argv[2:] == ["fails"]
    with hm.join() as run:
        table = run.table("counts", rows=64, dim=1)
        for epoch in run.epochs(epochs):
            if fails and epoch == 2 and (run.id, os.environ["HEMIOLA_RESTARTS"]) == (0, "0"):
                while not list(Path("runs/train/1/checkpoints").glob("ckpt-*")):
                    time.sleep(0.02)
                os.kill(os.getpid(), signal.SIGKILL)
            run.once(lambda: table.push(range(64), [[1]] * 64))
            run.checkpoint()
"""


def test_a_run_with_a_shared_folder_for_checkpoints_can_be_resumed():
    script, options = write_script(COUNTING_SCRIPT), ["--on=ray", "checkpoint.dir=shared"]
    assert Job(script, 2, nodes=2, options=options).wait() == 0
    resumed = Job(script, 3, nodes=2, options=[*options, "--resume"])
    assert resumed.wait() == 0
    assert [event["epoch"] for event in resumed.events("epoch_finished")] == [3]


def test_a_damaged_model_does_not_prevent_a_resume_and_the_old_checkpoint_is_dropped_later():
    assert Job(write_script(COUNTING_SCRIPT), 1, nodes=2).wait() == 0
    Path("runs/train/1/model/manifest.json").write_text("{")
    script = write_script("""
        import os, time
        from pathlib import Path
        import hemiola as hm

        actor_folder = Path(os.readlink(f"/proc/{os.getppid()}/cwd"))
        resumed = actor_folder / "earlier/checkpoints/resume"
        assert resumed.is_symlink()
        with hm.join() as run:
            run.table("counts", rows=64, dim=1)
            for epoch in run.epochs(3):
                run.checkpoint()
                while epoch == 2 and resumed.is_symlink():
                    time.sleep(0.02)
    """)
    resumed = Job(script, nodes=2, options=["--on=ray", "--resume"])
    assert resumed.wait() == 0, resumed.output


def test_a_job_restarts_if_rows_are_lost_together_with_the_node_that_has_the_checkpoints():
    job = Job(write_script(COUNTING_SCRIPT), 4, "fails", nodes=2,
              options=["--on=ray", "sync.copies=1"])
    assert job.wait() == 0, job.output
    assert hm.load("train").vectors("counts")[1].ravel().tolist() == [4] * 64


def test_the_record_of_a_replaced_leader_is_ignored():
    with hm.join(folder="node", quiet=True) as run:
        run.barrier()
    record, copy = record_of("node"), _ray_files.RecordCopy(".")

    def generation_after(actor, generation, living_actors):
        record["run"]["generation"] = generation
        copy.take(json.dumps(record).encode(), actor, living_actors)
        return record_of(".")["run"]["generation"]

    Path("report.html").write_text("a user's own file")
    assert generation_after("new leader", 5, ["old leader", "new leader"]) == 5
    assert generation_after("old leader", 4, ["old leader", "new leader"]) == 5
    assert generation_after("after a restart", 1, ["after a restart"]) == 1
    assert Path("report.html").read_text() == "a user's own file"


def solo_result():
    result = numpy_program.train(name="solo", quiet=True)
    _exit.end_open_run()
    return result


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


def test_a_function_has_its_own_settings_and_a_node_that_leaves_returns_no_result():
    here = Path.cwd()

    def train():
        run = hm.join(settings={"checkpoint.keep": 9, "checkpoint.every": "1 epoch"})
        try:
            for epoch in run.epochs(4):
                if epoch == 1 and run.id == 1:
                    os.kill(os.getpid(), signal.SIGTERM)
                while epoch == 1 and run.sum(1) > 1:
                    pass
            run.finish()
        except hm.JobEnded:
            while not (here / "runs/train/1/summary.json").exists():  # so that it returns last
                time.sleep(0.05)
            return "partial"
        helper = subprocess.Popen(["sleep", "600"], start_new_session=True)
        (here / "helper").write_text(str(helper.pid))
        return "complete"

    result = hemiola.ray.run(train, nodes=2)
    os.kill(int(Path("helper").read_text()), signal.SIGKILL)  # the job has not waited for it
    assert result == "complete"
    assert len(list(Path("runs/train/1/checkpoints").glob("ckpt-*"))) > 2


def test_a_job_fails_if_its_results_are_lost_before_they_are_fetched(monkeypatch):
    monkeypatch.setattr(_ray_files.Collector, "changed_files", lambda self, actors: {})
    with pytest.raises(hm.Error, match="before its part of the job's results was fetched"):
        hemiola.ray.run(lambda: hm.join().finish(), nodes=1)


def test_results_are_fetched_from_the_other_actors_while_one_is_frozen(monkeypatch):
    @ray.remote(num_cpus=0)
    class Actor:
        def __init__(self, is_frozen):
            self.is_frozen = is_frozen

        def changed_files(self, patterns, known):
            if self.is_frozen:
                time.sleep(600)
            return {"summary.json": ((1, 1), b"{}")}

    ray.init(ignore_reinit_error=True)
    monkeypatch.setattr(_ray_files, "ANSWER_TIMEOUT_S", 0.5)
    collector = _ray_files.Collector(SimpleNamespace(out=".", setting=lambda key: ""))
    actors = [Actor.remote(True), Actor.remote(False)]
    wait_until(lambda: collector.collect(actors) or collector.has_summary)
    assert Path("summary.json").read_text() == "{}"
    for actor in actors:
        ray.kill(actor)


def test_a_script_loses_the_raylet_of_node_0_and_gets_the_weights_of_a_solo_run(cluster):
    solo = solo_result()
    job = Job(numpy_program.__file__, "0:10:wait", nodes=3, options=["--on", "ray"])
    node = psutil.Process(int(job.wait_until(lambda: Path("waiting").exists()
                                             and Path("waiting").read_text())))
    folder = Path("runs/numpy_program/1")
    job.wait_until((folder / "record.json").exists)
    assert record_of(folder)["run"]["state"] == "running"
    ancestors = {parent.pid for parent in node.parents()}
    [raylet] = [raylet for raylet in cluster.worker_nodes
                if raylet.all_processes["raylet"][0].process.pid in ancestors]
    cluster.remove_node(raylet, allow_graceful=False)
    assert job.wait() == 0 and job.events("nodes_changed", nodes_lost=1)
    assert [json.loads(Path(f"result-{n}.json").read_text()) for n in (1, 2)] == [solo, solo]
    assert hm.load("numpy_program/1").summary["survived"]["nodes_lost"] == 1
    assert record_of(folder)["run"]["state"] == "finished" and (folder / "report.html").exists()
    cluster.add_node(num_cpus=1)
    assert Job(numpy_program.__file__, nodes=2,
               options=["--on=ray", "--resume", "runs/numpy_program/1"]).wait() == 0
    assert json.loads(Path("result-0.json").read_text()) == solo


@pytest.mark.parametrize("lost_node", [0, 1])
def test_a_resumed_job_survives_the_loss_of_a_node_before_it_has_begun(lost_node):
    script = write_script("""
        import os, signal, sys, time
        from pathlib import Path
        import hemiola as hm

        epochs, lost_node = sys.argv[1:]
        Path(f"started-{epochs}-{os.environ['RANK']}").touch()
        if (os.environ["RANK"], os.environ["HEMIOLA_RESTARTS"]) == (lost_node, "0"):
            while len(list(Path().glob(f"started-{epochs}-*"))) < 2:
                time.sleep(0.02)
            os.kill(os.getpid(), signal.SIGKILL)
        with hm.join() as run:
            table = run.table("counts", rows=64, dim=1)
            for epoch in run.epochs(int(epochs)):
                if run.id == 0:
                    table.push(range(64), [[1]] * 64)
    """)
    assert Job(script, 2, "none", nodes=2).wait() == 0
    assert Job(script, 3, lost_node, nodes=2, options=["--on=ray", "--resume"]).wait() == 0
    assert hm.load("train").vectors("counts")[1].ravel().tolist() == [3] * 64


def raylets_of_stores():
    return [actor["Address"]["NodeID"] for actor in ray._private.state.actors().values()
            if (actor["ActorClassName"], actor["State"]) == ("HemiolaMembershipStore", "ALIVE")]


class CountingJob:
    """A job that trains the model `count`, whose correct result is known."""

    def __init__(self, cluster):
        Path("count.toml").touch()
        self.cluster = cluster
        self.process = subprocess.Popen(
            [*COMMAND, "train", "count.toml", "--on", "ray", "--nodes=4", "model.kind=count",
             "data.generator=numbers", "data.examples=10000", "train.epochs=10000",
             "train.evaluate_every=0", "sync.scheme=async", "--stall-chance=1", "--stall=5ms",
             "checkpoint.every=1s", "--quiet", "--events=events.jsonl"])

    def events(self, kind, **fields):
        return events_in("events.jsonl", kind, **fields)

    def wait_for_more(self, kind, count, **fields):
        """Waits until there are more than `count` such events, and returns the time."""
        wait_until(lambda: len(self.events(kind, **fields)) > count)
        return time.monotonic()

    def node(self, role):
        """Returns the process and the raylet of a node with this role.

        The leader is recognised by its metrics file, which no other node writes.
        """
        stores = raylets_of_stores()
        for raylet in self.cluster.worker_nodes:
            raylet_process = psutil.Process(raylet.all_processes["raylet"][0].process.pid)
            for process in raylet_process.children(recursive=True):
                with contextlib.suppress(psutil.Error):
                    leads = Path(process.cwd(), "run/metrics.jsonl").exists()
                    has_role = {"plain": not leads, "leader": leads,
                                "store": raylet.node_id in stores}
                    if process.name() == "hemiola" and has_role[role]:
                        return process, raylet
        raise AssertionError("no such node")

    def checkpoint(self):
        return max(Path("runs/count/1/checkpoints").glob("ckpt-*"), default=None)

    def check_survival(self, role, kill):
        process, raylet = self.node(role)
        before = {n: len(self.events("nodes_changed", nodes=n)) for n in (3, 4)}
        begun, folder = time.monotonic(), Path(process.cwd())
        kill(process.parent(), raylet)
        wait_until(lambda: not Path(f"/proc/{process.pid}/cwd").exists())
        ended = time.monotonic()
        # These are the times at which the job continues on three nodes, and is back at four.
        on, back = (self.wait_for_more("nodes_changed", before[n], nodes=n) for n in (3, 4))
        print(f"the others went on after {on - ended:.2f} s; back after {back - begun:.1f} s")
        if os.environ.get("HEMIOLA_TIMED"):  # set by bench/time_limits.sh
            assert on - ended <= (5 if role == "store" else 1) and back - begun <= 30
        # The launcher gives up on a node whose processes keep failing within two seconds. Three
        # more checkpoints, which are a second apart, show that the new process has run for longer.
        self.wait_for_more("checkpoint_saved", len(self.events("checkpoint_saved")) + 2)
        last = self.checkpoint()
        wait_until(lambda: not folder.exists() and self.checkpoint() != last, 20)


def test_actors_and_raylets_fail_or_are_preempted_and_nothing_is_lost(cluster):
    ray.init(ignore_reinit_error=True)
    job = CountingJob(cluster)
    try:
        job.wait_for_more("epoch_finished", 0)
        job.check_survival("store",
                           lambda _, raylet: in_thread(cluster.remove_node, raylet, False))
        wait_until(lambda: len(raylets_of_stores()) == 2, 20)
        cluster.add_node(num_cpus=1)
        job.check_survival("plain", lambda actor, _: actor.kill())
        job.check_survival("leader", lambda actor, _: actor.kill())
        job.check_survival("plain", lambda _, raylet: ray._raylet.GcsClient(
            cluster.address).drain_node(raylet.node_id, 2, "preempted",
                                        int(time.time() + 600) * 1000))
        os.kill(job.process.pid, signal.SIGINT)
        assert job.process.wait(60) == 130
    finally:
        job.process.kill()
    run = hm.load("count")
    survived = run.summary["survived"]
    assert [survived[n] for n in ("nodes_lost", "nodes_left", "rows_lost")] == [3, 1, 0]
    assert set(run.history.samples) == {10_000}, "each block counts once"
    assert run.vectors()[1].min() >= len(run.history)
