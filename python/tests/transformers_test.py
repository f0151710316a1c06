"""Hugging Face's Trainer. Importing it takes seconds, so few tests start a multi-node job."""

import json
import os
import shutil
from functools import partial
from pathlib import Path

import framework_faults as faults
import pytest
import torch
import tracked
import transformers
import transformers_program as program
from framework_faults import notes, run_with_faults
from jobs import Job, write_script
from packaging.version import Version
from records import curves_of, epochs_of, seconds_spent

import hemiola
from hemiola._frameworks import collectives
from hemiola._base.publish import staging_folder

EXAMPLE = Path(__file__).parents[2] / "examples/pytorch/lora_trainer.py"


def train_alone(trainer, **options):
    trainer.train(**options)
    trainer.run.finish()
    return trainer


def history(trainer):
    return [program.without_times(logs) for logs in trainer.state.log_history]


def files(folder):
    """Maps each name in the folder to the contents that are the same in every run, or to None."""
    contents = {}
    for path in Path(folder).rglob("*"):
        name = str(path.relative_to(folder))
        contents[name] = path.read_bytes() if path.suffix == ".safetensors" else None
        if path.name == "trainer_state.json":
            state = json.loads(path.read_text())
            contents[name] = state | {"log_history": [*map(program.without_times,
                                                           state["log_history"])]}
    return contents


@pytest.fixture
def alone(monkeypatch):
    """The result of a single process without faults, which leaves its files in `alone`."""
    Path("alone").mkdir()
    with monkeypatch.context() as patch:
        patch.chdir("alone")
        trainer = program.make()
        result = json.loads(json.dumps(program.result_of(trainer)))
        os.symlink(trainer.run.finish().folder, "run")
    return result


def test_killing_the_leader_and_replacing_it_changes_neither_results_nor_files(alone):
    assert 20 <= alone["step"] < 60, "it must stop early, and after the second kill"
    assert alone["history"][-2]["total_flos"] > 0

    first, last = run_with_faults(program.__file__)
    for result in (first, last):
        assert result | {"seconds": 0} == alone | {"seconds": 0}
    assert files("output") == files("alone/output")
    assert notes("output/reported") == notes("alone/output/reported")
    # The nodes have shared the six batches of an evaluation.
    assert notes("evaluated").count(0) == 6

    folder = "runs/transformers_program/1"
    assert curves_of(folder) == {"running_loss", "loss", "grad_norm", "learning_rate", "eval_loss",
                                 "eval_accuracy", "steps_done"}
    assert seconds_spent(folder, "evaluating") > 0
    epochs = epochs_of(folder)
    assert epochs == epochs_of("alone/run")
    assert [epoch["samples"] for epoch in epochs[:-1]] == [65] * ((alone["step"] - 1) // 6)
    assert epochs[-1]["metrics"] == {name: alone["final"][name]
                                     for name in ("eval_loss", "eval_accuracy")}


@pytest.mark.parametrize("scheme, has_faults", [("diloco(2)", True), ("gossip", False)])
def test_local_steps_log_metrics_of_all_nodes_and_save_the_averaged_model(scheme, has_faults):
    result = faults.run_local_steps(Path(__file__).with_name("transformers_local_program.py"),
                                    has_faults, scheme)
    exact_steps = {noted["step"] for noted in notes("micro_batches") if not noted["is_local"]}
    assert exact_steps == ({1} if has_faults else set())
    # Before the first step, the nodes agree on the trackers' runs.
    assert faults.steps_with_operations() == ({*range(0, 25, 3)}, {0, 9, 18, 24})

    logs = [logs for logs in result["history"] if "loss" in logs]
    assert [entry["step"] for entry in logs] == [*range(3, 25, 3)]
    assert [entry for entry in notes("output/reported") if "loss" in entry] == logs
    for entry in logs[has_faults:]:  # exact steps are weighted differently
        step = entry["step"]
        expected = faults.mean_loss(faults.counted_micro_batches(step - 2, step))
        assert entry["loss"] == pytest.approx(expected, rel=1e-5)
        assert entry["learning_rate"] == pytest.approx(0.02 * (25 - step) / 24)
        assert entry["grad_norm"] > 0
    # A micro-batch of an exact step may be computed twice, so only the later ones are compared.
    counted = faults.counted_micro_batches(4, 24)
    tokens = logs[-1]["num_input_tokens_seen"]
    assert tokens - logs[0]["num_input_tokens_seen"] == sum(noted["tokens"] for noted in counted)
    operations_per_token = counted[0]["operations"] / counted[0]["tokens"]
    assert result["history"][-2]["total_flos"] == tokens * operations_per_token

    def saved(folder):
        return faults.hash_of(transformers.GPT2LMHeadModel.from_pretrained(folder).parameters())

    assert saved("output") == result["weights"]
    assert {*map(tuple, notes("evaluated"))} == {
        (step, saved(f"output/checkpoint-{step}")) for step in (9, 18, 24)}


@pytest.mark.parametrize("arguments", [
    {}, {"eval_strategy": "epoch", "save_strategy": "best", "logging_strategy": "epoch",
         "save_total_limit": 1, "dataloader_num_workers": 1, "label_smoothing_factor": 0.1}])
def test_on_one_node_the_trainer_agrees_with_the_original_trainer(arguments):
    if arguments and Version(transformers.__version__) < Version("5.15"):
        pytest.skip("the original adds up the smoothed losses of a step instead of averaging them")
    arguments = arguments | {"dropout": 0, "num_train_epochs": 3}
    ours = train_alone(program.make(output_dir="ours", **arguments))
    original = program.make(transformers.Trainer, output_dir="original", **arguments)
    original.train()
    for logs, expected in zip(history(ours), history(original), strict=True):
        assert logs == pytest.approx(expected, rel=1e-4)
    assert files("ours").keys() == files("original").keys()
    inputs = program.texts(1, seed=3)[0]["input_ids"][None]
    torch.testing.assert_close(ours.model(inputs).logits, original.model(inputs).logits,
                               atol=1e-4, rtol=0)


def test_an_interrupted_job_that_is_resumed_on_fewer_nodes_ends_like_an_uninterrupted_one(alone):
    resumed = faults.run_interrupted_and_resumed(program.__file__)
    assert resumed | {"seconds": 0} == alone | {"seconds": 0}
    assert epochs_of("runs/transformers_program/1") == epochs_of("alone/run")
    losses = [logs["loss"] for logs in alone["history"] if "loss" in logs]
    assert [*tracked.only_run("loss").values()] == [pytest.approx(losses)] * 3
    shutil.rmtree("output/runs")  # TensorBoard's
    assert files("output") == files("alone/output")
    assert notes("output/reported") == notes("alone/output/reported")


def test_the_trainer_resumes_from_its_own_checkpoint_in_the_middle_of_an_epoch():
    arguments = {"max_steps": 14, "save_total_limit": None, "eval_on_start": False,
                 "load_best_model_at_end": False}
    whole = train_alone(program.make(**arguments))
    resumed = train_alone(program.make(output_dir="resumed", **arguments),
                          resume_from_checkpoint="output/checkpoint-8")
    torch.testing.assert_close(resumed.model.state_dict(), whole.model.state_dict(), atol=0, rtol=0)


def test_on_a_stream_the_trainer_resumes_from_its_own_checkpoints_in_any_pass():
    class Texts(torch.utils.data.IterableDataset):
        def __iter__(self):
            return iter(program.texts(14, seed=1))  # two steps

    def train(**options):
        trainer = program.make(max_steps=6, save_steps=1, save_total_limit=None,
                               eval_on_start=False, load_best_model_at_end=False)
        trainer.train_dataset = Texts()
        assert train_alone(trainer, **options).state.num_input_tokens_seen == 3 * 14 * 12
        return trainer.model.state_dict()

    whole = train()
    for step in (3, 4):  # a new job chooses its own fixed-point scale, so tiny values round anew
        torch.testing.assert_close(train(resume_from_checkpoint=f"output/checkpoint-{step}"), whole,
                                   atol=1e-7, rtol=0)


def checkpoints(folder):
    return {int(path.name.split("-")[1]) for path in Path(folder).glob("checkpoint-*")}


def test_a_writer_removes_the_files_of_a_failed_writer_but_not_those_of_a_departing_one():
    os.makedirs("output/.incomplete-failed/files")
    with staging_folder("output") as departing:
        (departing / "checkpoint-4").mkdir()
        (departing / "checkpoint-4/weights").touch()
        with staging_folder("output") as successor:
            (successor / "checkpoint-4").mkdir()
        (departing / "checkpoint-4").mkdir(parents=True, exist_ok=True)  # as the tokenizer does
        (departing / "checkpoint-4/tokenizer").touch()
    assert os.listdir("output") == ["checkpoint-4"]
    assert sorted(os.listdir("output/checkpoint-4")) == ["tokenizer", "weights"]


def test_rotation_keeps_new_checkpoints_rather_than_later_steps_of_an_earlier_training():
    for step in (100, 200):
        os.makedirs(f"output/checkpoint-{step}")
        os.utime(f"output/checkpoint-{step}", (step, step))
    train_alone(program.make(max_steps=8, load_best_model_at_end=False, eval_on_start=False))
    assert checkpoints("output") == {4, 8}


@pytest.mark.parametrize("max_steps", [4, 8])
def test_the_best_checkpoint_is_kept_when_resuming_with_another_path_to_output_dir(max_steps):
    # The loss falls, so the first evaluation is the best one.
    arguments = {"save_total_limit": 1, "greater_is_better": True, "eval_on_start": False}
    train_alone(program.make(max_steps=4, **arguments))
    train_alone(program.make(max_steps=max_steps, output_dir=os.path.abspath("output"),
                             **arguments), resume_from_checkpoint=True)
    assert checkpoints("output") == {4}


def test_the_last_checkpoint_is_kept_if_the_best_one_is_not_on_this_machine():
    class LoseBest(transformers.TrainerCallback):
        def on_save(self, args, state, control, **_):
            if state.global_step == 8:
                shutil.rmtree(state.best_model_checkpoint)

    train_alone(program.make(max_steps=8, save_total_limit=1, greater_is_better=True,
                             load_best_model_at_end=False, eval_on_start=False,
                             callbacks=[LoseBest()]))
    assert checkpoints("output") == {8}


def test_a_checkpoint_that_is_evaluated_after_it_was_saved_can_be_the_best():
    trainer = train_alone(program.make(
        max_steps=12, eval_strategy="epoch", save_steps=3, greater_is_better=True,
        load_best_model_at_end=False, eval_on_start=False))
    assert trainer.state.best_model_checkpoint == "output/checkpoint-6"
    assert checkpoints("output") == {6, 12}


def test_compute_metrics_gets_the_inputs_in_the_order_of_the_predictions():
    trainer = program.make(max_steps=1, train_sampling_strategy="group_by_length",
                           include_for_metrics=["inputs"])
    trainer.compute_metrics = lambda prediction: {
        "aligned": (prediction.inputs[:, 0] == prediction.label_ids[:, 0]).mean()}
    trainer.train()
    metrics = trainer.evaluate()
    trainer.run.finish()
    assert metrics["eval_aligned"] == 1


def test_outputs_that_are_too_large_to_share_give_the_same_metrics(monkeypatch):
    trainer = program.make(max_steps=1)
    trainer.train()
    shared = program.without_times(trainer.evaluate())
    monkeypatch.setattr(collectives, "MAX_EXCHANGED_BYTES", 1000)
    assert program.without_times(trainer.evaluate()) == shared
    with pytest.raises(hemiola.Error, match="only once in a process"):
        trainer.train()
    trainer.run.finish()


@pytest.mark.filterwarnings("error:.*__iter__")
def test_the_loader_of_accelerate_gets_no_warning_about_its_iter():
    train_alone(program.make(max_steps=1, eval_on_start=False))


def test_train_takes_the_keys_to_ignore_by_position():
    trainer = program.make(max_steps=1)
    ignored = []
    trainer.evaluate = lambda ignore_keys: ignored.append(ignore_keys) or {"eval_loss": 1.0}
    trainer.train(None, None, ["hidden_states"])
    trainer.run.finish()
    assert ignored[0] == ["hidden_states"]


def test_the_default_training_arguments_are_checked_too(monkeypatch):
    monkeypatch.setattr(transformers.TrainingArguments, "world_size", 2)
    with pytest.raises(hemiola.Error, match="a process group"):
        program.Trainer(torch.nn.Linear(1, 1))


def test_the_objects_in_the_join_option_state_are_restored_when_the_job_resumes():
    def train(value, **options):
        extra = torch.nn.ParameterList([torch.tensor(value)])
        kind = partial(program.Trainer, join_options={"state": [extra], "folder": "run", **options})
        train_alone(program.make(kind, max_steps=1, eval_on_start=False))
        return extra[0].item()

    assert train(3.0) == train(0.0, resume=True) == 3


def test_compress_reaches_the_engine():
    with pytest.raises(hemiola.Error, match="exact steps cannot use"):
        program.make(partial(program.Trainer, compress="bf16")).train()


def test_resuming_with_another_number_of_steps_in_an_epoch_is_refused():
    def train(accumulation, **options):
        kind = partial(program.Trainer, join_options={"folder": "run", **options})
        train_alone(program.make(kind, max_steps=1, eval_on_start=False,
                                 gradient_accumulation_steps=accumulation))

    train(4)
    with pytest.raises(hemiola.Error, match="has epochs of 6 steps"):
        train(2, resume=True)


def test_a_subclass_with_its_own_get_batch_samples_is_refused():
    class Custom(program.Trainer):
        def get_batch_samples(self, *arguments):
            return [], None

    with pytest.raises(hemiola.Error, match="get_batch_samples"):
        program.make(Custom)


@pytest.mark.parametrize("option", ["auto_find_batch_size", "push_to_hub", "save_on_each_node"])
def test_unsupported_training_arguments_are_rejected(option):
    with pytest.raises(hemiola.Error, match=option):
        program.make(**{option: True})


def test_two_nodes_train_a_lora_classifier_whose_head_has_no_seed():
    sizes = dict(hidden_size=520, num_hidden_layers=1, num_attention_heads=2, intermediate_size=8)
    config = transformers.RobertaConfig(vocab_size=16, max_position_embeddings=8, **sizes)
    transformers.RobertaModel(config, add_pooling_layer=False).save_pretrained("base")
    job = Job(write_script("""
        import peft, transformers
        from hemiola.transformers import Trainer
        model = peft.get_peft_model(
            transformers.AutoModelForSequenceClassification.from_pretrained("base", num_labels=2),
            peft.LoraConfig(r=2, task_type="SEQ_CLS"))
        data = [{"input_ids": [3 + n % 9] * 4, "labels": n % 2} for n in range(16)]
        Trainer(model, transformers.TrainingArguments(
            "output", per_device_train_batch_size=2, gradient_accumulation_steps=4, use_cpu=True,
            num_train_epochs=1, report_to=[]), train_dataset=data).train()
    """), nodes=2)
    assert job.wait() == 0 and "differs" not in job.output


def test_the_lora_example_trains_and_saves_an_adapter():
    Path("text.txt").write_text("The quick brown fox jumps over the lazy dog. " * 20)
    job = Job(EXAMPLE, "--text", "text.txt", "--steps", 3, "--context", 16, "--micro-batches", 2,
              "--micro-batch-size", 1)
    assert job.wait() == 0
    state = json.loads(Path("lora/trainer_state.json").read_text())
    before, after = (logs["eval_loss"] for logs in state["log_history"] if "eval_loss" in logs)
    assert after < before
    assert os.path.getsize("lora/adapter_model.safetensors") < 2_000_000


def test_weights_that_are_not_finite_replace_no_checkpoint():
    class Spoil(transformers.TrainerCallback):
        def on_step_end(self, args, state, control, model, **_):
            if state.global_step == 2:
                next(p for p in model.parameters() if p.requires_grad).data.fill_(torch.nan)

    trainer = program.make(max_steps=3, eval_on_start=False, eval_strategy="no", save_steps=1,
                           load_best_model_at_end=False)
    trainer.remove_callback(transformers.EarlyStoppingCallback)
    trainer.add_callback(Spoil())
    with pytest.raises(hemiola.Error) as raised:
        trainer.train()
    trainer.run._end(raised.value)
    assert raised.value.code == "diverged"
    assert [path.name for path in Path().glob("*/checkpoint-*")] == ["checkpoint-1"]
