"""A forged checkpoint chooses no attribute and no path in the process that resumes it."""

import shutil
import sys
from functools import partial
from pathlib import Path

import lightning_program
import pytest
import transformers_program
from lightning.pytorch.callbacks import LambdaCallback

import hemiola.lightning
from hemiola._frameworks import collectives
from hemiola._runtime import state


def forging(module, encoder, change):
    """Returns a forger, who lets `change` edit every value that `module.encoder` gets."""
    def edited(value):
        if type(value) is dict:
            return change({key: edited(item) for key, item in value.items()})
        return type(value)(map(edited, value)) if type(value) in (list, tuple) else value

    encode = getattr(module, encoder)
    return module, encoder, lambda value, *rest: encode(edited(value), *rest)


def in_state(marker, **fields):
    """Forges each dict of Run.state() that has the key `marker`."""
    return forging(state, "encode", lambda saved: saved | fields if marker in saved else saved)


def resume_forged(program, forger):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(*forger)
        program(resume=False)
    return program(resume=True)


def fit(resume, is_unfinished=True):
    def after_step(trainer, *_):
        if trainer.global_step == 3:
            strategy.run.checkpoint()

    strategy = hemiola.lightning.Strategy(folder="run", resume=resume)
    trainer = lightning_program.make(strategy, max_steps=8,
                                     callbacks=[LambdaCallback(on_train_batch_end=after_step)])
    try:
        trainer.fit(lightning_program.Classifier())
    finally:
        strategy.run.__exit__(*sys.exc_info())
    if is_unfinished:
        shutil.rmtree(max(Path("run/checkpoints").glob("ckpt-*")))
    return trainer


def train(resume):
    kind = partial(transformers_program.Trainer, join_options={"folder": "run", "resume": resume})
    trainer = transformers_program.make(kind, max_steps=4, eval_on_start=False,
                                        report_to=["tensorboard"])
    try:
        trainer.train()
    finally:
        trainer.run.__exit__(*sys.exc_info())
    return trainer


@pytest.mark.parametrize("program, marker, name", [
    (fit, "_last_global_step_saved", "dirpath"), (fit, "_first_loop_iter", "planted"),
    (fit, "has_reset", "planted"), (train, "best_metric", "trial_name"),
    (train, "_planned_steps", "hub_model_id"),
    (train, "early_stopping_patience_counter", "planted")])
def test_a_state_sets_only_the_attributes_that_are_saved(program, marker, name):
    with pytest.raises(hemiola.Error, match=name):
        resume_forged(program, in_state(marker, **{name: "elsewhere"}))


@pytest.mark.parametrize("program, key, path", [
    (fit, "ModelCheckpoint", "elsewhere"), (fit, "CSVLogger", "../../elsewhere"),
    (train, "tensorboard", "elsewhere")])
def test_the_leader_of_a_checkpoint_does_not_choose_a_folder(program, key, path):
    def in_clean_folder(resume):
        shutil.rmtree("elsewhere", ignore_errors=True)
        program(resume)

    resume_forged(in_clean_folder, forging(
        collectives, "pack", lambda sent: sent | {key: path} if key in sent else sent))
    assert not Path("elsewhere").exists()


@pytest.mark.parametrize("saved, own, is_adopted", [
    ("curves/12:59", "curves/13:00", True), ("runs/Jan01_host", None, True),
    ("user2/curves", "user1/curves", False),
    ("elsewhere", "curves", False), ("runs/../elsewhere", None, False)])
def test_track_continues_only_in_a_folder_like_that_of_the_script(saved, own, is_adopted):
    for epochs, folder in enumerate([saved, own], 1):
        shutil.rmtree(saved, ignore_errors=True)
        with hemiola.join(folder="run", resume="auto") as run:
            run.track("tensorboard", log_dir=folder)
            for _ in run.epochs(epochs):
                run.log(score=1)
    assert Path(saved).exists() == is_adopted


CHECKPOINTS = "output/lightning_logs/version_0/checkpoints"


@pytest.mark.parametrize("path", [f"{CHECKPOINTS}/../precious.ckpt", f"{CHECKPOINTS}/notes.txt",
                                  f"{CHECKPOINTS}/earlier/best.ckpt", "local://precious.ckpt"])
def test_a_state_does_not_make_lightning_delete_another_file(path):
    precious = Path(path.removeprefix("local://"))

    def beside_precious(resume):
        if resume:
            precious.parent.mkdir(exist_ok=True)
            precious.touch()
        fit(resume)
        assert precious.exists() or not resume

    with pytest.raises(hemiola.Error, match="forged"):
        resume_forged(beside_precious, in_state("last_model_path", last_model_path=path))


def test_a_state_does_not_choose_the_file_that_lightning_unpickles_as_the_best():
    forger = in_state("best_model_path", best_model_path="run/pickle.ckpt")
    trainer = resume_forged(partial(fit, is_unfinished=False), forger)
    assert "pickle" not in trainer.checkpoint_callback.best_model_path


def test_a_project_that_has_moved_keeps_its_best_checkpoints(monkeypatch, tmp_path):
    (tmp_path / "old").mkdir()
    monkeypatch.chdir("old")
    fit(resume=False, is_unfinished=False)
    (tmp_path / "old").rename(tmp_path / "new")
    saver = fit(resume=True).checkpoint_callback
    kept = {*saver.best_k_models, saver.last_model_path}
    assert kept == set(map(str, Path(CHECKPOINTS).absolute().iterdir()))


def test_trainer_loads_its_best_model_only_from_output_dir():
    forger = in_state("best_metric", best_model_checkpoint="private/checkpoint-4")
    assert resume_forged(train, forger).state.best_model_checkpoint == "output/checkpoint-4"


@pytest.mark.parametrize("field", ["best_model_checkpoint", "best_global_step"])
def test_a_best_checkpoint_that_is_not_named_by_a_step_is_refused(field):
    with pytest.raises(hemiola.Error, match="forged"):
        resume_forged(train, in_state(field, **{field: "4/../.."}))
