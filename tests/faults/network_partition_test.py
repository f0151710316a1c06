"""Network partitions between real nodes in network namespaces: which side continues, which
exits."""

import shutil
import subprocess

import pytest

from conftest import PACE, end, wait_until
from namespaces import ADDRESS, ip, three_machines

SPACES = [f"hemiola-cut-{n}" for n in range(3)]
SWITCH = "hemiola-cut-switch"
JOB = ["data.kind=synthetic", "data.generator=numbers", "data.examples=40000", "model.kind=count",
       "train.evaluate_every=0", "sync.scheme=async", "sync.copies=2", "cluster.workers=1",
       *PACE]


@pytest.fixture(name="network")
def network_of_three():
    with three_machines("hemiola-cut"):
        yield


def set_link(n, state):
    ip("-n", SWITCH, "link", "set", f"port{n}", state)


def deafen(n, *others):
    """What the others send does not arrive at the node any more; nobody is told."""
    if not shutil.which("nft"):
        pytest.skip("nft is not here: apt-get install nftables")
    from_others = ", ".join(ADDRESS.format(o + 1) for o in others)
    rules = ("table inet cut { chain in { type filter hook input priority 0;"
             f" ip saddr {{ {from_others} }} drop; }}; }}")
    subprocess.run(["ip", "netns", "exec", SPACES[n], "nft", rules], check=True)


def run_etcd(hemiola, space, address):
    if not shutil.which("etcd"):
        pytest.skip("etcd is not here: apt-get install etcd-server")
    url = f"http://{address}:2379"
    etcd = subprocess.Popen(["ip", "netns", "exec", space, "etcd", "--listen-client-urls", url,
                             "--advertise-client-urls", url, "--data-dir", hemiola.folder / "etcd",
                             "--log-level", "error"])
    yield url
    end(etcd)


@pytest.fixture(name="etcd_at_1")
def etcd_beside_node_1(hemiola, network):
    yield from run_etcd(hemiola, SPACES[1], ADDRESS.format(2))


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
        secret.write_text("a secret of this test")
        secret.chmod(0o600)
        self.nodes = []
        for n, space in enumerate(SPACES):
            env = {"RANK": str(n), "WORLD_SIZE": "3", "MASTER_ADDR": ADDRESS.format(1),
                   "MASTER_PORT": "29517"}
            self.nodes.append(subprocess.Popen(
                ["ip", "netns", "exec", space, hemiola.program, "train", "job.toml", *JOB,
                 "cluster.secret_file=secret", *settings, "--quiet", "--out", f"out{n}",
                 f"--events=events{n}"],
                cwd=self.folder, env=hemiola.environment(env), text=True,
                stdout=subprocess.DEVNULL, stderr=subprocess.PIPE))

    def epochs(self):
        """That some node has recorded: the one that leads does."""
        histories = self.folder.glob("out*/metrics.jsonl")
        return max((len(h.read_text().splitlines()) for h in histories), default=0)

    def await_epochs(self, count):
        wait_until(lambda: self.epochs() >= count, of=self.nodes)

    def ended(self, n, seconds):
        """What a node said that ends within so long, and its exit status."""
        said = self.nodes[n].communicate(timeout=seconds)[1]
        return said, self.nodes[n].returncode

    def stop(self):
        for node in self.nodes:
            end(node)


def test_who_is_cut_from_the_leader_ends_and_says_so_and_the_others_continue(hemiola, network):
    cluster = Cluster(hemiola, "train.epochs=40")
    try:
        cluster.await_epochs(5)
        set_link(2, "down")
        said, status = cluster.ended(2, seconds=15)
        assert status != 0 and "node 0 was lost: node 0 is silent for" in said, said
        assert "it kept the membership" in said, said
        said, status = cluster.ended(0, seconds=120)
        assert status == 0, said
        summary = hemiola.summary("out0")
        assert summary["survived"]["nodes_lost"] == 1, said
        # Each has a folder of its own here, and yet the leader's has all parts.
        assert summary["checkpoints"]["written"] > summary["checkpoints"]["failed"] == 0, said
        assert hemiola.run("inspect", "out0").returncode == 0, said
    finally:
        cluster.stop()


def test_a_leader_that_is_cut_off_alone_does_not_train_on_what_it_has(hemiola, network):
    cluster = Cluster(hemiola, "train.epochs=20000")
    try:
        cluster.await_epochs(5)
        set_link(0, "down")
        said, status = cluster.ended(0, seconds=20)
        assert status == 75 and hemiola.failure_codes("events0") == {"cut_off"}, said
        for n in (1, 2):
            assert cluster.ended(n, seconds=20)[1] != 0
    finally:
        cluster.stop()


@pytest.mark.parametrize("cut", [lambda: set_link(0, "down"), lambda: deafen(0, 1, 2)],
                         ids=["link", "firewall"])
def test_with_etcd_the_side_that_has_it_continues_whoever_led(hemiola, etcd_at_1, cut):
    cluster = Cluster(hemiola, f"cluster.etcd={etcd_at_1}", "train.epochs=36",
                      "cluster.patience_s=10")
    try:
        cluster.await_epochs(5)
        cut()
        said, status = cluster.ended(0, seconds=30)  # 2 s of silence, and its patience
        assert status == 75 and hemiola.failure_codes("events0") == {"cut_off"}, said
        assert "the membership store has not answered for" in said, said
        said, status = cluster.ended(1, seconds=120)
        assert status == 0 and hemiola.memberships("events1")[-1] == 2, said
    finally:
        cluster.stop()


def test_of_two_who_cannot_talk_to_each_other_one_goes_though_both_have_etcd(hemiola, etcd_at_1):
    cluster = Cluster(hemiola, f"cluster.etcd={etcd_at_1}", "train.epochs=36")
    try:
        cluster.await_epochs(5)
        deafen(2, 0)  # one way is enough
        said, status = cluster.ended(2, seconds=30)
        assert status == 75 and hemiola.failure_codes("events2") == {"removed"}, said
        said, status = cluster.ended(0, seconds=120)
        assert status == 0 and hemiola.memberships("events0")[-1] == 2, said
    finally:
        cluster.stop()


def test_a_deaf_leader_that_reaches_etcd_evicts_nobody_and_is_removed_itself(hemiola, etcd_for_all):
    cluster = Cluster(hemiola, f"cluster.etcd={etcd_for_all}", "train.epochs=20")
    try:
        cluster.await_epochs(5)
        deafen(0, 1, 2)
        assert [cluster.ended(n, seconds=120)[1] for n in range(3)] == [75, 0, 0]
        summary = hemiola.summary("out1")
        assert summary["survived"]["nodes_lost"] == 1 and summary["survived"]["rows_lost"] == 0
        assert summary["final"]["metrics"]["missing"] == 0
    finally:
        cluster.stop()
