"""Several optimizers, Muon, autocast and torch.compile, compared with plain PyTorch."""

import contextlib
import copy
import runpy
import sys
from pathlib import Path

import hemiola.torch
import pytest
import safetensors.torch
import torch
from conftest import ROOT
from jobs import Job
from torch import nn
from torch.nn.functional import softplus

GAN = ROOT / "examples/pytorch/gan.py"


@pytest.mark.parametrize("scheme", ["exact", "gossip"])
@pytest.mark.parametrize("calls, leaks", [
    ("d_loss g_loss", True), ("g_loss d_loss", True), ("d_loss_attached zero_g g_loss", True),
    ("d_loss g_loss_restricted", False), ("g_loss zero_d d_loss", False),
    ("d_half d_half g_probe g_loss_restricted", False)])
def test_each_network_of_a_gan_gets_the_gradient_of_its_own_loss_or_an_error(calls, leaks, scheme):
    torch.manual_seed(0)
    g, d = model = nn.Sequential(nn.Linear(2, 2), nn.Linear(2, 1))
    data = torch.randn(4, 2)
    expected = [*torch.autograd.grad(softplus(-model(data)).mean(), [*g.parameters()]),
                *torch.autograd.grad(softplus(model(data)).mean(), [*d.parameters()])]
    actions = {
        "d_loss": lambda x: softplus(d(g(x).detach())).backward(),
        "d_half": lambda x: (softplus(d(g(x).detach())) / 2).backward(),
        "d_loss_attached": lambda x: softplus(model(x)).backward(),
        "g_loss": lambda x: softplus(-model(x)).backward(),
        "g_loss_restricted": lambda x: softplus(-model(x)).backward(inputs=[*g.parameters()]),
        "g_probe": lambda x: torch.autograd.grad(model(x), [*model.parameters()]),
        "zero_g": lambda x: g.zero_grad(), "zero_d": lambda x: d.zero_grad(set_to_none=False)}
    optimizers = [torch.optim.SGD(network.parameters()) for network in model]
    with (pytest.raises(hemiola.Error, match="inputs=") if leaks else contextlib.nullcontext(),
          hemiola.torch.join(model, optimizers, scheme=scheme) as run):
        for step in run.loader(data, 4, 1):
            for x in step:
                for call in calls.split():
                    actions[call](x)
        torch.testing.assert_close([parameter.grad for parameter in model.parameters()], expected)


@pytest.mark.parametrize("arguments", [[], ["--simultaneous", "--steps=1000"]],
                         ids=["alternating", "simultaneous"])
def test_the_gan_example_learns_and_gives_the_same_bits_on_two_nodes(arguments, monkeypatch):
    torch.set_num_threads(1)
    monkeypatch.setattr(sys, "argv", ["gan.py", *arguments])
    example = runpy.run_path(str(GAN), run_name="__main__")
    alone = Path("gan.safetensors").rename("alone.safetensors")
    model = nn.ModuleDict({"generator": example["network"](4, 2)})
    safetensors.torch.load_model(model, alone, strict=False)
    samples = model.generator(torch.randn(4096, 4))
    assert samples.mean(0).tolist() == pytest.approx([2, -1], abs=0.25)
    assert samples.std(0).tolist() == pytest.approx([0.5, 0.5], abs=0.2)
    assert Job(GAN, *arguments, nodes=2).wait() == 0
    assert Path("gan.safetensors").read_bytes() == alone.read_bytes()


class Training:
    """Muon trains the matrices, and SGD the rest."""

    def __init__(self, model, precision, backend):
        self.model = copy.deepcopy(model)
        self.forward = torch.compile(self.model, backend=backend) if backend else self.model
        self.precision = precision
        parameters = list(self.model.parameters())
        self.optimizers = [torch.optim.Muon([p for p in parameters if p.ndim == 2], lr=0.02),
                           torch.optim.SGD([p for p in parameters if p.ndim < 2], 0.02, 0.9)]
        self.scaler = torch.amp.GradScaler("cpu", 2.0**18, enabled=precision == torch.float16)

    def backward(self, x):
        with torch.autocast("cpu", self.precision, enabled=self.precision is not None):
            output = self.forward(x)
        assert output.dtype == (self.precision or torch.float32)
        self.scaler.scale((output - x).square().mean()).backward()

    def update(self):
        for optimizer in self.optimizers:
            self.scaler.step(optimizer)
            optimizer.zero_grad()
        self.scaler.update()


@pytest.mark.parametrize("precision, backend", [
    (None, None), (torch.bfloat16, None), (torch.float16, None), (torch.bfloat16, "aot_eager"),
    (None, "inductor")], ids=["float32", "bfloat16", "float16", "aot_eager", "inductor"])
def test_a_resumed_run_with_muon_matches_a_plain_loop(precision, backend):
    torch.manual_seed(0)
    torch.compiler.reset()
    model = nn.Sequential(nn.Linear(4, 8), nn.ReLU(), nn.Linear(8, 4))
    data = torch.randn(80, 4)
    plain = Training(model, precision, backend)
    for batch in data.split(8):
        for x in batch.split(4):
            plain.backward(x)
        for parameter in plain.model.parameters():
            parameter.grad /= 2
        plain.update()
    assert not torch.equal(plain.model[0].weight, model[0].weight)
    assert plain.scaler.get_scale() < 2**18, "float16 must overflow"

    for steps in (6, 10):
        ours = Training(model, precision, backend)
        run = hemiola.torch.join(ours.forward, ours.optimizers, [ours.scaler], resume="auto")
        with run, torch.compiler.set_stance("fail_on_recompile"):
            for step in run.loader(data, 8, 4, shuffle=False, steps=steps):
                assert (step.number < 6) == (steps == 6)
                for x in step:
                    ours.backward(x)
                ours.update()
    torch.testing.assert_close(ours.model.state_dict(), plain.model.state_dict(), atol=1e-6, rtol=0)


def test_a_scheduler_that_join_is_not_given_causes_a_warning():
    model = torch.nn.Linear(2, 1)
    scheduler = torch.optim.lr_scheduler.StepLR(torch.optim.SGD(model.parameters()), 1)
    with pytest.warns(UserWarning, match="StepLR"), hemiola.torch.join(model, scheduler.optimizer):
        pass
