"""Lets one node write the logs, and another one continue them when it fails.

Lightning's loggers write only on rank 0, which here is the node that ran the latest action of
Collectives.once(). The metrics of a step or an epoch are written within such an action.
"""

import csv
import os
from functools import partial
from typing import Any

from .._base.paths import ANY_NAME, may_adopt
from .._base.publish import follow
from .._frameworks import pair_with_saved, save_each
from .._frameworks.collectives import Collectives
from .._runtime import trackers
from ._package import (CSVLogger, ExperimentWriter, MLFlowLogger, ModelCheckpoint,
                       TensorBoardLogger, WandbLogger, _log_hyperparams, pl, rank_zero_only)

# Where each logger keeps its `version`, which is a folder's number or the id of a run.
_VERSION_FIELDS = {CSVLogger: "_version", TensorBoardLogger: "_version", WandbLogger: "_id",
                   MLFlowLogger: "_run_id"}


def set_writer(trainer: pl.Trainer, is_writer: bool) -> None:
    rank_zero_only.rank = 0 if is_writer else 1
    if is_writer and trainer.strategy.run:
        for logger in trainer.loggers:
            if isinstance(logger, CSVLogger | TensorBoardLogger):
                follow(logger.root_dir, wait=False)
            if isinstance(logger, CSVLogger) and trainer.global_step > 0:
                _continue_csv_file(logger)
            elif isinstance(logger, WandbLogger) and logger._id:
                logger._experiment, logger._wandb_init["id"] = None, logger._id
                with trackers.continuing({"wandb": logger._id}):
                    _version_of(logger)


def _version_of(logger: Any) -> int | str:
    if isinstance(logger, WandbLogger):
        return logger.experiment.id  # starts the run
    return logger.version


def _continue_csv_file(logger: CSVLogger) -> None:
    """Makes the logger append to its file, which it would otherwise delete."""
    files, path = logger._fs, f"{logger.log_dir}/metrics.csv"
    if not files.isfile(path):
        return
    logger._experiment = _AppendingWriter(logger.log_dir)
    with files.open(path, "r", newline="") as file:
        logger._experiment.metrics_keys = next(csv.reader(file), [])


class _AppendingWriter(ExperimentWriter):
    def _check_log_dir_exists(self) -> None:
        pass


def _portable(path: str) -> str:
    """Machines may have different working directories."""
    return path.removeprefix(os.getcwd() + "/") if path != os.getcwd() else "."


def _absolute(path: str) -> str:
    return path if "://" in path else os.path.abspath(path)


def _with_any_version(trainer: pl.Trainer, folder: str) -> str:
    """The default folder of a ModelCheckpoint is named after the version of the first logger."""
    version = trainer.logger.version if trainer.logger else None
    name = version if isinstance(version, str) else f"version_{version}"
    return folder.replace(f"/{name}/checkpoints", f"/{ANY_NAME}/checkpoints")


def share_between_nodes(trainer: pl.Trainer, collectives: Collectives) -> None:
    """After join(), makes all nodes use the writer's folders and runs, and only one write."""
    # Each process has chosen its own folder version_N at its start.
    loggers = [logger for logger in trainer.loggers if isinstance(logger, tuple(_VERSION_FIELDS))]
    savers = [callback for callback in trainer.callbacks if isinstance(callback, ModelCheckpoint)]
    own_folders = [_absolute(str(saver.dirpath)) for saver in savers]
    allowed = [(folder, _with_any_version(trainer, folder)) for folder in own_folders]
    versions, folders = collectives.from_writer(lambda: (
        save_each(loggers, _version_of),
        save_each(savers, lambda saver: _portable(str(saver.dirpath)))))
    for logger, version in pair_with_saved(loggers, versions):
        for kind, field in _VERSION_FIELDS.items():
            if isinstance(logger, kind) and may_adopt(str(version), str(getattr(logger, field)),
                                                      ANY_NAME):
                setattr(logger, field, version)
    for (saver, folder), own in zip(pair_with_saved(savers, folders), allowed):
        saver.dirpath = _absolute(folder) if may_adopt(_absolute(folder), *own) else own[0]
    if trainer.loggers and trainer.enable_autolog_hparams:
        collectives.once(partial(_log_hyperparams, trainer))
    log_metrics = trainer._logger_connector.log_metrics

    def log_once(metrics: dict[str, Any], step: int | None = None) -> None:
        # Lightning passes a step after each validation batch, which is too often to synchronize.
        if step is not None:
            log_metrics(metrics, step)
            return
        collectives.log({name: value for name, value in metrics.items() if name != "step"})
        if trainer.loggers:
            collectives.on_every_node(partial(log_metrics, metrics), needs_model=False)

    trainer._logger_connector.log_metrics = log_once
