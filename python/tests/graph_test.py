"""Tests which known facts KnowledgeGraph.evaluate filters out when it computes ranks."""

import warnings
from pathlib import Path

import hemiola as hm
import numpy as np
import pandas as pd
import polars as pl
import pytest

# Every entity is a true head and a true tail, so all ranks are 1 exactly when all facts are known.
FACTS = [(f"e{a}", "meets", f"e{b}") for a in range(20) for b in range(20)]
TEST, VALID = FACTS[::7], FACTS[3::7]
TRAIN = [fact for fact in FACTS if fact not in TEST + VALID]


def file_of(name, facts):
    Path(name).write_text("".join("\t".join(fact) + "\n" for fact in facts))
    return name


@pytest.mark.parametrize("from_file", [False, True])
def test_ranks_filter_out_known_facts_and_facts_held_out_during_the_fit(from_file):
    model = hm.KnowledgeGraph(dim=4, epochs=1, workers=1, settings={"data.hold_out": 0.2})
    model.fit(file_of("train.txt", TRAIN) if from_file else TRAIN)
    with pytest.warns(UserWarning, match="known="):
        assert model.evaluate(TEST)["mrr"] < 1
    parts = [file_of("first.txt", VALID[:9]), file_of("rest.txt", VALID[9:])]
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        for known in (VALID, file_of("valid.txt", VALID), parts, [*VALID, ("new", "meets", "e1")]):
            assert model.evaluate(TEST, known=known)["mrr"] == model.score(TEST, known=known) == 1
        assert model.evaluate(TEST, known=[])["mrr"] == model.score(TEST) < 1


def test_known_facts_may_be_a_list_of_tables():
    model = hm.KnowledgeGraph(dim=4, epochs=1, workers=1).fit(TRAIN)
    first, rest = VALID[:9], pd.DataFrame(VALID[9:], columns=["head", "relation", "tail"])
    for table in (first, np.array(first), pd.DataFrame(first), pl.DataFrame(first, orient="row"),
                  pd.DataFrame(first).to_dict("list"), file_of("first.txt", first)):
        assert model.score(TEST, known=[table, rest]) == 1
    for rows in [list(fact) for fact in VALID], pd.DataFrame(VALID).to_dict("records"):
        assert model.score(TEST, known=rows) == 1


@pytest.mark.parametrize("from_file", [False, True])
def test_a_warm_start_keeps_the_facts_of_earlier_fits(from_file):
    model = hm.KnowledgeGraph(dim=4, epochs=1, workers=1, warm_start=True)
    # The later fits meet the names in another order, and one has a new relation.
    for facts in TRAIN, [("e5", "likes", "e3"), *VALID[:9:-1]], VALID[:10]:
        model.fit(file_of("facts.txt", facts) if from_file else facts).save("saved")
        model = hm.KnowledgeGraph.load("saved")
    assert model.evaluate(TEST, known=[])["mrr"] == 1
    for head in "e0", "e5", "e19":
        tails = {tail for tail, _ in model.predict_tails(head, "meets", n=20, new=True)}
        assert tails == {fact[2] for fact in TEST if fact[0] == head}


def test_the_columns_selected_in_a_frame_also_apply_to_a_file():
    frame = pd.DataFrame(TRAIN, columns=["one", "link", "other"])[["link", "other", "one"]]
    frame.to_csv("facts.csv", index=False)
    model = hm.KnowledgeGraph(epochs=1).fit(frame, columns=["one", "link", "other"])
    assert model.evaluate("facts.csv") == model.evaluate(frame)
