"""Tests what the Python package's `hemiola` command adds to the C++ executable, such as Parquet."""

import subprocess
import sys
from pathlib import Path

import hemiola as hm
import numpy as np
import pandas as pd
import pytest
from conftest import COMMAND, command, ratings

RATINGS = ratings(5000).replace({"u1": 'Ann "the first", of Bath'})


def test_a_parquet_file_gives_the_same_model_and_predictions_as_a_csv_file():
    table = RATINGS.astype({"who": "category"}).sample(frac=1, random_state=1)  # with an index
    table.to_parquet("a.parquet")
    table.to_csv("b.csv", index=False)
    command("train", "a.parquet", "data.test=a.parquet", "train.epochs=2", "--workers=1")
    command("train", "b.csv", "data.test=b.csv", "train.epochs=2", "--workers=1")
    (names, values), (csv_names, csv_values) = hm.load("a").vectors(), hm.load("b").vectors()
    assert names == csv_names and (values == csv_values).all()
    assert command("predict", "a", "--input", "a.parquet") == command("predict", "b", "--input",
                                                                      "b.csv")
    assert len(hm.runs()) == 2 and "parquet" not in command("runs")


def test_a_parquet_file_that_has_changed_is_read_again():
    for table in RATINGS[:100], RATINGS:
        table.to_parquet("a.parquet")
        command("train", "a.parquet", "train.epochs=1")
        assert set(hm.load("a").model.users_) == set(table.who)


def test_a_changed_file_behind_a_link_to_a_folder_is_read_again():
    Path("store").mkdir()
    Path("a.parquet").mkdir()
    Path("a.parquet/monday").symlink_to("../store")
    for table in RATINGS[:100], RATINGS:
        table.to_parquet("store/part.parquet")
        command("train", "a.parquet", "train.epochs=1")
        assert set(hm.load("a").model.users_) == set(table.who)


def test_column_names_that_are_numbers_are_not_read_as_an_example():
    values = np.random.default_rng(0).normal(size=(1000, 2))
    table = pd.DataFrame({"2021": values[:, 0], "2022": values[:, 1], "2023": 2 * values[:, 0]})
    table.to_parquet("years.parquet")
    pd.DataFrame({"2022": [0.0, 0.0], "2021": [1.0, -1.0]}).to_parquet("new.parquet")
    command("train", "years.parquet")
    _, *scores = command("predict", "years", "--input", "new.parquet").split()
    assert list(map(float, scores)) == pytest.approx([2, -2], abs=0.3)


@pytest.mark.parametrize("odd_file", ["a", "b"])
def test_a_parquet_folder_whose_files_have_different_columns_is_refused(odd_file):
    Path("parts.parquet").mkdir()
    for name in "a", "b":
        table = RATINGS.assign(age=1) if name == odd_file else RATINGS
        table.to_parquet(f"parts.parquet/{name}.parquet")
    with pytest.raises(hm.Error, match=f"{odd_file}.parquet has the column `age`"):
        hm.Recommender(epochs=1).fit("parts.parquet")


@pytest.mark.parametrize("name, said", [("none.parquet", "there is no file none.parquet"),
                                        ("text.parquet", "text.parquet cannot be read"),
                                        ("lists.parquet", "lists.parquet cannot be read")])
def test_an_unreadable_parquet_file_gives_a_clear_error(name, said):
    Path("text.parquet").write_text("user,item\n")
    pd.DataFrame({"user": [1], "items": [[1, 2]]}).to_parquet("lists.parquet")
    done = subprocess.run([*COMMAND, "train", name], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and done.stderr.startswith(f"hemiola: {said}")


def test_without_pyarrow_the_error_says_what_to_install():
    RATINGS.to_parquet("a.parquet")
    script = ("import sys; sys.modules['pyarrow'] = None; from hemiola.__main__ import main;"
              "sys.exit(main())")
    done = subprocess.run([sys.executable, "-c", script, "train", "a.parquet"],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert done.stderr == "hemiola: reading Parquet needs pyarrow: pip install pyarrow\n"


def test_the_command_starts_without_importing_the_estimators():
    done = subprocess.run([sys.executable, "-X", "importtime", "-m", "hemiola", "--version"],
                          capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["hemiola", hm.__version__]
    imported = {line.split()[-1] for line in done.stderr.splitlines() if "hemiola._" in line}
    assert "numpy" not in done.stderr and imported == {"hemiola._base", "hemiola._base.sources"}


@pytest.mark.parametrize("column", ["who", "stars"])
def test_a_partitioned_parquet_folder_keeps_its_partition_columns(column):
    table = pd.DataFrame([(who, what, 1.5 + what % 4) for who in ("007", "7", "12")
                          for what in range(100, 160)], columns=["who", "what", "stars"])
    Path("day=1").mkdir()  # a folder above the data is no partition
    table.to_parquet("day=1/parts.parquet", partition_cols=[column])
    command("train", "day=1/parts.parquet", "train.epochs=1", "data.kind=ratings")
    (copy,) = Path("runs").rglob("parts.csv")
    copied = pd.read_csv(copy, dtype={"who": str})
    assert list(copied) == list(table)
    assert sorted(copied.values.tolist()) == sorted(table.values.tolist())
    model = hm.Recommender(epochs=1).fit("day=1/parts.parquet", columns=list(table))
    assert set(model.users_) == set(table.who) and "rmse" in model.evaluate(table)
