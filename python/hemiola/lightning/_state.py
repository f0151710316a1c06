"""The state of Lightning's Trainer that a new process needs, beside the model and the optimizer."""

import math
import os
from typing import Any

import torch

from .._frameworks import only_known, pair_with_saved, require_same_epoch_length, save_each
from .._runtime.encoding import damaged
from ._logged_values import describe, replay
from ._package import Checkpoint, EarlyStopping, ModelCheckpoint, WeightAveraging, pl

# ModelCheckpoint's decisions depend on these fields, which its load_state_dict() does not restore.
_CHECKPOINT_FIELDS = ("current_score", "_last_global_step_saved", "_last_checkpoint_saved",
                      "_defer_save_until_validation")
_CONNECTOR_FIELDS = ("_callback_metrics", "_first_loop_iter")
_RESULT_FIELDS = ("value", "cumulated_batch_size", "_forward_cache", "has_reset")


def max_steps(trainer: pl.Trainer) -> float:
    """An upper bound on the number of steps, which may be infinite."""
    steps = trainer.estimated_stepping_batches
    return math.inf if steps < 0 else steps


def _fields(thing: object, names: tuple[str, ...]) -> dict[str, Any]:
    return {name: getattr(thing, name) for name in names if hasattr(thing, name)}


def _callbacks(trainer: pl.Trainer, deciding: bool) -> list[pl.Callback]:
    """Returns the callbacks that decide whether to save or to stop, or the others with a state."""
    return [callback for callback in trainer.callbacks
            if isinstance(callback, (Checkpoint, EarlyStopping)) == deciding
            and (deciding or type(callback).state_dict is not pl.Callback.state_dict)]


def _loops(trainer: pl.Trainer) -> dict[str, Any]:
    """Returns Lightning's loops by their prefix in the state_dict() of the outermost one."""
    epoch_loop = trainer.fit_loop.epoch_loop
    return {"": trainer.fit_loop, "epoch_loop.": epoch_loop,
            "epoch_loop.val_loop.": epoch_loop.val_loop,
            "epoch_loop.automatic_optimization.": epoch_loop.automatic_optimization}


def cancel_resume(trainer: pl.Trainer) -> None:
    """Keeps Lightning from resuming at its `ckpt_path`, because the job is already further on."""
    for loop in _loops(trainer).values():
        loop.on_iteration_done()


def resume_after_last_batch(trainer: pl.Trainer) -> None:
    """Lightning would skip an epoch if `ckpt_path` is from the last batch of a stream."""
    loop = trainer.fit_loop.epoch_loop
    if loop.restarted_on_train_batch_end and loop.batch_progress.is_last_batch:
        loop.batch_progress.current.completed = trainer.num_training_batches  # causes a reset


def _epoch_length(trainer: pl.Trainer) -> str:
    return f"{trainer.num_training_batches} batches in steps of {trainer.accumulate_grad_batches}"


def progress(trainer: pl.Trainer) -> dict[str, Any]:
    """Returns the small state that determines when Lightning validates, logs, saves and stops."""
    connector = trainer._logger_connector
    results = [(describe(result.meta.fx, result.meta.name,
                         vars(result.meta) | {"rank_zero_only": result.meta.sync.rank_zero_only}),
                _fields(result, _RESULT_FIELDS))
               for result in trainer.fit_loop.epoch_loop._results.values() if result.is_tensor]
    return {"loops": trainer.fit_loop.state_dict(),
            "epoch_length": _epoch_length(trainer),
            "should_stop": trainer.should_stop,
            "connector": _fields(connector, _CONNECTOR_FIELDS),
            "results": results,
            "callbacks": save_each(
                _callbacks(trainer, deciding=True),
                lambda callback: (callback.state_dict(), _fields(callback, _CHECKPOINT_FIELDS)))}


def _in_own_folder(saver: ModelCheckpoint, path: str, saved_folder: str) -> str | None:
    """The checkpoint with that name in this process's folder, or None if `path` is no such file."""
    if path in ("", saver.last_model_path, *saver.best_k_models):  # perhaps from `ckpt_path`
        return path
    name = os.path.relpath(path, saved_folder)
    if (".." in name.split("/") or "::" in name or not name.endswith(saver.FILE_EXTENSION)
            or name.count("/") > f"{saver.filename}{saver.CHECKPOINT_NAME_LAST}".count("/")):
        return None
    return os.path.join(saver.dirpath, name)


def _confine_paths(saver: ModelCheckpoint, state: dict[str, Any], fields: dict[str, Any]) -> None:
    """Lightning later deletes, links and unpickles the files that this state names."""
    saved_folder, state["dirpath"] = state["dirpath"], saver.dirpath

    def confined(path: str) -> str:
        if (own := _in_own_folder(saver, path, saved_folder)) is None:
            raise damaged(f"{path!r:.200} is not a checkpoint in the `dirpath` of ModelCheckpoint")
        return own

    for entries, key in ((state, "kth_best_model_path"), (state, "last_model_path"),
                         (fields, "_last_checkpoint_saved")):
        entries[key] = confined(entries[key])
    state["best_k_models"] = {confined(path): score
                              for path, score in state["best_k_models"].items()}
    # Lightning takes this one path also from a `ckpt_path` that has another folder.
    state["best_model_path"] = (_in_own_folder(saver, state["best_model_path"], saved_folder)
                                or saver.best_model_path)


def restore_progress(trainer: pl.Trainer, saved: dict[str, Any]) -> None:
    require_same_epoch_length(saved["epoch_length"], _epoch_length(trainer))
    epoch_loop = trainer.fit_loop.epoch_loop
    for prefix, loop in _loops(trainer).items():
        # load_state_dict() would also adjust the loop's counters, as for a resume.
        loop._load_from_state_dict(saved["loops"], prefix)
    trainer.should_stop = saved["should_stop"]
    vars(trainer._logger_connector).update(only_known(saved["connector"], _CONNECTOR_FIELDS))
    for description, fields in saved["results"]:
        zero = torch.zeros((), device=trainer.strategy.root_device)
        replay(trainer, epoch_loop._results, (description, zero, 1))
        result = epoch_loop._results["{fx}.{name}".format(**description)]
        vars(result).update(only_known(fields, _RESULT_FIELDS))
    for callback, (state, fields) in pair_with_saved(_callbacks(trainer, deciding=True),
                                                     saved["callbacks"]):
        if isinstance(callback, ModelCheckpoint):
            _confine_paths(callback, state, fields)
        if state:
            callback.load_state_dict(state)
        vars(callback).update(only_known(fields, _CHECKPOINT_FIELDS))


def _state_of(callback: pl.Callback) -> dict[str, Any]:
    state = callback.state_dict()
    if not isinstance(callback, WeightAveraging):
        return state
    # Its state_dict() lacks the average, which it adds to Lightning's checkpoints in a hook.
    return state | {"average": (callback._average_model.state_dict(),
                                callback._latest_update_epoch)}


def other_callback_states(trainer: pl.Trainer) -> dict[str, Any]:
    """Returns the callback states that progress() omits. They may be as large as the model."""
    return save_each(_callbacks(trainer, deciding=False), _state_of)


def restore_other_callbacks(trainer: pl.Trainer, saved: dict[str, Any]) -> None:
    for callback, state in pair_with_saved(_callbacks(trainer, deciding=False), saved):
        if isinstance(callback, WeightAveraging):
            average, callback._latest_update_epoch = state["average"]
            callback._average_model.load_state_dict(average)
        if state:
            callback.load_state_dict(state)
