"""Recommenders, word vectors, graph embeddings and logistic regression, on one machine or many."""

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
    from ._recommender import Recommender
    from ._run import Run, join
    from ._runs import RunRecord, load, runs
    from ._words import Word2Vec

__all__ = ["Error", "JobEnded", "KnowledgeGraph", "LogisticRegression", "Recommender", "Run",
           "RunRecord", "Word2Vec", "__version__", "join", "load", "runs"]

_MODULES = {"Error": "_core", "JobEnded": "_engine", "KnowledgeGraph": "_graph",
            "LogisticRegression": "_logistic", "Recommender": "_recommender", "Run": "_run",
            "RunRecord": "_runs", "Word2Vec": "_words", "__version__": "_core", "join": "_run",
            "load": "_runs", "runs": "_runs"}


def __getattr__(name):
    if name not in _MODULES:
        raise AttributeError(f"module 'hemiola' has no attribute {name!r}")
    module = importlib.import_module(f".{_MODULES[name]}", __name__)
    return getattr(module, "version" if name == "__version__" else name)


def __dir__():
    return [*globals(), *__all__]
