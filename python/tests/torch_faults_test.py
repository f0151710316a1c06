"""PyTorch jobs on real processes that fail. Imports are slow, so each job covers several cases."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from conftest import COMMAND, wait_until
from jobs import STATE_DIFFERS, Job, write_script

sys.path.append(str(Path(__file__).parents[2] / "tests/support"))
from namespaces import host_options, three_machines  # noqa: E402

PROGRAM = [sys.executable, str(Path(__file__).with_name("torch_program.py"))]


def launch(nodes, plan, *options, program=PROGRAM):
    """Returns the exit code and the output of the program under `hemiola run`."""
    arguments = [*COMMAND, "run", "-n", str(nodes), "--out", "run", "--events", "events.jsonl",
                 "--verbose", *options, *program, plan]
    with open("output", "w") as output:
        supervisor = subprocess.Popen(arguments, stdout=output, stderr=output)
    try:
        Path("supervisor").write_text(str(supervisor.pid))
        return supervisor.wait(timeout=600), Path("output").read_text()
    except subprocess.TimeoutExpired:
        request_stack_traces()
        pytest.fail("the job hangs:\n" + Path("output").read_text(), pytrace=False)
    finally:
        supervisor.kill()


def request_stack_traces():
    """The nodes and their loaders' processes print them to the job's output."""
    for process in processes_in_this_folder():
        if os.path.samefile(f"/proc/{process}/exe", sys.executable):
            os.kill(int(process), signal.SIGRTMAX - 1)
            time.sleep(1)  # so that they do not run into each other


def events(kind):
    lines = Path("events.jsonl").read_text().splitlines()
    return [event for event in map(json.loads, lines) if event["event"] == kind]


def outcome(folder=Path()):
    """The result on which all processes agree, the saved model, and the number of processes."""
    results = [path.read_text() for path in folder.glob("result.*.json")]
    assert len(set(results)) == 1, "the results differ, or node 1's drift was not repaired"
    return json.loads(results[0])[0], (folder / "model.safetensors").read_bytes(), len(results)


def processes_in_this_folder():
    here = Path.cwd()
    return [path.parent.name for path in Path("/proc").glob("[0-9]*/cwd")
            if int(path.parent.name) != os.getpid() and os.path.exists(path)
            and os.path.realpath(path) == str(here)]


@pytest.fixture(scope="module")
def alone(tmp_path_factory):
    """The result and the saved model of a single process without faults."""
    folder = tmp_path_factory.mktemp("alone")
    subprocess.run([*PROGRAM, "alone"], cwd=folder, check=True, timeout=600)
    result, model, _ = outcome(folder)
    assert result["accuracy"] > 0.6
    assert result["scale"] == 2**16 * 2**5 / 2  # doubled five times, halved after one overflow
    return result, model


def test_five_workers_with_kills_a_freeze_and_joins_match_a_single_process(alone):
    code, output = launch(5, "chaos")
    assert code == 0, output
    assert all(map(os.path.islink, ["killed", "leader_killed", "frozen"]))
    assert events("nodes_changed")[-1]["nodes_joined"] >= 3
    assert outcome() == (*alone, 5)
    assert output.count("not bitwise reproducible") == 1  # because of node 1
    assert STATE_DIFFERS not in output


def test_two_workers_that_restart_from_a_checkpoint_match_a_single_process(alone):
    code, output = launch(2, "restart")
    assert code == -9, output
    wait_until(lambda: not processes_in_this_folder())  # including the data loaders' processes
    Path("resumed").touch()
    code, output = launch(2, "restart", "--resume=auto")
    assert code == 0, output
    assert events("run_started")[-1]["resumed_from"]
    assert outcome() == (*alone, 2)


def test_with_compression_the_same_faults_leave_the_bits_of_a_single_process(alone, monkeypatch):
    monkeypatch.setenv("HEMIOLA_SETTINGS", "sync.compress=quantise(4)")
    outcomes = {}
    for plan in ("alone", "chaos", "restart"):
        Path(plan).mkdir()
        with contextlib.chdir(plan):
            if plan == "restart":
                assert launch(2, plan)[0] == -9
                wait_until(lambda: not processes_in_this_folder())
                Path("resumed").touch()
            code, output = launch({"alone": 1, "chaos": 5, "restart": 3}[plan], plan,
                                  "--resume=auto")
            assert code == 0, output
            outcomes[plan] = outcome()[:2]
    assert outcomes["alone"] == outcomes["chaos"] == outcomes["restart"] != alone
    result, _ = outcomes["alone"]
    assert result["accuracy"] > 0.6 and result["scale"] == alone[0]["scale"]


def test_three_hosts_that_lose_node_0_match_a_single_process(alone):
    name = f"hemiola-torch-{os.getpid()}"
    with three_machines(name):
        code, output = launch(3, "node_0", *host_options(name, Path.cwd()))
    assert code == 0, output
    assert json.loads(Path("run/summary.json").read_text())["survived"]["nodes_lost"] == 1
    assert outcome()[:2] == alone


def test_a_node_that_runs_out_of_memory_reports_it_and_the_other_finishes(alone):
    code, output = launch(2, "out_of_memory")
    assert code == 0 and "allocate" in output, output
    assert outcome()[:2] == alone


@pytest.mark.parametrize("scheme", ["exact", "gossip"])
def test_a_join_and_a_stop_wait_until_the_weights_of_an_evaluation_are_swapped_back(scheme):
    program = Path(__file__).with_name("swapping_program.py")
    job = Job(program, scheme, nodes=2, options=["--verbose"])
    assert job.wait() == 130
    last = job.events("nodes_changed")[-1]
    assert (last["nodes_lost"], last["nodes_joined"]) == (1, 1)
    resumed = Job(program, scheme, nodes=1, options=["--resume"])
    assert resumed.wait() == 0
    assert [event["epoch"] for event in resumed.events("epoch_finished")] == [3]


def test_an_example_that_kills_a_loader_process_is_named():
    job = Job(write_script("""
        import os, torch, hemiola.torch

        def collate(examples):
            if 13 in examples:
                os.kill(os.getpid(), 9)
            return torch.ones(2, 1)

        model = torch.nn.Linear(1, 1)
        run = hemiola.torch.join(model, torch.optim.SGD(model.parameters(), lr=0.1))
        for step in run.loader(range(32), 8, 2, shuffle=False, collate_fn=collate, num_workers=2):
            for batch in step:
                model(batch).mean().backward()
    """), nodes=1)
    assert job.wait() == 1 and "examples [12, 13]" in job.events("run_failed")[0]["text"]


@pytest.mark.parametrize("plan, cause", [("another_model", "a different model"),
                                         ("exception", "a mistake in the program")])
def test_an_error_in_the_program_fails_the_job_and_its_cause_is_reported(plan, cause):
    code, output = launch(2, plan)
    assert code == 1 and cause in output, output
    assert not Path("model.safetensors").exists()
    wait_until(lambda: not processes_in_this_folder())


def test_nodes_whose_data_sets_differ_in_length_do_not_train():
    job = Job(write_script("""
        import torch, hemiola.torch
        model = torch.nn.Linear(1, 1)
        run = hemiola.torch.join(model, torch.optim.SGD(model.parameters()))
        for step in run.loader(torch.ones(960 - 5 * run.id, 1), 128, 16):
            for x in step:
                open("trained", "w")"""), nodes=2)
    assert job.wait() == 1 and not Path("trained").exists()
    assert "the number of examples" in job.output and "on_mismatch" not in job.output
