"""hemiola.load() and hemiola.runs(): run folders that also open their models as estimators."""

import functools
import os
from pathlib import Path
from typing import Any

from . import _core
from ._core import Error
from ._estimators.graph import KnowledgeGraph
from ._estimators.logistic import LogisticRegression
from ._estimators.recommender import Recommender
from ._estimators.words import Word2Vec
from ._saved.run_folder import RunFolder, find_run


class RunRecord(RunFolder):
    """The folder of a run, with its history, its summary and its model."""

    @functools.cached_property
    def model(self) -> Any:
        """This run's model as a fitted estimator."""
        kind = self._kind
        for cls in (Recommender, Word2Vec, KnowledgeGraph, LogisticRegression):
            if kind in cls._KINDS:
                return cls.load(self.path)
        raise Error(f"there is no estimator for a model of kind {kind}; use its vectors(), or "
                    "query it with `hemiola predict`")


def runs(name: str = "*", folder: str | os.PathLike = "runs") -> list[RunRecord]:
    """All runs, or those of the job with this name. Each job's runs are listed newest first."""
    return [RunRecord(run) for job in sorted(Path(folder).glob(name)) if job.is_dir()
            for run in _core.runs_in(str(job))]


def load(run: str | os.PathLike) -> RunRecord:
    """Opens a folder, NAME/7, or the newest run of the job NAME that has a model."""
    return RunRecord(find_run(run).path)
