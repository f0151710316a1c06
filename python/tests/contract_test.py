"""What a job guarantees, however it was started."""

import contextlib
import json
import os
import re
import signal
import sys
from pathlib import Path

import pytest
from conftest import COMMAND, ROOT, wait_until
from fleets import PORT, exit_codes, notes
from network import Network
from ways import NODES, WAYS, Local, Slurm

RETRY = 75


@pytest.fixture
def network():
    with contextlib.closing(Network()) as network:
        yield network
    for log in sorted(Path().glob("*.log")):
        print(f"---- {log}\n{log.read_text()}")


def epochs_by_process(first_note=0):
    found = {}
    for note in notes("processes")[first_note:]:
        pid, epoch = map(int, note.split(","))
        found.setdefault(pid, []).append(epoch)
    return found


def wait_for_nodes(job, count=NODES, without=()):
    """Waits until so many processes train, and returns their ids."""
    known = len(notes("processes"))

    def training():
        return {pid for pid, epochs in epochs_by_process(known).items()
                if len(epochs) >= 3 and pid not in without}

    job.wait_until(lambda: len(training()) >= count)
    return training()


def parent_of(pid):
    return int(re.search(r"PPid:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1])


def rank_of(pid):
    return int(re.search(r"\0HEMIOLA_NODE=(\d+)", Path(f"/proc/{pid}/environ").read_text())[1])


def is_beside_launcher(job, pid):
    return os.path.samefile(f"/proc/{pid}/cwd", job.home.disk)


def check_that_no_epoch_was_lost(successors):
    epochs = epochs_by_process()
    reached = max(max(epochs[pid]) for pid in epochs.keys() - successors)
    assert min(min(epochs[pid]) for pid in successors) >= reached


@pytest.mark.parametrize("mode", ["exact_steps", "tables"])
@pytest.mark.parametrize("way", WAYS)
def test_a_job_outlasts_a_node_an_agent_and_a_stop(network, way, mode):
    job = way(network, mode)
    job.begin()
    nodes = wait_for_nodes(job)
    job.wait_until(lambda: list(job.run.glob("checkpoints/*/manifest.json")))

    os.kill(first := min(nodes, key=rank_of), signal.SIGKILL)
    survivors = nodes - {first}
    nodes = wait_for_nodes(job, without={first})
    assert survivors < nodes

    agent = parent_of(min(nodes, key=lambda pid: is_beside_launcher(job, pid)))
    lost = {pid for pid in nodes if parent_of(pid) == agent}
    os.kill(agent, signal.SIGKILL)
    if job.ends_with_any_agent:
        assert job.begin_again() != 0
        lost = nodes
    assert nodes - lost <= wait_for_nodes(job, len(nodes - lost) or NODES, without=lost)

    job.request_stop()
    assert job.begin_again() == job.code_of_stop
    check_that_no_epoch_was_lost(wait_for_nodes(job, without=epochs_by_process()))

    job.finish(*job.others)
    assert sum(epochs.count(1) for epochs in epochs_by_process().values()) <= NODES


# ---- Local jobs

@pytest.mark.parametrize("settings", [[], ["cluster.transport=tcp"]], ids=["default", "control"])
def test_a_local_job_opens_no_tcp_port_and_ends_with_its_killed_launcher(network, settings):
    job = Local(network, "tables", *settings)
    job.begin()
    wait_for_nodes(job)
    assert bool(job.home.shell("ss -Htan")) == bool(settings)
    job.kill_launcher()
    wait_until(lambda: not job.home.processes())


# ---- Schedulers

REPORTS_ITS_PLACE = r"""
import os, hemiola
run = hemiola.join()
for stream in 1, 2:
    os.write(stream, f"stream {stream} of local rank {os.environ['LOCAL_RANK']}\n".encode())
for epoch in run.epochs(1):
    run.barrier()
"""


def start_task(job, rank, *options):
    """All tasks are on one machine, and write to one log."""
    return job.spawn(job.home, f"RANK={rank}", "WORLD_SIZE=2", "MASTER_ADDR=127.0.0.1",
                     f"MASTER_PORT={PORT}", *COMMAND, "run", *options, sys.executable, "-c",
                     REPORTS_ITS_PLACE)


def test_tasks_on_one_machine_have_different_local_ranks_and_the_log_has_each_line_once(network):
    job = Local(network, "tables")
    assert exit_codes(*[start_task(job, rank, "-n2") for rank in (1, 0)]) == [0, 0]
    lines = Path("launcher.log").read_text().splitlines()
    assert sorted(line.split("] ")[-1] for line in lines if "local rank" in line) == [
        f"stream {stream} of local rank {rank}" for stream in (1, 2) for rank in range(4)]
    assert len(lines) == len(set(lines))


def test_a_task_without_a_launcher_gives_up_its_allocation(network):
    task = start_task(Local(network, "tables"), 1, "cluster.join_timeout_s=1")
    assert exit_codes(task) == [RETRY]


def test_slurm_continues_by_itself_after_the_task_of_the_launcher_is_lost(network):
    job = Slurm(network, "exact_steps", "cluster.patience_s=5", "checkpoint.every=1 h")
    job.begin()
    nodes = wait_for_nodes(job)
    own_node, = (pid for pid in nodes if is_beside_launcher(job, pid))
    os.kill(parent_of(parent_of(own_node)), signal.SIGKILL)
    job.begin_again()
    check_that_no_epoch_was_lost(wait_for_nodes(job, without=nodes))
    job.finish()


def test_a_new_submission_to_slurm_does_not_continue_an_older_run(network):
    job = Slurm(network, "tables")
    for epochs in 1, 2:
        job.submit("train", ROOT / "examples/ratings.toml", "data.examples=60000",
                   f"train.epochs={epochs}")
        assert exit_codes(job.launcher) == [0]
        summary = json.loads((job.run / "summary.json").read_text())
        assert summary["nodes"] == NODES and not summary.get("resumed")
