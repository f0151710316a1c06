"""The model of transformers_program.py in 24 local steps, for transformers_test.py.

With a scheme as its argument it runs with faults. Without one, each step has one micro-batch, so
that one of the two nodes has none.
"""

import sys
from functools import partial

import framework_faults as faults
import transformers
import transformers_program as program

from hemiola.transformers import Trainer


class RecordingTrainer(Trainer):
    def training_step(self, model, inputs, labels):
        loss = super().training_step(model, inputs, labels)
        if not self.run._engine.call("has_asked_to_join"):  # it warms up
            return loss
        faults.note_micro_batch(self.state.global_step + 1, loss=loss.item(), weight=int(labels),
                                tokens=inputs["input_ids"].numel(),
                                operations=Trainer.floating_point_ops(self, inputs),
                                is_local=self._loop.is_local)
        return loss

    def prediction_step(self, model, *arguments, **options):
        faults.note("evaluated", [self.state.global_step, faults.hash_of(model.parameters())])
        return super().prediction_step(model, *arguments, **options)


class Observer(transformers.TrainerCallback):
    def on_train_begin(self, args, state, control, **_):
        faults.note_operations(trainer.run, lambda: state.global_step)

    def on_step_begin(self, args, state, control, **_):
        if has_faults:
            faults.inflict_faults_between_local_steps(trainer.run, state.global_step)


has_faults = len(sys.argv) > 1
options = ({"scheme": sys.argv[1], "join_options": {"settings": {"sync.warm_start": 0.05}}}
           if has_faults else {})
trainer = program.make(
    partial(RecordingTrainer, **options), callbacks=[Observer()], max_steps=24, eval_steps=9,
    save_steps=9, save_total_limit=None, load_best_model_at_end=False, eval_on_start=False,
    gradient_accumulation_steps=4 if has_faults else 1)
faults.note("results", program.result_of(trainer) | {"seconds": 0})
