"""Data sets that exceed the memory are parsed once into a cache, which is then memory-mapped."""

import os
import pathlib
import resource
import shutil
import subprocess

import pytest

from conftest import TIMED

CGROUP_ROOT = pathlib.Path("/sys/fs/cgroup")


class MemoryLimit:
    """A cgroup with a memory limit, which also counts the page cache."""

    def __init__(self, name, megabytes):
        is_cgroup_v1 = (CGROUP_ROOT / "memory").is_dir()
        self.folder = (CGROUP_ROOT / "memory" if is_cgroup_v1 else CGROUP_ROOT) / name
        try:
            self.folder.mkdir()
            limit = self.folder / ("memory.limit_in_bytes" if is_cgroup_v1 else "memory.max")
            limit.write_text(str(megabytes << 20))
        except OSError as error:
            pytest.skip(f"this machine lets nobody limit the memory: {error}")

    def __enter__(self):
        return lambda: (self.folder / "cgroup.procs").write_text(str(os.getpid()))

    def __exit__(self, *_):
        self.folder.rmdir()


def generate_data_set(tmp_path_factory, request, name, examples):
    program = pathlib.Path(request.config.getoption("--program")).resolve()
    folder = tmp_path_factory.mktemp(name)
    subprocess.run([program, "data", name, "--out", folder, f"--examples={examples}"], check=True)
    yield folder
    shutil.rmtree(folder)


@pytest.fixture(scope="module")
def ratings(tmp_path_factory, request):
    yield from generate_data_set(tmp_path_factory, request, "ratings", "8e6")


@pytest.fixture(scope="module")
def clicks(tmp_path_factory, request):
    yield from generate_data_set(tmp_path_factory, request, "clicks", "6e5")


SMALL = ["model.kind=mf", "model.dim=4", "train.epochs=1", "train.save=false",
         "checkpoint.every=none", "--workers=1"]


def test_a_node_trains_on_more_data_than_it_has_memory(hemiola, ratings):
    files = [f"data.train={ratings}/train.txt", f"data.test={ratings}/test.txt"]
    with MemoryLimit(f"hemiola-{os.getpid()}", 100) as enter:
        first = hemiola.start("train", hemiola.write("large.toml", ""), "data.kind=ratings", *files,
                              *SMALL, preexec_fn=enter)
        stdout, stderr = first.communicate(timeout=120)
    assert first.returncode == 0, (stdout[-500:], stderr)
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


def megabytes_read_from_disk():
    """The total over all child processes that have ended."""
    return resource.getrusage(resource.RUSAGE_CHILDREN).ru_inblock * 512 / 1e6


def test_an_epoch_reads_the_examples_from_the_disk_once(hemiola, clicks):
    """Under the memory limit, reading ahead would load the same pages again and again."""
    epochs, before = 3, megabytes_read_from_disk()
    with MemoryLimit(f"hemiola-{os.getpid()}", 80) as enter:
        run = hemiola.start("train", f"{clicks}/train.txt", f"train.epochs={epochs}",
                            "train.save=false", "checkpoint.every=none", "--workers=1",
                            preexec_fn=enter)
        stdout, stderr = run.communicate(timeout=120)
    assert run.returncode == 0, (stdout[-500:], stderr)
    text_megabytes = (clicks / "train.txt").stat().st_size / 1e6
    # The cache is smaller than the text. The bound also allows for the reads that build it.
    assert megabytes_read_from_disk() - before < (3 + epochs) * text_megabytes
