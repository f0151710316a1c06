"""Word2Vec and KnowledgeGraph."""

import gc
import pickle
from pathlib import Path

import hemiola as hm
import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
from conftest import command

RNG = np.random.default_rng(0)
SENTENCES = [[f"{topic}{n}" for n in RNG.integers(10, size=8)] for topic in "Abc" * 700]


def fit_word2vec(sentences):
    return hm.Word2Vec(vector_size=16, sample=0, workers=1).fit(sentences)


def test_words_of_a_topic_are_near():
    model = pickle.loads(pickle.dumps(fit_word2vec(SENTENCES)))
    assert {word[0] for word, _ in model.most_similar("A1", topn=9)} == {"A"}
    assert model.score([("A1", "A2", 9), ("A1", "b2", 1), ("A1", "?", 5)]) == pytest.approx(1)
    assert model.most_similar(model["A1"])[0] == ("A1", pytest.approx(1))
    with pytest.raises(hm.Error, match="'z' is not in the vocabulary"):
        model.most_similar("z")


def test_gensim_finds_the_same_words():
    pytest.importorskip("gensim", reason="needs gensim from conda-forge")
    model, query = fit_word2vec(SENTENCES), (["A1", "b1"], ["A2"])
    assert dict(model.most_similar(*query, topn=9)) == pytest.approx(
        dict(model.to_gensim().most_similar(*query, topn=9)), abs=1e-5)


def test_each_form_of_text_gives_the_same_vectors():
    texts, wanted = [" ".join(sentence) for sentence in SENTENCES], fit_word2vec(SENTENCES)["b1"]
    Path("t.txt").write_text("\n".join(texts) + "\n")
    for form in ("t.txt", iter(texts), pd.Series(SENTENCES), pl.Series(SENTENCES),
                 pa.table({"text": texts})):
        assert (fit_word2vec(form)["b1"] == wanted).all()


@pytest.mark.parametrize("sentence", [["New York", "[a", "b\n"], [3, 4, 5]])
def test_words_may_contain_whitespace_or_be_numbers(sentence):
    assert fit_word2vec([sentence] * 50).words_ == sentence


@pytest.mark.parametrize("kind", [bytes, bytearray])
def test_a_sentence_of_bytes_is_split_into_words(kind):
    assert fit_word2vec([kind(b"to be \xff\n")] * 50).words_ == [b"to", b"be", b"\xff"]


def test_a_pickled_graph_model_predicts_hidden_facts_and_remembers_the_known_ones():
    facts = [(f"p {a}", step, f"p {b}") for a in range(60) for b in range(60) for step in (1, 2)
             if (a + step) % 6 == b % 6]
    hidden = facts[::23]
    model = hm.KnowledgeGraph(dim=4, epochs=60, workers=1).fit(f for f in facts if f not in hidden)
    model = pickle.loads(pickle.dumps(model))
    gc.collect()
    head, relation, tail = hidden[3]
    assert model.score(hidden) > 0.9
    (best, score), = model.predict_tails(head, relation, 1, new=True)
    assert best == tail and model.predict([hidden[3]]) == pytest.approx([score], rel=1e-4)
    assert all((h, relation, tail) in facts for h, _ in model.predict_heads(relation, tail))
    assert int(model.most_similar("p 7")[0][0][2:]) % 6 == 1


def test_a_graph_model_evaluates_the_same_after_its_training_file_is_deleted():
    facts = [(f"p{a}", "knows", f"p{a % 7}") for a in range(60)]
    pd.DataFrame(facts).to_csv("facts.tsv", sep="\t", header=False, index=False)
    model = hm.KnowledgeGraph(dim=4, epochs=1).fit("facts.tsv")
    before = model.evaluate(facts[:9], known=[])
    Path("facts.tsv").unlink()
    assert len(model.predict(facts)) == 60
    assert model.evaluate(facts[:9], known=[]) == before


def test_a_warm_start_spells_words_as_the_command_did_that_trained_the_model():
    Path("w.txt").write_text("The Cat sat, on the Mat.\n" * 100)
    command("train", "w.txt", "model.kind=word2vec", "model.dim=4", "train.epochs=1")
    model = hm.Word2Vec.load("w").set_params(warm_start=True)
    words = set(model.words_)
    assert set(model.fit("w.txt").words_) == words
    assert set(model.fit([["The", "Mat."]] * 100).words_) == words
