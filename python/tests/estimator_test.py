"""Tests how the estimators handle unknown ids, ambiguous columns, weights, seeds and refitting."""

import os
import pickle

import hemiola as hm
import numpy as np
import pandas as pd
import pytest
import scipy.sparse
from conftest import clicks, command, ratings
from hemiola import Recommender
from hemiola._estimators import training
from sklearn.datasets import load_digits

pytestmark = pytest.mark.filterwarnings("error", "ignore:the model has learnt nothing")

RATINGS = ratings(20_000).set_axis(["user", "item", "rating"], axis=1)
# Items with small numbers are the popular ones.
CLICKS = clicks().assign(what=lambda table: table.what % (4 + 4 * (table.index % 75)))
CLICKS = CLICKS.drop_duplicates().set_axis(["user", "item"], axis=1)
FACTS = [(f"p{a}", step, f"p{b}") for a in range(60) for b in range(60) for step in (1, 2)
         if (a + step) % 6 == b % 6]
SENTENCES = [[f"{topic}{n % 7}", f"{topic}{n % 5}"] * 4 for n in range(300) for topic in "abc"]
FITS = {"ratings": (Recommender, RATINGS), "clicks": (Recommender, CLICKS),
        "graph": (hm.KnowledgeGraph, FACTS), "words": (hm.Word2Vec, SENTENCES),
        "classes": (hm.LogisticRegression, *load_digits(return_X_y=True))}


@pytest.fixture(scope="module")
def rated():
    return Recommender(epochs=5, random_state=1).fit(RATINGS)


@pytest.fixture(scope="module")
def clicked():
    return Recommender(epochs=6, factors=4).fit(CLICKS)


def values(model):
    return model.run_.vectors()[1]


def items_of(best):
    return [item for item, _ in best]


def test_unknown_ids_are_predicted_from_the_mean_and_known_biases_and_count_in_the_rmse(rated):
    assert rated.predict([("nobody", -1)]) == pytest.approx(RATINGS.rating.mean(), abs=1e-3)
    by_item = rated.predict([("nobody", item) for item in rated.items_])
    assert np.corrcoef(by_item, rated.item_factors_[:, -1])[0, 1] > 0.999
    later = RATINGS.assign(user=["u1"] * 3 + ["nobody"] * (len(RATINGS) - 3))
    rmse = np.sqrt(np.mean((rated.predict(later) - later.rating)**2))
    assert rated.evaluate(later) == {"rmse": pytest.approx(rmse), "unknown": len(later) - 3}


def test_unknown_users_get_popular_items_and_unknown_items_count_as_misses(clicked):
    share = CLICKS.item.value_counts() / CLICKS.user.nunique()
    best = clicked.recommend([1, "nobody"], 5)[1]
    assert [score for _, score in best] == pytest.approx(list(share[:5]))
    assert clicked.predict([("nobody", item) for item in items_of(best)]) == pytest.approx(
        list(share[:5]))
    assert clicked.score([("nobody", item) for item in share.index[share == share.max()]]) == 1
    assert clicked.score([("nobody", share.index[-1])]) == 0
    liked = items_of(clicked.recommend(1, 1))[0]
    assert clicked.score([(1, liked)]) == 1 and clicked.score([(1, liked), (2, "new")]) == 0.5


def test_a_model_of_ratings_recommends_popular_items_to_an_unknown_user():
    stars = CLICKS.assign(rating=3 + CLICKS.user % 2)
    best = items_of(Recommender(epochs=2).fit(stars).recommend("nobody", 3))
    assert set(best) <= set(CLICKS.item.value_counts().index[:8])


@pytest.mark.parametrize("name, user", [("rated", "u1"), ("clicked", 1), ("clicked", "nobody")])
def test_candidates_and_exclusions_filter_the_whole_list(request, name, user):
    model = request.getfixturevalue(name)
    whole = model.recommend(user, 999)
    listed = items_of(whole)
    assert model.recommend(user, 3, exclude={listed[0], "unknown"}) == whole[1:4]
    assert model.recommend(user, candidates=[listed[9], listed[4], -1]) == [whole[4], whole[9]]
    assert model.recommend(user, candidates=listed[:3], exclude=listed[1:]) == whole[:1]
    assert model.recommend(user, candidates=[]) == []
    assert model.recommend([user, "other"], 2, exclude={user: listed[:2]}) == [
        whole[2:4], model.recommend("other", 2)]


def test_similar_items_takes_a_list(clicked):
    assert clicked.similar_items(np.array([1, 2]), 3) == [clicked.similar_items(1, 3),
                                                          clicked.similar_items(2, 3)]


@pytest.mark.parametrize("loss", ["squared", "bpr"])
def test_heavier_clicks_score_higher_and_weights_of_one_change_nothing(loss):
    def fit(weights):
        return Recommender(epochs=10, factors=4, loss=loss, workers=1).fit(CLICKS, weights=weights)

    def share_of_heavy_items(model):
        return np.mean([i % 8 < 4 for best in model.recommend(range(400), 5) for i, _ in best])
    plain, weighted = fit(None), fit(np.where(CLICKS.item % 8 < 4, 5, 0.2))
    assert (values(fit(np.ones(len(CLICKS)))) == values(plain)).all()
    assert share_of_heavy_items(weighted) > share_of_heavy_items(plain) + 0.2


def test_each_form_of_weights_gives_the_same_model():
    table = CLICKS.assign(plays=1 + CLICKS.item % 5).sort_values(["user", "item"])
    table[["plays", "user", "item"]].to_csv("plays.csv", index=False)
    matrix = scipy.sparse.csr_array((table.plays, (table.user, table.item)))
    first, *others = (
        Recommender(epochs=2, settings=settings).fit(events, weights=weights)
        for events, weights, settings in [
            (table, table.plays, {}), (table, "plays", {}), (table.to_numpy(), 2, {}),
            (table, "plays", {"data.cache": ""}), ("plays.csv", "plays", {}), ("plays.csv", 0, {}),
            (matrix, matrix.data, {})])
    for other in others:
        assert (values(other) == values(first)).all()
        assert other.score(clicks(seed=1)) == first.score(clicks(seed=1))


@pytest.mark.parametrize("name, third, kind", [
    ("price", 50 + 100.5 * RATINGS.rating, "ranking"), ("quantity", RATINGS.rating, "ranking"),
    ("liked", 1, "ranking"), ("grade", np.sort(RATINGS.rating), "mf")])
def test_a_third_column_is_interpreted_as_on_the_command_line(recwarn, name, third, kind):
    table = RATINGS[["user", "item"]].assign(**{name: third})
    table.to_csv("shop.csv", index=False)
    command("train", "shop.csv", "train.epochs=1")
    assert hm.load("shop").settings["model.kind"] == kind
    for events in "shop.csv", table:
        recwarn.clear()
        assert Recommender(epochs=1).fit(events).run_.settings["model.kind"] == kind
        if name != "quantity":  # its name says that it holds no ratings
            assert any(name in str(w.message) for w in recwarn) == (kind == "ranking")


def test_a_column_that_is_named_as_the_ratings_is_learnt_without_a_warning():
    table = RATINGS[["user", "item"]].assign(price=100.5 * RATINGS.rating)
    table.to_csv("shop.csv", index=False)
    for events in "shop.csv", table:
        model = Recommender(epochs=1).fit(events, columns=list(table))
        assert model.run_.settings["model.kind"] == "mf"


def test_timestamps_and_huge_values_are_not_learnt_as_ratings():
    times = CLICKS.assign(time=880_000_000 + CLICKS.index).to_numpy()
    with pytest.warns(UserWarning, match="does not look like ratings"):
        assert Recommender(epochs=1).fit(times).run_.settings["model.kind"] == "ranking"
    with pytest.raises(hm.Error, match="timestamps"):
        Recommender(epochs=1).fit(times, columns=[0, 1, 2])
    corrupted = RATINGS.assign(rating=np.where(RATINGS.index == 12_344, 1e30, RATINGS.rating))
    corrupted.to_csv("spoilt.csv", index=False)
    for events in corrupted, "spoilt.csv":
        with pytest.raises(hm.Error, match="rating number 12345 "):
            Recommender().fit(events)


@pytest.mark.parametrize("name", FITS)
def test_a_random_state_reproduces_a_fit_on_many_cores(monkeypatch, name):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(4))
    cls, *data = FITS[name]
    one, same, other = (cls(epochs=2, random_state=seed).fit(*data) for seed in (5, 5, 6))
    assert (values(one) == values(same)).all() and (values(one) != values(other)).any()
    assert one.run_.summary["workers"] == (4 if name == "clicks" else 1)


@pytest.mark.parametrize("team", [{"workers": 2}, {"nodes": 2}])
def test_a_random_state_warns_where_it_cannot_reproduce_the_fit(team):
    with pytest.warns(UserWarning, match="random_state does not reproduce"):
        Recommender(epochs=1, random_state=5, **team).fit(RATINGS)


@pytest.mark.parametrize("name", ["ratings", "clicks", "graph"])
def test_the_default_fit_ends_by_training_on_all_data(name):
    cls, data = FITS[name]
    iterator = data.itertuples(index=False) if isinstance(data, pd.DataFrame) else iter(data)
    model, partial = cls(workers=1).fit(iterator), cls(workers=1, refit=False).fit(data)
    assert model.run_.result == partial.run_.result
    whole = cls(workers=1, epochs=model.run_.result["epoch"]).fit(data)
    assert (values(model) == values(whole)).all()


def test_an_interrupted_refit_keeps_the_model_of_the_first_training(monkeypatch):
    def train_once(*arguments):
        monkeypatch.setattr(training, "train", interrupt)
        return train(*arguments)

    def interrupt(*_):
        raise KeyboardInterrupt
    expected, train = Recommender(refit=False).fit(CLICKS), training.train
    monkeypatch.setattr(training, "train", train_once)
    with pytest.warns(UserWarning, match="interrupted"):
        assert (values(Recommender().fit(CLICKS)) == values(expected)).all()


@pytest.mark.parametrize("nodes", [1, 2])
@pytest.mark.parametrize("name", FITS)
def test_a_warm_start_continues_from_a_saved_model(name, nodes):
    cls, *data = FITS[name]
    cls(epochs=10, workers=1).fit(*data).save("saved")
    cold, warm = (cls.load("saved").set_params(epochs=1, nodes=nodes, workers=1, warm_start=warm)
                  .fit(*data).run_.result["loss"] for warm in (False, True))
    assert warm < 0.9 * cold


@pytest.mark.parametrize("events", [RATINGS, CLICKS], ids=["ratings", "clicks"])
def test_a_warm_start_keeps_old_ids_and_learns_new_ones(events):
    is_new = events.item % 10 == 0
    model = Recommender(warm_start=True, workers=1).fit(events[~is_new])
    epochs, user = model.run_.result["epoch"], events.user[0]
    model = pickle.loads(pickle.dumps(model.fold_in(events[is_new][:5])))  # has no optimizer state
    model.fit(events[is_new])
    assert set(model.items_) == set(events.item) and model.run_.result["epoch"] == epochs
    assert set(items_of(model.recommend(user, 999))) == (
        set(events.item) - set(events.item[events.user == user]))


def test_a_warm_start_on_a_few_clicks_is_not_taken_for_divergence():
    is_new = CLICKS.user.isin(CLICKS.user.unique()[:5])
    model = Recommender(epochs=10, warm_start=True, workers=1).fit(CLICKS[~is_new])
    losses = list(model.fit(CLICKS[is_new]).run_.history["loss"])
    assert max(losses) < 2 * losses[0]


def test_ids_that_tables_and_files_store_differently_never_become_two_ids():
    events = RATINGS.assign(item="#" + RATINGS.item.astype(str))
    events.to_csv("events.csv", index=False)
    from_file = Recommender(epochs=1, warm_start=True).fit("events.csv")
    for _ in range(2):
        assert sorted(from_file.fit(events[:50]).items_) == sorted(set(events.item))
    from_table = Recommender(epochs=1, warm_start=True).fit(events)
    for method in (from_table.predict, from_table.fold_in, from_table.fit):
        with pytest.raises(hm.Error, match="read the file into a data frame"):
            method("events.csv")


def test_changing_a_returned_word_vector_does_not_change_the_model():
    model = hm.Word2Vec(epochs=1).fit(SENTENCES)
    model["a1"][:] = 7
    assert (model["a1"] != 7).all()


def test_a_warm_start_refuses_an_incompatible_model():
    with pytest.raises(hm.Error, match="kind ranking"):
        Recommender(epochs=1, warm_start=True).fit(CLICKS).fit(RATINGS)
    narrow = Recommender(epochs=1, factors=3, warm_start=True).fit(CLICKS)
    with pytest.raises(hm.Error, match="with factors=3, but this fit has factors=4"):
        narrow.set_params(factors=4).fit(CLICKS)
    graph = hm.KnowledgeGraph(epochs=1, dim=4, model="transe", warm_start=True)
    facts = [(head, "precedes", head + 1) for head in range(20)]
    with pytest.raises(hm.Error, match="with model=transe, but this fit has model=complex"):
        graph.fit(facts).set_params(model="complex").fit(facts)
    assert graph.set_params(model=None).fit(facts).run_.settings["model.scorer"] == "transe"
    with pytest.raises(hm.Error, match="classes of the earlier fit"):
        hm.LogisticRegression(warm_start=True).fit([[0], [1]], [0, 1]).fit([[0], [1]], [0, 2])
