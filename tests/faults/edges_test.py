"""Faults near a run's start and end, graceful shutdowns, full disks, and the progress output."""
import concurrent.futures
import fcntl
import json
import os
import pty
import re
import signal
import struct
import subprocess
import termios
import time

import pytest

import edges
from conftest import EVENTS, STALL_1MS, TOKEN, free_port, kill_and_wait, nodes_of, wait_until
from resume_test import checkpoints_of, kill_all, metrics_of, model_of

COUNT = ["model.kind=count", "data.generator=numbers", "data.examples=40000"]
RATINGS = ["data.examples=20000", "train.batch_size=64"]
# These options make an epoch take seconds, so that a signal arrives in the middle of it.
SLOW_STEPS = ["--stall-chance=1", "--stall=30ms"]


def newest_checkpoint(hemiola, out="runs/job"):
    """The "run" section of the newest complete checkpoint's manifest, or None if there is none."""
    for path in reversed(checkpoints_of(hemiola, out)):
        try:
            return json.loads((path / "manifest.json").read_text())["run"]
        except OSError:
            continue
    return None


def wait_for_exit(run, status):
    try:
        output = "".join(text or "" for text in run.communicate(timeout=90))
        assert run.returncode == status, output
        return output
    finally:
        if run.poll() is None:
            kill_and_wait(run)


def test_runs_survive_forty_kills_and_freezes_at_critical_moments(hemiola):
    aimed = [n for n in range(48) if edges.AIMS[n % len(edges.AIMS)] != "middle"]
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        trials = list(pool.map(lambda n: edges.trial(hemiola.program, n), aimed))
    assert [t for t in trials if t["flaw"]] == []
    assert len(trials) == 40 and sum(t["hit"] for t in trials) >= 20


# ---- graceful shutdowns

def four_workers(nodes):
    """Four workers in total, because with one worker so few ratings would form a single block."""
    return [f"--nodes={nodes}", f"--workers={4 // nodes}"]


def interrupt_run(hemiola, args, share, signum=signal.SIGINT):
    """Signals a new run when `share` of its second epoch is done, and returns its output."""
    hemiola.train(*args, "train.epochs=1")
    (hemiola.run_folder() / "metrics.jsonl").unlink()
    run = hemiola.start("train", hemiola.job, *args, *SLOW_STEPS, "--resume", EVENTS)
    wait_until(lambda: hemiola.epochs_done() >= 1, while_running=[run])
    if share > 0:
        hemiola.wait_for_event(run, "progress",
                               lambda e: (e["epoch"], e["epoch_share"]) >= (2, share))
    run.send_signal(signum)
    return wait_for_exit(run, 130)


@pytest.mark.parametrize("nodes, signum, share",
                         [(1, signal.SIGINT, 0.03), (4, signal.SIGINT, 0.12),
                          (4, signal.SIGTERM, 0), (1, signal.SIGUSR1, 0.06)])
def test_a_resumed_run_with_tables_does_not_repeat_finished_blocks(hemiola, nodes, signum, share):
    args = [*COUNT, "sync.scheme=ssp(2)", f"--nodes={nodes}"]
    assert "--resume continues from there" in interrupt_run(hemiola, args, share, signum)
    hemiola.train(*args, "--resume")
    assert hemiola.summary()["final"]["metrics"] == {"missing": 0, "repeated": 0}


@pytest.mark.parametrize("nodes", [1, 4])
def test_a_resumed_gossip_run_does_not_repeat_finished_blocks(hemiola, nodes):
    args = ["train.batch_size=64", "sync.scheme=gossip", *four_workers(nodes)]
    interrupt_run(hemiola, args, 0.12)
    done = sum(block["values"][0] for block in newest_checkpoint(hemiola)["progress"]["done"])
    assert 0 < done < 54_000
    hemiola.train(*args, "--resume", "train.epochs=2")
    resumed = hemiola.summary()
    assert resumed["samples"] == 2 * 54_000
    hemiola.train(*args, "train.epochs=1")
    steps = hemiola.summary()["delays"]["steps"]
    assert steps - resumed["delays"]["steps"] >= done / 64


@pytest.mark.parametrize("nodes", [1, 4])
@pytest.mark.parametrize("scheme", ["bsp", "allreduce"])
def test_strict_runs_resume_from_the_last_full_epoch_and_are_bit_identical(hemiola, scheme, nodes):
    args = [*RATINGS, f"sync.scheme={scheme}", "sync.strict=true", *four_workers(nodes),
            "train.optimizer=adagrad", "train.epochs=6"]
    hemiola.train(*args, "--out", "whole")
    # Stop the run in its first epoch, and then again after an epoch that has no checkpoint yet.
    run = hemiola.start("train", hemiola.job, *args, *SLOW_STEPS, "train.time=0.2 s")
    assert "--resume repeats that part, which took" in wait_for_exit(run, 130)
    run = hemiola.start("train", hemiola.job, *args, "--resume", "--stall-chance=1",
                        "--stall=10ms", EVENTS)
    hemiola.wait_for_event(run, "progress", lambda event: event["epoch"] >= 2)
    run.send_signal(signal.SIGINT)
    wait_for_exit(run, 130)
    assert newest_checkpoint(hemiola)["epochs"]
    hemiola.train(*args, "--resume")
    assert model_of(hemiola, "runs/job") == model_of(hemiola, "whole")
    assert metrics_of(hemiola, "runs/job") == metrics_of(hemiola, "whole")


def test_the_result_of_an_interrupted_run_is_that_of_the_saved_model(hemiola):
    interrupt_run(hemiola, [*COUNT, "--nodes=2"], 0.06)
    summary = hemiola.summary()
    missing = summary["final"]["metrics"]["missing"]
    epochs_left = 4 - len(summary["epochs"]) - summary["share_of_next_epoch"]
    assert missing == round(2 * 40_000 * epochs_left)  # an example counts in two tables
    assert [e["metrics"]["missing"] for e in hemiola.events("run_finished")] == [missing]
    assert not hemiola.events("node_killed")


def test_a_stopped_run_that_is_resumed_as_complete_reports_the_metrics_of_its_model(hemiola):
    args = [*COUNT, *four_workers(2)]
    interrupt_run(hemiola, args, 0.15)
    stopped = hemiola.summary()
    assert stopped["share_of_next_epoch"] > 0
    hemiola.train(*args, "--resume", f"train.epochs={len(stopped['epochs'])}")
    # The additions of the unfinished epoch are now more than were asked for.
    repeated = hemiola.summary()["final"]["metrics"]["repeated"]
    assert repeated == round(2 * 40_000 * stopped["share_of_next_epoch"])


def test_a_resumed_run_that_saves_no_model_warns_of_the_earlier_one(hemiola):
    hemiola.train("train.epochs=1")
    assert "1/model" not in hemiola.train("train.epochs=1", "--resume", "train.save=false").stderr
    assert "1/model" in hemiola.train("train.epochs=2", "--resume", "train.save=false").stderr


@pytest.mark.parametrize("nodes", [1, 2])
def test_a_resumed_epoch_counts_the_seconds_of_both_its_parts(hemiola, nodes):
    args = [*COUNT, *four_workers(nodes)]
    interrupt_run(hemiola, args, 0.15)  # 23 steps of 30 ms for each worker
    run = newest_checkpoint(hemiola)
    assert run["progress"]["done"] and len(run["epochs"]) == 1
    hemiola.train(*args, "--resume")
    assert hemiola.summary()["epochs"][1]["seconds"] > 0.6


def test_with_resume_auto_the_same_command_starts_and_continues_a_run(hemiola):
    args = [*COUNT, "--nodes=2", "train.epochs=3", "train.time=0.5 s", *STALL_1MS, "--resume=auto"]
    codes = []
    while not codes or codes[-1] == 130 and len(codes) < 100:
        codes.append(hemiola.run("train", hemiola.job, *args).returncode)
    assert codes[0] == 130 and codes[-1] == 0
    assert hemiola.run_folder().name == "1"
    assert hemiola.summary()["final"]["metrics"] == {"missing": 0, "repeated": 0}
    assert "is not a valid duration; use" in hemiola.refused(
        "train", hemiola.job, "train.time=soon")


def test_an_unfinished_epoch_restarts_if_the_resumed_run_has_different_blocks(hemiola):
    interrupt_run(hemiola, ["train.batch_size=64", "--nodes=4"], 0.12)
    assert newest_checkpoint(hemiola)["progress"]["done"]
    done = hemiola.train("train.batch_size=64", "--nodes=2", "--resume")
    assert "does not continue where it stopped" in done.stdout
    assert hemiola.summary()["samples"] == 4 * 54_000


def test_a_long_epoch_has_checkpoints_within_it(hemiola):
    args = [*COUNT, "--nodes=2", "train.epochs=1", "checkpoint.every=0.2 s"]
    run = hemiola.start("train", hemiola.job, *args, *SLOW_STEPS)
    wait_until(lambda: newest_checkpoint(hemiola), while_running=[run])
    kill_all(run)
    assert newest_checkpoint(hemiola)["progress"]["done"]
    hemiola.train(*args, "--resume")
    assert hemiola.summary()["final"]["metrics"] == {"missing": 0, "repeated": 0}


@pytest.mark.parametrize("scheme",
                         ["rotate", "merge", "allreduce", "gossip", "backup_workers", "bsp"])
def test_an_epoch_continues_after_each_checkpoint_within_it(hemiola, scheme):
    hemiola.train("train.batch_size=64", "--nodes=3", "train.epochs=1", "checkpoint.every=0.01 s",
                  f"sync.scheme={scheme}", *STALL_1MS)
    summary = hemiola.summary()
    assert summary["samples"] == 54_000 and summary["checkpoints"]["written"] > 1


def test_a_checkpoint_stores_identical_replicas_only_once(hemiola):
    size = {}
    for scheme in ("allreduce", "gossip"):
        hemiola.train(*RATINGS, "--nodes=2", "--workers=2", "model.dim=32", "train.epochs=1",
                      f"sync.scheme={scheme}")
        size[scheme] = sum(file["bytes"]
                           for file in newest_checkpoint(hemiola)["replicas"]) / (700 * 33 * 4)
    assert size["allreduce"] < 1.3 and size["gossip"] > 4


# ---- full disks

@pytest.fixture(name="disk")
def small_disk(hemiola):
    folder = hemiola.folder / "disk"
    folder.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", folder], check=False,
                      capture_output=True).returncode != 0:
        pytest.skip("needs the right to mount a tmpfs")
    yield folder
    subprocess.run(["umount", "--lazy", folder], check=True)


def fill(folder):
    with pytest.raises(OSError), open(f"{folder}/fill", "wb") as file:
        file.write(bytes(2 << 20))


def start_and_fill_disk(hemiola, disk, *args, reserve=False):
    """Starts a run and fills its disk after 8 epochs. Unless `reserve` is set, the disk is nearly
    full at the start too, so that the run cannot reserve space for its model."""
    if not reserve:
        (disk / "fill").write_bytes(bytes(990_000))
    run = hemiola.start("train", hemiola.job, *RATINGS, *STALL_1MS, "--nodes=2", "train.epochs=20",
                        "--out=disk/run", EVENTS, *args)
    # The run has tried to reserve space before it reports its start. The events are on another
    # disk, whereas a line of metrics.jsonl may never fit on the nearly full one.
    hemiola.wait_for_event(run, "run_started")
    (disk / "fill").unlink(missing_ok=True)
    wait_until(lambda: hemiola.epochs_done("disk/run") >= 8, while_running=[run])
    fill(disk)
    return run


def test_a_full_disk_fails_a_checkpoint_but_not_the_run(hemiola, disk):
    output = wait_for_exit(start_and_fill_disk(hemiola, disk, reserve=True), 0)
    assert hemiola.summary("disk/run")["checkpoints"]["failed"] == 1, output
    assert re.search("checkpoint of epoch 20 was not written: .*No space left on device", output)
    assert len(hemiola.summary("disk/run")["epochs"]) == 20
    assert hemiola.run("inspect", "disk/run/model").returncode == 0


def test_older_checkpoints_are_deleted_to_make_room_for_the_model(hemiola, disk):
    run = start_and_fill_disk(hemiola, disk, "checkpoint.every=1 epoch", "checkpoint.keep=99")
    output = wait_for_exit(run, 0)
    assert "No space left on device" in output and "was deleted to free space" in output, output
    assert len(hemiola.summary("disk/run")["epochs"]) == 20 and \
        newest_checkpoint(hemiola, "disk/run")
    assert hemiola.run("inspect", "disk/run/model").returncode == 0


def test_a_run_waits_for_disk_space_if_its_model_does_not_fit(hemiola, disk):
    run = start_and_fill_disk(hemiola, disk)
    hemiola.wait_for_event(run, "waiting_for_disk_space")
    (disk / "fill").unlink()
    wait_for_exit(run, 0)
    assert hemiola.run("inspect", "disk/run/model").returncode == 0


def test_a_run_exits_with_the_retry_status_if_the_disk_stays_full(hemiola, disk):
    output = wait_for_exit(start_and_fill_disk(hemiola, disk, "cluster.patience_s=1"), 75)
    assert hemiola.failure_codes() == {"disk_full"}, output


def test_a_node_may_fail_while_the_folder_for_temporary_files_is_full(hemiola, disk):
    if subprocess.run(["unshare", "-m", "true"], check=False).returncode != 0:
        pytest.skip("needs a namespace of mounts")
    # The test's folder and the program may be below /tmp, so bind them elsewhere before hiding it.
    script = ('touch bound && mount --bind "$0" bound && mount --rbind . /mnt && cd /mnt && '
              'mount --bind disk /tmp && exec ./bound "$@"')
    run = subprocess.Popen(["unshare", "-m", "sh", "-c", script, hemiola.program, "train",
                            "job.toml", *COUNT, *STALL_1MS, "--nodes=3", "train.epochs=8"],
                           cwd=hemiola.folder, env=hemiola.environment(), text=True,
                           stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    wait_until(lambda: hemiola.epochs_done() >= 1, while_running=[run])
    fill(disk)
    os.kill(nodes_of(run.pid)[2], signal.SIGKILL)
    wait_for_exit(run, 0)
    assert hemiola.summary()["survived"]["nodes_lost"] == 1
    assert hemiola.summary()["final"]["metrics"]["missing"] == 0


# ---- SkyPilot and Kubeflow

@pytest.mark.parametrize("scheduler", ["SkyPilot", "Kubeflow"])
def test_tasks_started_by_skypilot_or_kubeflow_train_together(hemiola, scheduler):
    port = free_port()
    env, rank, args = {
        "SkyPilot": ({"SKYPILOT_NUM_NODES": "2", "SKYPILOT_NODE_IPS": "127.0.0.1\n127.0.0.1"},
                     "SKYPILOT_NODE_RANK", [f"--listen=127.0.0.1:{port}"]),
        "Kubeflow": ({"PET_NNODES": "2", "PET_MASTER_ADDR": "127.0.0.1",
                      "PET_MASTER_PORT": str(port)}, "PET_NODE_RANK", [])}[scheduler]
    env["HEMIOLA_TOKEN"] = TOKEN
    assert hemiola.refused("train", hemiola.job, env=env) == (
        f"started by {scheduler}, but {rank} is missing")
    tasks = [hemiola.start("train", hemiola.job, *args, env={**env, rank: n}) for n in "01"]
    assert f"{scheduler} has started 2 tasks" in [wait_for_exit(task, 0) for task in tasks][0]
    assert hemiola.summary()["nodes"] == 2


# ---- the terminal

def test_a_stalling_node_is_reported_during_the_run(hemiola):
    run = hemiola.start("train", hemiola.job, *RATINGS, *STALL_1MS, "--nodes=3", EVENTS,
                        "sync.scheme=ssp(3)", "train.epochs=100000", stdout=subprocess.DEVNULL)
    try:
        wait_until(lambda: hemiola.epochs_done() >= 10, while_running=[run])
        slow = nodes_of(run.pid)[2]

        def stall_and_see_report():
            """The node runs for a fifth of the time, which is often enough to stay a member."""
            os.kill(slow, signal.SIGSTOP)
            time.sleep(0.8)
            os.kill(slow, signal.SIGCONT)
            time.sleep(0.2)
            return hemiola.events("bottleneck_found")

        wait_until(stall_and_see_report, while_running=[run])
        assert hemiola.events("bottleneck_found")[0]["node"] == 2
    finally:
        kill_and_wait(run)


def test_progress_lines_fit_a_narrow_terminal_and_include_the_loading_phase(hemiola):
    master_fd, slave_fd = pty.openpty()
    fcntl.ioctl(slave_fd, termios.TIOCSWINSZ, struct.pack("4H", 24, 40, 0, 0))
    run = hemiola.start("train", hemiola.job, "data.examples=8000000", "train.epochs=1",
                        stdout=slave_fd)
    os.close(slave_fd)
    shown = b""
    with pytest.raises(OSError):
        while part := os.read(master_fd, 65536):
            shown += part
    os.close(master_fd)
    wait_for_exit(run, 0)
    live = re.findall(r"\r([^\r\n\x1b]+)\x1b\[K", shown.decode())
    assert max(map(len, live)) < 40
    assert {"loading", "epoch"} <= {line.split()[0] for line in live}


def test_only_settings_that_differ_from_the_defaults_are_shown(hemiola):
    output = hemiola.train("job.seed=1", "checkpoint.keep=3").stdout
    assert "[checkpoint] keep = 3\n" in output and "seed" not in output and \
        "[cluster]" not in output
    assert "seed = 1" in hemiola.train("-v").stdout
