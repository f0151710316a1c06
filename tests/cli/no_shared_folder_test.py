"""Nodes without a shared file system: only some have the data, and node 0 has the run folder."""

import json
import shutil

import pytest
from conftest import free_port, kill_and_wait, wait_until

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
    """Three nodes, each in a folder of its own."""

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
        return self.hemiola.start("train", "job.toml", "--rendezvous", f"tcp:127.0.0.1:{self.port}",
                                  *args, env={"RANK": str(rank), "WORLD_SIZE": "3"},
                                  cwd=self.folders[rank])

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
    cluster.start("--resume", "train.epochs=63")
    cluster.finish()
    assert len(list((run / "model").glob("factors.*.safetensors"))) == 3
    assert not list((hemiola.folder / "1").glob("**/*.safetensors")), "a download was left behind"
    done = hemiola.run("predict", str(run), "--user", "3", "--top", "2")
    assert done.returncode == 0 and len(done.stdout.splitlines()) >= 3, done.stderr


def test_with_a_membership_store_nodes_resume_from_the_checkpoint_of_node_0(hemiola, cluster):
    exact = ["sync.scheme=bsp", "sync.strict=true", "--out=run"]
    store = f"cluster.membership_dir={hemiola.folder / 'store'}"
    cluster.give_data(0, 1, 2)

    def train(*args):
        cluster.start(*exact, store, *args)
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
    hemiola.wait_for_nodes(nodes[2], file="events", nodes=3, nodes_lost=1)


def test_with_a_membership_store_a_classifier_refuses_other_classes(hemiola):
    store = f"cluster.membership_dir={hemiola.folder / 'store'}"
    hemiola.write("t.csv", "size,age,label\n" + "1.5,3,cat\n2.5,4,dog\n" * 300)
    hemiola.succeed("train", "t.csv", "train.epochs=1")
    hemiola.write("t.csv", "size,age,label\n" + "1.5,3,fish\n2.5,4,dog\n" * 300)
    done, _ = hemiola.run_with_events("train", "t.csv", "--resume", "--nodes=2", store)
    assert done.returncode == 1 and "incompatible" in hemiola.failure_codes()


def ratings_around(mean):
    lines = (f"u{i % 50},i{i % 23},{mean + i % 3}\n" for i in range(900))
    return "user,item,rating\n" + "".join(lines)


def prices_around(mean):
    return "size,age,price\n" + "".join(f"{i % 7},{i % 5},{mean + i / 100}\n" for i in range(900))


def clicks_with_step(step):
    return "user,item\n" + "".join(f"u{i % 50},i{(i // 50 * step + i) % 40}\n" for i in range(900))


def documents_with_step(step):
    return "".join(f"w{i % 9} w{i * step % 9} w{i % 4} w1\n" for i in range(300))


@pytest.mark.parametrize("file, text_for, kind", [
    ("r.csv", ratings_around, "mf"), ("t.csv", prices_around, "linear"),
    ("c.csv", clicks_with_step, "ranking"), ("d.txt", documents_with_step, "lda")])
def test_with_a_membership_store_only_the_same_data_are_resumed(hemiola, file, text_for, kind):
    train = ["train", file, f"model.kind={kind}"]
    with_store = ["--resume", "--nodes=2", f"cluster.membership_dir={hemiola.folder / 'store'}"]
    hemiola.write(file, text_for(1))
    hemiola.succeed(*train, "train.epochs=1")
    hemiola.succeed(*train, *with_store, "train.epochs=2")
    hemiola.write(file, text_for(2))
    done, _ = hemiola.run_with_events(*train, *with_store, "train.epochs=3")
    assert done.returncode == 1 and "incompatible" in hemiola.failure_codes()


def test_with_a_membership_store_a_mean_from_the_data_of_an_earlier_resume_is_not_replaced(hemiola):
    for epochs, resume in (1, []), (2, ["--resume"]):
        hemiola.write("r.csv", ratings_around(epochs))
        hemiola.succeed("train", "r.csv", f"train.epochs={epochs}", *resume)
    done, _ = hemiola.run_with_events("train", "r.csv", "--resume", "train.epochs=3", "--nodes=2",
                                      f"cluster.membership_dir={hemiola.folder / 'store'}")
    assert done.returncode == 1 and "incompatible" in hemiola.failure_codes()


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
