"""A small classifier that stops early, for lightning_test.py. As a script, it runs with faults."""

import hashlib
import os
import sys

import lightning.pytorch as pl
import torch
import torchmetrics
from framework_faults import interrupt_job, kill_first_at, note
from jobs import wait_for_join_requests
from lightning.pytorch.callbacks import EarlyStopping, EMAWeightAveraging, ModelCheckpoint
from lightning.pytorch.loggers import CSVLogger, MLFlowLogger, TensorBoardLogger, WandbLogger
from lightning.pytorch.plugins import TorchCheckpointIO
from torch.utils.data import DataLoader, IterableDataset, TensorDataset

import hemiola.lightning


def examples(count, seed):
    x = torch.randn(count, 6, generator=torch.Generator().manual_seed(seed))
    return TensorDataset(x, (x[:, 0] + x[:, 1] > 0).long())


class Classifier(pl.LightningModule):
    """An epoch has 6 steps, of which the last has two micro-batches and 7 examples."""

    def __init__(self, is_random=True):
        super().__init__()
        torch.set_num_threads(1)
        torch.manual_seed(0)
        self.is_random = is_random
        self.net = torch.nn.Sequential(
            torch.nn.Linear(6, 16, bias=False), torch.nn.BatchNorm1d(16), torch.nn.Tanh(),
            torch.nn.Dropout(0.2 * is_random), torch.nn.Linear(16, 2))

    def train_dataloader(self):
        return DataLoader(examples(87, seed=1), batch_size=4, shuffle=self.is_random)

    def val_dataloader(self):
        return DataLoader(examples(45, seed=2), batch_size=8)

    def training_step(self, batch, batch_idx):
        x, y = batch
        loss = torch.nn.functional.cross_entropy(self.net(x), y) * (1 + self.current_epoch / 10)
        self.log("loss", loss, on_step=self.is_random, on_epoch=True)
        if batch_idx % 5 == 0 and self.current_epoch > 0:
            self.log("indices", float(batch_idx), on_step=False, on_epoch=True, reduce_fx="sum")
        return loss

    def validation_step(self, batch, batch_idx):
        x, y = batch
        self.log("val_loss", torch.nn.functional.cross_entropy(self.net(x), y))

    def configure_optimizers(self):
        optimizer = torch.optim.AdamW(self.parameters(), lr=0.02)
        scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(
            optimizer, self.trainer.estimated_stepping_batches)
        return [optimizer], [{"scheduler": scheduler, "interval": "step"}]


class Stream(IterableDataset):
    def __init__(self, items):
        self.items = items

    def __iter__(self):
        return iter(self.items)


class OnStream(Classifier):
    def train_dataloader(self):
        return DataLoader(Stream(examples(87, seed=1)), batch_size=4)


class WithMetric(Classifier):
    """Accumulates a metric over the validation batches, so the nodes cannot divide them."""

    def __init__(self, is_random=True):
        super().__init__(is_random)
        self.auroc = torchmetrics.AUROC("binary")

    def validation_step(self, batch, batch_idx):
        super().validation_step(batch, batch_idx)
        self.auroc.update(self.net(batch[0]).softmax(1)[:, 1], batch[1])
        self.log("auroc", self.auroc)


def make(strategy=None, folder="output", callbacks=(), **options):
    defaults = dict(accumulate_grad_batches=4, max_epochs=12, gradient_clip_val=0.5,
                    val_check_interval=8, log_every_n_steps=2, enable_model_summary=False,
                    accelerator="cpu", logger=CSVLogger(folder))
    callbacks = [EarlyStopping("val_loss", min_delta=0.1, patience=5),
                 ModelCheckpoint(monitor="val_loss", save_top_k=2, save_last=True), *callbacks]
    return pl.Trainer(strategy=strategy or hemiola.lightning.Strategy(), callbacks=callbacks,
                      **defaults | options)


class ShrinkInEachEpoch(pl.Callback):
    """A process that resumes within an epoch calls this hook again, which must have no effect."""

    def on_train_epoch_start(self, trainer, module):
        next(module.parameters()).data.mul_(0.99)


def make_with_average(*callbacks, **options):
    """The final weights of this trainer are a moving average, which only a callback holds."""
    return make(callbacks=[EMAWeightAveraging(decay=0.5), ShrinkInEachEpoch(), *callbacks],
                **options)


def all_loggers():
    return [CSVLogger("output"), WandbLogger(), MLFlowLogger(), TensorBoardLogger("curves")]


def result_of(trainer, module):
    trainer.fit(module)
    weights = b"".join(tensor.numpy().tobytes() for tensor in module.state_dict().values())
    return {"weights": hashlib.sha256(weights).hexdigest(), "step": trainer.global_step,
            "epoch": trainer.current_epoch, "best": trainer.checkpoint_callback.best_model_path,
            "metrics": {name: float(value) for name, value in trainer.callback_metrics.items()}}


class FailingIO(TorchCheckpointIO):
    def save_checkpoint(self, checkpoint, path, storage_options=None):
        if checkpoint["global_step"] == 4:
            kill_first_at("first_kill")
        super().save_checkpoint(checkpoint, path, storage_options)


class FailingClassifier(Classifier):
    def training_step(self, batch, batch_idx):
        if self.global_step >= 17 and self.trainer.strategy.run.is_leader:
            kill_first_at("second_kill")
        return super().training_step(batch, batch_idx)

    def validation_step(self, batch, batch_idx):
        note("validated", self.global_step)
        super().validation_step(batch, batch_idx)


class FailingOnStream(FailingClassifier, OnStream):
    pass


class WaitForReplacements(pl.Callback):
    def on_validation_end(self, trainer, module):
        if trainer.global_step == 14:  # in the middle of an epoch, between validating and saving
            wait_for_join_requests(1)

    def on_train_batch_end(self, *_):
        if os.path.islink("second_kill"):
            wait_for_join_requests(2)


class Interrupt(pl.Callback):
    def on_validation_end(self, trainer, module):
        if trainer.global_step == 8 and trainer.strategy.run.is_leader:  # in the middle of an epoch
            interrupt_job()


if __name__ == "__main__":
    if sys.argv[1:] == ["interrupt"]:
        result = result_of(make_with_average(Interrupt(), logger=all_loggers()), Classifier())
    elif sys.argv[1:] == ["resume"]:
        # Interrupt has no state, so the job must resume without that callback.
        result = result_of(make_with_average(logger=all_loggers()), Classifier())
    elif sys.argv[1:] == ["stream"]:
        trainer = make(plugins=FailingIO(), callbacks=[WaitForReplacements()], max_steps=22)
        result = result_of(trainer, FailingOnStream())
    else:
        result = result_of(make(plugins=FailingIO(), callbacks=[WaitForReplacements()]),
                           FailingClassifier())
    note("results", result)
