"""A job that loses a node, in a plain loop or under an adapter: warm_up_program.py KIND FATE.

FATE is what happens in the first micro-batch of the node's next process: it `waits` until the
survivor has taken 20 more steps, or it `hangs`, or it `lacks_memory`. The survivor takes its last
step only after that, and prints a hash of the model. With `alone`, nothing fails.
"""

import hashlib
import os
import signal
import sys
import time
from pathlib import Path

import hemiola.torch
import torch
from jobs import TIMEOUT_S, wait_for_join_requests
from torch import nn

KIND, FATE = sys.argv[1:3]
STEPS, STEPS_IN_EPOCH = 60, 10
IS_NEW = Path("killed").exists() and not Path("warming").exists()


def wait_for(name):
    end = time.monotonic() + TIMEOUT_S
    while not Path(name).exists():
        assert time.monotonic() < end, f"{name} is missing"
        time.sleep(0.02)


def before_micro_batch():
    with open(f"micro-batches-{os.getpid()}", "a") as file:
        file.write(".")
    if not IS_NEW or Path("warming").exists():
        return
    Path("warming").touch()
    wait_for("advanced")
    if FATE == "hangs":
        time.sleep(10 * TIMEOUT_S)
    if FATE == "lacks_memory":
        raise torch.OutOfMemoryError("planted")


def after_step(run):
    if FATE == "alone":
        return
    if run.steps_done == 3 and run.id == 1 and not Path("killed").exists():
        Path("killed").touch()
        os.kill(os.getpid(), signal.SIGKILL)
    if run.steps_done == 10:
        wait_for("warming")
    if run.steps_done == 30:
        Path("advanced").touch()
        if FATE != "hangs":
            wait_for_join_requests(1)


torch.manual_seed(0)
network = nn.Sequential(nn.Linear(4, 16), nn.BatchNorm1d(16), nn.Dropout(), nn.Linear(16, 1))
examples = [{"x": x, "labels": x[:1].sin()} for x in torch.randn(32 * STEPS_IN_EPOCH, 4)]


def loss_of(x, labels):
    before_micro_batch()
    return (network(x) - labels).square().mean()


def plain():
    optimizer = torch.optim.AdamW(network.parameters())
    run = hemiola.torch.join(network, optimizer)
    loader = run.loader(examples, 32, 8)
    run.warm_up(lambda batch: loss_of(**batch).backward(), loader)
    for _ in run.epochs(STEPS // STEPS_IN_EPOCH):
        for step in loader:
            for batch in step:
                loss_of(**batch).backward()
            optimizer.step()
            after_step(run)


def accelerate():
    from hemiola.accelerate import Accelerator
    accelerator = Accelerator(cpu=True, gradient_accumulation_steps=4)
    _, optimizer, loader = accelerator.prepare(
        network, torch.optim.AdamW(network.parameters()),
        torch.utils.data.DataLoader(examples, 8, shuffle=True))
    accelerator.warm_up(lambda batch: accelerator.backward(loss_of(**batch)))
    for _ in accelerator.epochs(STEPS // STEPS_IN_EPOCH):
        for batch in loader:
            accelerator.backward(loss_of(**batch))
            optimizer.step()
            optimizer.zero_grad()
            if accelerator.sync_gradients:
                after_step(accelerator.run)


def trainer():
    import transformers
    from hemiola.transformers import Trainer

    class Model(nn.Sequential):
        def forward(self, x, labels):
            return {"loss": loss_of(x, labels)}

    class Steps(transformers.TrainerCallback):
        def on_step_end(self, *_, **__):
            after_step(job.run)

    arguments = transformers.TrainingArguments(
        "output", max_steps=STEPS, per_device_train_batch_size=8, gradient_accumulation_steps=4,
        save_strategy="no", disable_tqdm=True, use_cpu=True, report_to=[])
    job = Trainer(Model(network), arguments, train_dataset=examples, callbacks=[Steps()])
    job.train()


def lightning():
    import lightning.pytorch as pl
    from hemiola.lightning import Strategy

    class Module(pl.LightningModule):
        def training_step(self, batch, batch_idx):
            self.log("loss", loss := loss_of(**batch))
            return loss

        def on_train_batch_end(self, *_):
            after_step(self.trainer.strategy.run)

        def configure_optimizers(self):
            return torch.optim.AdamW(self.parameters())

    module = Module()
    module.network = network
    job = pl.Trainer(strategy=Strategy(), max_steps=STEPS, accumulate_grad_batches=4,
                     enable_progress_bar=False, enable_checkpointing=False)
    job.fit(module, torch.utils.data.DataLoader(examples, 8, shuffle=True))


globals()[KIND]()
bits = b"".join(tensor.numpy().tobytes() for tensor in network.state_dict().values())
print(f"model {hashlib.sha256(bits).hexdigest()}\n", end="")
