"""The programs of device_test.py: `program.py FUNCTION ARGUMENT...`.

Each process that reaches the end writes what the function returns to result.PID.
"""

import json
import os
import random
import signal
import sys
import time
from pathlib import Path

import hemiola.torch
import stand_in
import torch
from jobs import wait_for_join_requests
from torch import nn
from torch_program import hash_of, is_first_at, wait_for


def result_of(model, device):
    return {"device": str(device), "hash": hash_of(model.cpu())}


class Average:
    """An object of state= that takes over the tensor which it is given."""

    def __init__(self, like):
        self.value = torch.zeros_like(like)

    def state_dict(self):
        return {"value": self.value}

    def load_state_dict(self, state):
        self.value = state["value"]


def with_faults(plan, compress):
    """A transformer with dropout and a CNN with BatchNorm, whose downloads are late."""
    device, delays = hemiola.torch.device(), random.Random()
    hemiola.torch._devices.device_sum._BUCKET = 256
    text = nn.Sequential(nn.Embedding(16, 8), nn.TransformerEncoderLayer(8, 2, 16, 0.2),
                         nn.Linear(8, 16, bias=False))
    text[2].weight = text[0].weight
    cnn = nn.Sequential(nn.Conv2d(1, 4, 3), nn.BatchNorm2d(4), nn.ReLU(), nn.Conv2d(4, 2, 3))
    model = nn.ModuleList([text, cnn]).to(device)
    data = torch.utils.data.TensorDataset(torch.randint(16, (64, 3)), torch.randn(64, 1, 6, 6))
    optimizer, average = torch.optim.AdamW(model.parameters(), 0.01), Average(cnn[0].bias)

    def delay():
        time.sleep(delays.uniform(0, 0.02))
        if plan == "faults" and step.number >= 7 and is_first_at("device_failed"):
            raise RuntimeError("the device has fallen off the bus")

    stand_in.behaviour.delay = delay
    run = hemiola.torch.join(model, optimizer, state=[average], compress=compress)
    for _ in run.epochs(4):
        for step in run.loader(data, 16, 4):
            for words, images in step:
                loss = text(words.to(device)).sin().mean() + cnn(images.to(device)).cos().mean()
                (loss * (1e6 if step.number == 6 else 1)).backward()  # that step is repeated
                step.record(loss)
            optimizer.step()
            average.value.lerp_(cnn[0].bias.detach(), 0.1)
            if plan == "faults":
                cause_faults(run, step.number)
        run.checkpoint()
    model.register_buffer("average", average.value)
    run.finish()
    return result_of(model, device)


def cause_faults(run, step):
    if step == 1 and run.is_leader and is_first_at("leader_killed"):
        os.kill(os.getpid(), signal.SIGKILL)
    if step == 4:
        wait_for_join_requests(1)
    if step == 10:
        wait_for("checkpoint_saved")
        Path("ready_to_stop").touch()
        signal.pause()


def straggler():
    """One node stays in its second micro-batch until the other has the step's result."""
    model = nn.Linear(1, 1, bias=False).to(hemiola.torch.device())
    run = hemiola.torch.join(model, torch.optim.SGD(model.parameters()))
    gradients = []
    for step in run.loader(torch.arange(8.0).repeat(8)[:, None], 8, 1, shuffle=False):
        for count, x in enumerate(step):
            model(x.to(model.weight.device)).sum().backward()
            if step.number > 1 and count == 1 and is_first_at("stalled"):
                while not Path(f"done.{step.number}").exists():
                    time.sleep(0.01)
        Path(f"done.{step.number}").touch()
        gradients.append(model.weight.grad.item())
    return gradients


def costs(layers, *shares):
    """The means of 64 steps, with each of these numbers of micro-batches on each node."""
    device = hemiola.torch.device()
    hemiola.torch._devices.device_sum._BUCKET = 4096  # as many buckets as a large model has
    model = nn.Sequential(*(nn.BatchNorm1d(64) if layer % 4 == 1 else nn.Linear(64, 64, bias=False)
                            for layer in range(int(layers)))).to(device)
    optimizer = torch.optim.SGD(model.parameters(), 1e-4, foreach=True)
    x = torch.randn(4, 64).to(device)  # so plain PyTorch would never wait
    run = hemiola.torch.join(model, optimizer)
    results = []
    for count in (int(share) * run.workers for share in shares):
        for step in run.loader(range(65 * count), count, 1):
            if step.index == 1:
                stand_in.counts.clear()
            for _ in step:
                loss = model(x).sin().mean()
                loss.backward()
                step.record(loss, loss)
                stand_in.counts["micro_batches"] += 1
            optimizer.step()
        results.append({name: total / 64 for name, total in stand_in.counts.items()}
                       | {"parameters": sum(map(torch.numel, model.parameters()))})
    return results


def embeddings(scheme):
    device = hemiola.torch.device()
    model = nn.Sequential(hemiola.torch.Embedding("ids", 4), nn.Linear(4, 1)).to(device)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    with hemiola.torch.join(model, optimizer, scheme=scheme) as run:
        for _ in run.epochs(3):
            for step in run.loader(torch.arange(256) % 9, 8):
                for ids in step:
                    (model(ids) - 3).square().mean().backward()
                optimizer.step()
        error = (model.eval()(torch.arange(9)) - 3).abs().max().item()
    return result_of(model, device) | {"error": error}


def trainer():
    os.environ["ACCELERATE_TORCH_DEVICE"] = "sim:0"  # as it finds the first GPU
    import transformers
    from hemiola.transformers import Trainer
    model = transformers.GPT2LMHeadModel(transformers.GPT2Config(
        vocab_size=16, n_positions=4, n_embd=8, n_layer=1, n_head=2, bos_token_id=0,
        eos_token_id=0))
    data = [{"input_ids": x, "labels": x} for x in torch.randint(16, (24, 4))]
    trainer = Trainer(model, transformers.TrainingArguments(
        "out", max_steps=3, per_device_train_batch_size=2, gradient_accumulation_steps=4,
        report_to=[], dataloader_pin_memory=False, save_steps=2, eval_strategy="steps",
        eval_steps=2), train_dataset=data, eval_dataset=data)
    trainer.train()
    trainer.run.finish()
    assert trainer.accelerator.device == model.device
    return result_of(model, model.device)


def lightning():
    import lightning.pytorch as pl
    from hemiola.lightning import Strategy

    class Accelerator(pl.accelerators.CPUAccelerator):
        def setup_device(self, device):
            pass

        @staticmethod
        def get_parallel_devices(devices):
            return [torch.device("sim", index) for index in range(devices)]

    class Module(pl.LightningModule):
        def __init__(self):
            super().__init__()
            self.layers = nn.Sequential(nn.Linear(3, 4), nn.BatchNorm1d(4), nn.Dropout())

        def training_step(self, x):
            self.log("loss", loss := self.layers(x).sin().mean())
            return loss

        def validation_step(self, x):
            self.log("mean", self.layers(x).mean())

        def on_train_end(self):
            self.trained_on = self.layers[0].weight.device

        def configure_optimizers(self):
            return torch.optim.Adam(self.parameters())

    model, loader = Module(), torch.utils.data.DataLoader(torch.randn(32, 3), 4)
    pl.Trainer(accelerator=Accelerator(), devices=1, strategy=Strategy(), max_epochs=2,
               accumulate_grad_batches=4, logger=False).fit(model, loader, loader)
    return result_of(model, model.trained_on)


if __name__ == "__main__":
    torch.manual_seed(0)
    result = globals()[sys.argv[1]](*sys.argv[2:])
    Path(f"result.{os.getpid()}").write_text(json.dumps(result))
