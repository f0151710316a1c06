"""Tables from Python in a single process: values, conversions, errors, and saved tables."""

import array
import concurrent.futures
import os
import pickle
import threading
from pathlib import Path

import hemiola
import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

EXTREME_IDS = np.array([0, 1, -1, 2**63 - 1, -2**63])


class OnlyDLPack:
    def __init__(self, values):
        self.__dlpack__, self.__dlpack_device__ = values.__dlpack__, values.__dlpack_device__


@pytest.fixture
def run():
    with hemiola.join(quiet=True, folder="run") as joined:
        yield joined


def refusal(call, *arguments, **options):
    with pytest.raises(hemiola.Error) as raised:
        call(*arguments, **options)
    return raised.value


def numbered(count, dim):
    return np.arange(1, count * dim + 1, dtype=np.float32).reshape(count, dim)


def test_pushes_add_up_and_a_pull_creates_no_rows(run):
    table = run.table("t", dim=2, init=hemiola.constant(10))
    table.push(EXTREME_IDS, numbered(5, 2))
    table.push([-1, 2**64 - 1], [[1, 1], [2, 2]])  # the same id twice
    expected = 10 + numbered(5, 2) + [[0], [0], [3], [0], [0]]
    rows = table.pull(EXTREME_IDS)
    assert rows.dtype == np.float32 and (rows == expected).all()
    assert table.pull([7, 1, 7]).tolist() == [[10, 10], [13, 14], [10, 10]]
    assert run.count_rows(table) == 5 and sorted(run.owned_keys(table)) == sorted(EXTREME_IDS)
    assert (rows == expected).all()  # later calls do not overwrite the returned array
    rows[:] = 0
    assert (table.pull(EXTREME_IDS) == expected).all()


def test_one_call_accesses_several_tables_and_changes_none_if_a_part_is_invalid(run):
    a, b = run.table("a", dim=2), run.table("b", init=hemiola.constant(5), optimizer=hemiola.SGD(1))
    run.prefetch({a: EXTREME_IDS, b: ["x"]}, steps=2)
    run.push({a: (EXTREME_IDS, numbered(5, 2)), b: (["x", "x"], [[1], [2]])})
    for wrong in (["x"], [[np.nan]]), (["x"], [1, 2]), ["x"]:
        refusal(run.push, {a: ([7], [[1, 1]]), b: wrong})
    for wrong in [a], {"a": [1]}, {a: [1.5]}, {a: None}:
        refusal(run.pull, wrong)
    for read in run.pull, run.lookup:
        rows = read({b: [["x", "y"]], a: EXTREME_IDS})
        assert (rows[a] == numbered(5, 2)).all() and rows[b].tolist() == [[[2], [5]]]
    assert run.pull({}) == {} and a.lookup([7]).tolist() == [[0, 0]]
    assert (run.count_rows(a), run.count_rows(b)) == (5, 1)


def test_an_id_is_stored_from_its_third_push_on(run):
    for wrong in {"admit_after": 0}, {"admit_after": 256}, {"admit_after": 2, "rows": 4}:
        refusal(run.table, "wrong", **wrong)
    table = run.table("t", admit_after=3)
    for ids in ["a", "b", "b", "b"], ["a", "b"], ["a"], ["a"]:
        table.push(ids, np.ones((len(ids), 1)))
    assert table.pull(["a", "b"]).tolist() == [[2], [0]] and run.count_rows(table) == 1


def test_a_row_expires_when_it_is_no_longer_pushed_to(run):
    assert "write exactly_once=True" in str(refusal(run.table, "wrong", exact=True))
    for wrong in ({"expire_after": 0}, {"expire_after": 1.5},
                  {"expire_after": 2, "exactly_once": True}):
        refusal(run.table, "wrong", **wrong)
    table = run.table("t", init=hemiola.constant(5), expire_after=20)
    for epoch in run.epochs(4):
        for _ in run.blocks(10, size=1):
            table.push(["always", f"in {epoch}"], [[1], [1]])
    ids = ["always", "in 0", "in 1", "in 2", "in 3"]
    assert table.pull(ids).ravel().tolist() == [45, 5, 5, 15, 15] and run.count_rows(table) == 3


def test_ids_and_updates_are_accepted_in_any_container_layout_and_shape(run):
    table = run.table("t", rows=6, dim=2, init=numbered(6, 2))
    ids, unaligned = np.array([4, 2, 0]), np.zeros(25, np.uint8)[1:].view(np.int64)
    unaligned[:] = ids
    for same in (ids.astype(np.uint8), ids.astype(np.uint64), ids.astype(">u8"), ids.astype(object),
                 ids.astype(np.longlong), pickle.loads(pickle.dumps(ids)),
                 np.arange(6)[4::-2], unaligned, [4, 2, 0], (np.int32(4), 2, 0), range(4, -1, -2),
                 pd.Series(ids), array.array("q", ids), OnlyDLPack(ids),
                 np.frombuffer(ids.tobytes(), np.int64)):
        assert (table.pull(same) == numbered(6, 2)[ids]).all()
    for shaped in (np.int64(3), 3, np.arange(6).reshape(2, 3).T, np.zeros((2, 0), int)):
        assert np.array_equal(table.pull(shaped), numbered(6, 2)[shaped])
    assert table.pull([]).shape == (0, 2)
    table.push([], np.empty((0, 2)))
    table.prefetch([])
    update = numbered(3, 2)
    updates = [update.astype(np.float64), update.astype(np.float16), update.astype(">f4"),
               np.asfortranarray(update), update.repeat(2, 1)[:, ::2], OnlyDLPack(update)]
    for same in updates:
        table.push(ids, same)
    assert (table.pull(ids) == numbered(6, 2)[ids] + len(updates) * update).all()


def test_strings_are_hashed_with_xxh3(run):
    assert hemiola.hash_ids(["", "abc"]).view(np.uint64).tolist() == [
        0x2D06800538D394C2, 0x78AF5F94892F3950]
    table, names = run.table("t"), ["ann", "größe", "7"]
    table.push(names, [[1], [2], [3]])
    for same in (np.array(names), pd.Series(names), pd.Categorical(names),
                 [name.encode() for name in names], hemiola.hash_ids(names)):
        assert table.pull(same).tolist() == [[1], [2], [3]]
    assert (table.pull("ann").tolist(), table.pull(7).tolist()) == ([1], [0])


def test_initial_values_depend_only_on_the_seed_the_table_and_the_id():
    def initial(seed, ids):
        with hemiola.join(seed=seed, quiet=True) as run:
            tables = [run.table("normal", 8, init=hemiola.normal(0.1)),
                      run.table("uniform", 8, init=hemiola.uniform(2, 3))]
            return np.array([table.pull(ids) for table in tables])

    normal, uniform = rows = initial(1, range(1000))
    assert (initial(1, [999, 5]) == rows[:, [999, 5]]).all()
    assert (initial(2, [5]) != rows[:, [5]]).any()
    assert abs(normal.std() - 0.1) < 0.01 and 2 <= uniform.min() < 2.1 < 2.9 < uniform.max() <= 3


@pytest.mark.parametrize("optimizer", [
    hemiola.SGD(0.1, weight_decay=0.01), hemiola.Adagrad(0.1, eps=0.5),
    hemiola.RowwiseAdagrad(0.1, eps=0.5), hemiola.Adam(0.1, betas=(0.5, 0.75))], ids=repr)
def test_optimizers_follow_their_formulas(run, optimizer):
    table = run.table("t", dim=3, init=hemiola.constant(1), optimizer=optimizer)
    row, mean, squares, rate = np.ones(3), 0, 0, 0.1
    for step, halves in enumerate(np.random.default_rng(0).normal(size=(6, 2, 3)), 1):
        if step == 4:
            table.set_learning_rate(rate := 0.02)
        table.push([-5, -5], halves)
        gradient = halves.sum(axis=0)
        if isinstance(optimizer, hemiola.SGD):
            row -= rate * (gradient + 0.01 * row)
        elif isinstance(optimizer, hemiola.Adam):
            mean, squares = 0.5 * mean + 0.5 * gradient, 0.75 * squares + 0.25 * gradient**2
            row -= rate * mean / (1 - 0.5**step) / np.sqrt(squares / (1 - 0.75**step))
        else:
            squares += gradient**2 if type(optimizer) is hemiola.Adagrad else np.mean(gradient**2)
            row -= rate * gradient / (np.sqrt(squares) + 0.5)
    assert np.allclose(table.pull(-5), row, atol=1e-5)


def test_a_sampler_draws_in_proportion_to_its_weights(run):
    table = run.table("t", rows=3)
    weighted, uniform = run.sampler(table, [1, 0, 3]), run.sampler(table)
    for wrong in ([], [1, 2], [1, -1, 1], [0, 0, 0], [1, np.nan, 1], "abc"):
        refusal(run.sampler, table, wrong)
    refusal(run.sampler, run.table("sparse"))
    refusal(run.sampler, "t")
    assert np.allclose(np.bincount(weighted.draw(10_000)) / 10_000, [0.25, 0, 0.75], atol=0.03)
    assert set(uniform.draw(100)) == {0, 1, 2} and uniform.draw(0).shape == (0,)
    refusal(uniform.draw, -1)


def test_a_wrong_call_raises_an_error_and_changes_nothing(run):
    adding, dense = run.table("adding", dim=2), run.table("dense", dim=2, rows=4)
    learning, good = run.table("learning", dim=2, optimizer=hemiola.Adam(0.1)), np.ones((2, 2))
    for table in (adding, learning, dense):
        for ids in ([1.0, 2.0], np.ones(2), np.ones(2, bool), [True, False], [1, "a"], ["a", None],
                    [1, 2**64], [1, -2**63 - 1], [[1], [2, 3]], {1, 2}, None, slice(2),
                    ["a", "\ud800"], pd.Series([1, None], dtype="Int64"),
                    np.ma.array([1, 2], mask=[False, True]),
                    pa.chunked_array([pa.array([1, None]).dictionary_encode()])):
            refusal(table.pull, ids), refusal(table.prefetch, ids), refusal(table.push, ids, good)
        for updates in (good.ravel(), good[:1], np.ones((1, 4), np.float32),
                        good[None], np.ones((2, 3)), 1, None, good * 1j,
                        good > 0, good.astype(str), [[1, 2], [3]]):
            assert refusal(table.push, np.array([1, 2]), updates).code == "invalid_input"
        for value in (np.nan, -np.inf, 1e300):
            assert refusal(table.push, [1, 2], [[1, 1], [1, value]]).code == "diverged"
        refusal(table.prefetch, [1], -1), refusal(table.set_learning_rate, np.nan)
    for ids in ([1, 4], [1, -1], [1, 2**32 + 1], ["a", "b"]):
        refusal(dense.pull, ids), refusal(dense.prefetch, ids), refusal(dense.push, ids, good)
    refusal(adding.set_learning_rate, 0.1), refusal(learning.set_learning_rate, -1)
    refusal(run.add, 1), refusal(run.save, "model.safetensors")
    assert run.count_rows(adding) == run.count_rows(learning) == 0
    assert not dense.pull(range(4)).any()
    refusal(run.table, "too late")


def test_a_wrong_declaration_raises_an_error(run):
    run.table("taken")
    for name in ("taken", "", "a/b", "a\0b", 3):
        refusal(run.table, name)
    for options in ({"dim": 0}, {"dim": 1.5}, {"dim": 2**70}, {"rows": 0}, {"rows": 2**40},
                    {"init": 0.1}, {"init": hemiola.normal}, {"init": np.ones((2, 1))},
                    {"rows": 2, "dim": 3, "init": np.ones((3, 2))}, {"rows": 1, "init": [[np.nan]]},
                    {"optimizer": "adam"}, {"optimizer": hemiola.Adam}, {"partitions": 2},
                    {"optimizer": hemiola.SGD(-1)}, {"optimizer": hemiola.SGD("fast")},
                    {"optimizer": hemiola.Adam(0.1, betas=0.9)},
                    {"optimizer": hemiola.SGD(0.1), "exactly_once": True}):
        refusal(run.table, "t", **options)
    refusal(hemiola.normal, -1), refusal(hemiola.uniform, 1, 0), refusal(hemiola.constant, np.inf)


def test_a_table_refuses_calls_after_its_run_and_in_another_run():
    with hemiola.join(quiet=True) as run:
        table = run.table("t", rows=2)
        sampler = run.sampler(table)
        rows, ids = table.pull([0, 1]), sampler.draw(3)
        if (child := os.fork()) == 0:
            try:
                refusal(table.pull, [1])
                os._exit(0)
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
    with hemiola.join(quiet=True) as run:
        run.table("t", rows=2)
        refusal(table.pull, [1]), refusal(table.push, [1], [[1]]), refusal(sampler.draw, 1)
        refusal(run.count_rows, table)
    assert not rows.any() and set(ids) <= {0, 1}


def test_threads_may_call_a_table_in_turn_but_not_concurrently(run):
    table, pushes = run.table("t"), []
    with concurrent.futures.ThreadPoolExecutor(1) as other:
        run.once(lambda: refusal(other.submit(table.pull, [1]).result))

    def push_often():
        for _ in range(300):
            try:
                table.push(np.arange(1000), np.ones((1000, 1), np.float32))
                pushes.append(1)
            except hemiola.Error:
                pass

    threads = [threading.Thread(target=push_often) for _ in range(3)]
    for action in (threading.Thread.start, threading.Thread.join):
        list(map(action, threads))
    assert pushes and (table.pull(np.arange(1000)) == len(pushes)).all()


@pytest.mark.parametrize("leaves_by", ["break", "exception", "caught exception"])
def test_leaving_a_loop_over_blocks_early_fails_the_run_and_saves_nothing(leaves_by):
    with pytest.raises(KeyError if leaves_by == "exception" else hemiola.Error), \
            hemiola.join(quiet=True, folder="run") as run:
        table = run.table("t")
        for _ in run.epochs(2):
            try:
                for block in run.blocks(10, 2):
                    table.push([block.start], [[1]])
                    if leaves_by == "break":
                        break
                    raise KeyError
            except KeyError:
                if leaves_by == "exception":
                    raise
    assert not Path("run/summary.json").exists() and not Path("run/model").exists()


def test_totals_count_every_block(run):
    for block in run.blocks(25, 10):
        run.add(block.stop - block.start)
        run.add(np.float32(1), which=2)
    assert [run.totals()[which] for which in range(4)] == [25, 0, 3, 0]


def test_a_resumed_run_has_the_rows_and_the_optimizer_of_an_uninterrupted_one():
    def train(epochs, **options):
        with hemiola.join(quiet=True, **options) as run:
            table = run.table("t", 4, init=hemiola.normal(1), optimizer=hemiola.Adam(0.1))
            for epoch in run.epochs(epochs):
                if epoch == 1:
                    table.set_learning_rate(0.03)
                for block in run.blocks(5, 2):
                    table.push(EXTREME_IDS[block], table.pull(EXTREME_IDS[block]))
        return hemiola.load(run.finish().folder).table().pull(EXTREME_IDS)

    half = train(2, folder="twice")
    assert (train(4, folder="twice", resume=True) == train(4)).all() and (half != train(4)).all()


def test_a_saved_table_returns_the_rows_as_of_the_last_save(run):
    sparse = run.table("sparse", 3, init=hemiola.normal(1), optimizer=hemiola.Adam(0.1))
    dense, _ = run.table("dense", 2, rows=2000, init=numbered(2000, 2)), run.table("empty")
    ids = np.concatenate([EXTREME_IDS, hemiola.hash_ids([f"name {n}" for n in range(3000)])])
    sparse.push(ids, numbered(len(ids), 3))
    rows = sparse.pull(ids)
    run.save()
    dense.push([0], [[1, 1]])
    record = hemiola.load(run.finish().folder)
    saved = record.table("sparse")
    assert (len(saved), saved.dim, saved.rows) == (len(ids), 3, None)
    assert (saved.pull(ids) == rows).all() and (saved.pull("name 0") == rows[5]).all()
    assert saved.contains([[-1, 5]]).tolist() == [[True, False]] and saved.pull([]).shape == (0, 3)
    assert (saved.pull([5, 1], default=[7, 8, 9]) == [[7, 8, 9], rows[1]]).all()
    assert saved.pull(5, default=0).tolist() == [0, 0, 0]
    refusal(saved.pull, [1, 5]), refusal(saved.pull, [1], default=[1, 2])
    keys, vectors = map(np.concatenate, zip(*saved.batches(1000)))
    assert sorted(keys) == sorted(ids) and (saved.pull(keys) == vectors).all()
    assert (record.table("dense").pull(range(2000)) == numbered(2000, 2)).all()
    assert not record.table("dense").contains([2000, -1, 2**32]).any()
    assert not record.table("empty").contains([0]).any()
    refusal(record.table, "missing"), refusal(record.vectors, "sparse")


def test_a_damaged_table_is_refused():
    hemiola.write_model("model", {"t": (EXTREME_IDS, numbered(5, 2))})
    file = Path("model/t.0.safetensors")
    whole = file.read_bytes()
    for damaged in (whole[:-1], whole[:-1] + b"\1"):
        file.write_bytes(damaged)
        refusal(hemiola.load("model").table)


def test_a_job_starts_from_pretrained_vectors(monkeypatch):
    monkeypatch.setattr("hemiola._saved.table.BATCH_BYTES", 10_000)
    names, vectors = [f"name {n}" for n in range(3000)], numbered(3000, 2)
    hemiola.write_model("arrays", {"words": (names, vectors), "dense": vectors,
                                   "new": ([], np.empty((0, 5)))})
    record = hemiola.load("arrays")
    hemiola.write_model("copy", {name: record.table(name) for name in record.tables})
    with hemiola.join(quiet=True, resume="copy") as run:
        words = run.table("words", 2, optimizer=hemiola.Adagrad(lr=1))
        dense, new = run.table("dense", 2, rows=3000), run.table("new", 5, init=hemiola.constant(1))
        assert (words.pull(names) == vectors).all() and (dense.pull(range(3000)) == vectors).all()
        assert run.count_rows(words) == 3000 and new.pull(1).all()
        words.push(names[0], [3, 3])
        assert np.allclose(words.pull(names[0]), vectors[0] - 1)
    with pytest.raises(hemiola.Error) as other, hemiola.join(quiet=True, resume="copy") as run:
        run.table("words", 3).pull(1)
    assert other.value.code == "incompatible"


def test_invalid_pretrained_vectors_are_rejected_and_no_model_is_written():
    good = numbered(2, 2)
    for wrong in (([1, 1], good), ([1], good), ([1.5, 2], good), ([1, 2], good * np.nan), good[0],
                  good[:0], None):
        refusal(hemiola.write_model, "model", {"good": good, "wrong": wrong})
    refusal(hemiola.write_model, "model", {"../t": good}), refusal(hemiola.write_model, "model", {})
    assert not os.listdir()
    hemiola.write_model("model", {"t": good})
    refusal(hemiola.write_model, "model", {"t": good})


def test_vectors_are_imported_from_and_exported_to_parquet(monkeypatch):
    arrow, parquet = pytest.importorskip("pyarrow"), pytest.importorskip("pyarrow.parquet")
    monkeypatch.setattr("hemiola._saved.table.BATCH_BYTES", 32)
    names, vectors = list("abcde"), numbered(5, 2)
    parquet.write_table(arrow.table({"id": names, "vector": vectors.tolist()}), "theirs.parquet")
    hemiola.write_model("first", {"t": "theirs.parquet"})
    hemiola.load("first").table().to_parquet("ours.parquet")
    ours = parquet.read_table("ours.parquet").to_pydict()
    assert dict(zip(*ours.values())) == dict(zip(hemiola.hash_ids(names), vectors.tolist()))
    hemiola.write_model("second", {"t": "ours.parquet"})
    assert (hemiola.load("second").table().pull(arrow.array(names)) == vectors).all()
    for wrong in ({"id": [1, 2], "vector": [[1.0], [1.0, 2.0]]}, {"id": [1], "vector": [1.0]},
                  {"id": [1, None], "vector": [[1.0]] * 2}, {"name": [1], "vector": [[1.0]]},
                  {"id": [1, 2], "vector": [[1.0], None]}, {"id": [1], "vector": [[1.0, None]]}):
        parquet.write_table(arrow.table(wrong), "wrong.parquet")
        refusal(hemiola.write_model, "wrong", {"t": "wrong.parquet"})
    refusal(hemiola.write_model, "wrong", {"t": "missing.parquet"})
