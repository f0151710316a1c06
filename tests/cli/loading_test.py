"""Nodes that load their data slowly, fail to load it, or load different data."""
import os
import signal

import pytest

from conftest import (EVENTS, STALL_1MS, Hemiola, free_port, kill_and_wait, nodes_of,
                      task_environment, wait_until)

RATINGS = "".join(f"{u}\t{i}\t{(u + i) % 5}\n" for u in range(60) for i in range(50))
JOB = ["data.kind=ratings", "data.train=ratings.tsv", "train.evaluate_every=0", *STALL_1MS]


class SlowFile:
    """A named pipe in place of the data file, which blocks its reader until feed() is called."""

    def __init__(self, folder, text=RATINGS):
        self.path, self.text = folder / "ratings.tsv", text
        self.path.unlink(missing_ok=True)
        os.mkfifo(self.path)

    def feed(self):
        """Sends the data to the blocked reader. Later readers find an ordinary file."""
        ordinary = self.path.with_suffix(".next")
        ordinary.write_text(self.text)
        with self.path.open("w") as pipe:
            ordinary.replace(self.path)
            pipe.write(self.text)


class IsolatedNodes:
    """Two tasks of one job, each with its own folder and its own copy of the data."""

    def __init__(self, hemiola, *args):
        self.args = [*JOB, *args]
        self.folders = [hemiola.folder / str(n) for n in range(2)]
        self.port = free_port()
        self.nodes = []
        for folder in self.folders:
            folder.mkdir()
            (folder / "ratings.tsv").write_text(RATINGS)
        self.runners = [Hemiola(hemiola.program, folder) for folder in self.folders]

    def start(self):
        for rank, runner in enumerate(self.runners):
            environment = task_environment(rank, 2, self.port)
            with open(runner.folder / "said", "w", encoding="utf-8") as stderr_file:
                self.nodes.append(runner.start("train", "job.toml", *self.args, EVENTS,
                                               env=environment, stderr=stderr_file))

    def stderr(self, rank):
        return (self.folders[rank] / "said").read_text()

    def exit_codes(self):
        return [node.wait(timeout=60) for node in self.nodes]


@pytest.fixture(name="cluster")
def isolated_nodes(hemiola):
    cluster = IsolatedNodes(hemiola, "train.epochs=2", "cluster.join_timeout_s=3",
                            "cluster.say_wait_s=4")
    yield cluster
    for node in cluster.nodes:
        kill_and_wait(node)


@pytest.mark.parametrize("slow", [0, 1])
def test_the_other_nodes_wait_for_a_node_that_loads_its_data_slowly(cluster, slow):
    file = SlowFile(cluster.folders[slow])
    cluster.start()
    # The warning comes after the timeout for joining.
    wait_until(lambda: f"for node {slow}, which is still loading its data" in cluster.stderr(0),
               while_running=cluster.nodes)
    file.feed()
    assert cluster.exit_codes() == [0, 0], cluster.stderr(0) + cluster.stderr(1)


@pytest.mark.parametrize("bad", [0, 1])
def test_a_node_that_cannot_read_its_data_ends_the_job_and_is_named(cluster, bad):
    SlowFile(cluster.folders[1 - bad])
    (cluster.folders[bad] / "ratings.tsv").write_text("1\t1\t5\n2\t3\tx\n")
    cluster.start()
    assert cluster.exit_codes() == [1, 1]
    assert f"node {bad}: ratings.tsv:2: " in cluster.stderr(0)


def test_a_machine_with_different_data_is_left_out_until_it_has_the_same(cluster):
    (cluster.folders[1] / "ratings.tsv").write_text(RATINGS + "7\t7\t1\n")
    cluster.start()
    assert cluster.exit_codes() == [0, 0]  # a scheduler would end the job if a task failed
    assert "node 1 has loaded different data from node 0: " in cluster.stderr(0)

    (cluster.folders[1] / "ratings.tsv").write_text(RATINGS)
    cluster.nodes, cluster.port = [], free_port()
    cluster.start()
    assert cluster.exit_codes() == [0, 0] and "different data" not in cluster.stderr(0)


def test_a_node_without_the_data_receives_them_from_another_node(cluster):
    (cluster.folders[1] / "ratings.tsv").unlink()
    cluster.start()
    assert cluster.exit_codes() == [0, 0], cluster.stderr(0) + cluster.stderr(1)
    assert cluster.runners[0].summary()["nodes"] == 2


@pytest.mark.parametrize("request_by", ["leave", "signal"])
def test_a_node_that_leaves_while_loading_does_not_disturb_the_others(hemiola, request_by):
    hemiola.write("ratings.tsv", RATINGS)
    run = hemiola.start("train", "job.toml", *JOB, "--nodes=2", "--max-nodes=3",
                        "train.epochs=1000000", EVENTS)
    try:
        wait_until(lambda: hemiola.epochs_done() >= 2, while_running=[run])
        SlowFile(hemiola.folder)
        assert hemiola.run("join", "job.toml").returncode == 0
        wait_until(lambda: len(nodes_of(run.pid)) == 3)
        if request_by == "leave":
            assert hemiola.run("leave", "job.toml").returncode == 0
        else:
            os.kill(nodes_of(run.pid)[2], signal.SIGTERM)
        wait_until(lambda: len(nodes_of(run.pid)) == 2, while_running=[run])
        before = hemiola.epochs_done()
        wait_until(lambda: hemiola.epochs_done() >= before + 2, while_running=[run])
    finally:
        run.send_signal(signal.SIGINT)
        stderr = run.communicate(timeout=30)[1]
    assert run.returncode == 130, stderr
    assert "left" in stderr, stderr  # only in the launcher's table: the node was never a member
    assert [event["nodes_lost"] for event in hemiola.events("run_finished")] == [0], stderr


def test_a_run_that_is_interrupted_while_loading_ends_at_once(hemiola):
    SlowFile(hemiola.folder)
    run = hemiola.start("train", "job.toml", *JOB, "--nodes=3")
    try:
        wait_until(lambda: len(nodes_of(run.pid)) == 3)
        run.send_signal(signal.SIGINT)
        stderr = run.communicate(timeout=10)[1]
        assert run.returncode == 130, stderr
        assert not (hemiola.run_folder() / "summary.json").exists()
    finally:
        kill_and_wait(run)
