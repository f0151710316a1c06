"""Recommenders, word vectors, graph embeddings and logistic regression, on one machine or many."""

from ._core import Error
from ._core import version as __version__
from ._graph import KnowledgeGraph
from ._logistic import LogisticRegression
from ._recommender import Recommender
from ._runs import Run, load, runs
from ._words import Word2Vec

__all__ = ["Error", "KnowledgeGraph", "LogisticRegression", "Recommender", "Run", "Word2Vec",
           "__version__", "load", "runs"]
