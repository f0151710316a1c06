"""Tests the Lightning strategy. Importing Lightning is slow, so few tests start several nodes."""

import csv
import shutil
import signal
import warnings
from collections import OrderedDict, UserDict, namedtuple
from pathlib import Path

import framework_faults as faults
import lightning.pytorch as pl
import lightning_program as program
import pytest
import torch
import tracked
from framework_faults import notes, run_with_faults
from lightning.pytorch.utilities import CombinedLoader, rank_zero_only
from jobs import Job
from records import curves_of, epochs_of, seconds_spent
from torch.utils.data import DataLoader

import hemiola.lightning
from hemiola.lightning import _state

VERSION = "lightning_logs/version_0"


def fit_alone(trainer, module, **options):
    trainer.fit(module, **options)
    trainer.strategy.run.finish()
    return module


def logged(folder):
    with open(f"{folder}/{VERSION}/metrics.csv") as file:
        return [{name: float(value) for name, value in row.items() if value}
                for row in csv.DictReader(file)]


def checkpoints(folder):
    return {path.name: torch.load(path) for path in Path(folder, VERSION, "checkpoints").iterdir()}


def test_leader_failures_and_joins_do_not_change_the_model_logs_or_checkpoints():
    trainer = program.make()
    alone = program.result_of(trainer, program.Classifier())
    assert 20 <= alone["step"] < 72, "it must stop early, and after the second kill"
    shutil.move("output", "alone")

    assert run_with_faults(program.__file__) == [alone, alone]
    assert logged("output") == logged("alone")
    assert [path.name for path in Path("output/lightning_logs").iterdir()] == ["version_0"]
    saved, expected = checkpoints("output"), checkpoints("alone")
    assert saved.keys() == expected.keys() and len(saved) == 3
    for name, checkpoint in saved.items():
        for part in ("epoch", "global_step", "loops", "lr_schedulers", "callbacks"):
            assert checkpoint[part] == expected[name][part]
        torch.testing.assert_close(checkpoint["state_dict"], expected[name]["state_dict"],
                                   atol=0, rtol=0)
    # The nodes have divided the six batches of a validation among themselves.
    assert notes("validated").count(2) == 6

    folder = "runs/lightning_program/1"
    assert curves_of(folder) == {"running_loss", "loss_step", "loss_epoch", "indices", "val_loss",
                                 "steps_done"}
    assert seconds_spent(folder, "evaluating") > 0
    epochs = epochs_of(folder)
    assert epochs == epochs_of(trainer.strategy.run.finish().folder)
    assert [epoch["samples"] for epoch in epochs[:-1]] == [87] * ((alone["step"] - 1) // 6)
    assert epochs[-1]["metrics"]["val_loss"] == alone["metrics"]["val_loss"]


@pytest.mark.parametrize("scheme, has_faults", [("diloco", True), ("backup_workers", False)])
def test_local_steps_log_the_whole_job_and_save_the_averaged_model(scheme, has_faults):
    result = faults.run_local_steps(Path(__file__).with_name("lightning_local_program.py"),
                                    has_faults, scheme)
    assert result["step"] == 24 and result["rate"] == pytest.approx(0)
    any_operation, averaging = faults.steps_with_operations()
    assert {step for step in any_operation if step > 2} == {*range(3, 25, 3)}
    assert averaging == {6, 12, 18, 24}

    rows = logged("output")
    by_step = {name: {int(row["step"]) + 1: row[name] for row in rows if name in row}
               for name in ("loss_step", "loss_epoch", "indices")}
    assert [*by_step["loss_step"]] == [*range(3, 25, 3)]
    for step, loss in by_step["loss_step"].items():
        counted = faults.counted_micro_batches(step, step)
        if step == 12 and not counted:  # the killed node was so much faster that it had all of them
            continue
        assert loss == pytest.approx(faults.mean_loss(counted), rel=1e-5)
    for step in (12, 18, 24):  # the first epoch's exact steps may record a micro-batch twice
        counted = faults.counted_micro_batches(step - 5, step)
        assert by_step["loss_epoch"][step] == pytest.approx(faults.mean_loss(counted), rel=1e-5)
        assert by_step["indices"][step] == sum(noted["index"] for noted in counted
                                               if noted["index"] % 5 == 0)
    assert result["metrics"]["loss_epoch"] == by_step["loss_epoch"][24]

    def saved(step):
        module = program.Classifier()
        module.load_state_dict(torch.load(f"all/step={step}.ckpt")["state_dict"])
        return module

    assert {*map(tuple, notes("validated"))} == {
        (step, faults.hash_of(saved(step).parameters())) for step in (12, 24)}
    assert result["weights"] == faults.hash_of(
        tensor for tensor in saved(24).state_dict().values() if tensor.is_floating_point())


def test_leader_failures_and_joins_do_not_change_training_on_a_stream():
    alone = program.result_of(program.make(max_steps=22), program.OnStream())
    shutil.move("output", "alone")
    job = Job(program.__file__, "stream", nodes=2, options=["--verbose"])
    assert job.wait() == 0 and job.events("nodes_changed")[-1]["nodes_joined"] == 2
    assert notes("results") == [alone, alone] and logged("output") == logged("alone")


def test_training_on_a_stream_continues_from_lightnings_own_checkpoints():
    saver = pl.callbacks.ModelCheckpoint("all", "{step}", every_n_train_steps=2, save_top_k=-1)
    expected = fit_alone(program.make(max_steps=14, callbacks=[saver]), program.OnStream())
    for step in (6, 8):  # the end of a pass, and within one
        resumed = fit_alone(program.make(max_steps=14), program.OnStream(),
                            ckpt_path=f"all/step={step}.ckpt")
        torch.testing.assert_close(resumed.state_dict(), expected.state_dict(), atol=0, rtol=0)


def test_validations_keep_their_interval_across_passes_over_a_stream_of_whole_batches():
    steps, module = [], program.Classifier()
    loader = DataLoader(program.Stream(list(module.train_dataloader())), batch_size=None)
    recorder = pl.callbacks.LambdaCallback(
        on_validation_end=lambda trainer, module: steps.append(trainer.global_step))
    fit_alone(program.make(max_steps=13, check_val_every_n_epoch=None, val_check_interval=16,
                           callbacks=[recorder]), module, train_dataloaders=loader)
    assert steps == [0, 4, 8, 12]


def test_weight_averaging_is_refused_under_an_averaging_scheme():
    trainer = program.make(hemiola.lightning.Strategy(scheme="diloco"),
                           callbacks=[pl.callbacks.WeightAveraging()])
    with pytest.raises(hemiola.Error, match="WeightAveraging"):
        trainer.fit(program.Classifier())
    trainer.strategy.run.finish()


@pytest.mark.parametrize("kind, options", [
    (program.Classifier, {}),
    (program.WithMetric, {"val_check_interval": 1.0}),
    (program.OnStream, {"max_steps": 15}),
    (program.OnStream, {"val_check_interval": 1.0}),
    (program.OnStream, {"val_check_interval": 1.0, "limit_train_batches": 9}),
    (program.Classifier, {"accumulate_grad_batches": 1, "limit_train_batches": 9})])
def test_a_single_node_matches_the_default_strategy_of_lightning(kind, options):
    options = options | {"max_epochs": 3}
    ours = fit_alone(program.make(folder="ours", **options), kind(is_random=False))
    original = kind(is_random=False)
    program.make("auto", folder="original", **options).fit(original)
    torch.testing.assert_close(ours.state_dict(), original.state_dict(), atol=1e-5, rtol=0)
    for row, expected in zip(logged("ours"), logged("original"), strict=True):
        assert row == pytest.approx(expected, rel=1e-5)
    assert checkpoints("ours").keys() == checkpoints("original").keys()


NUMBERS = torch.arange(32.0)


class DoublingLoader(DataLoader):
    def __iter__(self):
        return (2 * batch for batch in super().__iter__())


class Echo(program.Classifier):
    def validation_step(self, batch, batch_idx):
        self.log("val_loss", 0.0, batch_size=1)
        self.last_batch = batch
        return batch


@pytest.mark.parametrize("loader", [
    DataLoader(NUMBERS, 4),
    DataLoader(NUMBERS, 4, shuffle=True),
    DoublingLoader(NUMBERS, 4),
    CombinedLoader([DataLoader(NUMBERS, 2), DataLoader(-NUMBERS, 2)], "min_size")],
    ids=["ordinary", "shuffled", "subclass", "combined"])
def test_validation_step_gets_the_batches_that_callbacks_see(loader):
    pairs = []
    recorder = pl.callbacks.LambdaCallback(
        on_validation_batch_end=lambda trainer, module, output, batch, index:
        pairs.append((output, batch)))
    module = Echo()
    module.val_dataloader = lambda: loader
    fit_alone(program.make(max_epochs=1, callbacks=[recorder]), module)
    outputs, batches = zip(*pairs)
    torch.testing.assert_close(outputs, batches)


@pytest.mark.parametrize("part", [namedtuple("Pair", "a b")(1, 2), OrderedDict(a=1)])
def test_callbacks_get_the_outputs_of_validation_step_with_their_types(part):
    class Nested(Echo):
        def validation_step(self, batch, batch_idx):
            super().validation_step(batch, batch_idx)
            return {"parts": [part]}

    types = set()
    recorder = pl.callbacks.LambdaCallback(
        on_validation_batch_end=lambda trainer, module, output, batch, index:
        types.add(type(output["parts"][0])))
    fit_alone(program.make(max_steps=2, callbacks=[recorder]), Nested())
    assert types == {type(part)}


def test_on_validation_batch_end_of_the_module_sees_what_validation_step_has_stored():
    class Reader(Echo):
        def on_validation_batch_end(self, output, batch, batch_idx):
            torch.testing.assert_close(self.last_batch, batch)

    fit_alone(program.make(max_epochs=1), Reader())


@pytest.mark.parametrize("hook", ["on_validation_start", "on_validation_epoch_start"])
def test_a_module_that_clears_a_list_before_a_validation_fills_it_in_lightnings_loop(hook):
    class Collector(Echo):
        def validation_step(self, batch, batch_idx):
            super().validation_step(batch, batch_idx)
            self.seen.append(batch_idx)

    setattr(Collector, hook, lambda self: setattr(self, "seen", []))
    lengths = []
    recorder = pl.callbacks.LambdaCallback(
        on_validation_batch_end=lambda trainer, module, *_: lengths.append(len(module.seen)))
    fit_alone(program.make(max_steps=2, num_sanity_val_steps=0, callbacks=[recorder]), Collector())
    assert lengths == [1, 2, 3, 4, 5, 6]


def test_the_batch_size_of_a_logged_value_may_be_a_tensor():
    class Weighted(program.Classifier):
        def training_step(self, batch, batch_idx):
            self.log("index", float(batch_idx), on_epoch=True, batch_size=torch.tensor(batch_idx))
            return super().training_step(batch, batch_idx)

    trainer = program.make(max_epochs=1, limit_train_batches=8)
    fit_alone(trainer, Weighted())
    assert trainer.callback_metrics["index_epoch"].item() == pytest.approx(140 / 28)


def test_training_step_may_return_any_mapping():
    class WithMapping(program.Classifier):
        def training_step(self, batch, batch_idx):
            return UserDict(loss=super().training_step(batch, batch_idx))

    ours = fit_alone(program.make(max_epochs=1), WithMapping())
    expected = fit_alone(program.make(max_epochs=1), program.Classifier())
    torch.testing.assert_close(ours.state_dict(), expected.state_dict(), atol=0, rtol=0)


def assert_trains_like_the_default_strategy(kind, **options):
    ours = fit_alone(program.make(folder="ours", **options), kind(is_random=False))
    original = kind(is_random=False)
    program.make("auto", folder="original", **options).fit(original)
    assert ours.global_step == original.global_step
    torch.testing.assert_close(ours.state_dict(), original.state_dict(), atol=1e-5, rtol=0)


def test_a_step_that_a_hook_skips_does_not_count_towards_max_steps():
    class Skipping(program.Classifier):
        def on_train_batch_start(self, batch, batch_idx):
            return -1 if batch_idx >= 8 else None

    assert_trains_like_the_default_strategy(Skipping, max_steps=5)


@pytest.mark.parametrize("missing", [1, 3], ids=["inside_a_step", "last_of_a_step"])
def test_a_batch_that_is_none_is_skipped(missing):
    class WithGap(program.Classifier):
        def __init__(self, is_random):
            super().__init__(is_random)
            self.net[1] = torch.nn.Identity()  # a skipped step would change BatchNorm's statistics

        def train_dataloader(self):
            batches = list(super().train_dataloader())
            batches[missing] = None
            return DataLoader(batches, collate_fn=lambda items: items[0])

    assert_trains_like_the_default_strategy(WithGap, max_steps=3)


@pytest.mark.parametrize("kind, count", [(DataLoader, 0), (DoublingLoader, 1)])
def test_a_training_loader_with_its_own_iter_gets_a_warning(kind, count):
    module = program.Classifier()
    module.train_dataloader = lambda: kind(program.examples(32, seed=1), 4)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        fit_alone(program.make(max_steps=1), module)
    assert sum("__iter__()" in str(warning.message) for warning in caught) == count


def test_the_objects_in_the_option_state_are_restored_when_the_job_resumes():
    def fit(counter, **options):
        strategy = hemiola.lightning.Strategy(state=[counter], folder="run", **options)
        fit_alone(program.make(strategy, max_steps=1), program.Classifier())
        return counter.count

    assert fit(Counter(3)) == fit(Counter(), resume=True) == 3


def test_compress_reaches_the_engine():
    with pytest.raises(hemiola.Error, match="exact steps cannot use"):
        program.make(hemiola.lightning.Strategy(compress="bf16")).fit(program.Classifier())


def test_resuming_with_another_accumulation_is_refused():
    def fit(accumulation, **options):
        strategy = hemiola.lightning.Strategy(folder="run", **options)
        fit_alone(program.make(strategy, max_steps=1, accumulate_grad_batches=accumulation),
                  program.Classifier())

    fit(4)
    with pytest.raises(hemiola.Error, match="has epochs of 22 batches in steps of 4"):
        fit(8, resume=True)


@pytest.mark.parametrize("resume", [False, True])
def test_a_process_joins_the_job_although_its_checkpoint_has_finished_the_training(resume):
    first = program.make(hemiola.lightning.Strategy(folder="run"), max_epochs=1)
    trained = fit_alone(first, program.Classifier())
    first.strategy.checkpoint_io.save_checkpoint(first._checkpoint_connector.dump_checkpoint(),
                                                 "final.ckpt")
    strategy = hemiola.lightning.Strategy(folder="run" if resume else "new", resume=resume)
    late = fit_alone(program.make(strategy, max_epochs=1), program.Classifier(),
                     ckpt_path="final.ckpt")
    torch.testing.assert_close(late.state_dict(), trained.state_dict(), atol=0, rtol=0)


def test_an_interrupted_job_that_is_resumed_on_fewer_nodes_ends_like_an_uninterrupted_one():
    alone = program.result_of(program.make_with_average(), program.Classifier())
    shutil.move("output", "alone")
    assert faults.run_interrupted_and_resumed(program.__file__) == alone
    assert checkpoints("output").keys() == checkpoints("alone").keys()
    assert logged("output") == logged("alone")
    losses = [row["val_loss"] for row in logged("alone") if "val_loss" in row]
    assert [*tracked.only_run("val_loss").values()] == [losses] * 3


class Counter(pl.Callback):
    def __init__(self, count=0):
        self.count = count

    def state_dict(self):
        return {"count": self.count}

    def load_state_dict(self, state):
        self.count = state["count"]


class OtherCounter(Counter):
    pass


@pytest.mark.parametrize("callbacks", [[], [OtherCounter()]])
def test_a_saved_state_for_other_callbacks_is_refused_with_advice(callbacks):
    saved = _state.other_callback_states(program.make(callbacks=[Counter(3)]))
    with pytest.raises(hemiola.Error, match="use the same ones as when the job began"):
        _state.restore_other_callbacks(program.make(callbacks=callbacks), saved)


def test_callbacks_get_their_own_saved_state_in_any_order():
    saved = _state.other_callback_states(program.make(callbacks=[Counter(3), OtherCounter(5)]))
    counter, other = Counter(), OtherCounter()
    _state.restore_other_callbacks(program.make(callbacks=[other, counter]), saved)
    assert (counter.count, other.count) == (3, 5)


def test_a_callback_whose_state_key_changes_during_training_gets_its_state():
    def trainer_that_monitors(metric):
        return pl.Trainer(callbacks=[pl.callbacks.EarlyStopping(metric)], logger=False)

    old, new = trainer_that_monitors("warmup_loss"), trainer_that_monitors("warmup_loss")
    old.early_stopping_callback.monitor = "loss"
    old.early_stopping_callback.wait_count = 2
    _state.restore_progress(new, _state.progress(old))
    assert new.early_stopping_callback.wait_count == 2


def test_training_resumes_from_a_lightning_checkpoint_in_the_middle_of_an_epoch():
    saver = pl.callbacks.ModelCheckpoint("all", "{step}", every_n_train_steps=9, save_top_k=-1)
    whole = fit_alone(program.make(max_epochs=3, callbacks=[saver]), program.Classifier())
    resumed = fit_alone(program.make(max_epochs=3), program.Classifier(),
                        ckpt_path="all/step=9.ckpt")
    torch.testing.assert_close(resumed.state_dict(), whole.state_dict(), atol=0, rtol=0)


@pytest.mark.parametrize("options, cause", [
    ({"devices": 2}, "devices=1"),
    ({"val_check_interval": 6}, "multiple of accumulate_grad_batches"),
    ({"reload_dataloaders_every_n_epochs": 1}, "reload_dataloaders"),
    ({"callbacks": [pl.callbacks.BackboneFinetuning()]}, "BackboneFinetuning cannot")])
def test_options_that_cannot_work_are_refused(options, cause):
    with pytest.raises(hemiola.Error, match=cause):
        program.make(**options).fit(program.Classifier())
    assert rank_zero_only.rank == 0


def test_lightning_does_not_handle_sigterm_before_the_join_or_after_the_training():
    handlers = []

    class NoteHandler(pl.Callback):
        def on_validation_start(self, trainer, module):
            handlers.append(signal.getsignal(signal.SIGTERM))

    own_handler = signal.getsignal(signal.SIGTERM)
    trainer, module = program.make(callbacks=[NoteHandler()], max_epochs=1), program.Classifier()
    trainer.fit(module)  # it begins with a validation as a sanity check
    trainer.validate(module, verbose=False)
    trainer.strategy.run.finish()
    assert len(handlers) >= 3 and set(handlers) == {own_handler}


def test_weights_that_are_not_finite_replace_no_checkpoint():
    class Spoil(pl.Callback):
        def on_train_batch_end(self, trainer, module, *_):
            if trainer.global_step == 2:
                next(module.parameters()).data.fill_(torch.nan)

    saver = pl.callbacks.ModelCheckpoint("kept", "{step}", every_n_train_steps=1)
    trainer = program.make(callbacks=[Spoil(), saver])
    with pytest.raises(hemiola.Error) as raised:
        trainer.fit(program.Classifier())
    trainer.strategy.run._end(raised.value)
    assert raised.value.code == "diverged"
    assert [path.name for path in Path("kept").iterdir()] == ["step=1.ckpt"]
