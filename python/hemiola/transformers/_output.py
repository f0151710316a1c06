"""Lets one node write checkpoints and logs, and another one take over when it fails.

Trainer and its callbacks write if they are "process zero". Here that is the run's writer as of the
last step or Run.once(), and everything that must not be lost is written within the latter.
Before train() it is the run's first process, so that a replacement does not clear the output again.
"""

import inspect
import os
import re
import shutil
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from transformers.integrations import MLflowCallback, TensorBoardCallback
from transformers.trainer import TRAINER_STATE_NAME
from transformers.trainer_callback import CallbackHandler
from transformers.trainer_utils import PREFIX_CHECKPOINT_DIR, rotate_checkpoints, sort_checkpoints

from .._base.paths import ANY_NAME, may_adopt
from .._base.publish import follow, staging_folder, withdraw
from .._frameworks import patch_attributes
from .._frameworks.collectives import Collectives
from .._runtime import place, trackers
from .._runtime.encoding import damaged

_WRITING_EVENTS = ("on_train_begin", "on_log", "on_save", "on_train_end")
_NAMES_OF_WRITER = {"should_save", "should_log", "is_world_process_zero", "is_local_process_zero"}


def _is_integration(callback: Any) -> bool:
    return any(base.__module__.startswith("transformers.integrations")
               for base in type(callback).__mro__)


def _begins_only_on_writer(callback: Any) -> bool:
    code = getattr(inspect.unwrap(callback.on_train_begin), "__code__", None)
    return bool(code and _NAMES_OF_WRITER.intersection(code.co_names))


class SingleWriter:
    _collectives: Collectives | None = None  # None before train(), when the process is alone
    _tracker_runs: dict[str, str] | None = None  # their ids, after on_train_begin

    def is_world_process_zero(self) -> bool:
        """Whether this node writes the files at present."""
        return self._collectives.is_writer if self._collectives else place.writes_files()

    is_local_process_zero = is_world_process_zero

    def save_model(self, output_dir: str | None = None, _internal_call: bool = False) -> None:
        """Saves the model on one node. Each file appears when it is complete."""
        save = super().save_model
        if _internal_call or not self._collectives:
            save(output_dir, _internal_call)
            return
        target = output_dir or self.args.output_dir

        def write() -> None:
            with staging_folder(target) as staging:
                save(str(staging), _internal_call=True)
            follow(target)

        self._collectives.once(write)
        self._collectives.run._warn_of_missing_rows(target)

    def save_state(self) -> None:
        """Saves the TrainerState on one node."""
        self._once(super().save_state)

    def save_metrics(self, split: str, metrics: dict[str, float], combined: bool = True) -> None:
        """Saves the metrics on one node."""
        self._once(partial(super().save_metrics, split, metrics, combined))

    def _once(self, action: Callable[[], object]) -> None:
        if self._collectives:
            self._collectives.once(action)
        else:
            action()

    def _attach_collectives(self, collectives: Collectives) -> None:
        """After join(), wraps the dispatch of callbacks so that they write on one node only."""
        self._collectives = collectives
        self._on_writer_change(False)
        call_event = self.callback_handler.call_event
        self._allows_epoch_begin = False

        def dispatch(event: str, args: Any, state: Any, control: Any, **options: Any) -> Any:
            call = partial(call_event, event, args, state, control, **options)
            if event == "on_epoch_begin" and not self._allows_epoch_begin:
                # Ignore this call from Trainer's loop, which also visits the finished epochs.
                return control
            result = (collectives.on_every_node(call, needs_model=event != "on_log")
                      if event in _WRITING_EVENTS else call())
            if event == "on_train_begin":
                self._tracker_runs = {}  # if the writer fails now, the next one starts new runs
                self._tracker_runs = collectives.from_writer(self._keep_tracker_runs)
            return result

        self.callback_handler.call_event = dispatch

    def _begin_epoch(self) -> None:
        with patch_attributes(self, _allows_epoch_begin=True):
            self.control = self.callback_handler.on_epoch_begin(self.args, self.state, self.control)

    def _on_writer_change(self, is_writer: bool) -> None:
        self.state.is_world_process_zero = self.state.is_local_process_zero = is_writer
        if is_writer:
            os.makedirs(self.args.output_dir, exist_ok=True)
            follow(self.args.output_dir, wait=False)
        if not is_writer or self._tracker_runs is None:
            return
        # Callbacks that write were initialized while this node was not the writer, so they are
        # silent. Initialize them again, as Trainer does when it resumes from a checkpoint.
        with trackers.continuing(self._tracker_runs):
            for callback in self.callback_handler.callbacks:
                if isinstance(callback, TensorBoardCallback):
                    self._continue_tensorboard(callback, self._tracker_runs.get("tensorboard"))
                if _is_integration(callback):
                    callback._initialized = False
                elif not (self.is_in_train and _begins_only_on_writer(callback)):
                    continue
                with patch_attributes(self.callback_handler, callbacks=[callback]):
                    CallbackHandler.call_event(self.callback_handler, "on_train_begin", self.args,
                                               self.state, self.control)
        self._keep_tracker_runs()

    def _continue_tensorboard(self, callback: TensorBoardCallback, folder: str | None) -> None:
        default = os.path.join(self.args.output_dir, "runs", ANY_NAME)
        if folder and may_adopt(folder, callback.logging_dir or default, default):
            callback.logging_dir = folder

    def _keep_tracker_runs(self) -> dict[str, str]:
        """Returns the ids of the writer's runs, and keeps them open until the script ends."""
        ids = trackers.open_runs()
        for callback in self.callback_handler.callbacks:
            if isinstance(callback, TensorBoardCallback):
                ids["tensorboard"] = callback.logging_dir
            elif isinstance(callback, MLflowCallback):
                callback._auto_end_run = False  # evaluate() after train() would start another
        return ids

    def _save_checkpoint(self, model: Any, trial: Any) -> None:
        save = super()._save_checkpoint
        name = f"{PREFIX_CHECKPOINT_DIR}-{self.state.global_step}"
        output_dir = self.args.output_dir
        # What Trainer changes in the state while it saves must change on all nodes.
        self.store_flos()
        if best_step := self.state.best_global_step:
            best = os.path.join(output_dir, f"{PREFIX_CHECKPOINT_DIR}-{best_step}")
            if (best_step == self.state.global_step
                    or self._collectives.from_writer(lambda: os.path.isdir(best))):
                self.state.best_model_checkpoint = best

        def write() -> None:
            with staging_folder(output_dir) as staging:
                with (patch_attributes(self, _get_output_dir=lambda trial: str(staging)),
                      patch_attributes(self.state, best_model_checkpoint=None)):
                    save(model, trial)
                self.state.save_to_json(str(staging / name / TRAINER_STATE_NAME))
                for path in Path(output_dir, name).glob("*"):  # a subclass may have written first
                    if not (staging / name / path.name).exists():
                        copy = shutil.copytree if path.is_dir() else shutil.copy2
                        copy(path, staging / name / path.name)
            before = set(os.listdir(output_dir))
            rotate_checkpoints(output_dir, self.args.save_total_limit,
                               self.state.best_model_checkpoint, use_mtime=True)
            rotated = before - set(os.listdir(output_dir))
            follow(output_dir, wait=self.control.should_training_stop)
            for checkpoint in rotated:
                withdraw(os.path.join(output_dir, checkpoint))

        self._collectives.once(write)
        if self.args.load_best_model_at_end and best_step == self.state.global_step:
            self._best_weights.keep(self._weights())

    def _weights(self) -> dict[str, Any]:
        """The tensors of the model that training changes."""
        state = self.run._stepper._state  # also those that will be unfrozen later
        return state.parameters.trainable | state.buffers.by_name()

    def _confine_best_checkpoint(self, saved: dict[str, Any]) -> None:
        """Trainer loads the model in the folder that these saved fields of its state name."""
        if not isinstance(saved["best_global_step"], int | None):
            raise damaged("the step of its best checkpoint is not a number")
        best = saved["best_model_checkpoint"]
        if best in (None, self.state.best_model_checkpoint):  # perhaps from resume_from_checkpoint
            return
        if not re.fullmatch(f"{PREFIX_CHECKPOINT_DIR}-[0-9]+", name := os.path.basename(best)):
            raise damaged(f"{best!r:.200} is not a checkpoint of Trainer")
        if not may_adopt(best, own := os.path.join(self.args.output_dir, name)):
            saved["best_model_checkpoint"] = own

    def _remove_all_but_best_checkpoint(self) -> None:
        """Does once what Trainer would do on all nodes at the end, for save_total_limit=1."""
        best = self.state.best_model_checkpoint

        def remove() -> None:
            if not os.path.isdir(best):  # an earlier writer may have written it on its own machine
                return
            for checkpoint in sort_checkpoints(self.args.output_dir):
                if Path(checkpoint).resolve() != Path(best).resolve():
                    shutil.rmtree(checkpoint, ignore_errors=True)
                    withdraw(checkpoint)

        if best is not None and self.args.save_total_limit == 1:
            self._collectives.once(remove)
