"""Runs the documents' Python samples that read the files of a run without Hemiola."""

import re

import numpy as np
import pandas as pd
from conftest import ROOT, command, ratings

MODEL_PAGE = "guides/using-a-model.md"


def run_sample(page, containing, names=None):
    """Runs the page's one block of Python that contains this text, and returns its variables."""
    blocks = re.findall(r"(?s)```python\n(.*?)```", (ROOT / "docs" / page).read_text())
    (code,) = [block for block in blocks if containing in block]
    names = dict(names or {})
    exec(compile(code, page, "exec"), names)
    return names


def test_numpy_reproduces_the_predictions_of_an_exported_network():
    points = np.random.default_rng(0).normal(5, 2, (600, 3))
    table = pd.DataFrame(points, columns=["a", "b", "c"])
    table["label"] = np.array(["x", "y", "z"])[points.argmax(axis=1)]
    table.to_csv("iris.csv", index=False)
    command("train", "iris.csv", "model.kind=dense", "model.hidden=16", "train.epochs=5")
    command("export", "iris", "--to", "npy", "--out", ".")
    _header, *lines = command("predict", "iris", "--input", "iris.csv").splitlines()
    predicted = [float(line.split()[1]) for line in lines]
    classes = run_sample(MODEL_PAGE, "def classes")["classes"]
    np.testing.assert_allclose(classes(points).max(axis=1), predicted, atol=1e-3)


def test_the_shards_of_two_nodes_form_the_exported_table():
    ratings().to_csv("ratings.csv", index=False)
    command("train", "ratings.csv", "train.epochs=1", "--nodes", "2")
    command("export", "ratings", "--to", "npy", "--out", "factors.npy")
    exported = np.load("factors.npy")
    names = run_sample(MODEL_PAGE, "load_file")
    np.testing.assert_array_equal(names["table"], exported)
    names = run_sample(MODEL_PAGE, "np.concatenate", names)
    np.testing.assert_array_equal(names["rows"], exported[names["ids"]])


def test_the_record_has_the_waiting_time_of_each_node(capsys):
    ratings().to_csv("ratings.csv", index=False)
    command("train", "ratings.csv", "train.epochs=1", "--nodes", "2", "--out", "runs/train/3")
    run_sample("reference/record.md", "record.json")
    assert sorted(re.findall(r"(?m)^node (\d)", capsys.readouterr().out)) == ["0", "1"]
