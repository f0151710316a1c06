"""Programs that never import Hemiola, under `hemiola run`."""

import json
import os
from pathlib import Path

import pytest
from device import fake_cuda
from jobs import Job, write_script

PROGRAM = Path(__file__).with_name("unchanged_program.py")


def hash_of(*arguments, nodes=1, options=(), kills=False, **more):
    """Returns the job too."""
    if kills:
        Path("kill").touch()
    job = Job(PROGRAM, *arguments, nodes=nodes, options=["cluster.admit=all", *options], **more)
    assert job.wait() == 0 and not Path("kill").exists()
    result = Path("hash").read_text()
    Path("hash").unlink()
    return result, job


def test_a_tool_with_a_subclass_of_trainer_keeps_its_bits_and_its_log_through_a_kill():
    expected, _ = hash_of("trainer", 4)
    log = Path("log").read_text()
    result, job = hash_of("tool", "trainer", 1, nodes=2, options=["--like-gpus=4"], kills=True)
    assert result == expected and Path("log").read_text() == log
    assert "Custom trains as one job; a step has 8 examples, in 4 micro-batches of 2" in job.output


def test_so_it_does_on_fake_gpus(monkeypatch):
    if reason := fake_cuda.why_unavailable():
        pytest.skip(reason)
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    env = fake_cuda.environment(devices=2)
    result, job = hash_of("tool", "trainer", 4, nodes="gpu", kills=True, env=env)
    assert result == hash_of("trainer", 4, env=env)[0] and "the model is on cuda:0" in job.output


@pytest.mark.parametrize("package", ["lightning", "pytorch_lightning"])
def test_lightning_with_ddp_keeps_the_batch_of_its_devices_and_its_bits_through_a_kill(package):
    result, job = hash_of("lightning", package, 2, 2, nodes=2, kills=True)
    assert result == hash_of("lightning", package, 1, 4)[0]
    assert "Module trains as one job; a step has 8 examples, in 4 micro-batches of 2" in job.output


def test_the_command_line_chooses_the_precision_and_the_url_for_checkpoints():
    url = Path("copies").absolute().as_uri()
    _, job = hash_of("trainer", 1, nodes=2, options=[
        "sync.precision=float32", f"checkpoint.url={url}", "checkpoint.every=1 epoch"])
    assert "exact steps in float32" in job.output and os.listdir("copies")
    assert "nodes will be idle" in job.output and "--like-gpus" in job.output


@pytest.mark.parametrize("kind, line", [("plain", "for batch in step:"),
                                        ("accelerate", "for epoch in accelerator.epochs(")])
def test_a_loop_of_its_own_is_shown_its_lines_and_fails_on_several_nodes(kind, line):
    job = Job(PROGRAM, "own_loop", kind, nodes=2)
    assert job.wait() == 1 and job.output.count(line) == 1 and "RANK" not in job.output


def test_the_batch_of_a_loop_of_its_own_cannot_be_multiplied():
    job = Job(write_script("import hemiola; hemiola.join()"), nodes=1, options=["--like-gpus=2"])
    assert job.wait() == 1 and "give the whole job's batch yourself" in job.output


def test_the_users_sitecustomize_runs_and_children_of_the_node_get_only_that():
    os.mkdir("own")
    write_script("import builtins; builtins.is_customised = True", "own/sitecustomize.py")
    script = write_script("""
        import json, os, sitecustomize, hemiola
        hemiola.join()
        json.dump([is_customised, sitecustomize.__file__, os.environ["PYTHONPATH"]],
                  open("seen", "w"))
        """)
    own = os.path.abspath("own")
    assert Job(script, nodes=1, env={"PYTHONPATH": own}).wait() == 0
    assert json.loads(Path("seen").read_text()) == [True, f"{own}/sitecustomize.py", own]
