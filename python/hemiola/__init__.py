"""Fault-tolerant training on one machine or many: your own scripts, and built-in models."""

import importlib

# The names are imported when they are first used, so that the command `hemiola`, which is a part of
# this package, starts without loading NumPy. Type checkers follow the imports below.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from ._core import Error
    from ._core import version as __version__
    from ._engine import JobEnded
    from ._graph import KnowledgeGraph
    from ._logistic import LogisticRegression
    from ._parameter_server.arrays import hash_ids
    from ._parameter_server.declarations import (SGD, Adagrad, Adam, RowwiseAdagrad, constant,
                                                 normal, uniform)
    from ._parameter_server.model_writer import write_model
    from ._parameter_server.saved import SavedTable
    from ._parameter_server.table import KeySampler, Table
    from ._recommender import Recommender
    from ._report import Report, report
    from ._run import Run, join
    from ._runs import RunRecord, load, runs
    from ._words import Word2Vec

__all__ = ["Adagrad", "Adam", "Error", "JobEnded", "KeySampler", "KnowledgeGraph",
           "LogisticRegression", "Recommender", "Report", "RowwiseAdagrad", "Run", "RunRecord",
           "SGD", "SavedTable", "Table", "Word2Vec", "__version__", "constant", "hash_ids", "join",
           "load", "normal", "report", "runs", "uniform", "write_model"]

_MODULES = {"Error": "_core", "JobEnded": "_engine", "KnowledgeGraph": "_graph",
            "LogisticRegression": "_logistic", "Recommender": "_recommender", "Run": "_run",
            "RunRecord": "_runs", "Word2Vec": "_words", "__version__": "_core", "join": "_run",
            "load": "_runs", "runs": "_runs", "hash_ids": "_parameter_server.arrays",
            "write_model": "_parameter_server.model_writer",
            "SavedTable": "_parameter_server.saved",
            **dict.fromkeys(["Report", "report"], "_report"),
            **dict.fromkeys(["KeySampler", "Table"], "_parameter_server.table"),
            **dict.fromkeys(["SGD", "Adagrad", "RowwiseAdagrad", "Adam", "constant", "normal",
                             "uniform"], "_parameter_server.declarations")}


def __getattr__(name):
    if name not in _MODULES:
        raise AttributeError(f"module 'hemiola' has no attribute {name!r}")
    module = importlib.import_module(f".{_MODULES[name]}", __name__)
    return getattr(module, "version" if name == "__version__" else name)


def __dir__():
    return [*globals(), *__all__]
