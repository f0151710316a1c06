"""Checkpoints at a URL, with real processes and a local S3 server."""

import json
import os
import shutil
import socket
import subprocess
import sys
import uuid
from pathlib import Path

import hemiola
import pytest
from conftest import COMMAND
from hemiola._base.publish import open_atomically
from hemiola._saved.checkpoint_store import CheckpointStore, LocalCheckpoint

fsspec = pytest.importorskip("fsspec")
pytest.importorskip("s3fs")
moto_server = pytest.importorskip("moto.server")

# Linear regression on exact steps. It never calls finish(), so its last checkpoint is uploaded
# while the interpreter exits.
PROGRAM = """
import json, sys
import numpy as np
import hemiola

url, epochs = sys.argv[1], int(sys.argv[2])
run = hemiola.join(name="job", checkpoint_url=url or None, settings={"checkpoint.every": "1 epoch"})
weights = np.zeros(1000, np.float32)

def load(view):
    weights[:] = np.frombuffer(view, np.float32)

exact = run._exact_steps(tensors=[("weights", weights.size, True)], save=lambda: [weights],
                         load=load, hash=lambda: hemiola._core.hash_bytes(weights))
trained = []
for epoch in run.epochs(epochs):
    for step in exact.steps(3):
        for index in exact.micro_batches(4):
            random = np.random.default_rng([epoch, step, index])
            exact.contribute([weights - random.random(weights.size, np.float32)], 1)
        weights -= 0.1 * exact.result(0)
    trained.append(epoch)
if run.is_leader:
    with open("result.json", "w") as file:
        json.dump({"hash": hemiola._core.hash_bytes(weights), "epochs": len(trained)}, file)
"""


@pytest.fixture(scope="module")
def endpoint():
    server = moto_server.ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    server.start()
    yield f"http://localhost:{server.get_host_and_port()[1]}"  # a host name forces a lookup
    server.stop()


@pytest.fixture
def s3(endpoint, monkeypatch):
    monkeypatch.setenv("AWS_ENDPOINT_URL", endpoint)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "test")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "test")
    monkeypatch.setenv("AWS_MAX_ATTEMPTS", "1")
    monkeypatch.setenv("no_proxy", "localhost")
    return fsspec.filesystem("s3", use_listings_cache=False)


@pytest.fixture
def url(s3):
    bucket = uuid.uuid4().hex
    s3.mkdir(bucket)
    return f"s3://{bucket}/job"


def reset_local_files():
    shutil.rmtree("runs", ignore_errors=True)
    Path("result.json").unlink(missing_ok=True)
    Path("job.py").write_text(PROGRAM)


def train(url, epochs, nodes=None):
    """Runs the program without any file of an earlier run, alone or under `hemiola run`."""
    reset_local_files()
    launcher = [*COMMAND, "run", "-n", str(nodes)] if nodes else []
    words = [*launcher, sys.executable, "job.py", url, str(epochs)]
    return subprocess.run(words, capture_output=True, text=True, timeout=120)


def result_of(done):
    assert done.returncode == 0, done.stderr
    return json.loads(Path("result.json").read_text())


def train_under_a_scheduler(url, epochs, nodes):
    """Each task has its own working directory, as if it had its own machine."""
    reset_local_files()
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    processes, token = [], uuid.uuid4().hex
    for rank in range(nodes):
        Path(f"node{rank}").mkdir()
        variables = {
            "RANK": str(rank),
            "WORLD_SIZE": str(nodes),
            "MASTER_ADDR": "127.0.0.1",
            "MASTER_PORT": str(port - 1),  # Hemiola uses MASTER_PORT + 1
            "HEMIOLA_TOKEN": token,
        }
        words = [*COMMAND, "run", sys.executable, "../job.py", url, str(epochs)]
        processes.append(subprocess.Popen(words, cwd=f"node{rank}", env=os.environ | variables))
    try:
        assert [process.wait(120) for process in processes] == [0] * nodes
    finally:
        for process in processes:
            process.kill()
    return json.loads(Path("node0/result.json").read_text())


def stored_checkpoints(s3, url):
    """Returns the folders at the URL, oldest first, and expects each of them to be complete."""
    folders = sorted(s3.ls(url))
    assert all(s3.exists(f"{folder}/manifest.json") for folder in folders)
    return folders


@pytest.mark.parametrize("codec", ["none", "quantise(8)"])  # the latter's state has two files
def test_a_job_resumes_without_local_files_on_other_numbers_of_nodes(s3, url, monkeypatch, codec):
    monkeypatch.setenv("HEMIOLA_SETTINGS", f"sync.compress={codec}")
    expected = result_of(train("", 8))["hash"]
    assert result_of(train(url, 2))["epochs"] == 2
    assert result_of(train(url, 4, nodes=3))["epochs"] == 2
    assert train_under_a_scheduler(url, 6, nodes=2)["epochs"] == 2
    assert result_of(train(url, 8)) == {"hash": expected, "epochs": 2}
    assert len(stored_checkpoints(s3, url)) == 2


def test_bad_checkpoints_are_skipped_and_the_job_fails_if_all_are_damaged(s3, url):
    result_of(train(url, 1))
    expected = result_of(train(url, 2))["hash"]
    newest = stored_checkpoints(s3, url)[-1]
    s3.pipe_file(f"{newest}/state.bin", bytes(s3.size(f"{newest}/state.bin")))
    s3.pipe_file(f"{url}/ckpt-000050/state.bin", b"an upload that was interrupted")
    assert result_of(train(url, 2))["hash"] == expected
    assert newest not in stored_checkpoints(s3, url)

    before = stored_checkpoints(s3, url)
    for folder in before:
        s3.rm_file(f"{folder}/state.bin")
    assert train(url, 2).returncode != 0
    assert not Path("result.json").exists()
    assert stored_checkpoints(s3, url) == before


def test_a_node_0_that_is_killed_before_the_job_begins_still_resumes_from_the_url(url):
    result_of(train(url, 2))
    reset_local_files()
    kill = ("import os\n"
            "if os.environ['HEMIOLA_NODE'] == os.environ['HEMIOLA_RESTARTS'] == '0':\n"
            "    os.kill(os.getpid(), 9)\n")
    Path("job.py").write_text(kill + PROGRAM)
    done = subprocess.run([*COMMAND, "run", "-n", "2", sys.executable, "job.py", url, "5"],
                          capture_output=True, text=True, timeout=120)
    assert result_of(done)["epochs"] == 3


def test_a_departing_leader_does_not_upload_after_a_later_checkpoint_of_its_successor(url):
    result_of(train("", 2))
    earlier, later = map(LocalCheckpoint, sorted(Path("runs").glob("job/1/checkpoints/ckpt-*")))
    departing, successor = CheckpointStore(url), CheckpointStore(url)
    assert departing.numbers() == []
    assert successor.upload(later) == 1
    assert departing.upload(earlier) is None
    assert CheckpointStore(url).upload(earlier) == 2, "a new run may begin again"
    earlier.close()
    later.close()


@pytest.mark.parametrize("launcher", [[], [*COMMAND, "run", "-n", "2"]])
def test_a_job_starts_from_a_saved_model_only_until_the_url_has_a_checkpoint(url, launcher):
    Path("count.py").write_text("""
import json, sys
import hemiola

run = hemiola.join(resume="pretrained", checkpoint_url=sys.argv[1])
table, trained = run.table("counts", rows=1, dim=1), 0
for _ in run.epochs(int(sys.argv[2])):
    for _ in run.blocks(1, size=1):
        table.push([0], [[1]])
    trained += 1
count = table.pull([0]).item()
run.once(lambda: open("result.json", "w").write(json.dumps([count, trained])))
run.finish()
""")
    with hemiola.join(folder="first", quiet=True) as run:
        run.table("counts", rows=1, dim=1).push([0], [[100]])
    shutil.move("first/model", "pretrained")
    for epochs in (4, 6):
        shutil.rmtree("runs", ignore_errors=True)
        done = subprocess.run([*launcher, sys.executable, "count.py", url, str(epochs)],
                              capture_output=True, text=True, timeout=120)
        count, trained = result_of(done)
        assert count == 100 + epochs
    assert trained == 2


def test_a_new_connection_can_be_made_while_the_interpreter_exits(s3, url):
    result_of(train("", 1))
    newest = max(Path("runs").glob("job/*/checkpoints/ckpt-*"))
    script = f"""
import atexit
from hemiola._runtime.remote_checkpoints import RemoteCheckpoints
remote = RemoteCheckpoints("{url}")
atexit.register(lambda: (remote.upload("{newest}"), remote.close()))
"""
    subprocess.run([sys.executable, "-c", script], check=True, timeout=120)
    assert len(stored_checkpoints(s3, url)) == 1


@pytest.mark.parametrize("nodes", [None, 2])
def test_failed_uploads_do_not_stop_training_but_show_in_the_exit_code(nodes):
    Path("store").symlink_to("nowhere")  # it looks empty, but no folder can be made there
    done = train(f"file://{Path.cwd()}/store", 3, nodes)
    assert done.returncode == 75, done.stderr
    assert json.loads(Path("result.json").read_text())["epochs"] == 3
    assert list(Path("runs").glob("job/*/checkpoints/ckpt-*/manifest.json"))


def test_a_file_that_is_being_saved_does_not_hold_back_other_uploads(s3, url):
    with open_atomically(f"{url}/model") as file:
        file.write(b"model")
        files, name = fsspec.core.url_to_fs(f"{url}/checkpoint")
        with files.open(name, "wb") as other:
            other.write(b"checkpoint")
        assert s3.cat_file(f"{url}/checkpoint") == b"checkpoint"
