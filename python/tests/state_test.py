"""The comparison of the state that a script registers. torch_state_test.py has that of `state=`."""

import collections
import enum
import math
import re

import numpy as np
import pytest
from hemiola._runtime import state
from jobs import Job, write_script


def warned_of(job):
    assert job.wait(state_may_differ=True) == 0
    return re.findall(r"the registered state `(.*?)` differs", job.output)


def differences(one, other):
    """As the engine compares fingerprints."""
    theirs = {name: rest for name, *rest in state.fingerprints("s", other)}
    return [name for name, hash, values, tolerance in state.fingerprints("s", one)
            if name in theirs and (hash != theirs[name][0] or len(values) != len(theirs[name][1])
                                   or math.dist(values, theirs[name][1]) > tolerance)]


@pytest.mark.parametrize("one, other, first", [
    ({"a": 1, "b": {"c": 10**9}}, {"a": 1, "b": {"c": 10**9 + 1}}, 's["b"]["c"]'),
    ({"loss": math.inf}, {"loss": 2.0}, 's["loss"]'),
    ({"loss": 1.0}, {"loss": 1.1}, 's["loss"]'),
    ({"loss": 2.0}, {"loss": 1.98}, 's["loss"]'),
    ({"a": 1}, {"a": 1, "b": 1}, "s"),
    ({"path": None}, {"path": "best"}, 's["path"]'),
    ({3: {"a", "b"}}, {3: {"a", "c"}}, "s[3]"),
    ({"all": [0.5] * 10**4}, {"all": [0.5] * (10**4 + 1)}, 's["all"]'),
    ({"w": np.ones(10**6)}, {"w": np.zeros(10**6)}, 's["w"]')])
def test_a_difference_is_found_with_its_key(one, other, first):
    assert differences(one, other)[0] == first


def test_order_rounding_and_restoring_make_no_difference():
    class Phase(enum.StrEnum):
        WARM = "warm"

    def make(noise, order):
        return collections.OrderedDict(order([
            ("set", set(order([0, 8, 16]))), ("loss", 0.7 * (1 + noise)), ("mean", noise * 1e-5),
            ("nan", math.nan), (Phase.WARM, Phase.WARM), ((1, 2), np.float32(3 + noise)),
            ("pair", collections.namedtuple("Pair", "a b")(np.complex64(1j), b"x")),
            ("empty", np.zeros((0, 2))),
            ("w", np.asfortranarray(np.arange(600.).reshape(20, 30) * (1 + noise))),
            ("many", {key: key for key in order(range(1000))})]))

    own = make(0, list)
    assert not differences(own, make(0.004, reversed))
    assert list(state.fingerprints("s", own)) == list(state.fingerprints(
        "s", state.decode(state.encode(make(0, reversed), "s"))))


def test_a_named_tuple_keeps_its_fields():
    best = collections.namedtuple("Best", "loss epoch")(0.5, 3)
    restored = state.decode(state.encode({"best": best}, "s"))["best"]
    assert restored == best and restored._replace(epoch=restored.epoch + 1) == (0.5, 4)


def test_a_large_state_is_only_sampled():
    large = {"array": np.broadcast_to(1.0, 10**12), "list": [[[0.5] * 1000] * 1000] * 1000,
             "dict": dict.fromkeys(range(10**5), 0.5)}
    assert sum(1 + len(values) for _, _, values, _ in state.fingerprints("s", large)) < 2000


def test_each_object_that_only_the_writer_changes_gets_one_warning_also_after_its_failure():
    script = write_script("""
        import os, time, hemiola
        run = hemiola.join()
        best, saved = run.state("best", {"loss": 9.0, "epoch": 0}), run.state("saved", {"all": []})
        common = run.state("common", {"examples": 0})
        for epoch in run.epochs(8):
            for block in run.blocks(6, 1):
                time.sleep(0.01)
                if epoch == 4 and run.id == 0 and os.environ["HEMIOLA_RESTARTS"] == "0":
                    os.kill(os.getpid(), 9)
            common["own"] = run.id  # it is equal again at the boundary
            common.update(examples=common["examples"] + 6, own=run.sum(0), mean=1 + run.id / 1000)
            if run.is_writer:
                best["loss"] = 1 / (epoch + 1)
            if epoch > 0:
                run.once(lambda: saved["all"].append(epoch))
    """)
    assert warned_of(Job(script, nodes=3)) == ['best["loss"]', 'saved["all"]']
