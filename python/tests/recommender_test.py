"""Tests of Recommender, which also cover the behaviour that all estimators share."""

import concurrent.futures
import datetime
import gc
import json
import os
import pickle
import signal
import subprocess
import sys
import tempfile
import uuid
import warnings
import zlib
from pathlib import Path

import duckdb
import hemiola as hm
import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
import scipy.sparse
from conftest import clicks, command, ratings, wait_until
from hemiola import Recommender

RATINGS, HELD_OUT, CLICKS = ratings(), ratings(5000, seed=1), clicks()


@pytest.fixture(scope="module")
def rated():
    return Recommender(workers=1).fit(RATINGS)


def in_file(name, write):
    write(name, index=False)
    return name


FORMS = {
    "csv": lambda df: in_file("r.csv", df.to_csv),
    "parquet": lambda df: in_file("r.parquet", df.to_parquet),
    "arrow": lambda df: pa.concat_tables([pa.table(df)[:777], pa.table(df)[777:]]),
    "dictionary": lambda df: pa.table(df.astype({"who": "category", "stars": "int8"})),
    "float16": lambda df: pa.table(df.astype({"stars": "float16"})),
    "polars": pl.from_pandas,
    "duckdb": lambda df: duckdb.from_df(df).select("who, what, stars::decimal(3, 1) as stars"),
    "categories": lambda df: df.astype({"who": "category", "what": float}),
    "array": pd.DataFrame.to_numpy,
    "tuples": lambda df: df.itertuples(index=False),
    "dict": lambda df: df.to_dict("list"),
}


@pytest.mark.parametrize("form", FORMS)
def test_each_form_of_data_gives_the_same_model(rated, form):
    other = Recommender(workers=1).fit(FORMS[form](RATINGS))
    assert other.recommend("u5") == rated.recommend("u5")
    assert other.score(FORMS[form](HELD_OUT)) == other.score(HELD_OUT) \
        == rated.score(HELD_OUT) > -0.9


def test_four_nodes_learn_as_well_as_one(rated):
    four = Recommender(nodes=4).fit(RATINGS)
    assert four.run_.summary["nodes"] == 4
    assert four.score(HELD_OUT) == pytest.approx(rated.score(HELD_OUT), rel=0.01)


def test_several_threads_or_nodes_learn_the_same_from_clicks_as_one_thread():
    one, *others = (Recommender(factors=4, epochs=12, **parallelism).fit(CLICKS).predict(CLICKS)
                    for parallelism in ({"workers": 1}, {"workers": 3}, {"nodes": 4}))
    assert (others[0] == one).all() and np.abs(others[1] - one).mean() < 0.01 * one.mean()


def test_predictions_are_returned_in_the_order_of_the_input(rated):
    liked, disliked = rated.predict([("u1", 5), ("u1", 6)])
    assert liked > 3 > disliked
    errors = rated.predict(HELD_OUT[["what", "who"]]) - HELD_OUT.stars
    assert np.sqrt(np.mean(errors**2)) == pytest.approx(-rated.score(HELD_OUT), rel=1e-4)


def test_items_that_a_user_has_clicked_are_not_recommended():
    matrix = scipy.sparse.csr_array((np.ones(len(CLICKS)), (CLICKS.who, CLICKS.what))) > 0
    model = Recommender(factors=4, epochs=20, workers=1).fit(matrix)
    for user, best in enumerate(model.recommend(np.arange(20))):
        assert [(item % 4, matrix[user, item]) for item, _ in best] == [(user % 4, False)] * 10
    assert {item % 4 for item, _ in model.similar_items(7)} == {3}


@pytest.mark.parametrize("items", [
    ["a b", " c ", "d\te", "f\ng", "", '"h', "#i", "%j", "\\x41", "7", "07", "é", "NA", "\\str:"],
    ["a,b,c", "d,e,f", "a name of more than, say, twelve bytes"], [-1, 2**70, 0], [b"\0\xff", 1.5],
    [uuid.UUID(int=1), datetime.date(2020, 1, 2), ("a b", 1, ("1",)), pd.Timestamp(2020, 1, 2)]])
def test_ids_of_any_type_are_unchanged_by_saving_and_loading(items):
    rows = [(item, item) for item in items] * 5
    tables = [rows] + ([pl.DataFrame(rows, orient="row")] if isinstance(items[0], str) else [])
    for table in tables:
        Recommender(epochs=1).fit(table).save("m")
        model = Recommender.load("m")
        assert set(model.users_) == set(model.items_) == set(items)
        assert {item for item, _ in model.recommend(items[0], 99)} == set(items[1:])
        assert np.isfinite(model.predict(table)).sum() == len(rows)


@pytest.mark.parametrize("events, later, loss", [
    (RATINGS, HELD_OUT, None), (CLICKS, clicks(seed=1), "squared"),
    (CLICKS, clicks(seed=1), "bpr")])
def test_folded_in_users_and_items_score_nearly_as_well_as_trained_ones(events, later, loss):
    def new(table):
        return table.who.isin(events.who[:30]) | (table.what < 20)
    model = Recommender(factors=4, epochs=20, workers=1, loss=loss).fit(events[~new(events)])
    before = model.predict(later[~new(later)])
    model = pickle.loads(pickle.dumps(model.fold_in(events[new(events)])))
    assert (model.predict(later[~new(later)]) == before).all()
    fully_trained = Recommender(factors=4, epochs=20, workers=1, loss=loss).fit(events)
    for part in (later[later.who.isin(events.who[:30])], later[later.what < 20]):
        folded_in, trained = model.evaluate(part), fully_trained.evaluate(part)
        name = "auc" if "auc" in trained else "rmse"
        assert folded_in["unknown"] == 0 and \
            folded_in[name] == pytest.approx(trained[name], rel=0.05)
    seen = set(events.what[events.who == events.who[0]])
    assert set(dict(model.recommend(events.who[0], 999))) == set(events.what) - seen


@pytest.mark.parametrize("loss", ["squared", "bpr"])
def test_folding_in_clicks_in_two_calls_gives_similar_predictions_to_one_call(loss):
    own, other = (list(CLICKS.what[CLICKS.who == who].unique()) for who in CLICKS.who.unique()[:2])
    events = [(9999, item) for item in other[:1] + own]
    model = Recommender(epochs=10, workers=1, loss=loss).fit(CLICKS)
    at_once = pickle.loads(pickle.dumps(model)).fold_in(events)
    model.fold_in(events[:1]).fold_in(events[1:])
    pairs = [(9999, item) for item in model.items_]
    assert np.corrcoef(model.predict(pairs), at_once.predict(pairs))[0, 1] > 0.9


def test_concurrent_calls_of_fold_in_lose_no_user():
    model = Recommender(epochs=2).fit(CLICKS)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda user: model.fold_in([(user, 1)]), range(9000, 9020)))
    assert set(model.users_) >= set(range(9000, 9020))


@pytest.mark.parametrize("table, kind", [
    (lambda r: {"user": r.who, "item": r.what, "time": r.index + 880_000_000}, "ranking"),
    (lambda r: {"movieId": r.what, "userId": r.who}, "ranking"),
    (lambda r: {"order_id": r.index, "customer": r.who, "sku": r.what, "rating": r.stars}, "mf")])
def test_names_of_columns_mean_the_same_in_a_frame_and_in_a_file(table, kind):
    frame = pd.DataFrame(table(RATINGS))
    frame[::-1].sample(frac=1, random_state=1).to_parquet("with_index.parquet")
    for events in frame, in_file("r.csv", frame.to_csv), "with_index.parquet":
        model = Recommender(epochs=1).fit(events)
        assert model.run_.settings["model.kind"] == kind and set(model.users_) == set(RATINGS.who)


def test_many_columns_with_unrecognised_names_are_rejected_in_a_frame_and_in_a_file():
    frame = RATINGS.assign(shop="x", day="2020-01-01").reset_index()
    for events in frame, in_file("r.csv", frame.to_csv):
        with pytest.raises(hm.Error, match=r"columns=\["):
            Recommender().fit(events)


def test_a_model_can_be_saved_in_an_atexit_handler():
    script = ("import atexit; atexit.register(lambda: model.save('late')); import hemiola;"
              "model = hemiola.Recommender(epochs=1).fit([(n % 9, n % 7) for n in range(30)])")
    subprocess.run([sys.executable, "-c", script], check=True)
    assert Recommender.load("late").users_


def test_a_worker_that_cannot_start_is_reported_with_a_clear_message():
    script = ("import hemiola, resource; size = int(open('/proc/self/statm').read().split()[0]);"
              "resource.setrlimit(resource.RLIMIT_AS, (4096 * size + (2 << 30),) * 2);"
              "hemiola.LogisticRegression(epochs=1, workers=1000).fit([[0], [1]], [0, 1])")
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True,
                          timeout=60, check=False, env=os.environ | {"MALLOC_ARENA_MAX": "1"})
    assert "cannot start worker" in done.stderr, done.stderr


@pytest.mark.parametrize("loss, other, lacks", [("bpr", "squared", "model.unclicked"),
                                                ("squared", "bpr", "model.negatives")])
def test_old_runs_without_a_loss_setting_can_fold_in_and_resume(loss, other, lacks):
    def answers():
        model = Recommender.load("c").fold_in([(999, 1), (999, 5)])
        return model.recommend(999), model.score(clicks(seed=1))
    train = ["train", in_file("c.csv", CLICKS.to_csv), "data.kind=clicks", "train.epochs=4"]
    command(*train, f"model.loss={loss}")
    wanted = answers()
    for path in Path("runs/c/1").rglob("manifest.json"):
        manifest = json.loads(path.read_text())
        del manifest["settings"]["model.loss"], manifest["settings"][lacks]
        del manifest["checksum"]
        text = json.dumps(manifest)[:-1]
        path.write_text(f'{text},\n  "checksum": {zlib.crc32(text.encode())}\n}}\n')
    assert answers() == wanted
    with pytest.raises(AssertionError, match=f"was written with model.loss = {loss}"):
        command(*train, "train.epochs=6", f"model.loss={other}", "--resume")
    assert "epoch 1/" not in command(*train, "train.epochs=6", f"model.loss={loss}", "--resume")


def test_old_job_files_without_a_loss_setting_get_a_hint_to_add_it():
    job = '[train]\nepochs = 1\n[data]\nexamples = 9000\n[model]\nkind = "ranking"\n'
    Path("tuned.toml").write_text(job + "l2 = 0.04")
    assert "add model.loss=bpr" in command("train", "tuned.toml")
    Path("drawn.toml").write_text(job + "l2 = 0.04\nnegatives = 3")
    with pytest.raises(AssertionError, match='only to model.loss = "bpr"'):
        command("train", "drawn.toml")
    assert "add model.loss" not in command("train", "drawn.toml", "model.loss=bpr")


@pytest.mark.parametrize("columns", [["who", "what", "stars"], [3, 2, 0]])
def test_a_model_fitted_on_selected_columns_of_a_file_accepts_data_frames(rated, columns):
    RATINGS.assign(day=7)[["stars", "day", "what", "who"]].to_csv("r.csv", index=False)
    model = Recommender(workers=1).fit("r.csv", columns=columns)
    assert model.score(HELD_OUT) == rated.score(HELD_OUT)
    assert model.fold_in([("new", 1, 5), ("new", 5, 5)]).recommend("new")


def test_a_saved_model_works_on_the_command_line_and_only_overwrites_another_model(rated):
    rated.save("shop")
    rated.save("shop")
    model = Recommender.load("shop")
    assert model.recommend("u1") == rated.recommend("u1")
    assert f"item {model.recommend('u1')[0][0]}\n" in command("predict", "shop", "--user", "u1")
    Path("shop/mine.txt").touch()
    with pytest.raises(hm.Error, match="is not just a saved model"):
        rated.save("shop")
    with pytest.raises(hm.Error, match="kind mf, which Word2Vec cannot load"):
        hm.Word2Vec.load("shop")
    folder = model.run_.path
    del model
    gc.collect()
    assert not folder.exists()


@pytest.mark.parametrize("wrong, said", [
    (lambda r: r.fit(RATINGS.assign(day=1)), "select the columns for user, item, rating"),
    (lambda r: r.fit(RATINGS, columns=["who", "wat"]), "no column 'wat'"),
    (lambda r: r.fit(RATINGS[:0]), "no rows"),
    (lambda r: r.fit(pa.table({"u": ["a", None], "i": [1, 2]})), "row 1: an id is missing"),
    (lambda r: r.fit([(1, 2), (pd.NA, 2)]), "row 1: an id is missing"),
    (lambda r: r.fit([(1, 2, "good")]), "row 0: a rating must be a number, not 'good'"),
    (lambda r: r.fit("none.csv"), "none.csv"),
    (lambda r: r.recommend("u1", exclude="a"), "lists of items"),
    (lambda r: r.recommend("u1", exclude=r.recommend("u1")), "an item with its score"),
    (lambda r: r.recommend("u1", candidates={"u1": r.similar_items(1)}), "an item with its score"),
    (lambda r: r.fit(CLICKS, weights=[1, 2]), "each of the 10000 events"),
    (lambda r: r.fit(CLICKS.assign(times=-1), weights="times"), "weight of 0 or more"),
    (lambda r: r.fit(CLICKS, weights=np.zeros(len(CLICKS))), "all `weights` are zero"),
    (lambda r: r.fit(CLICKS.assign(times=0), weights="times"), "all `weights` are zero"),
    (lambda r: r.fold_in([("new", 1)]), "need a rating"),
    (lambda r: r.score([("u1", 1)]), "nothing can be evaluated"),
    (lambda r: Recommender(factors=0).fit(CLICKS), "`factors`"),
    (lambda r: Recommender(loss="bpr").fit(RATINGS), "`loss` applies only to clicks"),
    (lambda r: Recommender(loss="warp").fit(CLICKS), '"squared" or "bpr"'),
    (lambda r: Recommender(regularization=-1).fit(CLICKS), "at least 0"),
    (lambda r: Recommender(learning_rate=2).fit(CLICKS), "at most 1.9"),
    (lambda r: Recommender().recommend(1), "call fit"),
])
def test_an_invalid_call_raises_a_clear_error_and_leaves_the_model_usable(rated, wrong, said):
    with pytest.raises(hm.Error, match=said):
        wrong(rated)
    assert rated.recommend("u1")


def test_fit_uses_one_node_even_if_another_launcher_has_set_rank_and_world_size(monkeypatch):
    monkeypatch.setenv("RANK", "1")
    monkeypatch.setenv("WORLD_SIZE", "2")
    for events in CLICKS, in_file("c.csv", CLICKS.to_csv):
        assert Recommender(epochs=1).fit(events).run_.summary["nodes"] == 1


def start_endless_training(nodes):
    """Starts a script that fits for very many epochs, and returns once it shows a progress bar.

    With `nodes` = 0 it trains on one node from data in memory, and otherwise from a file.
    """
    data = "'r.csv'" if nodes else "[(f'u{n % 99}', n % 997) for n in range(9999)]"
    RATINGS.to_csv("r.csv", index=False)
    script = (f"import hemiola, signal; signal.signal(2, signal.default_int_handler)\n"
              f"r = hemiola.Recommender(epochs=100_000, nodes={nodes or 1}, verbose=True)\n"
              f"print(len(r.fit({data}).recommend('u1')), r.run_.summary['ended_early'])")
    python = subprocess.Popen([sys.executable, "-c", script], stdout=-1, stderr=-1)
    assert python.stderr.read(30) == b"\r[" + b" " * 20 + b"] epoch "
    return python


@pytest.mark.parametrize("nodes", [0, 1, 2])
def test_a_progress_bar_is_shown_and_ctrl_c_keeps_the_partly_trained_model(nodes):
    python = start_endless_training(nodes)
    python.send_signal(signal.SIGINT)
    out, err = python.communicate(timeout=60)
    assert out == b"10 True\n" and b"interrupted" in err, err


@pytest.mark.parametrize("in_file", [False, True])
def test_a_failed_fit_has_the_code_of_its_cause(in_file):
    RATINGS.to_csv("r.csv", index=False)
    data = "r.csv" if in_file else RATINGS
    with pytest.raises(hm.Error) as wrong:
        hm.Recommender(settings={"train.no_such_setting": 1}).fit(data)
    assert wrong.value.code == "invalid_input"
    with pytest.raises(hm.Error) as diverged:
        hm.Recommender(epochs=3, learning_rate=100, settings={"train.optimizer": "sgd"}).fit(data)
    assert diverged.value.code == "diverged"


@pytest.mark.parametrize("nodes, how", [(1, signal.SIGKILL), (2, signal.SIGTERM)])
def test_killing_python_stops_training_and_removes_its_temporary_files(monkeypatch, nodes, how):
    with tempfile.TemporaryDirectory() as folder:
        monkeypatch.setenv("TMPDIR", folder)
        python = start_endless_training(nodes)
        with next(Path(folder).glob("hemiola_*/model_*/lock")).open("a") as lock:
            python.send_signal(how)
            python.wait()
            # Waits until no process holds the lock. 1 is the script's stdout, and 2 is LOCK_EX.
            script = "import fcntl; fcntl.lockf(1, 2); fcntl.flock(1, 2)"
            subprocess.run([sys.executable, "-c", script], stdout=lock, timeout=30, check=True)
        wait_until(lambda: not os.listdir(folder), 10)


def test_runs_from_the_command_line_can_be_loaded_and_inspected_in_python():
    RATINGS.to_csv("shop.csv", index=False)
    command("train", "shop.csv", "train.epochs=2")
    command("train", "shop.csv", "--workers=1")
    assert [run.path.name for run in hm.runs()] == ["2", "1"]
    assert list(hm.load("shop/1").history.epoch) == [1, 2]
    run = hm.load("shop")
    assert run.result["rmse"] == run.history.rmse.min()
    assert list(run.plot().axes[1].lines[0].get_ydata()) == list(run.history.rmse)
    rated = Recommender(workers=1, refit=False).fit(RATINGS)
    assert run.model.recommend("u1") == rated.recommend("u1")
    run.to_parquet("v.parquet")
    row = rated.item_factors_[rated.items_.index(7)]
    assert (pd.read_parquet("v.parquet").set_index("name").vector["item 7"] == row).all()
    with pytest.raises(hm.Error, match="there is no run shp"):
        hm.load("shp")


def test_gensim_gets_the_vectors_of_a_run():
    pytest.importorskip("gensim", reason="needs gensim from conda-forge")
    RATINGS.to_csv("shop.csv", index=False)
    command("train", "shop.csv", "--workers=1")
    rated = Recommender(workers=1, refit=False).fit(RATINGS)
    row = rated.item_factors_[rated.items_.index(7)]
    assert (hm.load("shop").to_gensim()["item 7"] == row).all()


def test_columns_are_found_by_names_such_as_user_id():
    events = {"item_id": [f"i{n % 7}" for n in range(40)], "UserId": [n % 9 for n in range(40)]}
    assert sorted(hm.Recommender(epochs=1).fit(events).users_) == list(range(9))


def test_an_id_that_looks_like_an_item_with_its_score_can_be_excluded():
    events = [("ann", "tea"), ("bob", "tea"), ("bob", ("tea", 0.5)), ("bob", "milk")]
    model = Recommender(epochs=1).fit(events)
    best = model.recommend("ann", exclude=[("tea", 0.5), ("unknown", 0.5)])
    assert [item for item, _ in best] == ["milk"]


def test_numpy_integers_select_the_same_columns_of_a_file_as_python_integers():
    Path("r.csv").write_text("".join(f"{n},u{n % 9},i{n % 7}\n" for n in range(40)))
    model = Recommender(epochs=1).fit("r.csv", columns=list(np.arange(1, 3)))
    assert sorted(model.users_) == [f"u{n}" for n in range(9)]


def test_pairs_are_user_and_item_although_the_training_had_them_in_another_order():
    rows = [(f"i{n % 7}", f"u{n % 9}", 1 + n % 5) for n in range(60)]
    model = Recommender(epochs=3, workers=1).fit(rows, columns=[1, 0, 2])
    wanted = model.predict({"user": ["u0", "u1"], "item": ["i0", "i1"]}).tolist()
    assert wanted[0] != wanted[1]
    assert model.predict([("u0", "i0"), ("u1", "i1")]).tolist() == wanted
    assert model.predict(rows[:2]).tolist() == wanted


@pytest.mark.parametrize("how", ["frame", "frame on two nodes", "command line", "partly named"])
def test_a_model_reads_a_frame_and_a_file_with_the_same_columns_alike(how):
    frame = RATINGS[["what", "who", "stars"]]
    if how == "partly named":
        frame = RATINGS[["stars", "who", "what"]]
    frame.to_csv("r.csv", index=False)
    if how.startswith("frame"):
        model = Recommender(epochs=3, nodes=1 if how == "frame" else 2)
        model.fit(frame, columns=["who", "what", "stars"])
    else:
        selection = ["data.columns.user=who", "data.columns.item=what"] * (how == "command line")
        command("train", "r.csv", "model.kind=mf", "train.epochs=3", *selection)
        model = Recommender.load("r")
    assert set(model.users_) == set(RATINGS.who)
    assert model.evaluate(frame) == model.evaluate("r.csv")
    assert model.evaluate(frame)["unknown"] == 0
    assert model.predict(frame) == pytest.approx(model.predict("r.csv"), abs=1e-4)


@pytest.mark.parametrize("nodes", [1, 2])
def test_weights_count_together_with_selected_columns(nodes):
    def factors(frame, columns):
        model = Recommender(epochs=1, nodes=nodes, random_state=1, settings={"sync.strict": True})
        return model.fit(frame, columns=columns, weights=RATINGS.stars).user_factors_

    typical = RATINGS.rename(columns={"who": "user", "what": "item"})
    assert factors(RATINGS, ["who", "what"]) == pytest.approx(factors(typical, ["user", "item"]),
                                                              abs=1e-4)


def test_fold_in_rejects_a_rating_that_is_far_outside_the_range_of_the_model():
    model = Recommender(epochs=1).fit(RATINGS)
    with pytest.raises(hm.Error):
        model.fold_in([("u5", 7777, 45000)])
    assert 7777 not in model.items_
    assert 7777 in model.fold_in([("u5", 7777, 6)]).items_


def test_stored_zeros_of_a_sparse_matrix_are_no_events_and_need_a_weight_all_the_same():
    matrix = scipy.sparse.csc_array((np.ones(len(CLICKS)), (CLICKS.who, CLICKS.what)))
    matrix.data[::7] = 0
    with_zeros = Recommender(epochs=2, random_state=1).fit(matrix, weights=matrix.data)
    matrix.eliminate_zeros()
    without = Recommender(epochs=2, random_state=1).fit(matrix, weights=matrix.data)
    assert (with_zeros.user_factors_ == without.user_factors_).all()


def test_a_text_file_gets_a_warning_if_the_column_numbers_of_the_fit_do_not_apply_to_it():
    rows = CLICKS[["what", "who"]].to_numpy()
    np.savetxt("c.csv", rows, "%d", ",")
    with pytest.warns(UserWarning, match="does not apply"):
        Recommender(epochs=1).fit(rows, columns=[1, 0]).predict("c.csv")
    with warnings.catch_warnings(action="error"):
        Recommender(epochs=1).fit("c.csv", columns=[1, 0]).predict("c.csv")
        Recommender(epochs=1).fit(rows).predict("c.csv")


def test_columns_may_be_those_of_a_data_frame():
    assert Recommender(epochs=1).fit(RATINGS, columns=RATINGS.columns[:2]).run_._kind == "ranking"


@pytest.mark.parametrize("events, key, value", [(CLICKS, "model.loss", "bpr"),
                                                (RATINGS, "model.bias", "false")])
def test_a_warm_start_continues_the_kind_of_model_that_the_command_has_trained(events, key, value):
    command("train", in_file("e.csv", events.to_csv), "train.epochs=1", f"{key}={value}")
    model = Recommender.load("e").set_params(warm_start=True).fit(events)
    assert model.run_.settings[key] == value
