"""Fault-tolerant training on one machine or many: your own scripts, and built-in models."""

import importlib

from ._base.sources import read_sources as _read_sources

# The names are imported when they are first used, so that the command `hemiola`, which is a part of
# this package, starts without loading NumPy. Type checkers follow the imports below.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from ._base.arrays import hash_ids
    from ._core import Error
    from ._core import version as __version__
    from ._estimators.graph import KnowledgeGraph
    from ._estimators.logistic import LogisticRegression
    from ._estimators.recommender import Recommender
    from ._estimators.words import Word2Vec
    from ._runs import RunRecord, load, runs
    from ._runtime.declarations import SGD, Adagrad, Adam, RowwiseAdagrad, constant, normal, uniform
    from ._runtime.engine import JobEnded
    from ._runtime.run import Run, join
    from ._runtime.table import KeySampler, Table
    from ._saved.model_writer import write_model
    from ._saved.report import Report, report
    from ._saved.table import SavedTable

__all__ = ["Adagrad", "Adam", "Error", "JobEnded", "KeySampler", "KnowledgeGraph",
           "LogisticRegression", "Recommender", "Report", "RowwiseAdagrad", "Run", "RunRecord",
           "SGD", "SavedTable", "Table", "Word2Vec", "__version__", "constant", "hash_ids", "join",
           "load", "normal", "report", "runs", "uniform", "write_model"]

_NAMES_BY_MODULE = {
    "_base.arrays": ["hash_ids"],
    "_core": ["Error", "__version__"],
    "_estimators.graph": ["KnowledgeGraph"],
    "_estimators.logistic": ["LogisticRegression"],
    "_estimators.recommender": ["Recommender"],
    "_estimators.words": ["Word2Vec"],
    "_runs": ["RunRecord", "load", "runs"],
    "_runtime.declarations": ["SGD", "Adagrad", "Adam", "RowwiseAdagrad", "constant", "normal",
                              "uniform"],
    "_runtime.engine": ["JobEnded"],
    "_runtime.run": ["Run", "join"],
    "_runtime.table": ["KeySampler", "Table"],
    "_saved.model_writer": ["write_model"],
    "_saved.report": ["Report", "report"],
    "_saved.table": ["SavedTable"],
}
_MODULES = {name: module for module, names in _NAMES_BY_MODULE.items() for name in names}

_read_sources()


def __getattr__(name):
    if name not in _MODULES:
        raise AttributeError(f"module 'hemiola' has no attribute {name!r}")
    module = importlib.import_module(f".{_MODULES[name]}", __name__)
    return getattr(module, "version" if name == "__version__" else name)


def __dir__():
    return [*globals(), *__all__]
