"""A script means under Hemiola what it meant before: its seed, its loss and its best model."""

import contextlib
import os
import pty
import re
import subprocess
import sys
import termios
from pathlib import Path

import hemiola
import hemiola.torch
import pytest
import torch
from conftest import COMMAND, ROOT
from fleets import PORT, Fleet, exit_codes
from jobs import write_script
from network import Network

BEFORE_DIFF = """
import lightning, torch
from torch.utils.data import DataLoader, TensorDataset
torch.manual_seed(0)
model, criterion, epochs, gpus = torch.nn.Linear(3, 1), torch.nn.MSELoss(), 2, 1
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
dataset = TensorDataset(torch.randn(64, 3), torch.randn(64, 1))
"""
ACCELERATE = """
import os, sys, time, torch, tqdm
from hemiola.accelerate import Accelerator
accelerator, model = Accelerator(gradient_accumulation_steps=8), torch.nn.Linear(1, 1)
model, optimizer, loader = accelerator.prepare(model, torch.optim.SGD(model.parameters()),
                                               torch.utils.data.DataLoader(torch.ones(80, 1)))
bar = tqdm.tqdm(desc=str(os.getpid()), total=10, disable="bar" not in sys.argv)
for epoch in accelerator.epochs(1):
    total = 0
    for x in loader:
        loss = model(x).sum()
        time.sleep(0.03)
        total += (accelerator.gather(loss) if "gathers" in sys.argv else loss).item()
        accelerator.backward(loss); optimizer.step(); optimizer.zero_grad()
        bar.update(accelerator.sync_gradients)
    if "prints" in sys.argv:
        accelerator.print(f"loss: {total}")
    accelerator.log({"train_loss": total if "sums" in sys.argv else accelerator.step_loss})
assert bar.disable or bar.n == 10
"""
BEST_MODEL = """
import transformers_program as program
trainer = program.make(greater_is_better=True)  # so that the best model is an early one
trainer.train()
assert trainer.state.best_global_step < trainer.state.global_step
print("weights", sum(p.double().sum().item() for p in trainer.model.parameters()))
"""
PEAK = """
import resource, sys, torch, transformers, hemiola.torch, hemiola.transformers
class Model(torch.nn.Linear):
    def forward(self, x):
        self.peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
        return {"loss": super().forward(x).square().mean()}
model, data = Model(4000, 4000), [{"x": torch.ones(4000)}] * 32
if sys.argv[1] == "trainer":
    hemiola.transformers.Trainer(model, transformers.TrainingArguments(
        "output", max_steps=3, save_strategy="no"), train_dataset=data).train()
else:
    run = hemiola.torch.join(model, optimizer := torch.optim.Adam(model.parameters()))
    for step in run.loader(data, 8, 8):
        for batch in step:
            model(**batch)["loss"].backward()
        optimizer.step()
        if step.index == 2:
            break
    run.barrier()
assert resource.getrusage(resource.RUSAGE_SELF).ru_maxrss < model.peak + 64_000  # a third of a copy
"""


def order_and_noise(**options):
    model = torch.nn.Linear(1, 1)
    with hemiola.torch.join(model, torch.optim.SGD(model.parameters()), quiet=True,
                            **options) as run:
        return [(x.tolist(), torch.rand(()).item())
                for step in run.loader(torch.arange(20.0), 20, 20) for x in step]


def test_the_seed_of_the_script_decides_the_order_and_the_dropout():
    default = order_and_noise(seed=1)
    for seed in 0, 2, 2**40:
        torch.manual_seed(seed)
        assert order_and_noise() == order_and_noise() == order_and_noise(seed=seed) != default


def test_a_checkpoint_with_another_seed_names_the_one_that_resumes_it():
    order_and_noise(seed=1, folder="run")
    torch.manual_seed(5)
    with pytest.raises(hemiola.Error, match=r"seed=1\b"):
        order_and_noise(folder="run", resume=True)


@pytest.mark.parametrize("habit, warns", [("gathers", True), ("sums", True), ("prints", True),
                                          ("reads", False)])
def test_a_loss_of_only_some_micro_batches_causes_a_warning(habit, warns):
    write_script(ACCELERATE)
    errors = subprocess.run([*COMMAND, "run", "-n", "2", sys.executable, "train.py", habit],
                            capture_output=True, text=True, check=True).stderr
    assert ("step_loss" in errors) == warns


@pytest.mark.parametrize("has_own", [False, True])
def test_a_job_shows_one_progress_bar(has_own):
    write_script(ACCELERATE)
    terminal, its_end = pty.openpty()
    termios.tcsetwinsize(its_end, (24, 80))  # or tqdm shows nothing
    shown = b""
    with subprocess.Popen([*COMMAND, "run", "-n", "2", sys.executable, "train.py",
                           *["bar"] * has_own], stdout=its_end, stderr=its_end) as job:
        os.close(its_end)
        with contextlib.suppress(OSError):
            while part := os.read(terminal, 65536):
                shown += part
    assert job.returncode == 0
    assert len(set(re.findall(rb"(\d+): 100%", shown))) == has_own
    assert bool(re.search(rb"\r\[#* *\] step \d+ of 10", shown)) != has_own


def test_every_machine_loads_the_best_model_without_a_shared_disk():
    with contextlib.closing(Network()) as network:
        fleet = Fleet(network.public("launcher"))
        fleet._program = ["env", f"PYTHONPATH={Path(__file__).parent}", sys.executable, "-c",
                          BEST_MODEL]
        fleet.launch(f"--listen={PORT}", "--min-nodes=2")
        codes = exit_codes(fleet.launcher, fleet.join(network.public("b")))
    log = Path("launcher.log").read_text()
    assert codes == [0, 0], log
    alone = subprocess.check_output(fleet._program, text=True)
    assert re.findall("weights .*", log) == 2 * re.findall("weights .*", alone)


@pytest.mark.parametrize("loop", ["trainer", "break"])
def test_memory_does_not_peak_after_the_last_step(loop):
    subprocess.run([sys.executable, "-c", PEAK, loop], check=True)


def test_alone_the_last_result_takes_no_memory_during_the_micro_batches():
    def resident():
        return int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGESIZE")

    model = torch.nn.Linear(4000, 4000)  # 64 MB
    with hemiola.torch.join(model, torch.optim.SGD(model.parameters()), quiet=True) as run:
        for step in run.loader(torch.ones(3, 4000), 1, 1):
            for x in step:
                before = resident()
                model(x).sum().backward()
            assert resident() - before > 50e6


@pytest.mark.parametrize("page, word", [("accelerate", "index"), ("frameworks", "Fabric")])
def test_both_sides_of_a_diff_for_accumulating_by_hand_train_alike(page, word):
    diffs = re.findall(r"(?s)```diff\n(.*?)```", (ROOT / f"docs/python/{page}.md").read_text())
    (diff,) = (text.splitlines() for text in diffs if word in text)
    weights = []
    for other_side in "+-":
        lines = "\n".join(line[1:] for line in diff if line[0] != other_side)
        subprocess.run([sys.executable, "-c", f"{BEFORE_DIFF}{lines}\n"
                        "torch.save(model.weight.detach(), 'weight')"], check=True)
        weights.append(torch.load("weight"))
    torch.testing.assert_close(*weights)
