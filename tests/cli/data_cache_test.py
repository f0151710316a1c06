"""Data sets that exceed the memory are parsed once into a cache, which is then memory-mapped."""

import os
import pathlib
import resource
import shutil

import pytest

from conftest import TIMED

MEMORY = pathlib.Path("/sys/fs/cgroup")


class Limit:
    """A group of processes with a limited memory, which includes the pages of files."""

    def __init__(self, name, megabytes):
        old = (MEMORY / "memory").is_dir()
        self.folder = (MEMORY / "memory" if old else MEMORY) / name
        try:
            self.folder.mkdir()
            limit = self.folder / ("memory.limit_in_bytes" if old else "memory.max")
            limit.write_text(str(megabytes << 20))
        except OSError as error:
            pytest.skip(f"this machine lets nobody limit the memory: {error}")

    def __enter__(self):
        return lambda: (self.folder / "cgroup.procs").write_text(str(os.getpid()))

    def __exit__(self, *_):
        self.folder.rmdir()


def made(tmp_path_factory, request, name, examples):
    program = pathlib.Path(request.config.getoption("--program")).resolve()
    folder = tmp_path_factory.mktemp(name)
    os.spawnv(os.P_WAIT, program,
              [program, "data", name, "--out", folder, f"--examples={examples}"])
    yield folder
    shutil.rmtree(folder)


@pytest.fixture(scope="module")
def ratings(tmp_path_factory, request):
    yield from made(tmp_path_factory, request, "ratings", "8e6")


@pytest.fixture(scope="module")
def clicks(tmp_path_factory, request):
    yield from made(tmp_path_factory, request, "clicks", "6e5")


SMALL = ["model.kind=mf", "model.dim=4", "train.epochs=1", "train.save=false",
         "checkpoint.every=none", "--workers=1"]


def test_a_node_trains_on_more_data_than_it_has_memory(hemiola, ratings):
    files = [f"data.train={ratings}/train.txt", f"data.test={ratings}/test.txt"]
    with Limit(f"hemiola-{os.getpid()}", 100) as enter:
        first = hemiola.start("train", hemiola.write("large.toml", ""), "data.kind=ratings", *files,
                              *SMALL, preexec_fn=enter)
        said, wrong = first.communicate(timeout=120)
    assert first.returncode == 0, (said[-500:], wrong)
    assert list((hemiola.folder / "runs/.packed").glob("*/*")), "the data were not cached"


@pytest.mark.timed
def test_a_second_run_does_not_parse_again(hemiola, ratings):
    files = [f"data.train={ratings}/train.txt", f"data.test={ratings}/test.txt"]
    job = hemiola.write("large.toml", "")
    seconds, results = [], []
    for out in "ab":
        done = hemiola.run("train", job, "data.kind=ratings", *files, *SMALL, "--out", out)
        assert done.returncode == 0, done.stderr
        summary = hemiola.summary(out)
        assert ("caching train.txt" in done.stdout) == (out == "a"), done.stdout
        seconds.append(summary["load_seconds"])
        results.append(summary["final"])
    assert results[0] == results[1]
    if TIMED:
        assert seconds[1] < seconds[0] / 3


def read_from_disk():
    """Megabytes, by all processes that have ended."""
    return resource.getrusage(resource.RUSAGE_CHILDREN).ru_inblock * 512 / 1e6


def test_an_epoch_reads_the_examples_from_the_disk_once(hemiola, clicks):
    """Pages around those that are needed would be read again and again."""
    epochs, before = 3, read_from_disk()
    with Limit(f"hemiola-{os.getpid()}", 80) as enter:
        run = hemiola.start("train", f"{clicks}/train.txt", f"train.epochs={epochs}",
                            "train.save=false", "checkpoint.every=none", "--workers=1",
                            preexec_fn=enter)
        said, wrong = run.communicate(timeout=120)
    assert run.returncode == 0, (said[-500:], wrong)
    text = (clicks / "train.txt").stat().st_size / 1e6
    # The copy is smaller than the text. It is also read when it is made.
    assert read_from_disk() - before < (3 + epochs) * text
