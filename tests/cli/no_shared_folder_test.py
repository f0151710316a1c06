"""Tasks without a shared file system: only some have the data, and the first has the run folder."""

import json
import shutil
import subprocess

import pytest
from conftest import EVERY_NODE_HAS_ROWS, free_port, kill_and_wait, task_environment, wait_until

JOB = """
[data]
kind = "ratings"
train = "r*.txt"
hold_out = 0.1

[model]
kind = "mf"
dim = 4
"""


class IsolatedNodes:
    """Three tasks, each in a folder of its own. That of the first is hidden from the others."""

    def __init__(self, hemiola):
        self.hemiola, self.port, self.nodes = hemiola, free_port(), []
        self.folders = [hemiola.folder / str(rank) for rank in range(3)]
        for folder in self.folders:
            folder.mkdir()
            (folder / "job.toml").write_text(JOB)

    def give_data(self, *ranks, users=500):
        lines = (f"{u} {(7 * u + 3 * i) % 50} {1 + (u + i) % 5}\n" for u in range(users)
                 for i in range(20))
        text = "".join(lines)
        for rank in ranks:
            (self.folders[rank] / "r.txt").write_text(text)

    def start_node(self, rank, *args):
        hiding = ["unshare", "-m", "sh", "-c", 'mount -t tmpfs none ../0 && exec "$@"', "sh"]
        return subprocess.Popen(
            [*(hiding if rank > 0 else []), self.hemiola.program, "train", "job.toml", *args],
            env=self.hemiola.environment(task_environment(rank, 3, self.port)), text=True,
            cwd=self.folders[rank], stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def start(self, *args):
        self.nodes = [self.start_node(rank, *args) for rank in range(3)]
        return self.nodes

    def finish(self, nodes=None):
        for node in nodes or self.nodes:
            stdout, stderr = node.communicate(timeout=60)
            assert node.returncode == 0, (stdout, stderr)

    def received(self, rank):
        """The modification time of each data file that the node has received."""
        found = (self.folders[rank] / "runs/.packed").glob("remote-*/*")
        return {file: file.stat().st_mtime_ns for file in found if file.stat().st_size > 0}


@pytest.fixture(name="cluster")
def isolated_nodes(hemiola):
    if subprocess.run(["unshare", "-m", "true"], check=False).returncode != 0:
        pytest.skip("needs a namespace of mounts")
    cluster = IsolatedNodes(hemiola)
    yield cluster
    for node in cluster.nodes:
        kill_and_wait(node)


def test_nodes_train_write_checkpoints_survive_a_failure_and_resume(hemiola, cluster):
    cluster.give_data(0)
    run = hemiola.folder / "0/runs/job/1"
    checkpoints = run / "checkpoints"
    nodes = cluster.start("train.epochs=60", "checkpoint.every=1 epoch", "--stall-chance=1",
                          "--stall=5ms")
    wait_until(lambda: len(list(checkpoints.glob("*/manifest.json"))) >= 2, while_running=nodes)
    kill_and_wait(nodes[2])
    cluster.finish(nodes[:2])
    assert not list((hemiola.folder / "1").glob("**/*.safetensors"))
    assert json.loads((run / "summary.json").read_text())["membership_changes"] > 0
    cluster.start("--resume", "train.epochs=63", *EVERY_NODE_HAS_ROWS)
    cluster.finish()
    assert len(list((run / "model").glob("factors.*.safetensors"))) == 3
    assert not list((hemiola.folder / "1").glob("**/*.safetensors")), "a download was left behind"
    done = hemiola.run("predict", str(run), "--user", "3", "--top", "2")
    assert done.returncode == 0 and len(done.stdout.splitlines()) >= 3, done.stderr


def test_nodes_resume_from_the_checkpoint_of_the_first_task(hemiola, cluster):
    exact = ["sync.scheme=bsp", "sync.strict=true", "--out=run"]
    cluster.give_data(0, 1, 2)

    def train(*args):
        cluster.start(*exact, *args)
        cluster.finish()
        lines = (cluster.folders[0] / "run/metrics.jsonl").read_text().splitlines()
        return json.loads(lines[-1])["loss"]

    train("train.epochs=3")
    resumed_loss = train("train.epochs=4", "--resume")
    assert json.loads((cluster.folders[0] / "run/summary.json").read_text())["nodes"] == 3
    for folder in cluster.folders:
        shutil.rmtree(folder / "run", ignore_errors=True)
    assert train("train.epochs=4") == resumed_loss


def test_a_restarted_process_inherits_the_rows_that_a_resumed_job_has_kept(hemiola, cluster):
    cluster.give_data(0, 1, 2)
    cluster.start("train.epochs=1")
    cluster.finish()
    cluster.give_data(0, 1, 2, users=400)
    endless = ["--resume", "train.epochs=1000000", "--quiet", f"--events={hemiola.folder}/events"]
    nodes = cluster.start(*endless)
    hemiola.wait_for_event(nodes[0], "epoch_finished", file="events")
    kill_and_wait(nodes[2])
    hemiola.wait_for_nodes(nodes[0], file="events", nodes=2)
    nodes[2] = cluster.start_node(2, *endless)
    # Without the other 100 users, it would be refused for having different data.
    hemiola.wait_for_nodes(nodes[0], file="events", nodes=3, nodes_lost=1)


def test_data_that_only_the_last_node_has_are_sent_once(cluster):
    cluster.give_data(2)
    cluster.start("train.epochs=2")
    cluster.finish()
    before = [cluster.received(rank) for rank in range(3)]
    assert before[0] and before[1] and not before[2]
    cluster.start("train.epochs=2")
    cluster.finish()
    assert [cluster.received(rank) for rank in range(3)] == before
    for rank in range(2):
        assert not list(cluster.folders[rank].glob("**/r.txt")), "the source file was copied"


IMAGES = b"".join(bytes([i % 10]) + bytes([20 * (i % 10)]) * 3072 for i in range(200))
DATA_BY_KIND = {
    ("triples", "kge"): "".join(f"a{i % 40}\tr{i % 3}\tb{i % 11}\n" for i in range(900)).encode(),
    ("table", "linear"): b"size,town,label\n" + b"1,Bath,yes\n2,York,no\n" * 300,
    ("libsvm", "linear"): b"+1 3:1 11:0.5\n-1 4:1 7:2\n" * 300,
    ("text", "word2vec"): b"some words come again and again\n" * 300,
    ("bow", "lda"): b"some words come again and again\n" * 300,
    ("images", "dense"): IMAGES,
}


@pytest.mark.parametrize("kind, model", DATA_BY_KIND)
def test_each_kind_of_data_is_sent_to_the_nodes_that_lack_it(cluster, kind, model):
    for folder in cluster.folders:
        (folder / "job.toml").write_text(f'[data]\nkind = "{kind}"\ntrain = "data"\n'
                                         f'[model]\nkind = "{model}"\n')
    (cluster.folders[1] / "data").write_bytes(DATA_BY_KIND[kind, model])
    cluster.start("train.epochs=1")
    cluster.finish()
    assert cluster.received(0) and cluster.received(2)


def test_the_run_continues_when_the_only_node_that_sees_the_data_fails(hemiola, cluster):
    cluster.give_data(2, users=30_000)  # several chunks
    nodes = cluster.start("train.epochs=12", "checkpoint.every=1 epoch", "train.save=false",
                          "--stall-chance=1", "--stall=5ms")
    checkpoints = hemiola.folder / "0/runs/job/1/checkpoints"
    wait_until(lambda: list(checkpoints.glob("*/manifest.json")), while_running=nodes)
    kill_and_wait(nodes[2])
    cluster.finish(nodes[:2])
