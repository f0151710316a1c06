"""A job survives the loss of node 0 if its launcher or a shared folder holds the membership."""

import fcntl
import os
import pathlib
import signal

import pytest
from conftest import EVENTS, STALL_1MS, alive, free_port, kill_and_wait, nodes_of, wait_until
from namespaces import HOSTS, host_options, three_machines

EXAMPLES = 20_000
# This job fails if an update is lost or counted twice.
JOB = f"""
[data]
kind = "synthetic"
generator = "numbers"
examples = {EXAMPLES}

[model]
kind = "count"

[sync]
scheme = "async"

[cluster]
workers = 1

[train]
epochs = 20_000
evaluate_every = 0
"""


def wait_for_epochs(hemiola, count, processes):
    target = hemiola.epochs_done() + count
    wait_until(lambda: hemiola.epochs_done() >= target, while_running=processes)


def check_every_epoch_is_complete(summary):
    epochs = summary["epochs"]
    assert [epoch["epoch"] for epoch in epochs] == list(range(1, len(epochs) + 1))
    assert {epoch["samples"] for epoch in epochs} == {EXAMPLES}


@pytest.fixture(name="launch_on_hosts")
def launcher_of_three_machines(hemiola):
    name, started = f"hemiola-hosts-{os.getpid()}", []

    def launch(*args):
        hemiola.write("job.toml", JOB)
        options = host_options(name, hemiola.folder)
        started.append(hemiola.start("train", hemiola.job, *STALL_1MS, *options, *args))
        wait_for_epochs(hemiola, 2, started)
        return started[0]

    with three_machines(name):
        yield launch
        for launcher in started:
            kill_and_wait(launcher)


def test_on_hosts_node_0_is_replaced_and_another_node_joins(hemiola, launch_on_hosts):
    launcher = launch_on_hosts("--max-nodes=4", EVENTS)
    os.kill(hemiola.nodes_on(HOSTS[0])[0], signal.SIGKILL)
    hemiola.wait_for_nodes(launcher, nodes=3, nodes_lost=1, nodes_joined=1)
    assert hemiola.run("join", hemiola.job).returncode == 0
    hemiola.wait_for_nodes(launcher, nodes=4, nodes_joined=2)
    wait_for_epochs(hemiola, 2, [launcher])
    launcher.send_signal(signal.SIGINT)
    output, stderr = launcher.communicate(timeout=60)
    assert launcher.returncode == 130, stderr
    assert "result:" in output
    summary = hemiola.summary()
    assert (summary["survived"]["nodes_lost"], summary["survived"]["nodes_joined"]) == (1, 2)
    check_every_epoch_is_complete(summary)
    assert [event["epochs"] for event in hemiola.events("run_finished")] == [len(summary["epochs"])]


def test_on_hosts_a_replacement_that_comes_too_late_is_not_awaited(hemiola):
    program = f"{hemiola.program} train {hemiola.job}"
    script = f'[ "$HEMIOLA_RESTARTS" = 0 ] || exec sleep 1000; exec {program}'
    name = f"hemiola-late-{os.getpid()}"
    hemiola.write("job.toml", JOB)
    with three_machines(name):
        launcher = hemiola.start("run", *host_options(name, hemiola.folder), "job.name=job", "sh",
                                 "-c", script)
        try:
            wait_for_epochs(hemiola, 1, [launcher])
            first, = hemiola.nodes_on(HOSTS[0])
            os.kill(first, signal.SIGKILL)
            wait_until(lambda: set(hemiola.nodes_on(HOSTS[0])) - {first}, while_running=[launcher])
            wait_for_epochs(hemiola, 2, [launcher])
            os.kill(hemiola.nodes_on(HOSTS[1])[0], signal.SIGINT)  # this ends the job
            finish([launcher], status=130)
        finally:
            kill_and_wait(launcher)


def test_nodes_save_and_end_if_the_launcher_is_frozen_when_a_node_fails(hemiola, launch_on_hosts):
    launcher = launch_on_hosts("cluster.patience_s=1", EVENTS)
    launcher.send_signal(signal.SIGSTOP)
    wait_for_epochs(hemiola, 2, [launcher])
    os.kill(hemiola.nodes_on(HOSTS[2])[0], signal.SIGKILL)
    wait_until(lambda: not hemiola.agents())
    launcher.send_signal(signal.SIGCONT)
    hemiola.wait_for_event(launcher, "run_started", lambda event: event["resumed_from"])


@pytest.fixture(name="start_rank")
def external_launcher(hemiola):
    hemiola.write("job.toml", JOB)
    port, started = free_port(), []

    def start(rank, *args):
        environment = {"RANK": str(rank), "WORLD_SIZE": "2", "MASTER_ADDR": "127.0.0.1",
                       "MASTER_PORT": str(port)}
        started.append(hemiola.start("train", hemiola.job, EVENTS, *args, env=environment))
        return started[-1]

    yield start
    for node in started:
        kill_and_wait(node)


def finish(nodes, status=0):
    stderr = [node.communicate(timeout=120)[1] for node in nodes]
    assert [node.returncode for node in nodes] == [status] * len(nodes), stderr
    return stderr


def test_with_a_shared_folder_node_0_may_fail_nodes_join_and_the_job_runs_again(hemiola,
                                                                                start_rank):
    store = ["cluster.membership_dir=members", "cluster.max_nodes=3"]

    def wait_for_nodes(count, joined):
        wait_until(lambda: any((event["nodes"], event["nodes_joined"]) == (count, joined)
                               for event in hemiola.events("nodes_changed")), while_running=nodes)
        wait_for_epochs(hemiola, 2, nodes)

    nodes = [start_rank(rank, *store, *STALL_1MS) for rank in range(2)]
    wait_for_epochs(hemiola, 2, nodes)
    kill_and_wait(nodes.pop(0))
    wait_for_nodes(1, joined=0)
    nodes += [start_rank(rank, *store, *STALL_1MS) for rank in (0, 2)]
    wait_for_nodes(3, joined=2)
    for node in nodes:
        node.send_signal(signal.SIGTERM)
    finish(nodes, status=130)
    assert hemiola.summary()["survived"]["nodes_lost"] == 1
    check_every_epoch_is_complete(hemiola.summary())

    finish([start_rank(rank, *store, "train.epochs=3") for rank in range(2)])
    assert len(hemiola.summary("runs/job")["epochs"]) == 3


def test_the_files_of_a_job_that_failed_long_ago_do_not_block_the_next(hemiola, start_rank):
    store = "cluster.membership_dir=members"
    nodes = [start_rank(rank, store, *STALL_1MS) for rank in range(2)]
    wait_for_epochs(hemiola, 1, nodes)
    for node in nodes:
        node.send_signal(signal.SIGSTOP)
    for node in nodes:
        kill_and_wait(node)
    for file in hemiola.folder.glob("members/*/*"):
        os.utime(file, (0, file.stat().st_mtime - 3600))
    # This timeout is shorter than the lease.
    finish([start_rank(rank, store, "train.epochs=3", "cluster.join_timeout_s=30")
            for rank in range(2)])
    assert len(hemiola.summary()["epochs"]) == 3


def test_node_0_locks_the_run_that_it_resumes_while_it_waits_for_the_others(hemiola, start_rank):
    options = ["cluster.membership_dir=members", "--out=out", "--resume=auto"]
    finish([start_rank(rank, *options, "train.epochs=2") for rank in range(2)])
    first = start_rank(0, *options, "train.epochs=4", "cluster.join_timeout_s=120")

    def has_chosen_its_run():
        """The node opens its sockets only afterwards. Its standard input may be a socket too."""
        descriptors = pathlib.Path(f"/proc/{first.pid}/fd").iterdir()
        return any(int(fd.name) > 2 and "socket" in os.path.realpath(fd) for fd in descriptors)

    wait_until(has_chosen_its_run, while_running=[first])
    assert "still running" in hemiola.refused("train", hemiola.job, "--out=out", "--resume")
    finish([first, start_rank(1, *options, "train.epochs=4", "cluster.join_timeout_s=120")])
    assert len(hemiola.summary("out")["epochs"]) == 4


def test_a_run_that_was_still_locked_when_node_0_started_gives_the_retry_code(hemiola, start_rank):
    options = ["cluster.membership_dir=members", "--out=out", "--resume=auto"]
    finish([start_rank(rank, *options, "train.epochs=2") for rank in range(2)])
    with open(hemiola.folder / "out/lock") as lock:
        fcntl.lockf(lock, fcntl.LOCK_SH)  # as a node of the last attempt does until it fails
        finish([start_rank(rank, *options, "train.epochs=4") for rank in range(2)], status=75)


def test_the_launcher_restarts_a_job_whose_last_member_stays_suspended(hemiola):
    hemiola.write("job.toml", JOB)
    run = hemiola.start("train", hemiola.job, EVENTS, "--nodes=2", "cluster.patience_s=3",
                        *STALL_1MS)
    try:
        hemiola.wait_for_event(run, "epoch_finished")
        nodes = nodes_of(run.pid)
        for node in nodes:
            os.kill(node, signal.SIGSTOP)
        os.kill(nodes[1], signal.SIGKILL)
        wait_until(lambda: len(hemiola.events("run_started")) == 2, while_running=[run])
        assert not alive(nodes[0])
    finally:
        kill_and_wait(run)


def test_a_job_that_depends_on_node_0_warns_once_and_names_the_settings_to_fix_it(start_rank):
    def warnings(*args):
        stderr = finish([start_rank(rank, "train.epochs=1", *args) for rank in range(2)])
        return [line for line in "".join(stderr).splitlines() if "loss of node 0" in line]

    warning, = warnings()
    assert "cluster.membership_dir" in warning and "cluster.etcd" in warning
    assert not warnings("cluster.membership_dir=members")
    assert not warnings("cluster.on_loss=end")


def test_unusable_membership_stores_are_refused(hemiola):
    two = ["train", hemiola.job, "--nodes=2", "cluster.membership_dir=job.toml/members"]
    assert "only one" in hemiola.refused(*two, "cluster.etcd=http://localhost:1")
    done = hemiola.run(*two)
    assert done.returncode == 1 and "cluster.membership_dir" in done.stderr, done.stderr
