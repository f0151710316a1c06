"""A job survives the loss of node 0 as long as it has its launcher, and otherwise saves."""

import os
import signal

import pytest
from conftest import (EVENTS, STALL_1MS, TOKEN, alive, free_port, kill_and_wait, local_agent_of,
                      nodes_of, task_environment, wait_until)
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


@pytest.fixture(name="start_task")
def scheduler(hemiola):
    port, started = free_port(), []

    def start(rank, *args, tasks=2):
        started.append(hemiola.start("train", hemiola.job, EVENTS, *args,
                                     env=task_environment(rank, tasks, port)))
        return started[-1]

    yield start
    for task in started:
        kill_and_wait(task)


def finish(processes, status=0):
    stderr = [process.communicate(timeout=120)[1] for process in processes]
    assert [process.returncode for process in processes] == [status] * len(processes), stderr
    return stderr


def test_under_a_scheduler_node_0_is_replaced_a_task_returns_and_the_job_runs_again(hemiola,
                                                                                    start_task):
    hemiola.write("job.toml", JOB)
    first, second = (start_task(rank, *STALL_1MS) for rank in range(2))
    wait_for_epochs(hemiola, 2, [first, second])
    os.kill(nodes_of(first.pid)[0], signal.SIGKILL)
    hemiola.wait_for_nodes(first, nodes=2, nodes_lost=1, nodes_joined=1)
    kill_and_wait(second)
    hemiola.wait_for_nodes(first, nodes=1, nodes_lost=2)
    second = start_task(1, *STALL_1MS)
    hemiola.wait_for_nodes(first, nodes=2, nodes_joined=2)
    for task in first, second:
        task.send_signal(signal.SIGTERM)
    finish([first, second], status=130)
    assert hemiola.summary()["survived"]["nodes_lost"] == 2
    check_every_epoch_is_complete(hemiola.summary())

    finish([start_task(rank, "train.epochs=3") for rank in range(2)])
    assert len(hemiola.summary()["epochs"]) == 3


def test_the_first_task_locks_the_run_that_it_resumes_while_it_waits_for_the_others(hemiola,
                                                                                    start_task):
    options = ["--out=out", "--resume=auto", "cluster.join_timeout_s=120"]
    finish([start_task(rank, *options, "train.epochs=2") for rank in range(2)])
    first = start_task(0, *options, "train.epochs=4")
    wait_until(lambda: local_agent_of(first.pid), while_running=[first])
    assert "still running" in hemiola.refused("train", hemiola.job, "--out=out", "--resume")
    finish([first, start_task(1, *options, "train.epochs=4")])
    assert len(hemiola.summary("out")["epochs"]) == 4


def has_checkpoint(hemiola):
    return any(hemiola.run_folder().glob("checkpoints/*/manifest.json"))


@pytest.mark.parametrize("victim, placement", [(0, "static"), (1, "relocate")])
def test_survivors_write_a_checkpoint_and_wait_for_their_launcher(hemiola, victim, placement):
    hemiola.write("job.toml", JOB)
    args = [f"sync.placement={placement}", "--quiet"]
    address, token = f"127.0.0.1:{free_port()}", {"HEMIOLA_TOKEN": TOKEN}
    run = hemiola.start("train", hemiola.job, *args, *STALL_1MS, EVENTS, "--nodes=0",
                        f"--listen={address}", env=token)
    agent = hemiola.start("join", address, "--nodes=3", env=token)
    try:
        wait_for_epochs(hemiola, 5, [run, agent])
        run.send_signal(signal.SIGSTOP)
        os.kill(nodes_of(agent.pid)[victim], signal.SIGKILL)
        wait_until(lambda: has_checkpoint(hemiola))
        hemiola.train(*args, "--resume=runs/job/1/checkpoints/ckpt-000001", "--out=rescued",
                      "--nodes=3", f"train.epochs={hemiola.epochs_done() + 2}")
        assert hemiola.summary("rescued")["resumed"]["epoch"] >= 4
        assert hemiola.summary("rescued")["final"]["metrics"]["missing"] == 0
        run.send_signal(signal.SIGCONT)
        hemiola.wait_for_nodes(run, nodes=3, nodes_lost=1)
        run.send_signal(signal.SIGINT)
        stderr, = finish([run], status=130)
        assert "an emergency checkpoint of epoch" in stderr, stderr
        assert "resumed" not in hemiola.summary()
        assert hemiola.summary()["survived"]["rows_lost"] == 0, stderr
        check_every_epoch_is_complete(hemiola.summary())
    finally:
        kill_and_wait(agent)
        kill_and_wait(run)


@pytest.mark.parametrize("scheme", ["rotate", "merge", "allreduce"])
def test_without_the_first_task_the_others_save_and_the_run_resumes(hemiola, start_task, scheme):
    args = [f"sync.scheme={scheme}", "train.batch_size=64", "cluster.patience_s=5", "--quiet"]
    tasks = [start_task(rank, *args, *STALL_1MS, "train.epochs=20000", tasks=3)
             for rank in range(3)]
    wait_for_epochs(hemiola, 6, tasks)
    kill_and_wait(tasks[0])
    finish(tasks[1:], status=75)
    hemiola.train(*args, "--nodes=3", "--resume", f"train.epochs={hemiola.epochs_done() + 4}")
    losses = [epoch["loss"] for epoch in hemiola.summary()["epochs"]]
    assert hemiola.summary()["resumed"]["epoch"] >= 5 and max(losses[5:]) < losses[3]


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
