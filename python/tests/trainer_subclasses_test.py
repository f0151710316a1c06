"""hemiola.transformers.adapt() with TRL, Seq2SeqTrainer and sentence-transformers."""

import os
from functools import partial
from pathlib import Path

import pytest
import sentence_transformers as st
import torch
import tracked
import transformers
import transformers_program
import trl
import trl_program as program
from framework_faults import notes
from jobs import Job
from sentence_transformers.base.evaluation import BaseEvaluator
from trl_program import ARGUMENTS, texts

import hemiola
from hemiola._frameworks import collectives
from hemiola.transformers import adapt

pytestmark = pytest.mark.filterwarnings("error:.*changes in each micro-batch")


def alone(trainer):
    result = program.result_of(trainer)
    trainer.run.finish()
    return result


def original(trainer_class):
    return trainer_class


def seq2seq(wrap, **arguments):
    torch.manual_seed(0)
    model = transformers.T5ForConditionalGeneration(transformers.T5Config(
        vocab_size=20, d_model=8, d_kv=4, d_ff=8, num_layers=1, num_heads=2, dropout_rate=0,
        decoder_start_token_id=0))
    model.accepts_loss_kwargs = False  # T5 ignores num_items_in_batch
    return wrap(transformers.Seq2SeqTrainer)(
        model, transformers.Seq2SeqTrainingArguments(
            predict_with_generate=True, generation_max_length=4, **ARGUMENTS | arguments),
        train_dataset=transformers_program.texts(29, 1),
        eval_dataset=transformers_program.texts(9, 2),
        compute_metrics=lambda output: {"generated": output.predictions.sum()})


class LossWithComponents(torch.nn.Module):
    def __init__(self, model):
        super().__init__()
        self.model = model
        self.head = torch.nn.Linear(16, 1)  # is trained, but is not a part of the model

    def forward(self, features, labels):
        first, second = (self.model(part)["sentence_embedding"] for part in features)
        return {"distance": (first - second).square().mean(),
                "score": (self.head(first) - 1).square().mean()}


def in_order(dataset, batch_size, **_):
    return torch.utils.data.BatchSampler(range(len(dataset)), batch_size, drop_last=False)


def sentences(wrap, **arguments):
    program.llama().model.save_pretrained("encoder")
    program.tokenizer().save_pretrained("encoder")
    model = st.SentenceTransformer("encoder", local_files_only=True)

    class Evaluator(BaseEvaluator):
        def __call__(self, model, **_):
            return {"size": abs(model.encode("a b c")).sum().item()}

    return wrap(st.SentenceTransformerTrainer)(
        model, st.SentenceTransformerTrainingArguments(batch_sampler=in_order,
                                                       **ARGUMENTS | arguments),
        train_dataset=texts(29, "anchor", "positive"), eval_dataset=texts(9, "anchor", "positive"),
        loss=LossWithComponents(model), evaluator=Evaluator())


def assert_close(history, expected, ignored=()):
    for logs, expected_logs in zip(history, expected, strict=True):
        blank = dict.fromkeys(ignored, 0)
        assert logs | blank == pytest.approx(expected_logs | blank, rel=1e-3, abs=1e-4)
        assert logs.get("num_tokens") == expected_logs.get("num_tokens")


@pytest.mark.parametrize("make, metric", [
    # Older releases of Trainer do not end a step when a stream ends, so this one has whole steps.
    (partial(program.sft, gradient_accumulation_steps=3), "mean_token_accuracy"),
    (program.dpo, "rewards/margins"), (seq2seq, "eval_generated"), (sentences, "distance")])
def test_on_one_node_a_subclass_logs_what_the_original_does(make, metric):
    history = alone(make(adapt))["history"]
    assert any(metric in logs for logs in history)
    assert_close(history, program.result_of(make(original))["history"])


def test_sft_on_a_stream_survives_a_kill_in_a_step_and_one_in_the_final_save():
    trainer = program.sft(max_steps=24, output_dir="alone")
    assert isinstance(trainer.train_dataset, torch.utils.data.IterableDataset)
    expected = alone(trainer)

    job = Job(program.__file__, "faults", nodes=2, options=["--verbose"], env=tracked.ENV)
    assert job.wait() == 0
    assert os.path.islink("first_kill") and os.path.islink("second_kill")
    assert notes("results") in ([expected], [expected] * 2)  # a replacement may come in time
    assert (Path("output/adapter_model.safetensors").read_bytes()
            == Path("alone/adapter_model.safetensors").read_bytes())
    tokens = [logs["num_tokens"] for logs in expected["history"] if "num_tokens" in logs]
    assert tracked.only_run("num_tokens")["tensorboard"] == tokens


def test_in_local_steps_the_metrics_of_a_subclass_cover_all_nodes():
    expected = alone(program.sft(learning_rate=0))["history"]
    assert Job(program.__file__, nodes=2, options=["sync.scheme=gossip"]).wait() == 0
    first, second = notes("results")
    assert first == second
    assert_close(first["history"], expected, ignored=("grad_norm", "loss", "train_loss"))


def test_an_evaluation_by_the_leader_alone_has_the_same_metrics(monkeypatch):
    shared = alone(program.dpo(max_steps=1))["history"]
    monkeypatch.setattr(collectives, "_pack_or_none", lambda *_: None)
    assert_close(alone(program.dpo(max_steps=1))["history"], shared)


def test_a_reference_model_that_changes_is_restored_when_the_job_resumes():
    def reference(**options):
        trainer = program.dpo(lambda cls: partial(adapt(cls), join_options=options), max_steps=2,
                              sync_ref_model=True, ref_model_sync_steps=1)
        alone(trainer)
        return trainer.ref_model.lm_head.weight

    trained = reference(folder="run")
    assert not trained.equal(program.llama().lm_head.weight)
    assert reference(folder="run", resume=True).equal(trained)


def test_grpo_is_refused_before_its_first_update():
    trainer = adapt(trl.GRPOTrainer)(
        program.llama(), lambda completions, **_: [*map(len, completions)],
        trl.GRPOConfig(num_generations=2, max_completion_length=2,
                       **ARGUMENTS | {"eval_strategy": "no"}),
        train_dataset=texts(8, "prompt"), processing_class=program.tokenizer())
    with pytest.raises(hemiola.Error, match="counter GRPOTrainer._step") as raised:
        trainer.train()
    trainer.run._end(raised.value)
    assert trainer.state.global_step == 0


def test_a_subclass_that_collects_values_in_an_unknown_attribute_gets_a_warning():
    class Collecting(transformers.Trainer):
        def training_step(self, *arguments):
            vars(self).setdefault("losses", []).append(super().training_step(*arguments))
            return self.losses[-1]

    with pytest.warns(UserWarning, match="Collecting.losses"):
        alone(transformers_program.make(adapt(Collecting), max_steps=1))


def test_a_file_that_a_subclass_writes_before_the_checkpoint_stays_in_it():
    class Noting(transformers.Trainer):
        def _save_checkpoint(self, *arguments):
            Path("output/checkpoint-1").mkdir()
            Path("output/checkpoint-1/note").touch()
            super()._save_checkpoint(*arguments)

    alone(transformers_program.make(adapt(Noting), max_steps=1))
    assert all(Path("output/checkpoint-1", name).exists() for name in ("note", "optimizer.pt"))


@pytest.mark.parametrize("method", ["get_batch_samples", "_inner_training_loop"])
def test_a_loop_that_a_library_has_replaced_on_the_base_class_is_refused(monkeypatch, method):
    monkeypatch.setattr(transformers.Trainer, method, lambda *_: None)
    with pytest.raises(hemiola.Error, match=method):
        seq2seq(adapt)


def test_adapt_takes_only_classes_of_trainers():
    assert adapt(adapt(transformers.Trainer)) is hemiola.transformers.Trainer
    with pytest.raises(hemiola.Error, match="takes a subclass"):
        adapt(seq2seq(original))
