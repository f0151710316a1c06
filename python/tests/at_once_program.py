"""Trains on padded texts of unequal lengths: at_once_program.py KIND [FAULT].

With `kill`, node 2 is killed, and the others wait for its successor. With
`memory`, a batch of more than three micro-batches does not fit from step 6 on, and with `update`
the memory runs out after a step. `sum` and `noisy` change the loss. Each process notes the sizes of
its batches, and at the end its weights and the logs.
"""

import itertools
import os
import sys
import time

import hemiola.torch
import torch
from framework_faults import kill_first_at, note
from jobs import wait_for_join_requests
from torch import nn

KIND, FAULT = [*sys.argv[1:], None][:2]
WORDS, MICRO_BATCH_SIZE, ACCUMULATION, EPOCHS = 20, 2, 16, 3
EXAMPLES = 7 * MICRO_BATCH_SIZE * ACCUMULATION + 9  # an epoch ends with a short micro-batch
DEVICE = hemiola.torch.device()
steps_done, logs = 0, []


class Texts(torch.utils.data.Dataset):
    def __len__(self):
        return EXAMPLES

    def __getitem__(self, index):
        words = (index + torch.arange(2 + index * 7 % 11)) % WORDS
        words[0] = torch.randint(WORDS, ())  # an augmentation
        return {"input_ids": words}


class TextStream(torch.utils.data.IterableDataset):
    def __iter__(self):
        return map(Texts().__getitem__, range(EXAMPLES))


def collate(examples):
    words = nn.utils.rnn.pad_sequence([one["input_ids"] for one in examples], True, -100)
    return {"input_ids": words[:, :-1].clamp(0), "labels": words[:, 1:]}


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        self.layers = nn.Sequential(nn.Embedding(WORDS, 8), nn.Tanh(), nn.Linear(8, WORDS))

    def losses(self, input_ids, labels):
        micro_batches = -(-len(labels) // MICRO_BATCH_SIZE)
        note("sizes", [int(os.environ.get("HEMIOLA_NODE", 0)), os.getpid(), micro_batches])
        if FAULT == "memory" and micro_batches > 3 and steps_done >= 6:
            raise torch.OutOfMemoryError("planted")
        time.sleep(0.01)  # so that a node gains by taking several
        losses = nn.functional.cross_entropy(self.layers(input_ids).mT, labels, reduction="none")
        if FAULT == "noisy":
            return losses * torch.rand(len(labels), 1)
        return losses * len(labels) / 16 if FAULT == "sum" else losses

    def forward(self, input_ids, labels, num_items_in_batch=None, **_):
        """The mean over the tokens if they are counted, and otherwise over the examples."""
        losses = self.losses(input_ids, labels)
        if num_items_in_batch is not None:
            return {"loss": losses.sum() / num_items_in_batch}
        return {"loss": (losses.sum(1) / (labels >= 0).sum(1)).mean()}


def after_step(run):
    global steps_done
    steps_done = run.steps_done
    if FAULT == "kill" and steps_done == 4 and os.environ["HEMIOLA_NODE"] == "2":
        kill_first_at("kill")
    if FAULT == "update" and steps_done == 6:
        raise torch.OutOfMemoryError("planted")
    if FAULT == "kill" and steps_done == 6:
        wait_for_join_requests(1)


def new_optimizer():
    return torch.optim.SGD(model.parameters(), lr=0.5, momentum=0.5)


def data_loader():
    return torch.utils.data.DataLoader(Texts(), MICRO_BATCH_SIZE, shuffle=True, collate_fn=collate)


def plain(dataset=None, **options):
    def compute(batch):
        batch = {name: tensor.to(DEVICE) for name, tensor in batch.items()}
        tokens = (batch["labels"] >= 0).sum()
        loss = model(**batch, num_items_in_batch=tokens)["loss"]
        loss.backward()
        return loss, tokens

    optimizer = new_optimizer()
    run = hemiola.torch.join(model, optimizer)
    loader = run.loader(dataset or Texts(), MICRO_BATCH_SIZE * ACCUMULATION, MICRO_BATCH_SIZE,
                        collate_fn=collate, **options)
    run.warm_up(compute, loader)
    for _ in run.epochs(EPOCHS):
        for step in loader:
            for batch in step:
                loss, tokens = compute(batch)
                step.weight(tokens)
                step.record(loss)
            optimizer.step()
            logs.append([step.loss, step.total_weight])
            after_step(run)
    logs.append([record["samples"] for record in run.history])


def prefetching():
    plain(num_workers=1)


def stream():
    plain(TextStream())


def accelerate():
    from hemiola.accelerate import Accelerator
    accelerator = Accelerator(gradient_accumulation_steps=ACCUMULATION)
    _, optimizer, loader = accelerator.prepare(model, new_optimizer(), data_loader())
    for _ in accelerator.epochs(EPOCHS):
        for batch in loader:
            accelerator.backward(model(**batch)["loss"])
            optimizer.step()
            optimizer.zero_grad()
            if accelerator.sync_gradients:
                logs.append([accelerator.step_loss])
                after_step(accelerator.run)


def trainer():
    import transformers

    class Steps(transformers.TrainerCallback):
        def on_step_end(self, *_, **__):
            after_step(job.run)

    if "HEMIOLA_NODE" in os.environ:  # as an unchanged program
        from transformers import Trainer
    else:
        from hemiola.transformers import Trainer
    arguments = transformers.TrainingArguments(
        "output", num_train_epochs=EPOCHS, per_device_train_batch_size=MICRO_BATCH_SIZE,
        gradient_accumulation_steps=ACCUMULATION, save_strategy="no", disable_tqdm=True,
        report_to=[], logging_steps=1, include_num_input_tokens_seen="no")
    job = Trainer(model, arguments, collate, Texts(), optimizers=(new_optimizer(), None),
                  callbacks=[Steps()])
    job.train()
    logs.extend([one["loss"], one["grad_norm"]] for one in job.state.log_history if "loss" in one)


def lightning():
    import lightning.pytorch as pl
    from hemiola.lightning import Strategy

    class Module(pl.LightningModule):
        def training_step(self, batch, batch_idx):
            loss = model(**batch)["loss"]
            self.log("of_step", loss)
            self.log("of_epoch", loss, on_step=False, on_epoch=True)
            self.log("with_size", loss, on_step=False, on_epoch=True, batch_size=MICRO_BATCH_SIZE)
            self.log("tokens", (batch["labels"] >= 0).sum().float(), reduce_fx="sum")
            return loss

        def on_train_batch_end(self, *_):
            logs.append([float(value) for _, value in sorted(job.callback_metrics.items())])
            after_step(self.trainer.strategy.run)

        def configure_optimizers(self):
            return new_optimizer()

    module = Module()
    module.model = model
    job = pl.Trainer(strategy=Strategy(), max_epochs=EPOCHS, accumulate_grad_batches=ACCUMULATION,
                     enable_progress_bar=False, enable_checkpointing=False)
    job.fit(module, data_loader())


torch.manual_seed(0)
model = Model().to(DEVICE)
globals()[KIND]()
note("results", {"weights": nn.utils.parameters_to_vector(model.parameters()).tolist(),
                 "logs": list(itertools.chain(*logs[-4:]))})
