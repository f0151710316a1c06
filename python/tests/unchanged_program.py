"""Programs that know nothing of Hemiola: `unchanged_program.py FUNCTION ARGUMENT...`.

If the file `kill` exists, the process that writes kills itself once, after the fifth step.
"""

import hashlib
import importlib
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import torch
from jobs import wait_for_join_requests


def fail_once(step, is_writer):
    if step == 5 and is_writer and Path("kill").exists():
        Path("kill").unlink()
        os.kill(os.getpid(), signal.SIGKILL)


def write_hash(model):
    weights = b"".join(parameter.detach().cpu().numpy().tobytes()
                       for parameter in model.parameters())
    Path("hash").write_text(hashlib.sha256(weights).hexdigest())


def tool(*arguments):
    """Like a command-line tool, it parses the arguments and then trains in a child."""
    import transformers
    transformers.TrainingArguments("output")
    subprocess.run([sys.executable, __file__, *arguments], check=True)


class SlowlyLoading(torch.optim.Adam):
    """A new process has the job's state only when the others have taken six more steps."""

    def load_state_dict(self, state):
        steps = max((int(one["step"]) for one in state["state"].values()), default=0)
        while steps and not Path(f"step{steps + 6}").exists():
            time.sleep(0.02)
        super().load_state_dict(state)


def trainer(accumulation, has_late_member=False):
    """Its subclass and its callback do what those of popular tools do."""
    import accelerate
    import transformers

    class Model(torch.nn.Linear):
        def forward(self, x):
            return {"loss": torch.dropout(super().forward(x), 0.5, True).square().mean()}

    class Log(transformers.TrainerCallback):
        def on_train_begin(self, args, *_, **__):
            if args.should_save:
                self.path = "log"

        def on_log(self, args, state, control, logs, **_):
            if args.should_save and "loss" in logs:
                with open(self.path, "a") as file:
                    print(state.global_step, logs["loss"], file=file)

        def on_step_end(self, args, state, *_, **__):
            fail_once(state.global_step, args.should_save)
            Path(f"step{state.global_step}").touch()
            if has_late_member and state.global_step == 6:
                wait_for_join_requests(1)

    class Custom(transformers.Trainer):
        def __init__(self, **options):
            transformers.Trainer.__init__(self, callbacks=[Log], **options)
            self.tokens = 0

        def create_accelerator_and_postprocess(self):
            accelerate.state.AcceleratorState._reset_state(reset_partial_state=True)
            super().create_accelerator_and_postprocess()

        def compute_loss(self, model, inputs, **options):
            self.tokens += inputs["x"].numel()
            return super().compute_loss(model, inputs, **options)

    arguments = transformers.TrainingArguments(
        "output", per_device_train_batch_size=2, gradient_accumulation_steps=int(accumulation),
        max_steps=24, logging_steps=2, save_strategy="no", disable_tqdm=True)
    if arguments.should_save:
        Path("log").unlink(missing_ok=True)
    assert os.environ["LOCAL_RANK"]  # scripts for torchrun read it
    model = Model(2, 3)
    optimizer = (SlowlyLoading if has_late_member else torch.optim.Adam)(model.parameters())
    custom = Custom(model=model, args=arguments, optimizers=(optimizer, None),
                    train_dataset=[{"x": x} for x in torch.randn(256, 2)])
    custom.train()
    if arguments.should_save:
        write_hash(custom.model)


def lightning(package, devices, accumulation):
    pl = importlib.import_module(package)

    class Module(pl.LightningModule):
        def __init__(self):
            super().__init__()
            self.layer = torch.nn.Linear(2, 3)

        def training_step(self, x):
            return self.layer(x).square().mean()

        def on_train_batch_end(self, *_):
            fail_once(self.global_step, self.trainer.is_global_zero)

        def configure_optimizers(self):
            return torch.optim.Adam(self.parameters())

    module = Module()
    fitter = pl.Trainer(strategy="ddp", devices=int(devices), max_epochs=2, logger=False,
                        accumulate_grad_batches=int(accumulation), enable_progress_bar=False)
    if fitter.is_global_zero:
        os.mkdir(f"of_{devices}_devices")  # it would fail in a second process
    fitter.fit(module, torch.utils.data.DataLoader(torch.randn(64, 2), 2, shuffle=True))
    if fitter.is_global_zero:
        write_hash(module)


def own_loop(kind):
    if kind == "accelerate":
        import accelerate
        accelerate.Accelerator()
    torch.optim.SGD(torch.nn.Linear(1, 1).parameters()).step()


if __name__ == "__main__":
    torch.manual_seed(0)
    torch.use_deterministic_algorithms(True)
    globals()[sys.argv[1]](*sys.argv[2:])
