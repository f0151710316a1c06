"""One model with embeddings in each kind of training loop, for exact_embeddings_test.py.

usage: exact_embeddings_program.py LOOP [kill]

Each process that reaches the end notes a hash of the rows and of the other parameters.
"""

import sys

import hemiola.torch
import torch
from framework_faults import hash_of, kill_first_at, note
from jobs import wait_for_join_requests
from torch import nn
from torch.utils.data import DataLoader

IDS, ITEMS, STRIDE = 400, 50, -(2**53 + 1)
KILLS = "kill" in sys.argv


def examples(count, seed):
    generator = torch.Generator().manual_seed(seed)
    numbers = (IDS ** torch.rand(count, 4, generator=generator)).long() - 1  # Zipf's law
    return [{"ids": ids * STRIDE, "labels": ids.sum() % ITEMS} for ids in numbers]


class Examples(torch.utils.data.IterableDataset):
    def __iter__(self):
        return iter(examples(400, seed=1))


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        torch.manual_seed(0)
        self.first = hemiola.torch.Embedding("first", 4, admit_after=2, expire_after=8)
        self.others = hemiola.torch.EmbeddingBag("others", 4, optimizer=hemiola.Adam(lr=0.05))
        self.items = hemiola.torch.Embedding("items", 8, rows=ITEMS, init=hemiola.normal(1))
        self.top = nn.Sequential(nn.Linear(8, 8), nn.Dropout(0.1))

    def forward(self, ids, labels, negatives=torch.arange(ITEMS)):  # noqa: B008
        vectors = self.top(torch.cat([self.first(ids[:, 0]), self.others(ids[:, 1:])], dim=1))
        scores = vectors @ self.items(negatives).T
        return {"loss": (scores.logsumexp(1) - (vectors * self.items(labels)).sum(1)).mean()}

    @torch.no_grad()
    def hash(self):
        every = torch.arange(IDS) * STRIDE
        return hash_of([self.first(every), self.others(every[:, None]),
                        self.items(torch.arange(ITEMS)), *self.parameters()])


def after_step(run):
    """The leader fails, and its replacement takes part in the rest."""
    if KILLS and run.steps_done == 4 and run.is_leader:
        kill_first_at("kill")
    if KILLS and run.steps_done == 7:
        wait_for_join_requests(1)


def own_loop(data, **options):
    model = Model()
    optimizer = torch.optim.Adam(model.parameters(), lr=0.01)
    run = hemiola.torch.join(model, optimizer)
    sampler = run.sampler(model.items.table, torch.arange(ITEMS) + 1.0)
    loader = run.loader(data, 48, 8, **options)
    for epoch in run.epochs(3):
        for step in loader:
            for batch in step:
                model(**batch, negatives=torch.from_numpy(sampler.draw(10)))["loss"].backward()
            optimizer.step()
            after_step(run)
            if step.index == 2:
                with torch.no_grad():
                    loss = run.mean(model(**batch)["loss"]
                                    for batch in run.shard(examples(60, seed=2), 10))
                model.others.table.set_learning_rate(loss / 100)
        if epoch == 1:
            model.first.requires_grad_(False)
    return model


def trainer(saves=False, **arguments):
    import transformers
    from hemiola.transformers import Trainer

    class Faults(transformers.TrainerCallback):
        def on_step_end(self, *_, **__):
            after_step(made.run)

    made = Trainer(Model(), transformers.TrainingArguments(**dict(
        output_dir="output", per_device_train_batch_size=8, gradient_accumulation_steps=6,
        num_train_epochs=3, learning_rate=0.01, eval_strategy="steps", eval_steps=5, use_cpu=True,
        max_grad_norm=0, report_to=[]) | arguments), train_dataset=examples(400, seed=1),
        eval_dataset=examples(60, seed=2), callbacks=[Faults()])
    made.train()
    if saves:
        made.save_model()
    return made.model


def lightning(ckpt_path=None):
    import hemiola.lightning
    import lightning.pytorch as pl

    class Module(pl.LightningModule):
        def __init__(self):
            super().__init__()
            self.model = Model()

        def training_step(self, batch):
            return self.model(**batch)["loss"]

        def validation_step(self, batch):
            self.log("loss", self.model(**batch)["loss"])

        def on_train_batch_end(self, *_):
            after_step(self.trainer.strategy.run)

        def configure_optimizers(self):
            return torch.optim.Adam(self.parameters(), lr=0.01)

    module = Module()
    pl.Trainer(strategy=hemiola.lightning.Strategy(), max_epochs=3, accumulate_grad_batches=6,
               logger=False, enable_progress_bar=False).fit(
        module, DataLoader(examples(400, seed=1), 8, shuffle=True),
        DataLoader(examples(60, seed=2), 10), ckpt_path=ckpt_path)
    return module.model


def accelerate(**options):
    from hemiola.accelerate import Accelerator

    accelerator, model = Accelerator(gradient_accumulation_steps=6, **options), Model()
    model, optimizer, loader = accelerator.prepare(
        model, torch.optim.Adam(model.parameters(), lr=0.01),
        DataLoader(examples(400, seed=1), 8, shuffle=True))
    for _ in accelerator.epochs(3):
        for batch in loader:
            with accelerator.accumulate(model):
                accelerator.backward(model(**batch)["loss"])
                optimizer.step()
                optimizer.zero_grad()
            if accelerator.sync_gradients:
                after_step(accelerator.run)
    return model


LOOPS = {"indices": lambda: own_loop(examples(400, seed=1)),
         "stream": lambda: own_loop(Examples(), steps=7),
         "trainer": trainer, "lightning": lightning, "accelerate": accelerate}

if __name__ == "__main__":
    note("hashes", LOOPS[sys.argv[1]]().eval().hash())
