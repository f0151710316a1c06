"""Training with the real torch.cuda on the fake CUDA runtime, which only children load."""

import json
import os
import secrets
import signal
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from conftest import COMMAND, wait_until
from device import fake_cuda
from jobs import Job
from torch_faults_test import processes_in_this_folder

FOLDER = Path(__file__).with_name("device")
PROGRAM = FOLDER / "program.py"


@pytest.fixture(autouse=True)
def two_gpus(monkeypatch):
    if reason := fake_cuda.why_unavailable():
        pytest.skip(reason)
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    monkeypatch.setenv("PYTHONPATH", str(FOLDER.parent))
    for name, value in fake_cuda.environment(devices=2).items() - os.environ.items():
        monkeypatch.setenv(name, value)


def results_of(*arguments, **options):
    assert Job(PROGRAM, *arguments, **options).wait() == 0
    paths = list(Path().glob("result.*"))
    results = [json.loads(path.read_text()) for path in paths]
    for path in paths:
        path.unlink()
    assert results
    return results


def assert_one_on_each_device(results, expected):
    assert sorted(result["gpus"] for result in results) == [[0], [1]]
    assert {result["hash"] for result in results} == {expected["hash"]}


def run_cases(selection):
    assert Job("-m", "pytest", "--basetemp=cases", FOLDER / "runtime_cases.py", FOLDER / "cases.py",
               "-k", selection, env={"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
                                     "FAKE_CUDA_BUS_GBPS": "25"}).wait() == 0


def test_in_one_process():
    run_cases("not torchao and not bitsandbytes")


def test_in_one_process_with_other_libraries():
    run_cases("torchao or bitsandbytes")


@pytest.mark.parametrize("lost, visible, expected", [
    (None, None, [0, 1, 2]), (None, "2,0", [2, 0]), (None, "1,3,0", [1]), (None, "", []),
    (1, None, [0, 2]), (1, "1", [2]), (1, "2", []), (0, "GPU-01fa", [1]), (1, "GPU-01fa", [])])
def test_the_fake_driver_finds_the_gpus_that_are_present_and_visible(lost, visible, expected):
    if lost is not None:
        fake_cuda.lose_device(lost)
    job = Job("-c", """if True:
        import ctypes, fake_cuda
        driver, count = ctypes.CDLL("libcuda.so.1"), ctypes.c_int()
        error = driver.cuInit(0) or driver.cuDeviceGetCount(ctypes.byref(count))
        print([error, list(map(fake_cuda.physical_device, range(count.value)))])
        """, env={"FAKE_CUDA_DEVICES": "3"} | ({} if visible is None else
                                               {"CUDA_VISIBLE_DEVICES": visible}))
    no_device = 100
    assert job.wait() == 0 and json.loads(job.output) == [0 if expected else no_device, expected]


def test_unlike_fake_gpus_differ_in_their_names_and_last_bits():
    [[one, other]] = results_of("products", env={"FAKE_CUDA_UNLIKE": "1"})
    assert all(one[key] != other[key] for key in ("name", "uuid", "product"))
    np.testing.assert_array_max_ulp(np.float32(one["product"]), np.float32(other["product"]))


def test_without_values_the_fake_runtime_counts_the_launches_of_pytorch():
    assert results_of("launches", env={"FAKE_CUDA_VALUES": "0"}) == [
        {"launches": 1, "values": [0] * 4}]


def test_a_micro_batch_is_added_in_few_launches():
    [launches] = results_of("launches_of_sums", env={"FAKE_CUDA_VALUES": "0"})
    assert 0 < max(launches) <= 30


@pytest.mark.parametrize("framework", ["trainer", "lightning", "accelerate"])
def test_an_adapter_adds_no_wait_and_no_pageable_upload_between_micro_batches(framework):
    [[alone, exact, local, drains]] = results_of("waits_under", framework,
                                                 env={"FAKE_CUDA_DEVICES": "1"})
    assert np.all(np.array([exact, local]) <= alone)
    assert drains == 0 or framework == "lightning"  # whose metrics are saved before every step


@pytest.mark.parametrize("place", ["loop", "warm_up"])
def test_the_error_of_a_device_has_one_traceback(place):
    # A lone process warms up only to try several micro-batches at once.
    job = Job(PROGRAM, "failing_device", place, env={"HEMIOLA_AT_ONCE": "2 warn "})
    assert job.wait() != 0 and job.output.count("Traceback") == 1
    assert ("in warm_up" in job.output) == (place == "warm_up")


def test_the_error_of_a_kernel_names_the_examples_of_both_micro_batches_in_flight():
    job = Job(PROGRAM, "late_error", nodes=1)
    assert job.wait() == 1 and "examples [6]" in job.output and "examples [5]" in job.output


def test_more_buffers_take_no_more_launches_and_none_takes_a_wait():
    [[few, many]] = results_of("costs_of_buffers", 6, 24, env={"FAKE_CUDA_VALUES": "0"})
    assert few == many
    assert all(launches > 0 and waits == 0 for launches, waits in many)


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


def test_with_default_sums_two_gpus_agree_with_one_to_within_rounding_and_stage_nothing():
    [alone], results = results_of("with_default_sums"), results_of("with_default_sums", nodes=2)
    assert_one_on_each_device(results, results[0])
    np.testing.assert_allclose(results[0]["changes"], alone["changes"], atol=1e-7, rtol=1e-4)
    assert all(node["pinned"] < 512 * 512 < node["down"] for node in results)


@pytest.mark.parametrize("spare_mb, bytes_kept", [(1000, 4), (10, 0)])
def test_results_are_uploaded_once_into_memory_that_a_node_can_do_without(spare_mb, bytes_kept):
    for node in results_of("exchanges", spare_mb, nodes=2):
        last = node["costs"][-1]
        assert node["kept"] == [4 * step + 1.5 for step in range(8)]
        assert node["weights"] == [-sum(range(32)) / 4]
        assert last["more_memory"] == pytest.approx(bytes_kept, abs=0.1)
        assert (last["up"], last["pageable"]) == pytest.approx((4, 0), abs=0.01)


@pytest.mark.parametrize("variant, copies", [("default", 1), ("control", 2)])
def test_a_periodic_checkpoint_is_written_from_its_download_while_training_goes_on(variant, copies):
    [result] = results_of("periodic_checkpoint", variant, nodes=1,
                          options=["--out=run", "checkpoint.every=1 epochs", "checkpoint.keep=3"])
    assert result["saved"] == [3, 3]
    assert result["down"] == pytest.approx(1, abs=0.01)
    assert result["memory"] == pytest.approx(copies, abs=0.3)


def test_a_job_states_its_device_its_promise_and_the_gpus_that_it_leaves_idle():
    job = Job(PROGRAM, "with_default_sums", nodes=1)
    assert job.wait() == 0
    assert "cuda:0 of 2 devices" in job.output and "exact steps in float32" in job.output


def test_a_node_with_the_other_precision_is_told_what_to_pass():
    job = Job(PROGRAM, "beside_a_cpu", nodes=2, options=["cluster.on_loss=end"])
    assert job.wait() == 1 and 'pass precision="float32"' in job.output
    assert len(results_of("beside_a_cpu", "float32", nodes=2)) == 2


SHOW_GPUS = ["sh", "-c", "echo sees=${CUDA_VISIBLE_DEVICES-all}/$LOCAL_RANK"]


@pytest.mark.parametrize("options, allowed, expected", [
    ("-n 2", None, "0/0 1/0"), ("-n 3", "3,1", "1/0 3/0 3/0"), ("-n 1", None, "all/0"),
    ("-n gpu --gpus-per-node 2", None, "0,1/0 2,3/0"), ("--gpus-per-node=2", "2,0,1", "2,0/0"),
    ("-n 3 --gpus-per-node 2", None, "0,1/0 0,1/0 2,3/0"),
    ("-n 2", "", "/0 /1"), ("--gpus-per-node 3", "0,1", "")])
def test_a_node_sees_only_its_own_gpus_among_the_allowed_ones(options, allowed, expected):
    variables = {"FAKE_CUDA_DEVICES": "4"} | ({} if allowed is None
                                              else {"CUDA_VISIBLE_DEVICES": allowed})
    job = subprocess.run([*COMMAND, "run", *options.split(), *SHOW_GPUS], text=True,
                         env=os.environ | variables, capture_output=True)
    assert sorted(job.stdout.replace("sees=", "").split()) == expected.split()
    assert job.returncode == (len(expected.split()) != 1)  # several nodes would have to join
    assert ("share the GPUs" in job.stderr) == (options == "-n 3 --gpus-per-node 2")


def test_gpus_are_counted_without_pytorch_too():
    command = ("import sys; sys.modules['torch'] = None; from hemiola.__main__ import main; "
               "sys.exit(main())")
    job = subprocess.run([sys.executable, "-c", command, "run", "-n", "gpu", *SHOW_GPUS], text=True,
                         capture_output=True)
    assert sorted(job.stdout.split()) == ["sees=0/0", "sees=1/0"]


def test_the_nodes_of_separate_agents_see_different_gpus(monkeypatch):
    monkeypatch.setenv("HEMIOLA_TOKEN", secrets.token_hex())
    with subprocess.Popen([*COMMAND, "run", "--listen=127.0.0.1:0", "--min-nodes=2", *SHOW_GPUS],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True) as launcher:
        address = next(line for line in launcher.stderr if "hemiola join" in line).split()[3]
        assert subprocess.run([*COMMAND, "join", address, *SHOW_GPUS]).returncode == 1
        seen = [line.split()[-1] for line in launcher.stdout]  # after the name of the machine
        assert sorted(seen) == ["sees=0/0", "sees=1/0"]


def test_a_node_keeps_its_gpu_when_another_vanishes():
    job = Job("-c", """if True:
        import fake_cuda, hemiola, os, pathlib, signal
        node, restarts = os.environ["HEMIOLA_NODE"], os.environ["HEMIOLA_RESTARTS"]
        pathlib.Path(f"gpu.{node}.{restarts}").write_text(str(fake_cuda.physical_device()))
        with hemiola.join() as run:
            run.state("model", {})
            for epoch in run.epochs():
                if (node, restarts, epoch) == ("1", "0", 2):
                    fake_cuda.lose_device(0)
                    os.kill(os.getpid(), signal.SIGKILL)
                if run.sum(restarts != "0"):
                    break
        """, nodes=3, env={"FAKE_CUDA_DEVICES": "3"})
    assert job.wait() == 0
    assert [Path(f"gpu.1.{restarts}").read_text() for restarts in "01"] == ["1", "1"]


# When the first one vanishes, the second gets its index.
@pytest.mark.parametrize("gpu", [0, 1])
def test_the_replacement_of_a_node_whose_gpu_is_gone_fails_and_says_so(gpu):
    job = Job(PROGRAM, "losing_a_gpu", gpu, nodes=2)
    job.wait_until(lambda: "is gone" in job.output)
    Path("enough").touch()
    assert job.wait() == 0
    assert [json.loads(path.read_text()) for path in Path().glob("result.*")] == [False]


def test_the_sum_of_a_node_is_fetched_while_its_program_is_busy():
    assert results_of("straggler", nodes=2) == [[3.5] * 8] * 2
    assert os.path.islink("stalled")


@pytest.mark.parametrize("nodes, layers", [(None, 4), (2, 4), (2, 40)])
def test_downloads_and_waits_grow_neither_with_micro_batches_nor_with_layers(nodes, layers):
    shares = (2, 16) if layers == 4 else (2,)  # 16 of 40 layers would take minutes
    for node in results_of("costs", layers, *shares, nodes=nodes):
        for step in node:
            print(step)
            assert step["bytes_down"] <= (4.5 if nodes else 0.25) * step["parameters"]
            assert step["waits"] <= 2 * step["micro_batches"] + 10


@pytest.mark.parametrize("script, dtype", [
    ("compiled_loop", "float16"), ("accelerate", "float16"), ("lightning", "float16"),
    ("trainer", "bfloat16"), ("qlora", "bfloat16")])
def test_in_mixed_precision_each_node_has_its_own_gpu_and_the_bits_of_a_solo_run(script, dtype):
    [alone] = results_of(script, dtype)
    assert alone["types"] == [f"torch.{dtype}"]
    results = results_of(script, dtype, nodes="gpu", options=["cluster.on_loss=end"])
    assert_one_on_each_device(results, alone)


@pytest.mark.parametrize("scheme", ["ssp(3)", "gossip"])
def test_the_dense_part_of_a_model_with_embeddings_is_averaged(scheme):
    results = results_of("embeddings", scheme, nodes=2)
    assert_one_on_each_device(results, results[0])
    assert results[0]["error"] < 0.1


def test_three_rounds_of_diloco_copy_a_fifth_of_what_a_copy_in_every_step_would():
    for node in results_of("averaged", "diloco(30)", "float32", nodes=2):
        assert 2 <= node["copies"] <= 2 * 90 / 5 and node["staged"] < 0.5  # in models


@pytest.mark.parametrize("scheme", ["diloco(4)", "local(4)", "gossip", "groups", "backup_workers"])
def test_parameters_in_bfloat16_are_averaged(scheme):
    results = results_of("averaged", scheme, "bfloat16", nodes=2)
    assert_one_on_each_device(results, results[0])
    assert results[0]["error"] < 0.1


def test_a_node_for_each_gpu_is_refused_for_other_machines():
    job = Job(PROGRAM, nodes="gpu", options=["--hosts", "a,b"])
    assert job.wait() == 1 and "-n gpu" in job.output


# With more nodes than GPUs it leaves out DistributedDataParallel, which would need NCCL.
@pytest.mark.parametrize("variables, nodes, measurements", [
    ({"CUDA_VISIBLE_DEVICES": ""}, 2, 4), ({"FAKE_CUDA_UNLIKE": "1"}, 3, 3)], ids=["cpu", "cuda"])
def test_the_self_test_passes(variables, nodes, measurements):
    report = subprocess.run(
        [sys.executable, "-m", "hemiola.torch.self_test", f"--nodes={nodes}", "--width=8",
         "--layers=1", "--tokens=4", "--steps=2", "--backend=aot_eager"],
        env=os.environ | variables, stdout=subprocess.PIPE, text=True)
    print(report.stdout)
    assert report.returncode == 0
    assert sum(cell.strip().isdigit() for cell in report.stdout.split("|")) == measurements
