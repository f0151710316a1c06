"""The command line as a user sees it: the kinds of runs, their output, and how they end."""

import json
import os
import pathlib
import pty
import re
import signal
import subprocess

import pytest

from conftest import (EVENTS, TOKEN, alive, descendants, free_port, kill_and_wait, nodes_of,
                      time_limit, wait_until)

SCHEMES = ["bsp", "bsp strict", "ssp(3)", "essp(3)", "async"]
AVERAGING_SCHEMES = ["allreduce", "local(4)", "outer(4)", "diloco(4)", "groups(2, 2)",
                     "gossip", "consensus", "backup_workers"]
LONG = ["train.epochs=1000000", "data.examples=200000", "--quiet"]


def has_finished_an_epoch(hemiola):
    return hemiola.epochs_done() > 0


def test_a_run_shows_its_settings_its_epochs_its_quality_and_where_the_summary_is(hemiola):
    done = hemiola.train()
    lines = done.stdout.splitlines()
    assert lines[0].startswith("hemiola ")
    assert lines[1] == "[data]    examples = 60000  users = 400  items = 300"
    epochs = [line for line in lines if line.startswith("epoch ")]
    assert len(epochs) == 4 and "rmse" in epochs[-1]
    assert lines[-6].startswith("result:  mf, scheme: shared") and "rmse" in lines[-6]
    assert lines[-4] == "summary: runs/job/1/summary.json"
    assert lines[-3].startswith("model:   runs/job/1/model  ")
    assert lines[-2].startswith("verdict: ")
    assert lines[-1] == "report:  runs/job/1/report.html"
    assert done.stderr == ""
    assert "\x1b" not in done.stdout


@pytest.mark.parametrize("scheme", AVERAGING_SCHEMES)
def test_replicas_learn_and_agree_under_every_averaging_scheme(hemiola, scheme):
    done = hemiola.train("sync.scheme=" + scheme, "--nodes", "2", "--workers", "2")
    summary = hemiola.summary()
    epochs = summary["epochs"]
    assert epochs[-1]["loss"] < epochs[0]["loss"]
    assert 0 <= epochs[-1]["spread"] < 5
    assert sum(summary["rounds"].values()) > 0 and "rounds:" in done.stdout
    if scheme == "allreduce":
        assert epochs[-1]["spread"] == 0


def test_the_summary_has_every_key_and_the_history_a_line_per_epoch(hemiola):
    hemiola.train("--out", "here", "job.name=mine", "--workers", "2")
    summary = hemiola.summary("here")
    for key in ["job", "model", "sync", "simulated", "seed", "nodes", "workers", "samples",
                "seconds", "cpu_seconds", "time", "rows", "bytes_sent", "messages", "staleness",
                "membership_changes", "epochs", "final"]:
        assert key in summary
    assert set(summary["time"]) >= {"compute", "wait_rows", "wait_clock", "average", "idle"}
    assert (summary["job"], summary["model"], summary["simulated"]) == ("mine", "mf", False)
    assert (summary["nodes"], summary["workers"]) == (1, 2)
    assert summary["samples"] == 4 * 54_000
    history = (hemiola.folder / "here" / "metrics.jsonl").read_text().splitlines()
    assert [json.loads(line) for line in history] == summary["epochs"]
    assert summary["final"]["loss"] == summary["epochs"][-1]["loss"]
    assert sorted(p.name for p in (hemiola.folder / "here").iterdir()) == [
        "checkpoints", "lock", "metrics.jsonl", "model", "record.json", "report.html",
        "summary.json"]


@pytest.mark.parametrize("nodes", ["1", "2"])
def test_with_json_the_standard_output_holds_only_the_summary(hemiola, nodes):
    done = hemiola.train("--json", "--nodes", nodes)
    assert json.loads(done.stdout) == hemiola.summary()
    assert "epoch 4/4" in done.stderr


@pytest.mark.parametrize("nodes", ["1", "2"])
def test_a_summary_that_cannot_be_printed_is_reported_with_its_file(hemiola, nodes):
    with open("/dev/full", "w") as full:
        run = hemiola.start("train", hemiola.job, "--json", "--nodes", nodes, stdout=full)
    _, errors = run.communicate(timeout=120)
    assert run.returncode == 0
    assert re.search(r"cannot print the summary: .* runs/job/1/summary.json", errors)


def test_events_that_cannot_be_written_are_reported_but_not_each_time(hemiola):
    warnings = hemiola.train("--events=/dev/full", "train.epochs=10").stderr.count("/dev/full")
    assert 0 < warnings < 10


@pytest.mark.parametrize("nodes", ["1", "2"])
def test_a_quiet_run_prints_nothing(hemiola, nodes):
    done = hemiola.train("--quiet", "--nodes", nodes)
    assert done.stdout == "" and done.stderr == ""


@pytest.mark.parametrize("env,bold", [({}, True), ({"NO_COLOR": "1"}, False)])
def test_a_terminal_gets_a_progress_line_and_colour_unless_no_color_is_set(hemiola, env, bold):
    ours, theirs = pty.openpty()
    process = subprocess.Popen(
        [hemiola.program, "train", hemiola.job, "data.examples=400000", "train.epochs=60"],
        cwd=hemiola.folder, stdout=theirs, stderr=theirs, env=hemiola.environment(env))
    os.close(theirs)
    shown = b""
    while True:
        try:
            part = os.read(ours, 65536)
        except OSError:
            break
        if not part:
            break
        shown += part
    os.close(ours)
    assert process.wait() == 0
    live = re.findall(r"\repoch \d+/60 [^\n\r]*samples/s[^\n\r]*1 node  staleness", shown.decode())
    assert live
    assert (b"\x1b[1m" in shown) == bold


@pytest.mark.parametrize("scheme", SCHEMES)
@pytest.mark.parametrize("model", ["mf", "linear"])
def test_four_nodes_reach_the_quality_of_one_under_every_scheme(hemiola, scheme, model):
    job, metric = [], "rmse"
    if model == "linear":
        job = ["model.kind=linear", "data.generator=clicks", "data.features=2000"]
        metric = "log_loss"
    hemiola.train(*job, "--out", "one", "train.epochs=8")
    hemiola.train(*job, "--out", "four", "train.epochs=8", "--nodes", "4", f"sync.scheme={scheme}")
    one = hemiola.summary("one")["final"]["metrics"][metric]
    four = hemiola.summary("four")
    assert four["final"]["metrics"][metric] < 1.02 * one
    rotates = model == "mf" and scheme != "bsp strict"
    assert four["sync"] == scheme + " placement=rotate" * rotates
    assert four["nodes"] == 4 and four["bytes_sent"] > 0
    assert four["samples"] == hemiola.summary("one")["samples"]


def test_strict_runs_are_bitwise_reproducible(hemiola):
    losses = []
    for out in ["once", "again"]:
        hemiola.train("--out", out, "--nodes", "3", "sync.scheme=bsp strict")
        losses.append([(e["loss"], e["metrics"]) for e in hemiola.summary(out)["epochs"]])
    assert losses[0] == losses[1]


def test_nodes_can_talk_over_tcp(hemiola):
    hemiola.train("--nodes", "2", "cluster.transport=tcp")
    assert hemiola.summary()["bytes_sent"] > 0


SCHEDULERS = {
    "torchrun": lambda r, n, port: {
        "RANK": r, "WORLD_SIZE": n, "LOCAL_RANK": r, "MASTER_ADDR": "127.0.0.1",
        "MASTER_PORT": port},
    "open mpi": lambda r, n, port: {
        "OMPI_COMM_WORLD_RANK": r, "OMPI_COMM_WORLD_SIZE": n, "OMPI_COMM_WORLD_LOCAL_RANK": r,
        "OMPI_COMM_WORLD_LOCAL_SIZE": n, "PMIX_NAMESPACE": "prte-" + port},
    "slurm": lambda r, n, port: {
        "SLURM_PROCID": r, "SLURM_NTASKS": n, "SLURM_LOCALID": r, "SLURM_JOB_ID": port,
        "SLURM_STEP_ID": "0", "SLURM_STEP_NODELIST": "localhost"},
}


@pytest.mark.parametrize("scheduler", SCHEDULERS)
def test_tasks_that_a_scheduler_has_started_find_each_other(hemiola, scheduler):
    port = str(free_port())
    tasks = []
    for rank in range(3):
        env = {**SCHEDULERS[scheduler](str(rank), "3", port), "HEMIOLA_TOKEN": TOKEN}
        tasks.append(hemiola.start("train", hemiola.job, f"--events=events{rank}", env=env))
    try:
        outputs = [task.communicate(timeout=60) for task in tasks]
    finally:
        for task in tasks:
            task.kill()
    assert [task.returncode for task in tasks] == [0, 0, 0], outputs
    assert hemiola.summary()["nodes"] == 3
    assert [e["epoch"] for e in hemiola.events("epoch_finished", "events0")] == [1, 2, 3, 4]
    assert outputs[1] == outputs[2] == ("", "")


def test_the_simulator_gives_the_same_run_for_the_same_seed(hemiola):
    words = ["sim", hemiola.job, "--nodes", "8", "--workers", "2", "--cost-per-example", "100ns",
             "--stall-chance", "0.1", "--slow-node", "3:6x", "--json"]
    once, again, other = (
        json.loads(hemiola.run(*words, "--seed", seed).stdout) for seed in ["5", "5", "6"])
    for run in (once, again, other):
        del run["load_seconds"]
    assert once == again != other
    assert once["simulated"] and once["workers"] == 16
    assert once["seconds"] > 0 and once["time"]["idle"] > 0


def test_a_setting_may_follow_the_slow_node_option(hemiola):
    done = hemiola.run("sim", hemiola.job, "--nodes", "2", "--slow-node", "1:4x", "train.epochs=1",
                       "--cost-per-example", "100ns", "--json")
    assert done.returncode == 0, done.stderr
    assert len(json.loads(done.stdout)["epochs"]) == 1


def test_all_settings_are_listed_with_their_effect(hemiola):
    short = hemiola.run("options").stdout
    assert len({line.split()[0] for line in short.splitlines() if line.startswith("  ")}) == 15
    assert "--all" in short and "regroup_every" not in short
    listing = hemiola.run("options", "--all").stdout
    assert "regroup_every" in listing
    for section in ["job", "data", "model", "train", "sync", "cluster"]:
        assert f"[{section}]" in listing
    assert re.search(r"epochs +0 +passes over the training data", listing)


def assert_ended_early(hemiola):
    summary = hemiola.summary()
    history = (hemiola.run_folder() / "metrics.jsonl").read_text().splitlines()
    assert summary["ended_early"]
    assert [json.loads(line) for line in history] == summary["epochs"]
    assert summary["final"]["loss"] == summary["epochs"][-1]["loss"]
    assert summary["samples"] == sum(e["samples"] for e in summary["epochs"])


def socket_folder_of(pid):
    """The folder of the Unix sockets on which the process listens."""
    own = {os.readlink(f"/proc/{pid}/fd/{fd}") for fd in os.listdir(f"/proc/{pid}/fd")}
    for line in pathlib.Path("/proc/net/unix").read_text().splitlines()[1:]:
        words = line.split()
        if len(words) == 8 and f"socket:[{words[6]}]" in own:
            return os.path.dirname(words[7])
    return None


SHUTDOWN_SETTINGS = [
    ["sync.scheme=bsp"], ["sync.scheme=bsp", "sync.strict=true"], ["sync.scheme=ssp(2)"],
    ["sync.scheme=async", "sync.placement=intent"], ["sync.scheme=allreduce"],
    ["sync.scheme=gossip"], ["cluster.on_loss=end"], ["train.save=false"]]


@pytest.mark.parametrize("nodes", ["1", "2"])
def test_under_nohup_a_hangup_does_not_stop_the_run(hemiola, nodes):
    run = hemiola.start("train", hemiola.job, "--nodes", nodes, *LONG, "--quiet",
                        preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_IGN))
    try:
        wait_until(lambda: has_finished_an_epoch(hemiola))
        for pid in [run.pid, *descendants(run.pid)]:
            os.kill(pid, signal.SIGHUP)
        epochs = hemiola.epochs_done()
        # Epochs are so short that several of them may pass before a run reacts to a signal.
        wait_until(lambda: hemiola.epochs_done() >= epochs + 100, while_running=[run])
    finally:
        kill_and_wait(run)


@pytest.mark.parametrize("settings", SHUTDOWN_SETTINGS, ids=" ".join)
def test_the_first_interrupt_shuts_a_run_down_gracefully(hemiola, settings):
    run = hemiola.start("train", hemiola.job, "--nodes", "4", *LONG, *settings)
    try:
        wait_until(lambda: has_finished_an_epoch(hemiola))
        nodes = nodes_of(run.pid)
        assert len(nodes) == 4
        folder = socket_folder_of(nodes[0])
        run.send_signal(signal.SIGINT)
        assert run.wait(timeout=10) == 130
        assert not any(alive(pid) for pid in nodes)
        stderr = run.stderr.read()
        assert stderr.count("hemiola: shutting down gracefully") == 1, stderr
        assert stderr.count("hemiola: interrupted; all nodes have ended") == 1, stderr
        assert_ended_early(hemiola)
        model = hemiola.run_folder() / "model"
        assert model.exists() == ("train.save=false" not in settings)
        assert folder and not os.path.exists(folder)
    finally:
        kill_and_wait(run)


def test_the_first_interrupt_shuts_a_single_process_down_gracefully(hemiola):
    run = hemiola.start("train", hemiola.job, *LONG[:-1], EVENTS, stderr=subprocess.DEVNULL)
    try:
        wait_until(lambda: has_finished_an_epoch(hemiola))
        run.send_signal(signal.SIGINT)
        assert run.wait(timeout=10) == 130
        assert_ended_early(hemiola)
        assert [event["ended_early"] for event in hemiola.events("run_finished")] == [True]
    finally:
        kill_and_wait(run)


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_signal_that_is_delivered_twice_counts_once(hemiola, nodes):
    """This happens under `timeout`, which signals both the process and its process group."""
    run = hemiola.start("train", hemiola.job, "--nodes", str(nodes), *LONG[:-1], EVENTS,
                        start_new_session=True)
    try:
        wait_until(lambda: has_finished_an_epoch(hemiola))
        run.send_signal(signal.SIGTERM)
        os.killpg(run.pid, signal.SIGTERM)
        stderr = run.communicate(timeout=20)[1]
        assert run.returncode == 130 and len(hemiola.events("stop_requested")) == 1, stderr
        assert_ended_early(hemiola)
        assert (hemiola.run_folder() / "model/manifest.json").exists()
    finally:
        kill_and_wait(run)


@pytest.mark.timed
def test_an_interrupt_before_training_starts_ends_the_job_immediately(hemiola):
    run = hemiola.start("train", hemiola.job, "--nodes", "3", "data.examples=20000000")
    try:
        wait_until(lambda: len(nodes_of(run.pid)) == 3)
        run.send_signal(signal.SIGTERM)
        assert run.wait(timeout=time_limit(5)) == 130
        assert run.stderr.read().count("hemiola: interrupted") == 1
    finally:
        kill_and_wait(run)


@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.timed
def test_a_second_interrupt_ends_a_run_immediately(hemiola, nodes):
    # Each block takes minutes, so the graceful shutdown cannot finish during the test.
    run = hemiola.start("train", hemiola.job, "--nodes", str(nodes), "train.epochs=1", EVENTS,
                        "train.batch_size=1", "--stall-chance=1", "--stall=500ms",
                        stdin=subprocess.DEVNULL)
    try:
        hemiola.wait_for_event(run, "progress")
        run.send_signal(signal.SIGINT)
        hemiola.wait_for_event(run, "stop_requested")
        with pytest.raises(subprocess.TimeoutExpired):
            run.wait(timeout=1.5)
        run.send_signal(signal.SIGINT)
        assert run.wait(timeout=time_limit(2)) == 130
        assert "hemiola: interrupted" in run.stderr.read()
        assert not (hemiola.run_folder() / "summary.json").exists()
    finally:
        kill_and_wait(run)


@pytest.mark.timed
def test_a_killed_node_is_reported_immediately_with_the_status_of_every_node(hemiola):
    run = hemiola.start("train", hemiola.job, "--nodes", "4", "cluster.on_loss=end", *LONG)
    try:
        wait_until(lambda: has_finished_an_epoch(hemiola))
        nodes = nodes_of(run.pid)
        os.kill(nodes[2], signal.SIGKILL)
        assert run.wait(timeout=time_limit(2)) == 75
        stderr = run.stderr.read()
        lines = stderr.splitlines()
        assert re.fullmatch(r"hemiola: node \d \(process %d\) was ended by signal 9 \(Killed\)"
                            % nodes[2], lines[0]), stderr
        assert lines[1].split() == "node process host after restarts how it ended".split()
        endings = {int(line.split()[1]): line.split(maxsplit=6)[6] for line in lines[2:]}
        assert endings.pop(nodes[2]) == "signal 9 (Killed)", stderr
        # The other nodes exit when they learn of the failure, unless the launcher ends them first.
        assert set(endings) == set(nodes) - {nodes[2]}, stderr
        assert set(endings.values()) <= {"ended by the launcher", "status 75"}, stderr
        assert not any(alive(pid) for pid in nodes)
    finally:
        kill_and_wait(run)


@pytest.mark.timed
def test_a_node_that_is_killed_during_startup_also_ends_the_job(hemiola):
    run = hemiola.start("train", hemiola.job, "--nodes", "4", "cluster.on_loss=end", *LONG, EVENTS)
    try:
        wait_until(lambda: len(nodes_of(run.pid)) == 4)
        nodes = nodes_of(run.pid)
        os.kill(nodes[3], signal.SIGKILL)
        assert run.wait(timeout=time_limit(2)) == 75
        assert hemiola.failure_codes() == {"unavailable"}
        assert not any(alive(pid) for pid in nodes)
    finally:
        kill_and_wait(run)


@pytest.mark.timed
def test_the_agent_and_its_nodes_do_not_outlive_a_launcher_that_is_killed(hemiola):
    run = hemiola.start("train", hemiola.job, "--nodes", "3", *LONG)
    try:
        wait_until(lambda: has_finished_an_epoch(hemiola))
        started = descendants(run.pid)
        assert len(started) == 4
        run.kill()
        wait_until(lambda: not any(map(alive, started)), seconds=time_limit(2))
    finally:
        kill_and_wait(run)


def test_a_frozen_node_is_named_in_the_log_and_the_job_continues_when_it_resumes(hemiola):
    run = hemiola.start("train", hemiola.job, "--nodes", "3", "train.epochs=300", "--quiet",
                        "sync.scheme=bsp", "cluster.on_loss=end", EVENTS, stdin=subprocess.DEVNULL)
    frozen = None
    try:
        wait_until(lambda: has_finished_an_epoch(hemiola))
        frozen = nodes_of(run.pid)[1]
        os.kill(frozen, signal.SIGSTOP)
        hemiola.wait_for_event(run, "log")
        assert "node 1" in hemiola.events("log")[0]["text"]
        os.kill(frozen, signal.SIGCONT)
        assert run.wait(timeout=60) == 0
        assert len(hemiola.summary()["epochs"]) == 300
    finally:
        if frozen:
            os.kill(frozen, signal.SIGCONT) if alive(frozen) else None
        kill_and_wait(run)


def test_an_interrupt_ends_a_job_with_a_frozen_node_too(hemiola):
    run = hemiola.start("train", hemiola.job, "--nodes", "3", *LONG)
    try:
        wait_until(lambda: has_finished_an_epoch(hemiola))
        nodes = nodes_of(run.pid)
        os.kill(nodes[1], signal.SIGSTOP)
        run.send_signal(signal.SIGINT)
        assert run.wait(timeout=10) == 130
        assert not any(alive(pid) for pid in nodes)
    finally:
        kill_and_wait(run)


def test_a_simulated_node_can_be_killed_and_restarted(hemiola):
    sim = ["sim", hemiola.job, "--nodes=3", "--workers=1", "--cost-per-example=50us"]
    done = hemiola.run(*sim, "--kill=1:1s", "--restart=1:2s", "--json")
    survived = json.loads(done.stdout)["survived"]
    assert (survived["nodes_lost"], survived["nodes_joined"]) == (1, 1)
    assert "the nodes are 0 to 2" in hemiola.refused(*sim, "--kill=3:1s")
    assert "already running at that time" in hemiola.refused(*sim, "--kill=1:2s", "--restart=1:1s")
    assert "such as 3:2s" in hemiola.run(*sim, "--kill=1").stderr
    assert hemiola.run(*sim, *(f"--kill={node}:1s" for node in range(3))).returncode == 75


SIM = ["sim", "--nodes=3", "--workers=1", "--cost-per-example=50us"]


@pytest.mark.parametrize("words, flag", [
    ([*SIM, "--kill=1:0ms"], "--kill"),
    ([*SIM, "--kill=1:1000s"], "--kill"),
    ([*SIM, "--kill=1:1s", "--restart=1:1000s"], "--restart"),
    ([*SIM, "--throw=1:1000000"], "--throw"),
    (["train", "--throw=0:1000000"], "--throw"),
    ([*SIM, "--kill=1:1s", "--restart=1:2s", "--throw=2:3"], None)])
def test_a_requested_fault_that_never_takes_effect_causes_a_warning(hemiola, words, flag):
    done = hemiola.run(words[0], hemiola.job, *words[1:], "--quiet")
    assert done.returncode == 0, done.stderr
    warned = re.findall(r"^hemiola: (--\w+)", done.stderr, re.M)
    assert warned == ([flag] if flag else []), done.stderr


@pytest.mark.parametrize("words, flag", [
    ([*SIM, "--kill=1:1s", "--kill=1:2s"], "--kill"),
    ([*SIM, "--kill=1:1s", "--restart=1:2s", "--restart=1:3s"], "--restart"),
    ([*SIM, "--slow-node=1:2x", "--slow-node=1:3x"], "--slow-node"),
    ([*SIM, "--stall=5ms"], "--stall"),
    ([*SIM, "--throw=3:1"], "--throw"),
    (["train", "--nodes=2", "--throw=2:1"], "--throw")])
def test_a_fault_that_cannot_happen_is_refused(hemiola, words, flag):
    assert hemiola.refused(words[0], hemiola.job, *words[1:]).startswith(flag + " ")


def test_a_job_reads_no_memory_that_was_freed(hemiola):
    poisoning = {"MALLOC_PERTURB_": "165", "GLIBC_TUNABLES": "glibc.malloc.tcache_count=0"}
    done = hemiola.run("train", "job.toml", env=poisoning)
    assert done.returncode == 0, done.stderr
