"""Tests fits on one node, which train on data in memory inside the Python process."""

import concurrent.futures
import io
import os
import re
import signal
import threading
import unittest.mock
from pathlib import Path

import hemiola as hm
import numpy as np
import pytest
import scipy.sparse
from conftest import clicks, ratings, wait_until
from hemiola._base import program
from hemiola._estimators import training


def with_wide_indices(dense):
    matrix = scipy.sparse.csr_array(dense)
    matrix.indices, matrix.indptr = matrix.indices.astype(np.int64), matrix.indptr.astype(np.int64)
    return matrix


X = np.random.default_rng(0).normal(size=(500, 4)).clip([-9, -9, 0.5, 1]) - [0, 0, 0.5, 1]
Y = X.argmax(1)
FITS = {
    "ratings": (hm.Recommender, ratings(5000)),
    "clicks": (hm.Recommender, clicks()),
    "late names": (hm.Recommender, {"u": np.r_[np.arange(9000) % 50, -1, 2**40, 3],
                                    "i": [*range(90)] * 100 + [1, "x", "7"]}),
    "words": (hm.Word2Vec, [["a b", "é", n % 7, n % 5] for n in range(3000)] + [[]]),
    "dense": (hm.LogisticRegression, X, Y, 1 + Y),
    "by columns": (hm.LogisticRegression, np.asfortranarray(X), Y),
    "sparse": (hm.LogisticRegression, with_wide_indices(X), Y),
    "ones": (hm.LogisticRegression, scipy.sparse.csc_array(X > 0), Y),
}


def fit_vectors(name, refit=False, **settings):
    cls, *data = FITS[name]
    model = cls(epochs=20, workers=1, refit=refit, settings=settings)
    names, values = model.fit(*data).run_.vectors()
    return names, values.tolist()


@pytest.mark.parametrize("held", [0, 0.2])
@pytest.mark.parametrize("name", FITS)
def test_a_fit_in_memory_needs_no_executable_and_learns_the_same_vectors(monkeypatch, name, held):
    from_executable = fit_vectors(name, **{"data.hold_out": held, "data.cache": ""})
    monkeypatch.setattr(program, "PROGRAM", "/bin/false")
    assert fit_vectors(name, **{"data.hold_out": held}) == from_executable
    with pytest.raises(hm.Error):
        fit_vectors(name, **{"data.cache": ""})


@pytest.mark.parametrize("name", FITS)
def test_a_refit_learns_from_all_data_in_memory(name):
    assert fit_vectors(name, True, **{"data.hold_out": 0.2}) == fit_vectors(
        name, **{"data.hold_out": 0})


@pytest.mark.parametrize("kind", [np.float32, np.float64])
@pytest.mark.parametrize("form", [np.asarray, scipy.sparse.csr_array, with_wide_indices])
def test_examples_are_not_copied(form, kind):
    def peak_memory():
        return 1024 * int(re.search(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())[1])
    examples = form(np.random.default_rng(0).random((10_000, 1000), kind))
    Path("/proc/self/clear_refs").write_text("5")
    before = peak_memory()
    hm.LogisticRegression(epochs=1).fit(examples, np.arange(10_000) % 2)
    assert peak_memory() - before < 10e6  # a copy has 40 MB or more


def test_threads_fit_side_by_side_and_leave_no_file_open():
    alone, files = list(map(fit_vectors, FITS)), len(os.listdir("/proc/self/fd"))
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert list(pool.map(fit_vectors, FITS)) == alone
    assert len(os.listdir("/proc/self/fd")) <= files


def test_an_exception_of_a_signal_handler_ends_the_training():
    def is_training():
        return "hemiola" in [thread.name for thread in threading.enumerate()]
    wait_until(lambda: not is_training())
    previous_handler = signal.signal(signal.SIGUSR1, lambda *_: 1 / 0)
    threading.Thread(target=lambda: wait_until(is_training)
                     and signal.raise_signal(signal.SIGUSR1)).start()
    with pytest.raises(ZeroDivisionError):
        hm.Recommender(epochs=1_000_000).fit(clicks())
    signal.signal(signal.SIGUSR1, previous_handler)
    wait_until(lambda: not is_training(), 20)


def test_ctrl_c_before_the_first_step_keeps_the_earlier_model(monkeypatch):
    model = hm.Recommender(epochs=2).fit(clicks())
    before = model.run_
    monkeypatch.setattr(threading.Thread, "start", lambda _: None)  # simulates slow loading
    polls = [KeyboardInterrupt, AssertionError("it still waits")]
    monkeypatch.setattr(training.EventReader, "poll", unittest.mock.Mock(side_effect=polls))
    with pytest.raises(KeyboardInterrupt):
        model.fit(clicks())
    assert model.run_ is before


def test_an_event_of_another_machine_cannot_control_the_terminal():
    lines = (rb'{"event": "log", "level": "warning", "text": "\u001b]0;a\u009b\n"}' b"\n"
             rb'{"event": "progress", "metrics": {"\u001b[2J": 1}}' b"\n")
    events = program.EventReader(io.BytesIO(lines), program.ProgressBar(verbose=False))
    events.poll()
    assert events.warnings == ["?]0;a?\n"] and events.bar.event["metrics"] == {"?[2J": 1}
