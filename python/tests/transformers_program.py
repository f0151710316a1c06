"""A tiny GPT-2 that stops early, for transformers_test.py. As a script, it runs with faults."""

import hashlib
import os
import sys

import torch
import transformers
from framework_faults import interrupt_job, kill_first_at, note
from jobs import wait_for_join_requests

from hemiola.transformers import Trainer

TRACKERS = ["wandb", "mlflow", "tensorboard"]


def texts(count, seed):
    """Sequences that count upwards, with unequal numbers of labels."""
    generator = torch.Generator().manual_seed(seed)
    examples = []
    for _ in range(count):
        start, labelled = torch.randint(2, 12, (2,), generator=generator).tolist()
        ids = (start + torch.arange(12)) % 20
        examples.append({"input_ids": ids, "labels": ids.where(torch.arange(12) < labelled, -100)})
    return examples


def accuracy(prediction):
    labels = prediction.label_ids[:, 1:]
    return {"accuracy": (prediction.predictions[:, :-1] == labels)[labels >= 0].mean()}


def make(trainer_class=Trainer, dropout=0.1, callbacks=(), **arguments):
    """Returns a trainer. An epoch has 6 steps, the last with 5 examples in two micro-batches."""
    torch.set_num_threads(1)
    torch.manual_seed(0)
    model = transformers.GPT2LMHeadModel(transformers.GPT2Config(
        vocab_size=20, n_positions=12, n_embd=16, n_layer=1, n_head=2, bos_token_id=0,
        eos_token_id=0, use_cache=False, resid_pdrop=dropout, embd_pdrop=dropout,
        attn_pdrop=dropout))
    defaults = dict(
        output_dir="output", per_device_train_batch_size=3, gradient_accumulation_steps=4,
        per_device_eval_batch_size=4, num_train_epochs=10, learning_rate=0.02, logging_steps=3,
        eval_strategy="steps", eval_steps=4, save_steps=4, save_total_limit=2, eval_on_start=True,
        load_best_model_at_end=True, metric_for_best_model="loss", use_cpu=True,
        include_num_input_tokens_seen="all")
    stopping = transformers.EarlyStoppingCallback(4, early_stopping_threshold=0.3)
    return trainer_class(model, transformers.TrainingArguments(**defaults | arguments),
                         train_dataset=texts(65, seed=1), eval_dataset=texts(22, seed=2),
                         compute_metrics=accuracy,
                         callbacks=[stopping, Reporter(), ShrinkInEachEpoch(), *callbacks],
                         preprocess_logits_for_metrics=lambda logits, labels: logits.argmax(-1))


def without_times(logs):
    return {key: value for key, value in logs.items()
            if not key.endswith(("runtime", "per_second", "preparation_time"))}


class Reporter(transformers.TrainerCallback):
    """Writes the logs from the main process only, as Hugging Face's logging integrations do."""

    def on_log(self, args, state, control, logs, **_):
        if state.is_world_process_zero:
            note(f"{args.output_dir}/reported", without_times(logs) | {"step": state.global_step})


class ShrinkInEachEpoch(transformers.TrainerCallback):
    """A process that joins within an epoch calls this hook again, which must have no effect."""

    def on_epoch_begin(self, args, state, control, model, **_):
        next(model.parameters()).data.mul_(0.99)


def result_of(trainer):
    metrics = trainer.train().metrics
    final = trainer.evaluate()
    trainer.save_model()
    weights = b"".join(p.detach().numpy().tobytes() for p in trainer.model.parameters())
    return {"weights": hashlib.sha256(weights).hexdigest(), "step": trainer.state.global_step,
            "best": trainer.state.best_model_checkpoint, "final": without_times(final),
            "history": [without_times(logs) for logs in trainer.state.log_history],
            "seconds": metrics["train_runtime"]}


class FailingTrainer(Trainer):
    def prediction_step(self, model, inputs, *arguments, **options):
        note("evaluated", self.state.global_step)
        return super().prediction_step(model, inputs, *arguments, **options)

    def _save_optimizer_and_scheduler(self, output_dir):
        if self.state.global_step == 4:
            kill_first_at("first_kill")  # with half of a checkpoint written
        super()._save_optimizer_and_scheduler(output_dir)

    def training_step(self, *arguments):
        if self.state.global_step >= 18 and self.run.is_leader:
            kill_first_at("second_kill")
        return super().training_step(*arguments)


class WaitForJoins(transformers.TrainerCallback):
    def on_evaluate(self, args, state, control, **_):
        if state.global_step == 16:  # in the middle of an epoch, between evaluating and saving
            wait_for_join_requests(1)

    def on_step_end(self, args, state, control, **_):
        if os.path.islink("second_kill"):
            wait_for_join_requests(2)


class InterruptedTrainer(Trainer):
    def log(self, logs, *arguments):
        if self.state.global_step == 9 and self.run.is_leader:  # in the middle of an epoch
            interrupt_job()
        super().log(logs, *arguments)


class RequireWriter(transformers.TrainerCallback):
    """A progress bar must not wait for the next log."""

    def on_step_begin(self, args, state, control, **_):
        assert state.is_world_process_zero


if __name__ == "__main__":
    if sys.argv[1:] == ["interrupt"]:
        trainer = make(InterruptedTrainer, report_to=TRACKERS)
    elif sys.argv[1:] == ["resume"]:
        trainer = make(report_to=TRACKERS, callbacks=[RequireWriter()])
    else:
        trainer = make(FailingTrainer, callbacks=[WaitForJoins()])
    note("results", result_of(trainer))
