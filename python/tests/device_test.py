"""Training on the stand-in accelerator. It changes PyTorch for good, so only children load it."""

import json
import os
import signal
from pathlib import Path

import pytest
from conftest import wait_until
from jobs import Job
from torch_faults_test import processes_in_this_folder

FOLDER = Path(__file__).with_name("device")
PROGRAM = FOLDER / "program.py"


@pytest.fixture(autouse=True)
def stand_in(tmp_path, monkeypatch):
    """Makes `import torch` load the stand-in, as it loads a vendor's package."""
    package = tmp_path / "plug_in/stand_in-1.dist-info"
    package.mkdir(parents=True)
    (package / "METADATA").write_text("Name: stand_in\nVersion: 1\n")
    (package / "entry_points.txt").write_text("[torch.backends]\nsim = stand_in:install\n")
    monkeypatch.setenv("PYTHONPATH", f"{package.parent}:{FOLDER}:{FOLDER.parent}")


def results_of(*arguments, **options):
    assert Job(PROGRAM, *arguments, **options).wait() == 0
    paths = list(Path().glob("result.*"))
    results = [json.loads(path.read_text()) for path in paths]
    for path in paths:
        path.unlink()
    assert results
    return results


def assert_one_on_each_device(results, expected):
    assert sorted(result["device"] for result in results) == ["sim:0", "sim:1"]
    assert {result["hash"] for result in results} == {expected["hash"]}


def test_in_one_process():
    assert Job("-m", "pytest", "--basetemp=cases", FOLDER / "cases.py").wait() == 0


@pytest.mark.parametrize("compress", ["none", "quantise(8)"])
def test_a_killed_leader_a_join_a_failed_device_and_a_resume_leave_the_bits_of_a_solo_run(compress):
    [alone] = results_of("with_faults", "none", compress)
    job = Job(PROGRAM, "with_faults", "faults", compress, nodes="gpu",
              options=["--verbose", "--out", "run"])
    os.symlink(job._events, "events.jsonl")
    job.wait_until(Path("ready_to_stop").exists)
    assert job.events("nodes_changed")[-1]["nodes_lost"] == 2
    job.signal(signal.SIGKILL)
    job.wait()
    wait_until(lambda: not processes_in_this_folder())
    assert_one_on_each_device(results_of("with_faults", "resumed", compress, nodes="gpu",
                                         options=["--resume", "run"]), alone)


def test_the_sum_of_a_node_is_fetched_while_its_program_is_busy():
    assert results_of("straggler", nodes=2) == [[3.5] * 8] * 2
    assert os.path.islink("stalled")


@pytest.mark.parametrize("nodes, layers", [(None, 4), (2, 4), (2, 40)])
def test_downloads_and_waits_grow_neither_with_micro_batches_nor_with_layers(nodes, layers):
    shares = (2, 16) if layers == 4 else (2,)  # the stand-in would need minutes for 16 of 40 layers
    for node in results_of("costs", layers, *shares, nodes=nodes):
        for step in node:
            print(step)
            assert step["bytes_down"] <= (9 if nodes else 0.25) * step["parameters"]
            assert step["waits"] <= 2 * step["micro_batches"] + 10


@pytest.mark.parametrize("adapter", ["trainer", "lightning"])
def test_an_adapter_gives_each_node_its_own_device_and_the_bits_of_a_solo_run(adapter):
    [alone] = results_of(adapter)
    assert_one_on_each_device(results_of(adapter, nodes=2), alone)


@pytest.mark.parametrize("scheme", ["ssp(3)", "gossip"])
def test_the_dense_part_of_a_model_with_embeddings_is_averaged(scheme):
    results = results_of("embeddings", scheme, nodes=2)
    assert_one_on_each_device(results, results[0])
    assert results[0]["error"] < 0.1


def test_a_node_for_each_gpu_is_refused_for_other_machines():
    job = Job(PROGRAM, nodes="gpu", options=["--hosts", "a,b"])
    assert job.wait() == 1 and "-n gpu" in job.output


@pytest.mark.parametrize("device, measurements", [("cpu", 4), ("sim", 3)])
def test_the_self_test_passes(device, measurements):
    job = Job("-m", "hemiola.torch.self_test", "--width=8", "--layers=1", "--tokens=4", "--steps=2",
              env={"PYTHONPATH": "", "CUDA_VISIBLE_DEVICES": ""} if device == "cpu" else {})
    assert job.wait() == 0
    assert sum(cell.strip().isdigit() for cell in job.output.split("|")) == measurements
