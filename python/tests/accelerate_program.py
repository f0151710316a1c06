"""The script of accelerate_test.py, with the loop of Hugging Face's examples.

Its arguments are "faults" or "interrupt", "stream" and "track". With faults the leader is killed in
two steps, and then in the final save.
"""

import os
import sys
from pathlib import Path

import framework_faults as faults
import torch
from framework_faults import hash_of, kill_first_at, note
from jobs import wait_for_join_requests
from torch.utils.data import DataLoader

from hemiola.accelerate import Accelerator

# An epoch has 5 steps. The last one has a single, short micro-batch, so one node gets none.
EXAMPLES, BATCH_SIZE, ACCUMULATION, STEPS = 67, 4, 4, 23
ROWS = torch.randn(EXAMPLES, 8, generator=torch.Generator().manual_seed(0))


class Rows(torch.utils.data.Dataset):
    reads = 0

    def __len__(self):
        return EXAMPLES

    def __getitem__(self, index):
        self.reads += 1
        return ROWS[index]


class Stream(torch.utils.data.IterableDataset):
    reads = position = start = 0

    def __iter__(self):
        self.position, self.start = self.start, 0
        while self.position < EXAMPLES:
            self.reads += 1
            self.position += 1
            yield ROWS[self.position - 1]

    def state_dict(self):
        return {"position": self.position}

    def load_state_dict(self, state):
        self.position = self.start = state["position"]


def make_model(dropout):
    torch.manual_seed(0)
    return torch.nn.Sequential(torch.nn.Linear(8, 16, bias=False), torch.nn.BatchNorm1d(16),
                               torch.nn.Tanh(), torch.nn.Dropout(dropout), torch.nn.Linear(16, 1))


def loss_of(model, rows):
    return (model(rows)[:, 0] - rows.sum(1)).square().mean()


def inflict(words, accelerator):
    step = accelerator.steps_done
    if "faults" in words:
        if step in (2, 11) and accelerator.is_main_process:
            kill_first_at(f"kill_{step}")
        if step in (4, 12):  # the first process would be admitted after an epoch's last step
            wait_for_join_requests(1 if step == 4 else 2)
    if "interrupt" in words and step == 7 and accelerator.is_main_process:
        faults.interrupt_job()


def evaluate(accelerator, model, loader):
    model.eval()
    with torch.no_grad():
        losses = [accelerator.gather_for_metrics(loss_of(model, rows)[None]) for rows in loader]
    model.train()
    return torch.cat(losses).mean().item()


def main(*words):
    accelerator = Accelerator(
        gradient_accumulation_steps=ACCUMULATION, project_dir="output",
        log_with=["wandb", "mlflow", "tensorboard"] if "track" in words else None)
    model = make_model(dropout=0.1)
    average = torch.optim.swa_utils.AveragedModel(model)
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.02)
    data = Stream() if "stream" in words else Rows()
    model, optimizer, loader, validation, scheduler = accelerator.prepare(
        model, optimizer, DataLoader(data, BATCH_SIZE, shuffle="stream" not in words),
        DataLoader(ROWS, 40), torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.95))
    accelerator.register_for_checkpointing(average)
    if accelerator.is_main_process:
        accelerator.init_trackers("test")
    accelerator.log({"quality": evaluate(accelerator, model, validation)}, step=0)

    iterations = 0
    for epoch in accelerator.epochs(10):
        if accelerator.is_main_process:
            note("epochs", epoch)
        for rows in loader:
            if not iterations:
                note("arrivals", accelerator.steps_done)
            iterations += 1
            with accelerator.accumulate(model):
                model.zero_grad()
                loss = loss_of(model, rows + 0.01 * torch.randn_like(rows))
                accelerator.gather(loss)
                accelerator.backward(loss)
                limit = 1 + torch.rand(()).item()
                if accelerator.sync_gradients:
                    accelerator.clip_grad_norm_(model.parameters(), limit)
                optimizer.step()
                scheduler.step()
            if accelerator.sync_gradients:
                average.update_parameters(model)
                note("steps", hash_of(model.state_dict().values()))
                inflict(words, accelerator)
                if accelerator.steps_done == 17:
                    note("evaluations", [17, evaluate(accelerator, model, validation)])
                    if accelerator.is_main_process:
                        accelerator.save_state("output/step_17")
            if accelerator.steps_done == STEPS:
                break
        assert iterations, "the variables of the loop are missing"
        quality = evaluate(accelerator, model, validation)
        note("evaluations", [accelerator.steps_done, quality])
        note("models", [epoch, hash_of(model.state_dict().values())])
        accelerator.log({"quality": quality}, step=accelerator.steps_done)
        accelerator.save_state(f"output/epoch_{epoch}")
        if accelerator.steps_done == STEPS:
            break

    accelerator.end_training()
    if accelerator.is_main_process:
        Path("output/final").write_text("incomplete")
        if "faults" in words:
            kill_first_at("kill_in_save")
        Path("output/final").write_text(hash_of([*model.parameters(), *average.parameters()]))
        note("savers", os.getpid())
    return accelerator


if __name__ == "__main__":
    main(*sys.argv[1:])
