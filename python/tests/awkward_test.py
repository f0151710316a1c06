"""The job of awkward_program.py, on machines with separate disks, against all that can refuse,
remove or stop a node."""

import contextlib
import json
import os
import shutil
import sys
from pathlib import Path

import pytest
from device import fake_cuda
from fleets import Fleet, exit_codes
from jobs import STATE_DIFFERS, Job
from network import Network

PROGRAM = Path(__file__).with_name("awkward_program.py")


@pytest.fixture(autouse=True)
def fake_gpus():
    if reason := fake_cuda.why_unavailable():
        pytest.skip(reason)


@pytest.fixture
def network():
    with contextlib.closing(Network()) as network:
        yield network
    for log in sorted(Path().glob("*.log")):
        print(f"---- {log}\n{log.read_text()}")


@pytest.fixture
def fleet(network):
    script = Path(shutil.copy(PROGRAM, "train.py")).absolute()
    return Fleet(network.public("launcher"),
                 program=[sys.executable, fake_cuda.__file__, str(script), os.getcwd()])


def summary_at_the_end(fleet, *agents):
    Path("finish").touch()
    assert set(exit_codes(fleet.launcher, *agents)) == {0}
    return json.loads((fleet.run / "summary.json").read_text())


def test_its_kernels_move_a_gradient_as_far_as_those_of_real_models():
    job = Job("-c", """if True:
        import torch
        from awkward_program import *
        torch.autograd.set_multithreading_enabled(False)  # its thread would race with the exit
        model, distances = make_model(), []
        for example in make_examples()[:20]:
            gradients = []
            for parts in (1, 4):
                TunedLinear.parts_for = staticmethod(lambda _: parts)
                each = torch.autograd.grad(loss_of(model, example), model["body"].parameters())
                gradients.append(torch.cat([tensor.flatten().float() for tensor in each]))
            distances.append(float((gradients[0] - gradients[1]).norm() / gradients[0].norm()))
        print(sorted(distances))
        """, env=(variables := fake_cuda.environment()) | {
            "PYTHONPATH": f"{variables['PYTHONPATH']}:{PROGRAM.parent}"})
    assert job.wait() == 0
    assert 0.04 < json.loads(job.output)[10] < 0.15


@pytest.mark.parametrize("names, is_deterministic", [("ab", True), ("abc", False)])
def test_it_finishes_through_a_kill_and_an_edit_with_nobody_refused(network, fleet, names,
                                                                     is_deterministic):
    if is_deterministic:
        Path("deterministic").touch()
    fleet.listen()
    machines = [network.public(name) for name in names]
    agents = [fleet.join(machine) for machine in machines]
    fleet.wait_for_training(*machines)
    Path("train.py").write_text("# Try another rate.\n" + PROGRAM.read_text().replace("PEFT", "It"))
    [victim] = machines[0].processes("python")
    os.kill(victim, 9)
    fleet.wait_until(lambda: fleet.events("nodes_changed", nodes=len(names), nodes_lost=1))
    fleet.wait_for_training(*machines)
    summary = summary_at_the_end(fleet, *agents)
    assert summary["survived"]["nodes_lost"] == 1
    assert not {"faulty", "refused"} & summary.keys()
    assert is_deterministic or "other_bits" not in summary
    assert STATE_DIFFERS not in Path("launcher.log").read_text()


def test_each_harmful_fault_still_gets_its_machine_named_and_left_out(network, fleet):
    faults = ["labels", "loss", "nan", "huge", "weight"]
    fleet.listen()
    healthy = [network.public(name) for name in "ab"]
    agents = [fleet.join(machine) for machine in healthy]
    fleet.wait_for_training(*healthy)
    for fault in faults:
        machine = network.public(fault)
        (machine.disk / "fault").write_text(fault)
        assert exit_codes(fleet.join(machine)) == [1]
    summary = summary_at_the_end(fleet, *agents)
    assert [verdict["machine"] for verdict in summary["faulty"]] == faults
