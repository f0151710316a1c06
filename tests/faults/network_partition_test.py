"""Network partitions between real nodes: which side continues, and which stops."""

import os
import pathlib
import shutil
import signal
import subprocess

import pytest

from conftest import (EVENTS, STALL_1MS, TOKEN, alive, kill_and_wait, nodes_of, task_environment,
                      wait_until)
from namespaces import ADDRESS, HOSTS, ip, three_machines

NAME = f"hemiola-cut-{os.getpid()}"  # a run that is killed leaves its namespaces behind
NAMESPACES = [f"{NAME}-{n}" for n in range(3)]
SWITCH, SWITCH_ADDRESS = f"{NAME}-switch", ADDRESS.format(100)
PORT = 29517
LAUNCHER = "launcher"
EXAMPLES = 40_000
JOB = ["train", "job.toml", "data.kind=synthetic", "data.generator=numbers", "model.kind=count",
       f"data.examples={EXAMPLES}", "train.evaluate_every=0", "sync.scheme=async", "sync.copies=2",
       "cluster.workers=1", "--quiet"]
ENDLESS = [*JOB, *STALL_1MS, "train.epochs=20000", EVENTS]


def number_of(node):
    variables = pathlib.Path(f"/proc/{node}/environ").read_text().split("\0")
    return int(dict(variable.partition("=")[::2] for variable in variables)["HEMIOLA_NODE"])


class Cluster:
    """Three machines with one node each. Only the launcher sees the run's folder."""

    def __init__(self, hemiola):
        self.hemiola = hemiola
        self.launcher = None
        self._processes = []  # the one that was started on each machine
        # By the number of the node.
        self._machines, self._first_nodes = [], []
        hemiola.write("job.toml", "")
        (hemiola.folder / "runs").mkdir()

    def start_as_tasks(self, *settings):
        """The launcher shares its machine with node 0."""
        for n in range(3):
            self._add_machine(n, [*ENDLESS, *settings], task_environment(n, 3, PORT, HOSTS[0]),
                              has_own_disk=n > 0)
        self.launcher = self._processes[0]
        self._await_training()
        assert self.task_of(0) is self.launcher

    def start_with_launcher_on_switch(self, *settings):
        """As on Ray, the launcher runs no node and begins when it has three."""
        address, token = f"{SWITCH_ADDRESS}:{PORT}", {"HEMIOLA_TOKEN": TOKEN}
        self.launcher = self._start(SWITCH, [], token, [
            *ENDLESS, *settings, "--nodes=3", "--started-by=Ray", f"--listen={address}",
            "cluster.admit=all"])
        for n in range(3):
            self._add_machine(n, ["join", address], token, has_own_disk=True)
        self._await_training()

    def _start(self, namespace, prefix, env, args):
        with open(self.hemiola.folder / f"{namespace}.log", "w") as log:
            return subprocess.Popen(
                ["ip", "netns", "exec", namespace, *prefix, self.hemiola.program, *args],
                cwd=self.hemiola.folder, env=self.hemiola.environment(env), stdout=log, stderr=log)

    def _add_machine(self, n, args, env, has_own_disk):
        prefix = ["sh", "-c", 'mount -t tmpfs none runs && exec "$@"', "sh"] if has_own_disk else []
        self._processes.append(self._start(NAMESPACES[n], prefix, env, args))

    def _await_training(self):
        wait_until(lambda: len(self.hemiola.events("epoch_finished")) >= 5,
                   while_running=[self.launcher, *self._processes])
        nodes = [nodes_of(process.pid)[0] for process in self._processes]
        self._first_nodes = sorted(nodes, key=number_of)
        self._machines = [nodes.index(node) for node in self._first_nodes]

    def task_of(self, node):
        return self._processes[self._machines[node]]

    def set_link(self, node, state):
        ip("-n", SWITCH, "link", "set", f"port{self._machines[node]}", state)

    def drop_incoming(self, node, *senders):
        """Its machine silently drops all packets from the senders, which are nodes or LAUNCHER."""
        if not shutil.which("nft"):
            pytest.skip("nft is not here: apt-get install nftables")
        addresses = ", ".join(SWITCH_ADDRESS if sender == LAUNCHER else
                              HOSTS[self._machines[sender]] for sender in senders)
        rules = ("table inet cut { chain in { type filter hook input priority 0;"
                 f" ip saddr {{ {addresses} }} drop; }}; }}")
        ip("netns", "exec", NAMESPACES[self._machines[node]], "nft", rules)

    def surviving_first_nodes(self):
        return [n for n, node in enumerate(self._first_nodes) if alive(node)]

    def stop_after_one_loss(self):
        """Checks that the job has never begun again, and that its counts lack no update."""
        hemiola = self.hemiola
        self.launcher.send_signal(signal.SIGINT)
        assert self.launcher.wait(timeout=120) == 130
        summary = hemiola.summary()
        assert len(hemiola.events("run_started")) == 1
        assert (summary["survived"]["nodes_lost"], summary["survived"]["rows_lost"]) == (1, 0)
        assert summary["checkpoints"]["written"] > summary["checkpoints"]["failed"] == 0
        hemiola.succeed("inspect", "job")
        epochs = len(summary["epochs"]) + 1
        hemiola.succeed(*JOB, "--resume", "--nodes=2", f"train.epochs={epochs}")
        assert hemiola.summary()["samples"] == EXAMPLES * epochs
        assert hemiola.summary()["final"]["metrics"]["missing"] == 0

    def close(self):
        for process in filter(None, [self.launcher, *self._processes]):
            kill_and_wait(process)
        for log in sorted(self.hemiola.folder.glob("*.log")):
            print(f"{log.name}:\n{log.read_text()}")  # a failing test shows this


@pytest.fixture(name="cluster")
def cluster_on_a_switch(hemiola):
    with three_machines(NAME):
        ip("-n", SWITCH, "address", "add", SWITCH_ADDRESS + "/24", "dev", "bridge")
        ip("-n", SWITCH, "link", "set", "lo", "up")
        cluster = Cluster(hemiola)
        yield cluster
        cluster.close()


def test_a_node_cut_off_from_the_leader_exits_and_the_others_continue(hemiola, cluster):
    cluster.start_as_tasks("cluster.patience_s=5")
    cluster.set_link(2, "down")
    hemiola.wait_for_nodes(cluster.launcher, nodes=2, nodes_lost=1)
    assert cluster.task_of(2).wait(timeout=120) == 75
    assert cluster.surviving_first_nodes() == [0, 1]
    cluster.stop_after_one_loss()
    assert cluster.task_of(1).wait(timeout=60) == 130


def test_a_leader_that_is_cut_off_from_all_other_nodes_stops_training(hemiola, cluster):
    """It reaches the launcher but has no quorum, and for the others it is the reverse."""
    cluster.start_as_tasks("cluster.patience_s=5")
    cluster.set_link(0, "down")
    assert [cluster.task_of(node).wait(timeout=120) for node in range(3)] == [75, 75, 75]
    assert hemiola.failure_codes() == {"cut_off"}
    assert not cluster.surviving_first_nodes()
    assert not [event for event in hemiola.events("nodes_changed") if event["nodes_lost"]]


@pytest.mark.parametrize("cut", [lambda cluster: cluster.set_link(0, "down"),
                                 lambda cluster: cluster.drop_incoming(0, 1, 2, LAUNCHER)],
                         ids=["link", "firewall"])
def test_the_side_that_reaches_the_launcher_continues_even_without_the_leader(hemiola, cluster,
                                                                              cut):
    cluster.start_with_launcher_on_switch("cluster.patience_s=10")
    cut(cluster)
    hemiola.wait_for_nodes(cluster.launcher, nodes=2, nodes_lost=1)
    wait_until(lambda: 0 not in cluster.surviving_first_nodes())
    assert cluster.surviving_first_nodes() == [1, 2]
    cluster.stop_after_one_loss()


def test_a_machine_that_was_cut_off_gets_a_new_node_when_the_network_heals(hemiola, cluster):
    cluster.start_with_launcher_on_switch()
    cluster.set_link(0, "down")
    hemiola.wait_for_nodes(cluster.launcher, nodes=2, nodes_lost=1)
    cluster.set_link(0, "up")
    hemiola.wait_for_nodes(cluster.launcher, nodes=3, nodes_joined=1)
    assert cluster.surviving_first_nodes() == [1, 2]
    cluster.stop_after_one_loss()


def test_one_of_two_disconnected_nodes_is_removed_and_its_replacement_is_relayed(hemiola, cluster):
    cluster.start_with_launcher_on_switch()
    cluster.drop_incoming(2, 0)  # blocking one direction is enough
    hemiola.wait_for_nodes(cluster.launcher, nodes=2, nodes_lost=1)
    hemiola.wait_for_nodes(cluster.launcher, nodes=3, nodes_joined=1)
    assert cluster.surviving_first_nodes() == [0, 1]
    cluster.stop_after_one_loss()


def test_a_leader_that_receives_only_from_the_launcher_is_removed_and_evicts_nobody(hemiola,
                                                                                    cluster):
    cluster.start_with_launcher_on_switch()
    cluster.drop_incoming(0, 1, 2)
    hemiola.wait_for_nodes(cluster.launcher, nodes=2, nodes_lost=1)
    hemiola.wait_for_nodes(cluster.launcher, nodes=3, nodes_joined=1)
    assert cluster.surviving_first_nodes() == [1, 2]
    cluster.stop_after_one_loss()
