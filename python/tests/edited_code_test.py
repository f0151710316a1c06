"""Scripts and modules that are edited while their job runs. fleet_test.py has other machines."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from hemiola._runtime.fingerprints import hash_of_syntax
from jobs import Job, write_script

SOURCE = '''
import os
class Model:
    def describe(self, width=8, *, name="é"):
        return f"{name!r:>{width}} has " f"{0x10:.2f} layers" if os.sep else (None, b"", 1e-3)
def nothing():
    pass
'''
REFORMATTED = '''"""A docstring."""
import os  # a comment


class Model:
  "Another one."
  def describe(self, width = 8, *, name = u'\\xe9',):
    return (f'{name!r:>{width}} has {16:.2f} layers'
            if (os.sep) else (None, b'', 0.001))
def nothing(): """Nothing."""
'''
WAITS = "returns by itself"


def hash_of(text):
    return hash_of_syntax(text.encode())


def test_comments_and_layout_are_no_difference_in_any_version_of_python():
    assert hash_of(SOURCE) == hash_of(REFORMATTED) == 5618972482362150781


@pytest.mark.parametrize("old, new", [
    ("=8", "=8.0"), ("é", "e"), ("!r", ""), (" has", "  has"), (".2f", ".3f"), ("None", "False"),
    ('b""', '""'), ("*, ", ""), ("def nothing():\n", "    def nothing():\n    "), ("pass", "(")])
def test_any_other_edit_is_a_difference(old, new):
    assert hash_of(SOURCE.replace(old, new)) != hash_of(SOURCE)


def test_a_file_counts_as_it_was_when_the_package_was_imported():
    write_script("""
        import hemiola
        before = open("train.py", "rb").read()
        open("train.py", "a").write("rate = 1")
        from hemiola._runtime.fingerprints import fingerprints_of_code, hash_of_syntax
        assert fingerprints_of_code()[0].hash == hash_of_syntax(before)
    """)
    subprocess.run([sys.executable, "train.py"], check=True)


def start(nodes):
    """The job notes its processes and what they train with, until the file `finish` exists."""
    write_script("FACTOR = 1", "local.py")
    job = Job(write_script("""
        import os, time, hemiola, local
        run = hemiola.join()
        print(run.id, os.getpid(), file=open("started", "a"), flush=True)
        for epoch in run.epochs():
            finishes = run.sum(os.path.exists("finish"))
            open(f"trained-{os.getpid()}", "a").write(f"{epoch} {local.FACTOR}\\n")
            if finishes:
                break
            time.sleep(0.02)
    """), nodes=nodes, options=["--out=run", "checkpoint.every=2 epochs", "cluster.admit=all"])
    job.wait_until(lambda: len(trained()) == nodes and job.events("checkpoint_saved"))
    return job


def started():
    return [tuple(map(int, line.split())) for line in Path("started").read_text().splitlines()]


def trained():
    """By process, its first epoch and its factor."""
    lines = {path.name: path.read_text().split()[:2] for path in Path().glob("trained-*")}
    return {int(name[8:]): tuple(map(int, words)) for name, words in lines.items() if words}


def kill(*nodes):
    for node in nodes:
        os.kill(dict(started())[node], signal.SIGKILL)


def finish(job):
    Path("finish").touch()
    assert job.wait() == 0
    return json.loads(Path("run/summary.json").read_text()).get("survived")


@pytest.mark.parametrize("nodes", [1, 2])
def test_a_node_is_replaced_after_comments_were_added(nodes):
    job = start(nodes)
    for file in map(Path, ["train.py", "local.py"]):
        file.write_text(f'"""New."""\n{file.read_text()}  # try another rate tomorrow')
    kill(0)
    job.wait_until(lambda: len(trained()) == nodes + 1)
    finish(job)
    assert "differs" not in job.output


def test_a_refused_node_is_started_again_when_the_file_is_restored_and_no_earlier():
    job = start(2)
    write_script("FACTOR = 1000", "local.py")
    kill(1)
    job.wait_until(lambda: WAITS in job.output)
    for text in "FACTOR = (", "FACTOR = unknown", "FACTOR = 1  # as it was":
        write_script(text, "local.py")
        known = len(job.events("epoch_finished"))
        job.wait_until(lambda: len(job.events("epoch_finished")) > known + 30)
    job.wait_until(lambda: len(trained()) == 3)
    assert finish(job)["nodes_joined"] == 1
    assert len(started()) == 4 and {factor for _, factor in trained().values()} == {1}
    assert job.output.count(WAITS) == 1
    [refused] = json.loads(Path("run/summary.json").read_text())["refused"]
    assert "in the module local (local.py); restore the file" in refused["reason"]


@pytest.mark.parametrize("end", ["finish", "interrupt"])
def test_a_node_that_waits_for_a_file_ends_with_the_job(end):
    job = start(2)
    write_script("FACTOR = 1000", "local.py")
    kill(1)
    job.wait_until(lambda: WAITS in job.output)
    Path("finish").touch() if end == "finish" else job.signal()
    assert job.wait() == (0 if end == "finish" else 130)
    assert not Path(f"/proc/{started()[-1][1]}").exists() and len(trained()) == 2
    assert job.output.count(WAITS) == 1 and "Traceback" not in job.output


@pytest.mark.parametrize("nodes, factor", [(1, 1), (2, 1000)], ids=["restored", "kept"])
def test_without_another_node_the_job_stops_and_resumes_with_either_file(nodes, factor):
    job = start(nodes)
    write_script("FACTOR = 1000", "local.py")
    kill(*range(nodes))
    assert job.wait() == 1 and len(trained()) == nodes
    failure = job.events("run_failed")[-1]
    assert failure["code"] == "differs"
    assert all(word in failure["text"] for word in ("local.py", "restore the file", "--resume"))

    write_script(f"FACTOR = {factor}", "local.py")
    job = Job("train.py", nodes=nodes, options=["--out=run", "--resume"])
    finish(job)
    first_epoch, used = trained()[started()[-1][1]]
    assert first_epoch >= 2 and used == factor and "differs" not in job.output
