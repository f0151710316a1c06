"""hemiola.join() and Run in a single process, and how a script's exit affects its run."""

import collections
import json
import math
import os
import signal
import time
from pathlib import Path

import hemiola
import numpy as np
import pytest
from hemiola._base import publish as _publish
from hemiola._runtime import state as _state
from jobs import Job, write_script


def test_a_run_iterates_over_epochs_and_blocks_and_writes_its_log_to_its_folder():
    with hemiola.join(name="first", quiet=True) as run:
        for epoch in run.epochs(5):
            blocks = sorted((block.start, block.stop) for block in run.blocks(25, 10))
            assert blocks == [(0, 10), (10, 20), (20, 25)]
            run.log(loss=np.float32(0.5), accuracy=epoch)
            if epoch == 2:
                break
    assert (run.id, run.workers, run.is_leader) == (0, 1, True)
    assert [(r["epoch"], r["loss"], r["accuracy"]) for r in run.history] == [
        (1, 0.5, 0), (2, 0.5, 1), (3, 0.5, 2)]
    record = hemiola.load(run.finish().folder)
    assert isinstance(record, hemiola.RunRecord) and len(record.history) == 3
    assert not (record.path / "model").exists()  # it has no tables
    with pytest.raises(hemiola.Error):
        run.checkpoint()


def test_a_log_between_two_steps_has_the_time_since_the_previous_one():
    with hemiola.join(folder="run", quiet=True) as run:
        exact = run._exact_steps([("weight", 1, True)], save=lambda: [b"0"], load=len)
        for _ in exact.steps(2):
            for _ in exact.micro_batches(1):
                time.sleep(0.05)
                exact.contribute([np.ones(1, np.float32)], 1)
            run.log(accuracy=1)
    first, second = map(json.loads, Path("run/metrics.jsonl").read_text().splitlines()[:2])
    assert min(first["seconds"], second["seconds"]) > 0.04
    assert second["elapsed"] == pytest.approx(first["elapsed"] + second["seconds"], abs=0.01)
    assert json.loads(Path("run/summary.json").read_text())["epochs"] == [first, second]


@pytest.mark.parametrize("method", ["barrier", "checkpoint", "finish"])
def test_a_call_after_an_exception_does_not_record_the_loop_as_finished(method):
    with pytest.raises(hemiola.Error) as raised, hemiola.join(name="crash", quiet=True) as run:
        try:
            for _ in run.epochs(3):
                raise ZeroDivisionError
        finally:
            getattr(run, method)()
    assert isinstance(raised.value.__context__, ZeroDivisionError)
    assert not list(Path("runs/crash").glob("*/checkpoints/*/manifest.json"))


def test_a_refused_push_after_an_exception_ends_the_run_even_if_the_script_ignores_both():
    with hemiola.join(folder="crash", quiet=True) as run:
        table = run.table("t")
        try:
            for _ in run.epochs(3):
                raise ZeroDivisionError
        except ZeroDivisionError:
            with pytest.raises(hemiola.Error):
                table.push([1], [[1]])
    assert not list(Path("crash").glob("**/manifest.json"))


def test_a_break_is_noticed_at_once_although_a_variable_refers_to_the_epochs():
    for _ in range(2):
        weights = np.zeros(1, np.float32)
        with hemiola.join(resume="auto", quiet=True) as run:
            run._exact_steps([], save=lambda: [weights], load=lambda view: np.copyto(
                weights, np.frombuffer(view, np.float32)))
            epochs = run.epochs(3)
            for _ in epochs:
                weights += 1
                break
            weights *= 10
        assert weights == 10


@pytest.mark.parametrize("wrap", [iter, enumerate, lambda loop: (epoch for epoch in loop)])
@pytest.mark.parametrize("breaks", [True, False])
def test_a_failure_after_a_break_leaves_a_checkpoint_and_one_in_the_loop_does_not(wrap, breaks):
    with pytest.raises(OSError), hemiola.join(folder="run", quiet=True) as run:
        for _ in wrap(run.epochs(3)):
            if breaks:
                break
            os.stat("missing")
        os.stat("missing")
    assert len(list(Path("run").glob("checkpoints/*/manifest.json"))) == breaks


def test_a_callback_that_fails_at_a_break_is_raised_by_the_next_call_and_nothing_is_stored():
    with pytest.raises(ZeroDivisionError), hemiola.join(folder="failed", quiet=True) as run:
        run._exact_steps([], save=lambda: [1 / 0], load=print, find_non_finite=str)
        for _ in run.epochs(3):
            break
    assert not list(Path("failed").glob("**/manifest.json"))


@pytest.mark.parametrize("name, advice", [("commit", "run.epochs"), ("is_up_to_date", "delete")])
def test_a_removed_member_says_what_to_do(name, advice):
    with hemiola.join(quiet=True) as run, pytest.raises(hemiola.Error, match=advice):
        getattr(run, name)


def test_finish_may_follow_a_break_while_an_earlier_exception_is_being_handled():
    try:
        raise FileNotFoundError
    except FileNotFoundError:
        run = hemiola.join(quiet=True)
        for _ in run.epochs(3):
            break
        run.finish()


def test_mean_and_sum_accept_numbers_arrays_and_dicts():
    data = np.arange(25.0)
    with hemiola.join(quiet=True) as run:
        assert run.mean(batch.mean() for batch in run.shard(data, 10)) == 12
        assert run.mean({"x": x.mean(), "größe": y.mean()}
                        for x, y in run.shard((data, -data), 7)) == {"x": 12, "größe": -12}
        assert math.isnan(run.mean(batch.mean() for batch in run.shard(data[:0])))
        assert (run.mean([1, 2]), run.mean(np.array(3)), run.mean({"a": 4})) == (1.5, 3, {"a": 4})
        assert (run.sum(2), run.sum({"a": 1})) == (2, {"a": 1})
        assert run.sum(np.eye(2)).tolist() == [[1, 0], [0, 1]]
        with pytest.raises(hemiola.Error):
            run.mean({f"key {len(batch)}": 1} for batch in run.shard(data, 20))
        with pytest.raises(hemiola.Error):
            run.mean([data])


def test_a_second_join_finishes_the_first_run_and_resumes_its_state():
    def count(epochs, **options):
        run = hemiola.join(folder="counted", quiet=True, **options)
        seen = run.state("seen", {"epochs": [], "weights": np.zeros(2, np.float32)})
        trained = []
        for epoch in run.epochs(epochs):
            trained.append(epoch)
            seen["epochs"].append(epoch)
            seen["weights"] += 1
        return run, trained, seen

    assert count(2)[1] == [0, 1]
    run, trained, seen = count(3, resume="auto")
    assert (trained, seen["epochs"]) == ([2], [0, 1, 2])
    run.save("saved/model.safetensors")
    run.finish()
    saved = Path("saved/model.safetensors").read_bytes()
    header = json.loads(saved[8:8 + int.from_bytes(saved[:8], "little")])
    assert header["seen.weights"] == {"dtype": "F32", "shape": [2], "data_offsets": [0, 8]}
    assert np.frombuffer(saved[-8:], np.float32).tolist() == [3, 3]


@pytest.mark.parametrize("state", [{"a.b": 1.0, "a": {"b": 2.0}}, {"a": {1: "x", "1": "y"}}])
def test_entries_that_would_be_saved_under_one_key_are_refused(state):
    with pytest.raises(hemiola.Error, match=r"`m\.a\.[b1]`"), hemiola.join(quiet=True) as run:
        run.state("m", state)
        run.save("model.safetensors")
    assert not Path("model.safetensors").exists()


def test_a_suspended_writer_cannot_replace_a_model_that_was_saved_after_it_began():
    def old_model():
        _publish.save_model_file("model[1]", lambda: [b"new"])  # as if by the next leader
        return [b"old"]

    with pytest.raises(hemiola.Error, match="another process"):
        _publish.save_model_file("model[1]", old_model)
    assert [(path.name, path.read_bytes()) for path in Path().glob("*model*")] == [
        ("model[1]", b"new")]


def test_state_keeps_its_types_and_is_never_pickled():
    state = {1: (2.5, -math.inf, None), "set": {1, 2}, "bytes": b"\0\xff", "list": [True, 2**70],
             "counter": collections.Counter({3: 1}), "scalar": np.float32(0.1),
             "array": np.eye(2, dtype=np.int16), "seen": collections.defaultdict(list, {"a": [1]})}
    assert repr(_state.decode(_state.encode(state, "state"))) == repr(state)
    with hemiola.join(quiet=True) as run:
        for wrong in (3, {"function": print}, {"masked": np.ma.array([1, 2], mask=[0, 1])}):
            with pytest.raises(hemiola.Error):
                run.state("wrong", wrong)


@pytest.mark.parametrize("where", ["once", "state", "save"])
def test_an_exception_in_a_callback_propagates_unchanged_and_fails_the_run(where):
    injected, armed = KeyError("planted"), []

    def callback(name, value=None):
        if armed and name == where:
            raise injected
        return value

    class Counter:
        def state_dict(self):
            return callback("state", {})

        def load_state_dict(self, state):
            pass

    run = hemiola.join(folder="failed", quiet=True)
    run.state("counter", Counter())
    run._exact_steps([("w", 1, True)], save=lambda: callback("save", [b"1234"]), load=print)
    armed.append(True)
    with pytest.raises(KeyError) as raised:
        for _ in run.epochs(2):
            run.once(lambda: callback("once"))
            run.checkpoint()
    assert raised.value is injected
    with pytest.raises(hemiola.Error):
        run.finish()
    assert not Path("failed/summary.json").exists()


@pytest.mark.parametrize(("ending", "code", "finishes"), [
    ("pass", 0, True),
    ("sys.exit(0)", 0, True),
    ("with contextlib.suppress(SystemExit): sys.exit(1)", 0, True),
    ("sys.exit(3)", 3, False),
    ("raise SystemExit('no')", 1, False),
    ("1 / 0", 1, False),
    ("next(run.blocks(10, 1))", 1, False),  # finishing fails, because the loop is not complete
])
def test_the_way_a_script_exits_decides_whether_the_run_finishes(ending, code, finishes):
    job = Job(write_script(f"""
        import contextlib, sys, hemiola
        run = hemiola.join()
        for epoch in run.epochs(2):
            run.log(loss=1)
        {ending}
    """))
    assert job.wait() == code
    assert Path("runs/train/1/summary.json").exists() == finishes


def test_a_script_that_a_scheduler_starts_without_an_agent_fails_with_the_right_command():
    job = Job(write_script("import hemiola; hemiola.join()"),
              env={"RANK": "0", "WORLD_SIZE": "2", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": "1"})
    assert job.wait() == 1 and "hemiola run" in job.output
    assert not Path("runs").exists()


def test_a_metric_may_be_named_self():
    with hemiola.join(quiet=True) as run:
        for _ in run.epochs(1):
            run.plot(self=1)
            run.log(self=2)
    assert run.history[0]["self"] == 2


def test_a_metric_does_not_replace_a_field_of_the_history():
    with hemiola.join(quiet=True) as run:
        for epoch in run.epochs(2):
            run.log(epoch=epoch, accuracy=1)
    assert [record["epoch"] for record in run.history] == [1, 2]
    record = hemiola.load(run.finish().folder)
    assert record.history.epoch.tolist() == [1, 2] and record.result["epoch"] == 2


def test_a_sum_of_dicts_with_different_keys_is_an_error_in_all_workers():
    job = Job(write_script("""
        import hemiola
        run = hemiola.join()
        assert run.sum({"dog": 1, "cat": 2}) == {"cat": 4, "dog": 2}
        try:
            run.sum({"dog": 1, ["cat", "fox"][run.id]: 2})
        except hemiola.Error:
            open(f"refused-{run.id}", "w").close()
    """), nodes=2)
    assert job.wait() == 0
    assert len(list(Path().glob("refused-*"))) == 2


def test_a_signal_stops_a_script_with_threads_and_keeps_a_checkpoint():
    job = Job(write_script("""
        import threading, hemiola
        threading.Thread(target=threading.Event().wait, daemon=True).start()
        run = hemiola.join(quiet=True)
        for epoch in run.epochs():
            run.sum(1)
            open("begun", "w").close()
    """))
    job.wait_until(Path("begun").exists)
    job.signal(signal.SIGTERM)
    assert job.wait() == 130 and "Traceback" not in job.output
    assert list(Path("runs/train/1/checkpoints").glob("ckpt-*"))


def test_a_mean_has_the_same_bits_in_all_workers_although_the_leader_is_killed():
    script = write_script("""
        import json, os, signal, time, hemiola, numpy as np
        doomed = (os.environ.get("HEMIOLA_NODE"), os.environ.get("HEMIOLA_RESTARTS")) == ("0", "0")
        def score(batch):
            if doomed:
                os.kill(os.getpid(), signal.SIGKILL)
            time.sleep(0.02)
            return {"mean": batch.mean(), "first": batch[0]}
        data = np.random.default_rng(0).normal(size=1003)
        run = hemiola.join()
        means = [run.mean(score(batch) for batch in run.shard(data, size)) for size in (50, 2000)]
        json.dump(means, open(f"means-{os.environ.get('HEMIOLA_NODE', 'solo')}.json", "w"))
    """)
    assert Job(script).wait() == 0
    assert Job(script, nodes=3).wait() == 0
    assert {"means-1.json", "means-2.json"} < {path.name for path in Path().glob("means-*")}
    assert len({path.read_text() for path in Path().glob("means-*")}) == 1


def test_a_tuple_of_an_array_and_a_list_is_sharded_by_rows():
    with hemiola.join(quiet=True) as run:
        batches = list(run.shard((np.arange(6), list("abcdef")), 2))
    assert sorted((x.tolist(), y) for x, y in batches) == [
        ([0, 1], ["a", "b"]), ([2, 3], ["c", "d"]), ([4, 5], ["e", "f"])]
