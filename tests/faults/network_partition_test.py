"""Network partitions between real nodes: which side continues, and which exits."""

import os
import shutil
import subprocess

import pytest

from conftest import STALL_1MS, kill_and_wait, wait_until
from namespaces import ADDRESS, ip, three_machines

NAME = f"hemiola-cut-{os.getpid()}"  # a run that is killed leaves its namespaces behind
NAMESPACES = [f"{NAME}-{n}" for n in range(3)]
SWITCH = f"{NAME}-switch"
JOB = ["data.kind=synthetic", "data.generator=numbers", "data.examples=40000", "model.kind=count",
       "train.evaluate_every=0", "sync.scheme=async", "sync.copies=2", "cluster.workers=1",
       *STALL_1MS]


@pytest.fixture(name="network")
def network_of_three():
    with three_machines(NAME):
        yield


def set_link(n, state):
    ip("-n", SWITCH, "link", "set", f"port{n}", state)


def drop_incoming(n, *others):
    """Makes node `n` silently drop all packets that it receives from the nodes `others`."""
    if not shutil.which("nft"):
        pytest.skip("nft is not here: apt-get install nftables")
    from_others = ", ".join(ADDRESS.format(o + 1) for o in others)
    rules = ("table inet cut { chain in { type filter hook input priority 0;"
             f" ip saddr {{ {from_others} }} drop; }}; }}")
    subprocess.run(["ip", "netns", "exec", NAMESPACES[n], "nft", rules], check=True)


def run_etcd(hemiola, namespace, address):
    if not shutil.which("etcd"):
        pytest.skip("etcd is not here: apt-get install etcd-server")
    url = f"http://{address}:2379"
    etcd = subprocess.Popen(["ip", "netns", "exec", namespace, "etcd", "--listen-client-urls", url,
                             "--advertise-client-urls", url, "--data-dir", hemiola.folder / "etcd",
                             "--log-level", "error"])
    yield url
    kill_and_wait(etcd)


@pytest.fixture(name="etcd_at_1")
def etcd_beside_node_1(hemiola, network):
    yield from run_etcd(hemiola, NAMESPACES[1], ADDRESS.format(2))


@pytest.fixture(name="etcd_for_all")
def etcd_on_the_switch(hemiola, network):
    ip("-n", SWITCH, "address", "add", ADDRESS.format(100) + "/24", "dev", "bridge")
    ip("-n", SWITCH, "link", "set", "lo", "up")
    yield from run_etcd(hemiola, SWITCH, ADDRESS.format(100))


class Cluster:
    """Three nodes that were started by hand, each in a namespace of its own."""

    def __init__(self, hemiola, *settings):
        self.folder = hemiola.folder
        (self.folder / "job.toml").write_text("")
        secret = self.folder / "secret"
        secret.write_text(os.urandom(32).hex())
        secret.chmod(0o600)
        self.nodes = []
        for n, namespace in enumerate(NAMESPACES):
            env = {"RANK": str(n), "WORLD_SIZE": "3", "MASTER_ADDR": ADDRESS.format(1),
                   "MASTER_PORT": "29517"}
            self.nodes.append(subprocess.Popen(
                ["ip", "netns", "exec", namespace, hemiola.program, "train", "job.toml", *JOB,
                 "cluster.secret_file=secret", *settings, "--quiet", "--out", f"out{n}",
                 f"--events=events{n}"],
                cwd=self.folder, env=hemiola.environment(env), text=True,
                stdout=subprocess.DEVNULL, stderr=subprocess.PIPE))

    def epochs(self):
        """The largest number of epochs that any node has recorded. Only a leader records them."""
        histories = self.folder.glob("out*/metrics.jsonl")
        return max((len(h.read_text().splitlines()) for h in histories), default=0)

    def await_epochs(self, count):
        wait_until(lambda: self.epochs() >= count, while_running=self.nodes)

    def wait_for_exit(self, n, seconds):
        stderr = self.nodes[n].communicate(timeout=seconds)[1]
        return stderr, self.nodes[n].returncode

    def stop(self):
        for node in self.nodes:
            kill_and_wait(node)


def test_a_node_cut_off_from_the_leader_exits_and_the_others_continue(hemiola, network):
    cluster = Cluster(hemiola, "train.epochs=40")
    try:
        cluster.await_epochs(5)
        set_link(2, "down")
        stderr, status = cluster.wait_for_exit(2, seconds=15)
        assert status != 0 and "node 0 was lost: node 0 has been silent for" in stderr, stderr
        assert "it stored the membership" in stderr, stderr
        stderr, status = cluster.wait_for_exit(0, seconds=120)
        assert status == 0, stderr
        summary = hemiola.summary("out0")
        assert summary["survived"]["nodes_lost"] == 1, stderr
        # Each node has its own folder here, but the leader's folder still gets all shards.
        assert summary["checkpoints"]["written"] > summary["checkpoints"]["failed"] == 0, stderr
        assert hemiola.run("inspect", "out0").returncode == 0, stderr
    finally:
        cluster.stop()


def test_a_leader_that_is_cut_off_from_all_other_nodes_stops_training(hemiola, network):
    cluster = Cluster(hemiola, "train.epochs=20000")
    try:
        cluster.await_epochs(5)
        set_link(0, "down")
        stderr, status = cluster.wait_for_exit(0, seconds=20)
        assert status == 75 and hemiola.failure_codes("events0") == {"cut_off"}, stderr
        for n in (1, 2):
            assert cluster.wait_for_exit(n, seconds=20)[1] != 0
    finally:
        cluster.stop()


@pytest.mark.parametrize("cut", [lambda: set_link(0, "down"), lambda: drop_incoming(0, 1, 2)],
                         ids=["link", "firewall"])
def test_the_side_that_reaches_etcd_continues_even_without_the_leader(hemiola, etcd_at_1, cut):
    cluster = Cluster(hemiola, f"cluster.etcd={etcd_at_1}", "train.epochs=36",
                      "cluster.patience_s=10")
    try:
        cluster.await_epochs(5)
        cut()
        stderr, status = cluster.wait_for_exit(0, seconds=30)  # 2 s of silence plus patience_s
        assert status == 75 and hemiola.failure_codes("events0") == {"cut_off"}, stderr
        assert "the membership store has not answered for" in stderr, stderr
        stderr, status = cluster.wait_for_exit(1, seconds=120)
        assert status == 0 and hemiola.memberships("events1")[-1] == 2, stderr
    finally:
        cluster.stop()


def test_one_of_two_disconnected_nodes_is_removed_although_both_reach_etcd(hemiola, etcd_at_1):
    cluster = Cluster(hemiola, f"cluster.etcd={etcd_at_1}", "train.epochs=36")
    try:
        cluster.await_epochs(5)
        drop_incoming(2, 0)  # blocking one direction is enough
        stderr, status = cluster.wait_for_exit(2, seconds=30)
        assert status == 75 and hemiola.failure_codes("events2") == {"removed"}, stderr
        stderr, status = cluster.wait_for_exit(0, seconds=120)
        assert status == 0 and hemiola.memberships("events0")[-1] == 2, stderr
    finally:
        cluster.stop()


def test_a_leader_that_receives_only_from_etcd_is_removed_and_evicts_nobody(hemiola, etcd_for_all):
    cluster = Cluster(hemiola, f"cluster.etcd={etcd_for_all}", "train.epochs=20")
    try:
        cluster.await_epochs(5)
        drop_incoming(0, 1, 2)
        assert [cluster.wait_for_exit(n, seconds=120)[1] for n in range(3)] == [75, 0, 0]
        summary = hemiola.summary("out1")
        assert summary["survived"]["nodes_lost"] == 1 and summary["survived"]["rows_lost"] == 0
        assert summary["final"]["metrics"]["missing"] == 0
    finally:
        cluster.stop()
