"""Everything that an Accelerator writes: files, trackers and text. Only the main process does."""

import functools
import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import accelerate

from .._base.publish import STAGING_PREFIX, follow, staging_folder, withdraw
from .._core import Error
from .._frameworks import patch_attributes
from ._trackers import Trackers
from ._training import Training


class SingleWriter(accelerate.Accelerator):
    """Its methods may be called by all nodes, or only under `if is_main_process`."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        self._training: Training | None = None  # None before epochs(), when the process is alone
        self._trackers = Trackers()
        self._saved_paths: set[Path] = set()
        super().__init__(*arguments, **options)

    @property
    def is_main_process(self) -> bool:
        """True on the writer (Run.is_writer), and before epochs() in every process.

        Outside the loop over the training data, all nodes must ask. The others then wait for the
        writer, and if it fails, its successor gets True and so repeats the block.
        """
        if not self._training:
            return True
        if is_main := self._training.main_process.is_this_one():
            self._trackers.take_over()
        return is_main

    is_local_main_process = is_last_process = is_main_process

    def on_main_process(self, function: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(function)
        def call_if_main(*arguments: Any, **options: Any) -> Any:
            return function(*arguments, **options) if self.is_main_process else None
        return call_if_main

    on_local_main_process = on_last_process = on_main_process

    def print(self, *arguments: Any, **options: Any) -> None:
        if not self._training or self._training.main_process.is_writer():
            super().print(*arguments, **options)

    def init_trackers(self, project_name: str, config: dict[str, Any] | None = None,
                      init_kwargs: dict[str, Any] | None = None) -> None:
        """The trackers start with epochs(), and have one run for the job, whichever node leads."""
        if self._training:
            raise Error("a node that joins would miss this init_trackers(); call it before "
                        "accelerator.epochs()")
        self._trackers.configuration = config
        self._trackers.start = functools.partial(super().init_trackers, project_name,
                                                 init_kwargs=init_kwargs or {})

    def get_tracker(self, name: str, unwrap: bool = False) -> Any:
        if self._trackers.start and not self._training:
            raise Error("the trackers start only when the writer is known; call get_tracker() "
                        "after accelerator.epochs()")
        return super().get_tracker(name, unwrap)

    def log(self, values: dict[str, Any], *arguments: Any, **options: Any) -> None:
        """Logs as usual. The numbers also become curves in the run's report."""
        log = functools.partial(super().log, dict(values), *arguments, **options)
        if not self._training:
            self._trackers.early_logs.append(log)
        elif self.is_main_process:
            log()
            self._training.collectives.plot(values)

    def end_training(self) -> None:
        if self.is_main_process:
            super().end_training()
        self._trackers.start = None

    def save(self, obj: Any, f: Any, safe_serialization: bool = False) -> None:
        if not self.is_main_process:
            return
        super().save(obj, f, safe_serialization)
        if isinstance(f, str | os.PathLike):
            self._note_output(f)

    def save_model(self, model: Any, save_directory: str | os.PathLike, *arguments: Any,
                   **options: Any) -> None:
        if self.is_main_process:
            super().save_model(model, save_directory, *arguments, **options)
            self._note_output(save_directory)

    def save_state(self, output_dir: Any = None, *arguments: Any, **options: Any) -> Path:
        """Saves in the main process. The files appear when all of them are complete.

        Automatic names have the number of the step, which unlike a count of calls every node knows.
        """
        project = self.project_configuration
        folder = (Path(self.project_dir, "checkpoints", f"checkpoint_{self.steps_done}")
                  if project.automatic_checkpoint_naming else Path(output_dir))
        if self.is_main_process:
            with (staging_folder(folder) as staging,
                  patch_attributes(project, automatic_checkpoint_naming=False)):
                super().save_state(str(staging), *arguments, **options)
            self._note_output(folder)
            if project.automatic_checkpoint_naming and project.total_limit:
                _remove_oldest(folder, project.total_limit)
        return folder

    def prepare_model(self, model: Any, *arguments: Any, **options: Any) -> Any:
        # Most scripts save past the Accelerator. A method of the instance would break deepcopy().
        if "HEMIOLA_AGENT" in os.environ and hasattr(type(model), "save_pretrained"):
            save = type(model).save_pretrained

            @functools.wraps(save)
            def save_and_note(instance: Any, save_directory: Any, *rest: Any, **named: Any) -> Any:
                result = save(instance, save_directory, *rest, **named)
                self._note_output(save_directory)
                return result

            type(model).save_pretrained = save_and_note
        return super().prepare_model(model, *arguments, **options)

    def _note_output(self, path: str | os.PathLike) -> None:
        if STAGING_PREFIX not in os.fspath(path):  # a hook of save_state()
            self._saved_paths.add(Path(path).absolute())
            self._deliver(wait=False)

    def _deliver(self, wait: bool = True) -> None:
        for path in (self.project_dir, self.logging_dir, *self._saved_paths):
            if path and os.path.exists(path):
                follow(path, wait)


def _remove_oldest(newest: Path, limit: int) -> None:
    others = sorted(set(newest.parent.glob("checkpoint_*")) - {newest}, key=os.path.getmtime,
                    reverse=True)
    for folder in others[limit - 1:]:
        shutil.rmtree(folder, ignore_errors=True)
        withdraw(folder)
