"""Nodes that load their data slowly, fail to load it, or load different data."""
import os
import signal

import pytest

from conftest import EVENTS, PACE, Hemiola, end, free_port, nodes_of, wait_until

pytestmark = pytest.mark.slow

RATINGS = "".join(f"{u}\t{i}\t{(u + i) % 5}\n" for u in range(60) for i in range(50))
JOB = ["data.kind=ratings", "data.train=ratings.tsv", "train.evaluate_every=0", *PACE]


class SlowFile:
    """A file whose readers wait until feed()."""

    def __init__(self, folder, text=RATINGS):
        self.path, self.text = folder / "ratings.tsv", text
        self.path.unlink(missing_ok=True)
        os.mkfifo(self.path)

    def feed(self):
        """Serves the reader that waits. Later readers find an ordinary file."""
        ordinary = self.path.with_suffix(".next")
        ordinary.write_text(self.text)
        with self.path.open("w") as pipe:
            ordinary.replace(self.path)
            pipe.write(self.text)


class Apart:
    """Nodes of one job, each with files of its own."""

    def __init__(self, hemiola, *words):
        self.words = [*JOB, *words]
        self.folders = [hemiola.folder / str(n) for n in range(2)]
        self.port = free_port()
        self.nodes = []
        for folder in self.folders:
            folder.mkdir()
            (folder / "ratings.tsv").write_text(RATINGS)
        self.places = [Hemiola(hemiola.program, folder) for folder in self.folders]

    def start(self):
        for rank, place in enumerate(self.places):
            environment = {"RANK": str(rank), "WORLD_SIZE": "2", "LOCAL_RANK": str(rank),
                           "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(self.port)}
            with open(place.folder / "said", "w", encoding="utf-8") as said:
                self.nodes.append(place.start("train", "job.toml", *self.words, EVENTS,
                                              env=environment, stderr=said))

    def said(self, rank):
        return (self.folders[rank] / "said").read_text()

    def codes(self):
        return [node.wait(timeout=60) for node in self.nodes]


@pytest.fixture(name="apart")
def nodes_apart(hemiola):
    apart = Apart(hemiola, "train.epochs=2", "cluster.join_timeout_s=3", "cluster.say_wait_s=1")
    yield apart
    for node in apart.nodes:
        end(node)


@pytest.mark.parametrize("slow", [0, 1])
def test_the_others_wait_for_a_node_that_reads_for_long(apart, slow):
    file = SlowFile(apart.folders[slow])
    apart.start()
    # There is one warning a second, so five of them outlast the timeout for joining.
    wait_until(lambda: len(apart.places[0].events("log")) >= 5, of=apart.nodes)
    assert f"for node {slow}, which still reads its data" in apart.said(0)
    file.feed()
    assert apart.codes() == [0, 0], apart.said(0) + apart.said(1)


@pytest.mark.parametrize("bad", [0, 1])
@pytest.mark.quick
def test_a_node_that_cannot_read_its_data_ends_the_job_and_is_named(apart, bad):
    SlowFile(apart.folders[1 - bad])
    (apart.folders[bad] / "ratings.tsv").write_text("1\t1\t5\n2\t3\tx\n")
    apart.start()
    assert apart.codes() == [1, 1]
    for rank in range(2):
        assert f"node {bad}: ratings.tsv:2: " in apart.said(rank), apart.said(rank)


@pytest.mark.quick
def test_nodes_with_other_data_hear_so_before_they_train(apart):
    (apart.folders[1] / "ratings.tsv").write_text(RATINGS + "7\t7\t1\n")
    apart.start()
    assert apart.codes() == [1, 1]
    for rank in range(2):
        assert "node 1 has read other data than node 0: " in apart.said(rank), apart.said(rank)


def test_a_node_without_the_data_gets_them_from_another(apart):
    (apart.folders[1] / "ratings.tsv").unlink()
    apart.start()
    assert apart.codes() == [0, 0], apart.said(0) + apart.said(1)
    assert apart.places[0].summary()["nodes"] == 2


@pytest.mark.parametrize("asked", ["leave", "signal"])
def test_a_node_that_is_asked_to_leave_while_it_reads_does_not_disturb_the_others(hemiola, asked):
    hemiola.write("ratings.tsv", RATINGS)
    run = hemiola.start("train", "job.toml", *JOB, "--nodes=2", "--max-nodes=3",
                        "train.epochs=1000000", EVENTS)
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2, of=[run])
        SlowFile(hemiola.folder)
        assert hemiola.run("join", "job.toml").returncode == 0
        wait_until(lambda: len(nodes_of(run.pid)) == 3)
        if asked == "leave":
            assert hemiola.run("leave", "job.toml").returncode == 0
        else:
            os.kill(nodes_of(run.pid)[2], signal.SIGTERM)
        wait_until(lambda: len(nodes_of(run.pid)) == 2, of=[run])
        before = hemiola.epochs_done()
        wait_until(lambda: hemiola.epochs_done() >= before + 2, of=[run])
    finally:
        run.send_signal(signal.SIGINT)
        said = run.communicate(timeout=30)[1]
    assert run.returncode == 130, said
    assert "left" in said, said  # in the launcher's table, because the node never was a member
    assert [event["nodes_lost"] for event in hemiola.events("run_finished")] == [0], said


def test_a_run_that_is_interrupted_while_it_reads_ends_at_once(hemiola):
    SlowFile(hemiola.folder)
    run = hemiola.start("train", "job.toml", *JOB, "--nodes=3")
    try:
        wait_until(lambda: len(nodes_of(run.pid)) == 3)
        run.send_signal(signal.SIGINT)
        said = run.communicate(timeout=10)[1]
        assert run.returncode == 130, said
        assert not (hemiola.run_in() / "summary.json").exists()
    finally:
        end(run)
