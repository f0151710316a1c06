"""The model of lightning_program.py in 24 local steps, for lightning_test.py.

With a scheme as its argument it runs with faults. Without one, each step has one micro-batch, so
that one of the two nodes has none, and both nodes compute the whole validation.
"""

import sys
from datetime import timedelta

import framework_faults as faults
import lightning.pytorch as pl
import lightning_program as program

import hemiola.lightning

has_faults = len(sys.argv) > 1


class RecordingClassifier(program.Classifier if has_faults else program.WithMetric):
    def training_step(self, batch, batch_idx):
        loss = super().training_step(batch, batch_idx)
        faults.note_micro_batch(self.global_step + 1, loss=loss.item(), weight=len(batch[0]),
                                index=batch_idx)
        return loss

    def validation_step(self, batch, batch_idx):
        faults.note("validated", [self.global_step, faults.hash_of(self.parameters())])
        super().validation_step(batch, batch_idx)


class Observer(pl.Callback):
    def on_train_start(self, trainer, module):
        run = trainer.strategy.run
        faults.note_operations(run, lambda: run.steps_done)

    def on_train_batch_start(self, trainer, *_):
        if has_faults:
            faults.inflict_faults_between_local_steps(trainer.strategy.run, trainer.global_step)

    def on_train_batch_end(self, trainer, module, outputs, *_):
        assert outputs["loss"].isfinite()


saver = pl.callbacks.ModelCheckpoint("all", "{step}", every_n_train_steps=6, save_top_k=-1)
timed_saver = pl.callbacks.ModelCheckpoint("daily", train_time_interval=timedelta(days=1))
trainer = program.make(
    hemiola.lightning.Strategy(scheme=sys.argv[1] if has_faults else "exact"),
    callbacks=[Observer(), saver, timed_saver], max_epochs=4, max_time=timedelta(days=1),
    log_every_n_steps=3, val_check_interval=1.0, check_val_every_n_epoch=2, num_sanity_val_steps=0,
    **{} if has_faults else {"accumulate_grad_batches": 1, "limit_train_batches": 6})
module = RecordingClassifier()
result = program.result_of(trainer, module)
# Each node counts its own batches in BatchNorm's integer buffer.
floats = [tensor for tensor in module.state_dict().values() if tensor.is_floating_point()]
faults.note("results", result | {"weights": faults.hash_of(floats),
                                 "rate": trainer.optimizers[0].param_groups[0]["lr"]})
