"""Programs that never import Hemiola, under `hemiola run`."""

import contextlib
import itertools
import json
import os
import secrets
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from conftest import COMMAND, ROOT
from device import fake_cuda
from jobs import TIMEOUT_S, Job, free_address, write_script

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
    """The replacement would never get its state if the others waited for it when they log."""
    with contextlib.chdir(tempfile.mkdtemp(dir=".")):
        expected, log = hash_of("trainer", 4)[0], Path("log").read_text()
    result, job = hash_of("tool", "trainer", 1, "late", nodes=2, kills=True,
                          options=["--like-gpus=4", "--verbose"])
    assert result == expected and Path("log").read_text() == log
    assert "Custom trains as one job; a step has 8 examples, in 4 micro-batches of 2" in job.output


# As the user's own sitecustomize.py, it kills the first writer in the middle of its training.
KILLS_FIRST_PROCESS = """
    import itertools, os
    if os.environ.get("HEMIOLA_IS_FIRST") == "1":
        from torch.optim.optimizer import register_optimizer_step_post_hook
        steps = itertools.count(1)
        register_optimizer_step_post_hook(lambda *_: next(steps) == 3 and os.kill(os.getpid(), 9))
"""


@pytest.mark.parametrize("method, columns", [("sft", ["text"]),
                                             ("dpo", ["prompt", "chosen", "rejected"])])
def test_trl_fine_tunes_distilgpt2_on_two_machines_with_the_bits_of_one(method, columns):
    words = iter((ROOT / "LICENSE").read_text().split())
    for folder in "data", "own", "alone", "a", "b":
        os.mkdir(folder)
    Path("data/train.jsonl").write_text("".join(
        json.dumps({column: " ".join(["", *itertools.islice(words, 8)]) for column in columns})
        + "\n" for _ in range(24)))
    write_script(KILLS_FIRST_PROCESS, "own/sitecustomize.py")
    trl = [Path(sys.executable).with_name("trl"), method, "--dataset_name", Path("data").absolute(),
           *"""--model_name_or_path distilbert/distilgpt2 --use_peft --output_dir output --use_cpu
            --bf16 false --per_device_train_batch_size 1 --max_steps 4""".split()]
    run = [*COMMAND, "run", "--like-gpus=4"]
    subprocess.run([*run, *trl], cwd="alone", check=True, timeout=2 * TIMEOUT_S)

    address, env = free_address(), os.environ | {"HEMIOLA_TOKEN": secrets.token_hex()}
    with subprocess.Popen([*run, "--listen", address, "--min-nodes=2", "cluster.admit=all", *trl],
                          cwd="a", env=env | {"PYTHONPATH": os.path.abspath("own")},
                          stderr=subprocess.PIPE, text=True) as launcher:
        try:
            with subprocess.Popen([*COMMAND, "join", address, *trl], cwd="b", env=env) as joined:
                errors = launcher.communicate(timeout=2 * TIMEOUT_S)[1]
                print(errors)
                assert launcher.returncode == joined.wait(TIMEOUT_S) == 0
        finally:
            launcher.kill()
    weights = "output/adapter_model.safetensors"
    assert "has lost its training process" in errors
    assert Path("a", weights).read_bytes() == Path("alone", weights).read_bytes()


def test_a_tool_keeps_its_bits_on_fake_gpus(monkeypatch):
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


def test_the_hook_stays_in_a_private_folder_for_what_outlives_the_job():
    script = write_script("import os; open('path', 'w').write(os.environ['PYTHONPATH'])")
    assert Job(script, nodes=1).wait() == 0
    folder = Path(Path("path").read_text().split(os.pathsep)[0])
    assert (folder / "sitecustomize.py").exists() and folder.parent.stat().st_mode & 0o077 == 0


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
