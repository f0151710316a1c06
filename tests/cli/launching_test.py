"""Tests the ways of starting a job, with stand-ins for ssh and the schedulers.

python/tests/contract_test.py has the real ones.
"""
import fcntl
import json
import os
import pathlib
import re
import signal
import subprocess
import sys

import pytest
import yaml

from conftest import EVENTS, ROOT, alive, children, free_port, kill_and_wait, wait_until

LAUNCH = ROOT / "examples/launch"
SMALL = ["data.examples=60000", "train.epochs=5"]
LONG = ["data.examples=300000", "train.epochs=100000", "train.evaluate_every=0",
        "cluster.admit=all"]


def check_complete_run(summary, nodes, epochs=5):
    assert summary["nodes"] == nodes
    assert [e["epoch"] for e in summary["epochs"]] == list(range(1, epochs + 1))
    return summary


# ---- hemiola run

@pytest.mark.parametrize("where", ["local", "fleet"])
def test_a_job_ends_although_nobody_reads_its_output_and_a_late_reader_gets_all(hemiola, where):
    script = "import os; print('x' * 10**6); os.write(2, b'y' * 10**6)"
    listen = [f"--listen=127.0.0.1:{free_port()}"] if where == "fleet" else []
    run = hemiola.start("run", "-n", "1", *listen, sys.executable, "-c", script)
    try:
        assert run.wait(120) == 0
        output, errors = run.communicate()
        assert "x" * 10**6 in output and errors.count("y") >= 10**6
    finally:
        kill_and_wait(run)


def test_a_job_ends_although_nobody_reads_its_events(hemiola):
    os.mkfifo(fifo := hemiola.folder / "fifo")
    with open(os.open(fifo, os.O_RDONLY | os.O_NONBLOCK)) as events:
        fcntl.fcntl(events, fcntl.F_SETPIPE_SZ, 4096)
        run = hemiola.start("train", hemiola.job, "--nodes=2", "train.epochs=50",
                            f"--events={fifo}")
        try:
            assert run.wait(120) == 0
            os.set_blocking(events.fileno(), True)
            assert [json.loads(line)["event"] for line in events].count("epoch_finished") == 50
        finally:
            kill_and_wait(run)


SCRIPT = "import os; os.write(1, os.environ['OMP_NUM_THREADS'].encode() + b' threads\\n')"


def test_a_script_names_its_job_and_its_thread_count_does_not_depend_on_the_node_count(hemiola):
    hemiola.write("train.py", SCRIPT)

    def threads(*options, **environment):
        done = hemiola.run("run", *options, sys.executable, "-u", "train.py", env=environment)
        counts = [int(line.split()[0]) for line in done.stdout.splitlines()]
        assert done.returncode == (len(counts) > 1), done.stderr  # the script never joins
        return counts

    assert threads("-n", "1") == [1]
    assert threads("-n", "3") == [1, 1, 1]
    assert threads("-n", "2", OMP_NUM_THREADS="4") == [4, 4]
    assert threads(HEMIOLA_SETTINGS="cluster.nodes=2") == [1, 1]
    assert threads("-n", "1", HEMIOLA_SETTINGS="cluster.nodes=2") == [1]
    assert [folder.name for folder in (hemiola.folder / "runs").iterdir()] == ["train"]


# ---- Schedulers

def test_a_task_leaves_on_sigterm_and_the_first_task_stops_the_job(hemiola):
    variables = {"WORLD_SIZE": "3", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(free_port()),
                 "HOME": str(hemiola.folder)}
    tasks = [hemiola.start("train", hemiola.job, *LONG, EVENTS, env=variables | {"RANK": str(rank)})
             for rank in range(3)]
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2, while_running=tasks)
        tasks[1].terminate()
        stderr = tasks[1].communicate(timeout=60)[1]
        assert tasks[1].returncode == 130, stderr
        hemiola.wait_for_nodes(tasks[0], nodes=2, nodes_left=1)
        tasks[0].terminate()
        stderr = [task.communicate(timeout=60)[1] for task in tasks[::2]]
        assert [task.returncode for task in tasks] == [130] * 3, stderr
        assert hemiola.summary()["survived"]["nodes_lost"] == 0, stderr
        assert hemiola.summary()["ended_early"]
    finally:
        for task in tasks:
            kill_and_wait(task)


# ---- hemiola join ADDRESS

def test_machines_join_with_an_address_and_the_token_that_the_launcher_has_made(hemiola):
    address, token = f"127.0.0.1:{free_port()}", hemiola.folder / "out/.fleet/token"
    started = [hemiola.start("train", hemiola.job, *SMALL, f"--listen={address}", "--nodes=1",
                             "--min-nodes=3", "--out=out")]
    try:
        assert "out/.fleet/token" in next(line for line in started[0].stderr if "token" in line)
        assert "token" in hemiola.refused("join", address, env={"HEMIOLA_TOKEN": "wrong" * 8})
        started += [hemiola.start("join", address, f"--token-file={token}"),
                    hemiola.start("join", address, env={"HEMIOLA_TOKEN": token.read_text()})]
        stderr = [process.communicate(timeout=120)[1] for process in started]
        assert [process.returncode for process in started] == [0, 0, 0], stderr
        check_complete_run(hemiola.summary("out"), nodes=3)
    finally:
        for process in started:
            kill_and_wait(process)


def test_a_resume_with_a_new_token_shuts_out_the_old_one_for_good(hemiola):
    address, tokens = f"127.0.0.1:{free_port()}", []
    for given in {}, {"HEMIOLA_TOKEN": os.urandom(32).hex()}, {}:
        epochs = hemiola.epochs_done("out")
        launcher = hemiola.start("train", hemiola.job, *LONG, f"--listen={address}", "--out=out",
                                 "--resume=auto", "--quiet", env=given)
        try:
            wait_until(lambda epochs=epochs: hemiola.epochs_done("out") > epochs,
                       while_running=[launcher])
            for old in tokens:
                assert "another token" in hemiola.refused("join", address, env=old)
            tokens.append(given or
                          {"HEMIOLA_TOKEN": (hemiola.folder / "out/.fleet/token").read_text()})
            launcher.terminate()
            assert launcher.wait(60) == 130
        finally:
            kill_and_wait(launcher)


# ---- ssh

FAKE_SSH = """#!/bin/sh
# As ssh: options, a host, and a command, which its shell runs. What it is asked is noted.
while [ "${1#-}" != "$1" ]; do shift; done
echo "$1" >> "$NOTES"
shift
exec sh -c "$*"
"""


def test_hosts_are_reached_over_ssh(hemiola):
    ssh = pathlib.Path(hemiola.write("ssh", FAKE_SSH))
    ssh.chmod(0o755)
    hosts_log = hemiola.folder / "notes"
    stdout = hemiola.train(*SMALL, "--hosts=127.0.0.2,localhost", "--ssh", f"{ssh} -x",
                           env={"NOTES": str(hosts_log)}).stdout
    assert sorted(hosts_log.read_text().split()) == ["127.0.0.2", "localhost"]
    assert stdout, "the leader's output does not arrive"
    check_complete_run(hemiola.summary(), nodes=2)


def has_local_rank(pid, rank):
    return f"\0LOCAL_RANK={rank}\0" in pathlib.Path(f"/proc/{pid}/environ").read_text()


def test_a_run_over_ssh_restarts_a_lost_node_and_shuts_down_gracefully(hemiola):
    ssh = pathlib.Path(hemiola.write("ssh", FAKE_SSH.replace("exec sh", "sh")))
    ssh.chmod(0o755)
    run = hemiola.start("train", hemiola.job, *LONG, "--hosts=localhost", "sync.scheme=essp(3)",
                        "--nodes=3", "--ssh", str(ssh), EVENTS, stdout=subprocess.DEVNULL,
                        env={"NOTES": os.devnull})
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        agent, = hemiola.agents()
        os.kill(next(pid for pid in children(agent) if has_local_rank(pid, 2)), signal.SIGKILL)
        hemiola.wait_for_nodes(run, nodes=3, nodes_lost=1)
        run.send_signal(signal.SIGINT)
        stderr = run.communicate(timeout=60)[1]
        assert run.returncode == 130, stderr
        assert re.search(r"node 2 on localhost \(process \d+\) was ended by signal 9",
                         stderr), stderr
        restarted_row = r"^ +2 +\d+ +localhost +[\d.]+ s +1 +stopped gracefully$"
        assert re.search(restarted_row, stderr, re.M), stderr
        assert hemiola.summary()["ended_early"]
    finally:
        kill_and_wait(run)


def test_over_ssh_the_nodes_save_and_end_when_the_launcher_stays_away(hemiola):
    ssh = pathlib.Path(hemiola.write("ssh", FAKE_SSH.replace("exec sh", "sh")))
    ssh.chmod(0o755)
    run = hemiola.start("train", hemiola.job, *LONG, "--hosts=localhost", "--nodes=2", "--quiet",
                        "cluster.patience_s=1", "--ssh", str(ssh), env={"NOTES": os.devnull})
    try:
        wait_until(lambda: hemiola.epochs_done() >= 1, while_running=[run])
        agent, = hemiola.agents()
        processes = [agent, *children(agent)]
        run.kill()
        wait_until(lambda: not any(map(alive, processes)))
        assert list(hemiola.run_folder().glob("checkpoints/*/manifest.json"))
    finally:
        kill_and_wait(run)


def test_over_ssh_a_failure_keeps_its_error_code(hemiola):
    ssh = pathlib.Path(hemiola.write("ssh", FAKE_SSH))
    ssh.chmod(0o755)
    done = hemiola.run("train", hemiola.job, "train.learning_rate=1000", "--hosts=localhost",
                       "--nodes=2", "--ssh", str(ssh), EVENTS, env={"NOTES": os.devnull})
    assert done.returncode == 1 and "diverged" in hemiola.failure_codes(), done.stderr


def test_a_resumed_run_begins_without_a_host_that_is_down(hemiola):
    script = FAKE_SSH.replace("shift\nexec", '[ $1 != "$DOWN" ] && shift && exec')
    ssh = hemiola.write("ssh", script)
    job = [*SMALL, "--hosts=127.0.0.2,localhost", "--ssh", f"sh {ssh}"]
    hemiola.train(*job, env={"NOTES": os.devnull})
    done = hemiola.train(*job, "train.epochs=8", "--resume",
                         env={"NOTES": os.devnull, "DOWN": "127.0.0.2"})
    assert "cannot start the nodes on 127.0.0.2" in done.stderr, done.stderr


def test_a_silent_host_is_awaited_only_for_the_join_timeout_and_a_slow_one_takes_part(hemiola):
    script = FAKE_SSH.replace("shift\nexec", '[ $1 = 127.0.0.2 ] && $DELAY\nshift\nexec')
    job = [*SMALL, "--hosts=127.0.0.2,localhost", "--ssh", f"sh {hemiola.write('ssh', script)}"]
    silent = {"NOTES": os.devnull, "DELAY": "exec sleep 3600"}
    new = hemiola.run("train", hemiola.job, *job, "cluster.join_timeout_s=3", env=silent)
    assert new.returncode == 75, new.stderr
    hemiola.train(*job, env={"NOTES": os.devnull, "DELAY": "sleep 4"})
    check_complete_run(hemiola.summary(), nodes=2)
    hemiola.train(*job, "train.epochs=8", "--resume", "cluster.join_timeout_s=3", env=silent)


def test_a_host_that_ssh_cannot_reach_is_named(hemiola):
    ssh = hemiola.write("ssh", r"printf '\033[2Jno route\n' >&2")
    stderr = hemiola.run("train", hemiola.job, "--hosts=localhost", "--nodes=2", "--ssh",
                         f"sh {ssh}").stderr
    assert "no route" in stderr and "\x1b" not in stderr, stderr
    assert "hemiola: cannot start the nodes on localhost" in stderr, stderr
    assert "is not a valid value for --hosts" in hemiola.refused(
        "train", hemiola.job, "--hosts=a,-oX=y")


# ---- Kubernetes

@pytest.mark.parametrize("name", ["kubernetes.yaml", "python-kubernetes.yaml"])
def test_the_commands_of_a_manifest_work_together(hemiola, name):
    """tests/kubernetes/run.sh tests the rest of the manifests, on a real cluster."""
    service, _, launcher, workers = yaml.safe_load_all((LAUNCH / name).read_text())
    assert service["spec"]["selector"] == {"job-name": launcher["metadata"]["name"]}
    local = {service["metadata"]["name"]: "127.0.0.1",
             str(service["spec"]["ports"][0]["port"]): str(free_port()),
             "/job/job.toml": hemiola.job, "python": sys.executable,
             "/app/train.py": hemiola.write("train.py", "")}
    pods = []
    try:
        for job in (launcher, workers):
            container, = job["spec"]["template"]["spec"]["containers"]
            args = [re.sub("|".join(local), lambda found: local[found[0]], word)
                    for word in container["command"][1:] + container.get("args", [])]
            folder = hemiola.folder / container["name"]
            folder.mkdir()
            token, = container["env"]
            if job is workers:
                args.insert(1, "--nodes=2")
            pods.append(hemiola.start(*args, cwd=folder,
                                      env={token["name"]: "0123456789abcdef" * 4 + "\n",
                                           "JOB_COMPLETION_INDEX": "40"}))
        stderr = [pod.communicate(timeout=60)[1] for pod in pods]
        code = int(name.startswith("python"))  # the empty script runs, but never joins
        assert ("on each node separately" in stderr[0]) == code, stderr
        assert [pod.returncode for pod in pods] == [code, code], stderr
    finally:
        for pod in pods:
            kill_and_wait(pod)
