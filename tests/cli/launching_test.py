"""Tests every documented launcher, with a stand-in for those that are not installed."""
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys

import pytest
import yaml

from conftest import EVENTS, ROOT, STALL_1MS, alive, children, free_port, kill_and_wait, wait_until
from etcd_test import Etcd

LAUNCH = ROOT / "examples/launch"
SMALL = ["data.examples=60000", "train.epochs=5"]
LONG = ["data.examples=300000", "train.epochs=100000", "train.evaluate_every=0"]


def needs(*programs, package):
    for program in programs:
        if not shutil.which(program):
            pytest.skip(f"{program} is not here: apt-get install {package}")


@pytest.fixture(name="path_env")
def path_with_hemiola(hemiola):
    folder = hemiola.folder / "bin"
    folder.mkdir()
    (folder / "hemiola").symlink_to(hemiola.program)
    return {"PATH": f"{folder}:{os.environ['PATH']}:/usr/sbin"}


def check_complete_run(summary, nodes, epochs=5):
    assert summary["nodes"] == nodes
    assert [e["epoch"] for e in summary["epochs"]] == list(range(1, epochs + 1))
    return summary


# ---- hemiola run

SCRIPT = "import os; os.write(1, os.environ['OMP_NUM_THREADS'].encode() + b' threads\\n')"


def test_a_script_names_its_job_and_its_thread_count_does_not_depend_on_the_node_count(hemiola):
    hemiola.write("train.py", SCRIPT)

    def threads(*options, **environment):
        done = hemiola.run("run", *options, sys.executable, "-u", "train.py", env=environment)
        assert done.returncode == 0, done.stderr
        return [int(line.split()[0]) for line in done.stdout.splitlines()]

    assert threads("-n", "1") == [1]
    assert threads("-n", "3") == [1, 1, 1]
    assert threads("-n", "2", OMP_NUM_THREADS="4") == [4, 4]
    assert threads(HEMIOLA_SETTINGS="cluster.nodes=2") == [1, 1]
    assert threads("-n", "1", HEMIOLA_SETTINGS="cluster.nodes=2") == [1]
    assert [folder.name for folder in (hemiola.folder / "runs").iterdir()] == ["train"]


# ---- Slurm

SLURM_CONF = """ClusterName=hemiola
SlurmctldHost={host}(127.0.0.1)
SlurmctldPort={ports[0]}
SlurmdPort={ports[1]}
SlurmUser=root
SlurmdUser=root
AuthType=auth/none
CredType=cred/none
ProctrackType=proctrack/pgid
TaskPlugin=task/none
SwitchType=switch/none
MpiDefault=none
ReturnToService=2
StateSaveLocation={folder}/state
SlurmdSpoolDir={folder}/spool
SlurmctldPidFile={folder}/slurmctld.pid
SlurmdPidFile={folder}/slurmd.pid
JobAcctGatherType=jobacct_gather/none
AccountingStorageType=accounting_storage/none
SlurmdParameters=config_overrides
KillWait=20
NodeName={host} NodeAddr=127.0.0.1 CPUs=8 State=UNKNOWN
PartitionName=test Nodes={host} Default=YES MaxTime=INFINITE State=UP
"""


class Slurm:
    """A private Slurm cluster, which consists of one slurmctld and one slurmd."""

    def __init__(self, folder, environment):
        for name in ("state", "spool"):
            (folder / name).mkdir(parents=True)
        conf = folder / "slurm.conf"
        conf.write_text(SLURM_CONF.format(host=socket.gethostname().split(".")[0], folder=folder,
                                          ports=[free_port(), free_port()]))
        self.environment = {**environment, "SLURM_CONF": str(conf), "HOME": str(folder)}
        self.daemons = [self.daemon(folder, "slurmctld", "-D", "-c"),
                        self.daemon(folder, "slurmd", "-D")]
        wait_until(lambda: "idle" in self.run("sinfo", "-h", "-o", "%T").stdout)

    def daemon(self, folder, *args):
        with open(folder / f"{args[0]}.log", "w", encoding="utf-8") as log:
            return subprocess.Popen(args, env=self.environment, stdout=log, stderr=log)

    def run(self, *args, **kwargs):
        return subprocess.run(args, env=self.environment, text=True, capture_output=True,
                              timeout=120, check=False, **kwargs)

    def state(self, job):
        output = self.run("scontrol", "show", "job", job).stdout
        found = re.search(r"JobState=(\w+)", output)
        return found.group(1) if found else "gone"

    def stop(self):
        self.run("scancel", "--signal=KILL", "--user=root")
        wait_until(lambda: not self.run("squeue", "--noheader").stdout)
        for daemon in self.daemons:
            kill_and_wait(daemon)


@pytest.fixture(name="slurm")
def private_slurm(hemiola, path_env):
    needs("slurmctld", "slurmd", "sbatch", package="slurm-wlm")
    if os.geteuid() != 0:
        pytest.skip("a slurmd of our own needs to be root")
    slurm = Slurm(hemiola.folder / "slurm", path_env)
    yield slurm
    slurm.stop()


def submit(slurm, hemiola, *args):
    done = slurm.run("sbatch", "--parsable", str(LAUNCH / "slurm.sbatch"), *args,
                     cwd=hemiola.folder)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


def test_slurm_runs_a_job_on_the_nodes_that_it_allocates(hemiola, slurm):
    job = submit(slurm, hemiola, hemiola.job, *SMALL)
    wait_until(lambda: slurm.state(job) not in ("PENDING", "RUNNING", "COMPLETING"))
    log = (hemiola.folder / f"hemiola-{job}.log").read_text()
    assert slurm.state(job) == "COMPLETED", log
    assert "Slurm has started 4 nodes" in log, log
    check_complete_run(hemiola.summary(), nodes=4)


def test_a_slurm_run_survives_a_lost_task_and_shuts_down_gracefully(hemiola, slurm):
    job = submit(slurm, hemiola, hemiola.job, *LONG)
    wait_until(lambda: hemiola.epochs_done() >= 2)
    victims = [pid for pid in slurm_tasks(slurm.daemons[1].pid, "hemiola")
               if rank_of(pid) == 2 and os.path.samefile(f"/proc/{pid}/cwd", hemiola.folder)]
    assert len(victims) == 1
    os.kill(victims[0], signal.SIGKILL)
    before = hemiola.epochs_done()
    wait_until(lambda: hemiola.epochs_done() >= before + 3)
    assert slurm.run("scancel", "--signal=TERM", job).returncode == 0
    wait_until(lambda: slurm.state(job) not in ("RUNNING", "COMPLETING"))
    log = (hemiola.folder / f"hemiola-{job}.log").read_text()
    assert hemiola.summary()["survived"]["nodes_lost"] == 1, log
    assert hemiola.summary()["ended_early"], log
    assert (hemiola.run_folder() / "model").exists()


def slurm_tasks(pid, name):
    """Searches all processes, because Slurm's step daemons detach from the slurmd `pid`."""
    found = []
    for comm in pathlib.Path("/proc").glob("[0-9]*/comm"):
        try:
            if comm.read_text().strip() == name and rank_of(int(comm.parent.name)) is not None:
                found.append(int(comm.parent.name))
        except OSError:
            continue
    assert alive(pid)
    return found


def rank_of(pid, variable=b"SLURM_PROCID"):
    """The rank that a launcher gave the process, or None."""
    try:
        entries = pathlib.Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
    except OSError:
        return None
    found = [e for e in entries if e.startswith(variable + b"=")]
    return int(found[0].split(b"=")[1]) if found else None


# ---- mpirun, torchrun

def run_launch_script(hemiola, path_env, script, *args, **variables):
    done = subprocess.run([LAUNCH / script, hemiola.job, *args], cwd=hemiola.folder, text=True,
                          env={**hemiola.environment(), **path_env, **variables},
                          capture_output=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_mpirun_starts_the_nodes(hemiola, path_env):
    needs("mpirun", package="openmpi-bin")
    stdout = run_launch_script(hemiola, path_env, "mpirun.sh", *SMALL, NODES="3",
                               MPIRUN="mpirun --allow-run-as-root --oversubscribe")
    assert "Open MPI has started 3 nodes" in stdout, stdout
    check_complete_run(hemiola.summary(), nodes=3)


def test_torchrun_starts_the_nodes(hemiola, path_env):
    needs("torchrun", package="python3-torch")
    # On Debian 12, torchrun works only if it is told to redirect the output streams.
    streams = f"--redirects=1 --tee=1 --log_dir={hemiola.folder}/streams"
    stdout = run_launch_script(hemiola, path_env, "torchrun.sh", *SMALL, NODES="3",
                               TORCHRUN=f"torchrun {streams} --master_port={free_port()}")
    assert "torchrun has started 3 nodes" in stdout, stdout
    check_complete_run(hemiola.summary(), nodes=3)


def start_torchrun_rank(hemiola, rank, size, port, *args):
    environment = {"RANK": str(rank), "WORLD_SIZE": str(size), "LOCAL_RANK": str(rank),
                   "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(port)}
    return hemiola.start("train", hemiola.job, *args, env=environment)


def test_a_node_leaves_on_sigterm_under_an_external_launcher(hemiola):
    port = free_port()
    nodes = [start_torchrun_rank(hemiola, rank, 3, port, *LONG, f"--events=events{rank}")
             for rank in range(3)]
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        nodes[1].send_signal(signal.SIGTERM)
        stderr = nodes[1].communicate(timeout=20)[1]
        assert (nodes[1].returncode, hemiola.failure_codes("events1")) == (130, {"left"}), stderr
        hemiola.wait_for_nodes(nodes[0], "events0", nodes=2, nodes_left=1)
        for node in (nodes[0], nodes[2]):
            node.send_signal(signal.SIGTERM)
        stderr = [node.communicate(timeout=20)[1] for node in (nodes[0], nodes[2])]
        assert nodes[0].returncode == 130, stderr
        assert hemiola.summary()["survived"]["nodes_lost"] == 0, stderr
        assert hemiola.summary()["ended_early"]
    finally:
        for node in nodes:
            kill_and_wait(node)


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


def test_hosts_are_reached_over_ssh(hemiola, path_env):
    ssh = pathlib.Path(hemiola.write("ssh", FAKE_SSH))
    ssh.chmod(0o755)
    hosts_log = hemiola.folder / "notes"
    stdout = run_launch_script(hemiola, path_env, "ssh.sh", *SMALL, "--ssh", f"{ssh} -x",
                               NOTES=str(hosts_log), HOSTS="127.0.0.2,localhost")
    assert sorted(hosts_log.read_text().split()) == ["127.0.0.2", "localhost"]
    assert stdout, "the leader's output does not arrive"
    check_complete_run(hemiola.summary(), nodes=2)


def test_a_run_over_ssh_restarts_a_lost_node_and_shuts_down_gracefully(hemiola, path_env):
    ssh = pathlib.Path(hemiola.write("ssh", FAKE_SSH.replace("exec sh", "sh")))
    ssh.chmod(0o755)
    run = subprocess.Popen([hemiola.program, "train", hemiola.job, *LONG, "--hosts=localhost",
                            "sync.scheme=essp(3)", "--nodes=3", "--ssh", str(ssh), EVENTS],
                           cwd=hemiola.folder, text=True, stdout=subprocess.DEVNULL,
                           stderr=subprocess.PIPE,
                           env={**hemiola.environment(), **path_env,
                                "NOTES": str(hemiola.folder / "notes")})
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        agent, = hemiola.agents()
        os.kill(next(pid for pid in children(agent) if rank_of(pid, b"LOCAL_RANK") == 2),
                signal.SIGKILL)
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
        assert [pod.returncode for pod in pods] == [0, 0], stderr
    finally:
        for pod in pods:
            kill_and_wait(pod)


class IndexedJob:
    """Processes in place of pods, in a network of their own where pod 0 has no name at first."""

    SETUP = """ip link set lo up; ip address add 10.0.0.1 dev lo; ip route add default dev lo
        mount --bind hosts /etc/hosts; mount --bind nsswitch.conf /etc/nsswitch.conf
        echo ready; exec cat"""

    def __init__(self, hemiola):
        self.hemiola, self.pods = hemiola, []
        self.publish_name(False)
        hemiola.write("nsswitch.conf", "hosts: files\n")
        os.chmod(hemiola.write("secret", "0123456789abcdef0123456789abcdef"), 0o400)
        self.network = subprocess.Popen(["unshare", "-nm", "sh", "-ec", self.SETUP],
                                        cwd=hemiola.folder, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE)
        assert self.network.stdout.readline()

    def publish_name(self, published):
        self.hemiola.write("hosts", "10.0.0.1 job-0.job\n" if published else "")

    def start(self, index, *args):
        self.pods.append(subprocess.Popen(
            ["nsenter", f"--target={self.network.pid}", "-n", "-m", "-w", self.hemiola.program,
             "train", self.hemiola.job, "--nodes=2", "--rendezvous=tcp:job-0.job:29400",
             "cluster.secret_file=secret", EVENTS, *args],
            env=self.hemiola.environment({"JOB_COMPLETION_INDEX": str(index)}), text=True,
            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE))
        return self.pods[-1]


@pytest.fixture(name="indexed_job")
def indexed_job_in_a_namespace(hemiola):
    if subprocess.run(["unshare", "-nm", "true"], check=False).returncode != 0:
        pytest.skip("namespaces need root")
    job = IndexedJob(hemiola)
    yield job
    for process in [*job.pods, job.network]:
        kill_and_wait(process)


def test_pods_wait_for_the_name_of_pod_0(hemiola, indexed_job):
    pods = [indexed_job.start(index, *SMALL) for index in range(2)]
    hemiola.wait_for_event(pods[0], "log", lambda event: "job-0.job" in event["text"])
    indexed_job.publish_name(True)
    stderr = [pod.communicate(timeout=60)[1] for pod in pods]
    assert [pod.returncode for pod in pods] == [0, 0], stderr
    check_complete_run(hemiola.summary(), nodes=2)


@pytest.mark.parametrize("store", [[], ["cluster.membership_dir=members"]])
def test_a_name_that_stays_unknown_gives_the_retry_code(indexed_job, store):
    pod = indexed_job.start(1, "cluster.join_timeout_s=1", *store)
    stderr = pod.communicate(timeout=60)[1]
    assert pod.returncode == 75 and "job-0.job" in stderr, stderr


def test_with_a_store_pods_join_while_pod_0_has_no_name(hemiola, indexed_job):
    args = [*LONG, *STALL_1MS, "--max-nodes=3", "cluster.membership_dir=members"]
    indexed_job.publish_name(True)
    pods = [indexed_job.start(index, *args) for index in range(2)]
    hemiola.wait_for_event(pods[0], "epoch_finished")
    indexed_job.publish_name(False)
    hemiola.wait_for_nodes(indexed_job.start(2, *args), nodes=3)
    pods[0].kill()
    hemiola.wait_for_nodes(indexed_job.start(0, *args), nodes=3, nodes_lost=1)


# ---- etcd

def test_with_etcd_nodes_fail_restart_and_change_in_number(hemiola):
    needs("etcd", package="etcd-server")
    etcd = Etcd(hemiola.folder)
    port = free_port()
    args = [*LONG, *STALL_1MS, EVENTS, "--max-nodes=4", f"cluster.etcd={etcd.urls[0]}"]
    nodes = [start_torchrun_rank(hemiola, rank, 3, port, *args) for rank in range(3)]
    try:
        hemiola.wait_for_event(nodes[0], "epoch_finished")
        nodes[0].kill()
        nodes += [start_torchrun_rank(hemiola, rank, 3, port, *args) for rank in (0, 3)]
        hemiola.wait_for_nodes(nodes[1], nodes=4, nodes_lost=1)
        for node in nodes[1:]:
            node.terminate()
            stderr = node.communicate(timeout=60)[1]
            assert node.returncode == 130, stderr
        epochs = hemiola.summary()["epochs"]
        assert [epoch["epoch"] for epoch in epochs] == list(range(1, len(epochs) + 1))
        assert len({epoch["samples"] for epoch in epochs}) == 1
        assert len(hemiola.events("run_finished")) == 1
        assert "left" in hemiola.failure_codes()
    finally:
        for node in nodes:
            kill_and_wait(node)
        etcd.stop()


def test_a_leader_that_was_frozen_until_the_job_ended_does_not_continue_alone(hemiola):
    needs("etcd", package="etcd-server")
    etcd = Etcd(hemiola.folder)
    port = free_port()
    args = [*SMALL, "train.epochs=12", "train.batch_size=64", f"cluster.etcd={etcd.urls[0]}"]
    nodes = [start_torchrun_rank(hemiola, rank, 2, port, *args, *STALL_1MS) for rank in range(2)]
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2, while_running=nodes)
        nodes[0].send_signal(signal.SIGSTOP)
        stderr = nodes[1].communicate(timeout=60)[1]
        assert nodes[1].returncode == 0, stderr
        summary = hemiola.summary()
        assert summary["survived"]["nodes_lost"] == 1, stderr
        nodes[0].send_signal(signal.SIGCONT)
        stderr = nodes[0].communicate(timeout=20)[1]
        assert "the job ended while node 0 was absent" in stderr, stderr
        assert hemiola.summary() == summary
    finally:
        for node in nodes:
            kill_and_wait(node)
        etcd.stop()


def test_with_etcd_a_manually_started_node_joins_and_leaves(hemiola):
    needs("etcd", package="etcd-server")
    etcd = Etcd(hemiola.folder)
    port = free_port()
    args = [*LONG, "cluster.max_nodes=3", f"cluster.etcd={etcd.urls[0]}"]
    nodes = [start_torchrun_rank(hemiola, rank, 2, port, *args, *STALL_1MS, EVENTS)
             for rank in range(2)]
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2)
        nodes.append(hemiola.start("join", hemiola.job, *args, "--node=2", "cluster.nodes=2",
                                   f"cluster.rendezvous=tcp:127.0.0.1:{port + 1}"))
        hemiola.wait_for_nodes(nodes[0], nodes=3, nodes_joined=1)
        nodes[2].send_signal(signal.SIGINT)
        stderr = nodes[2].communicate(timeout=20)[1]
        assert nodes[2].returncode == 130, stderr
        hemiola.wait_for_nodes(nodes[0], nodes=2, nodes_left=1, nodes_lost=0)
    finally:
        for node in nodes:
            kill_and_wait(node)
        etcd.stop()


def test_with_etcd_a_job_can_be_started_again_after_all_its_processes_failed(hemiola):
    needs("etcd", package="etcd-server")
    etcd = Etcd(hemiola.folder)
    port = free_port()
    args = [*SMALL, "train.batch_size=64", f"cluster.etcd={etcd.urls[0]}"]
    nodes = [start_torchrun_rank(hemiola, rank, 2, port, *args, *STALL_1MS) for rank in range(2)]
    try:
        wait_until(lambda: hemiola.epochs_done() >= 1, while_running=nodes)
        for node in nodes:
            node.send_signal(signal.SIGSTOP)
        for node in nodes:
            kill_and_wait(node)
        nodes = [start_torchrun_rank(hemiola, rank, 2, port, *args) for rank in range(2)]
        stderr = [node.communicate(timeout=120)[1] for node in nodes]
        assert [node.returncode for node in nodes] == [0, 0], stderr
        assert "to drop the earlier process of node 0" in stderr[0], stderr
        check_complete_run(hemiola.summary(), nodes=2)
    finally:
        for node in nodes:
            kill_and_wait(node)
        etcd.stop()
