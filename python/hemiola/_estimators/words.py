"""Word2Vec: word embeddings, trained by the model `word2vec`."""

import dataclasses
from functools import cached_property
from typing import Any, Self

import numpy as np

from .. import _core
from .._base.events import EventCallback
from .._base.temp import temporary_path
from .._core import Error
from .._saved.run_folder import keyed_vectors
from .estimator import Estimator, is_collection
from .frames import as_list, is_path, is_text_file, open_table
from .ids import Ids


def sentences_in(data):
    is_series = hasattr(data, "iloc") and data.ndim == 1
    if is_series or not (is_path(data) or hasattr(data, "__arrow_c_stream__")):
        return data
    names, parts = open_table(data)
    if len(names) != 1:
        raise Error(f"the columns are {names}; choose the one with the sentences")
    return (sentence for (part,) in parts([0]) for sentence in part)


def lines_of(data, ids):
    for row, sentence in enumerate(sentences_in(data)):
        if not hasattr(sentence, "__iter__"):
            raise Error(f"sentence {row} is {sentence!r}, not a string or a list of words")
        if isinstance(sentence, bytearray):  # whose words could not be ids
            sentence = bytes(sentence)
        words = sentence.split() if isinstance(sentence, (str, bytes)) else as_list(sentence)
        ids.infer_type(words)
        yield _core.format_sentence(words, ids.encode_name)


def ranks(values):
    """Returns the ranks for Spearman's correlation. Equal values share their mean rank."""
    _, inverse, counts = np.unique(values, return_inverse=True, return_counts=True)
    return (np.cumsum(counts) - counts / 2)[inverse]


@dataclasses.dataclass(kw_only=True, eq=False, repr=False)
class Word2Vec(Estimator):
    """Learns word vectors by skip-gram with negative sampling, with the parameters of gensim."""

    vector_size: int | None = None
    window: int | None = None
    min_count: int | None = None
    negative: int | None = None
    sample: float | None = None

    _KINDS = ("word2vec",)
    _KEPT_SETTINGS = (*Estimator._KEPT_SETTINGS, "data.words")
    _KEYS = Estimator._KEYS | {
        "vector_size": "model.dim", "window": "model.window", "min_count": "data.min_count",
        "negative": "model.negatives", "sample": "model.subsample"}

    def fit(self, sentences: Any, *, on_event: EventCallback | None = None) -> Self:
        """Learns from a file, or from an iterable of word lists or strings, which is read once.

        A sentence of bytes is split like a string, and its words are bytes.
        """
        defaults = {"data.kind": "text", "model.kind": "word2vec", "data.words": "as_is",
                    "data.hold_out": 0}
        if is_text_file(sentences):
            return self._train_on_file(sentences, defaults, {}, on_event)
        ids, = self._ids_for_fit(Ids(words=True))
        if not self._needs_file():
            memory = _core.Memory()
            for line in lines_of(sentences, ids):
                memory.add_sentence(line)
            return self._train(memory, defaults, {"ids": [vars(ids)]}, on_event)
        with temporary_path("sentences.txt") as path:
            with open(path, "wb") as file:
                file.writelines(lines_of(sentences, ids))
            (job := path.with_name("job.toml")).touch()
            return self._train(job, defaults | {"data.train": path}, {"ids": [vars(ids)]}, on_event)

    def _needs_file(self):
        """Only the reader of files converts words to lower case."""
        converts_words = self._starts_warm() and self.run_.settings.get("data.words") == "plain"
        return converts_words or super()._needs_file()

    def most_similar(self, positive: Any, negative: Any = None,
                     topn: int = 10) -> list[tuple[Any, float]]:
        """Returns (word, cosine) pairs for the words that are nearest to `positive` - `negative`.

        Each of the two is a word or a list of words. `positive` may also be a vector.
        """
        is_vector = getattr(positive, "dtype", "") in ("f4", "f8") and positive.ndim == 1
        plus, minus = ([self._row(word) for word in (words if is_collection(words) else [words])]
                       for words in ([] if is_vector else positive,
                                     [] if negative is None else negative))
        query = (positive if is_vector else self._normed[plus].sum(0)) - self._normed[minus].sum(0)
        cosines = self._normed @ (query / (np.linalg.norm(query) or 1))
        best = np.argsort(-cosines)[:topn + len(plus + minus)]
        return [(self.words_[r], float(cosines[r])) for r in best if r not in plus + minus][:topn]

    def similarity(self, one: Any, other: Any) -> float:
        return float(self._normed[self._row(one)] @ self._normed[self._row(other)])

    def score(self, pairs: Any) -> float:
        """Spearman's correlation with human judgements, given as rows of word, word, similarity.

        Rows with unknown words are left out.
        """
        if is_text_file(pairs):
            pairs = np.loadtxt(pairs, str, ndmin=2)
        names, parts = open_table(pairs)
        known = [(self.similarity(a, b), float(judgement))
                 for part in (parts([0, 1, 2]) if len(names) == 3 else [])
                 for a, b, judgement in zip(*part) if a in self and b in self]
        if len(known) < 2:
            raise Error("score() needs at least two rows, each with two known words and a number")
        return float(np.corrcoef([ranks(column) for column in zip(*known)])[0, 1])

    def to_gensim(self) -> Any:
        """Returns the vectors as gensim's KeyedVectors."""
        return keyed_vectors(self.words_, self.vectors_)

    def __contains__(self, word: Any) -> bool:
        return self._ids[0].name(word) in self._rows

    def __getitem__(self, words: Any) -> np.ndarray:
        if is_collection(words):
            return self.vectors_[[self._row(word) for word in words]]
        return self.vectors_[self._row(words)].copy()  # a view could change the model

    def _row(self, word):
        if word not in self:
            raise Error(f"{word!r} is not in the vocabulary: it occurs fewer than min_count times "
                        "in the text, or not at all")
        return self._rows[self._ids[0].name(word)]

    @cached_property
    def _rows(self):
        return {name: row for row, name in enumerate(self._names[0])}

    @cached_property
    def _normed(self):
        return self.vectors_ / np.linalg.norm(self.vectors_, axis=1, keepdims=True).clip(1e-30)

    @cached_property
    def words_(self) -> list:
        """The vocabulary, with the most frequent word first."""
        return [self._ids[0].value(name) for name in self._names[0]]

    @cached_property
    def vectors_(self) -> np.ndarray:
        """The embeddings, with one row for each of words_."""
        return self.run_._reader.values(self.run_.tables[0])
