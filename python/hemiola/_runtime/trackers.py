"""Keeps a job in one run of W&B, MLflow or TensorBoard, whichever node writes.

The first writer starts the run, and sends its id to all nodes in a sum before the loop, so that the
id is in every snapshot. Another process continues that run when it first has something to write.
TensorBoard's id is a folder, whose files it shows as one run.
"""

import os
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Any, NamedTuple

from .._base.optional import import_optional
from .._base.paths import ANY_NAME, may_adopt
from .._core import Error


def open_runs() -> dict[str, str]:
    """The ids of this process's current runs in W&B and MLflow, whoever has started them."""
    ids = {}
    if run := getattr(sys.modules.get("wandb"), "run", None):
        ids["wandb"] = run.id
    if (mlflow := sys.modules.get("mlflow")) and (run := mlflow.active_run()):
        ids["mlflow"] = run.info.run_id
    return ids


@contextmanager
def continuing(ids: Mapping[str, str]) -> Iterator[None]:
    """In the block, wandb.init() and mlflow.start_run() continue what open_runs() has returned.

    If the script has started a run of its own in this process, the job's run replaces it.
    """
    own = open_runs()
    others = {name: run_id for name, run_id in ids.items() if run_id != own.get(name)}
    with ExitStack() as undo:
        if run_id := others.get("wandb"):
            wandb = import_optional("wandb", "a job that has a run in W&B")
            settings = wandb.setup().settings  # W&B reads its environment variables only once
            for name, value in (("run_id", run_id), ("resume", "allow")):
                undo.callback(setattr, settings, name, getattr(settings, name))
                setattr(settings, name, value)
            if run := wandb.run:
                wandb.init(entity=run.entity, project=run.project, mode=run.settings.mode,
                           dir=run.settings.root_dir, reinit="finish_previous")
        if run_id := others.get("mlflow"):
            if "mlflow" in own:
                sys.modules["mlflow"].end_run()
            os.environ["MLFLOW_RUN_ID"] = run_id
            undo.callback(os.environ.pop, "MLFLOW_RUN_ID", None)
        yield


class _OpenRun(NamedTuple):
    id: str
    write: Callable[[dict[str, float], int], object]
    close: Callable[[], object]


def _open_wandb(wandb: Any, run_id: str | None, options: dict[str, Any]) -> _OpenRun:
    run = wandb.init(**options | ({"id": run_id, "resume": "allow"} if run_id else {}))
    # W&B drops points whose own step is not the highest so far, as after a crash and a resume.
    run.define_metric("*", step_metric="step")
    return _OpenRun(run.id, lambda metrics, step: run.log({"step": step} | metrics), run.finish)


def _open_mlflow(mlflow: Any, run_id: str | None, options: dict[str, Any]) -> _OpenRun:
    run = mlflow.start_run(**options | ({"run_id": run_id} if run_id else {}))
    return _OpenRun(run.info.run_id, mlflow.log_metrics, mlflow.end_run)


def _open_tensorboard(tensorboard: Any, folder: str | None, options: dict[str, Any]) -> _OpenRun:
    if folder and may_adopt(folder, os.fspath(options.get("log_dir") or f"runs/{ANY_NAME}")):
        options = options | {"log_dir": folder}
    writer = tensorboard.SummaryWriter(**options)

    def write(metrics: dict[str, float], step: int) -> None:
        for name, value in metrics.items():
            writer.add_scalar(name, value, step)
        writer.flush()  # this process may be killed at any time

    return _OpenRun(os.fspath(writer.log_dir), write, writer.close)


_TRACKERS = {"wandb": ("wandb", _open_wandb), "mlflow": ("mlflow", _open_mlflow),
             "tensorboard": ("torch.utils.tensorboard", _open_tensorboard)}


class Tracker:
    """The job's run in a tracker, for Run.track(). A node that never writes never opens it."""

    def __init__(self, name: str, options: dict[str, Any]) -> None:
        if name not in _TRACKERS:
            raise Error(f"track() takes one of {list(_TRACKERS)}, not {name!r}")
        module, self._open = _TRACKERS[name]
        self._module = import_optional(module, f"track({name!r})")
        self._options = options
        self._id: str | None = None
        self._run: _OpenRun | None = None

    def start(self, once: Callable[[Callable[[], object]], None],
              sum_over_workers: Callable[[list[int]], list[float]]) -> None:
        """A collective operation. It is repeated if the writer fails before it has sent the id."""
        while not self._id:
            once(self._opened)
            own = self._run.id.encode() if self._run else b""
            (size,) = sum_over_workers([len(own)])
            sums = sum_over_workers([*own.ljust(int(size) + 1, b"\0")])
            self._id = bytes(map(int, sums)).rstrip(b"\0").decode()

    def write(self, metrics: dict[str, float], step: int) -> None:
        self._opened().write(metrics, step)

    def close(self) -> None:
        if self._run:
            self._run.close()

    def _opened(self) -> _OpenRun:
        self._run = self._run or self._open(self._module, self._id, self._options)
        return self._run
