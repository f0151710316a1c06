"""PyTorch under the averaging schemes. scheme_quality_test.py checks how well they learn."""

import json
import sys
from pathlib import Path

import hemiola
import hemiola.torch
import pytest
import safetensors.torch
import torch
from local_steps_program import BATCH, EPOCHS, STEPS, Model
from torch import nn
from torch_faults_test import launch

PROGRAM = [sys.executable, str(Path(__file__).with_name("local_steps_program.py"))]


@pytest.mark.parametrize("scheme, nodes", [("diloco(8)", 3), ("gossip", 2), ("groups", 2),
                                           ("backup_workers", 2)])
def test_a_job_that_loses_its_leader_and_gets_a_new_node_ends_with_one_model(scheme, nodes):
    code, output = launch(nodes, scheme, "--min-nodes", "1", program=PROGRAM)
    assert code == 0, output
    results = [json.loads(path.read_text()) for path in Path().glob("result.*.json")]
    assert len(results) == nodes and all(result == results[0] for result in results)
    assert Path("killed").is_symlink()
    assert results[0]["steps"] == EPOCHS * STEPS
    assert results[0]["history"]["accuracy"] > 0.9
    assert 0.8 * STEPS * BATCH <= results[0]["history"]["samples"] <= STEPS * BATCH
    safetensors.torch.load_model(Model(), "model.safetensors")


def small_problem():
    torch.manual_seed(0)
    model = nn.Sequential(nn.Linear(2, 4), nn.Linear(4, 1))
    data = torch.utils.data.TensorDataset(torch.randn(50, 2), torch.randn(50, 1))
    return model, torch.optim.SGD(model.parameters(), lr=0.1), data


def train(scheme):
    _, _, data = small_problem()
    model = nn.ModuleList([nn.Linear(2, 1), nn.Embedding(2, 1, sparse=True)])
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    with hemiola.torch.join(model, optimizer, scheme=scheme, quiet=True) as run:
        for step in run.loader(data, batch_size=12, micro_batch_size=5):
            for x, y in step:
                nn.functional.mse_loss(model[0](x) + model[1]((x[:, 0] > 0).long()), y).backward()
            optimizer.step()
    return torch.cat([parameter.detach().ravel() for parameter in model.parameters()])


def test_on_one_node_a_local_step_has_the_gradient_of_the_whole_batch():
    torch.testing.assert_close(train("gossip"), train("exact"))


def test_diloco_keeps_weights_that_the_program_sets_and_logs_the_loss_after_a_break():
    model, _, data = small_problem()
    model.register_buffer("offset", torch.tensor(1700000001.5, dtype=torch.float64))
    optimizer = torch.optim.SGD(model.parameters(), lr=0)
    with hemiola.torch.join(model, optimizer, scheme="diloco(2)", quiet=True) as run:
        for epoch in run.epochs(2):
            nn.init.constant_(model[0].weight, epoch)
            for step in run.loader(data, batch_size=5):
                for x, _ in step:
                    model(x).sum().backward()
                    step.record(3)
                if step.number == 17:
                    break
            if epoch == 1:
                break
    assert (model[0].weight == 1).all() and model.offset == 1700000001.5
    assert (run.history[-1]["samples"], run.history[-1]["loss"]) == (40, 3)


def test_replacing_the_data_of_an_averaged_parameter_raises_an_error():
    model, optimizer, data = small_problem()
    with pytest.raises(hemiola.Error, match="'0.weight' has been replaced"), \
            hemiola.torch.join(model, optimizer, scheme="gossip", quiet=True) as run:
        model[0].weight.data = model[0].weight.data.clone()
        for step in run.loader(data, batch_size=10):
            list(step)


@pytest.mark.parametrize("options, cause", [
    ({"scheme": "ssp(3)"}, "hemiola.torch.Embedding"),
    ({"scheme": "merge"}, "choose diloco"),
    ({"scheme": "gossip", "state": [torch.amp.GradScaler("cpu")]}, "GradScaler")])
def test_unsupported_schemes_and_state_are_rejected(options, cause):
    model, optimizer, _ = small_problem()
    with pytest.raises(hemiola.Error, match=cause):
        hemiola.torch.join(model, optimizer, quiet=True, **options)
