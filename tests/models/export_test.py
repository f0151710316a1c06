"""The model that a run saves, and its export to other formats."""

import csv
import json
import os
import random
import resource
import shutil
import signal
import struct

import pytest

from conftest import EVENTS, EVERY_NODE_HAS_ROWS
from model_files import (ITEMS, USERS, COLUMNS, damage_values, export, largest_shard, model_rows,
                         read_safetensors, rows_of, train_small)


@pytest.fixture(scope="module")
def trained(request, tmp_path_factory):
    """A run on three nodes. Tests that change its model work on a copy."""
    return train_small(request, tmp_path_factory.mktemp("trained"))


# ---- saving ---------------------------------------------------------------------------------


@pytest.mark.parametrize("verb", ["train", "sim"])
@pytest.mark.parametrize("nodes", [1, 3])
def test_every_node_saves_the_rows_that_it_owns(hemiola, verb, nodes):
    args = ["--cost-per-example", "100ns"] if verb == "sim" else []
    done = hemiola.run(verb, hemiola.job, "--nodes", str(nodes), *args)
    assert done.returncode == 0, done.stderr
    run = "runs/job/sim/1" if verb == "sim" else "runs/job/1"
    assert f"\nmodel:   {run}/model  " in done.stdout
    folder = hemiola.folder / run / "model"
    shards = {p.name for p in folder.iterdir()} ^ {"known.txt", "manifest.json"}
    assert shards <= {f"factors.{n}.safetensors" for n in range(nodes)}  # a node may have no rows
    rows = model_rows(folder)
    assert len(rows) == USERS + ITEMS and all(len(r) == COLUMNS for r in rows)
    manifest = json.loads((folder / "manifest.json").read_text())
    assert manifest["model"] == "mf" and manifest["settings"]["model.dim"] == "4"
    assert manifest["facts"]["users"] == USERS and 1 < manifest["facts"]["mean"] < 5
    assert not any(key.startswith("cluster.") for key in manifest["settings"])


def test_two_strict_runs_on_two_nodes_save_the_same_model(hemiola):
    """Strict runs are bitwise reproducible for a fixed number of nodes."""
    for out in ["a", "b"]:
        hemiola.train("sync.scheme=bsp", "sync.strict=true", "--nodes", "2", "--out", out)
    assert model_rows(hemiola.folder / "a/model") == model_rows(hemiola.folder / "b/model")


def test_no_model_is_saved_if_saving_is_switched_off(hemiola):
    hemiola.train("train.save=false", EVENTS)
    assert not hemiola.events("model_saved")
    assert not (hemiola.run_folder() / "model").exists()
    assert hemiola.refused("export", "job", "--to", "npy").startswith(
        "there is no saved model in runs/job/1: ")


def test_a_run_that_resumes_with_fewer_nodes_removes_the_old_shards(hemiola):
    hemiola.train("--nodes", "3", *EVERY_NODE_HAS_ROWS)
    (hemiola.run_folder() / "model/mine.txt").write_text("kept")
    hemiola.train("--nodes", "2", "train.epochs=5", "--resume", *EVERY_NODE_HAS_ROWS)
    assert sorted(p.name for p in (hemiola.folder / "runs/job/1/model").iterdir()) == [
        "factors.0.safetensors", "factors.1.safetensors", "known.txt", "manifest.json", "mine.txt"]


@pytest.mark.parametrize("nodes", ["1", "2"])
def test_a_model_that_cannot_be_saved_is_reported_and_the_result_is_kept(hemiola, nodes):
    (hemiola.folder / "out").mkdir()
    hemiola.write("out/model", "in the way")
    done = hemiola.run("train", hemiola.job, "--nodes", nodes, "--out", "out", EVENTS)
    assert done.returncode == 1 and "out/model" in done.stderr
    assert hemiola.events("run_failed") and not hemiola.events("model_saved")
    assert hemiola.summary("out")["final"]["metrics"]["rmse"] > 0


def small_disk():
    """Limits files to 12 kB, which is enough for the summary but not for the model."""
    signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
    resource.setrlimit(resource.RLIMIT_FSIZE, (12_000, 12_000))


@pytest.mark.parametrize("nodes", ["1", "2"])
def test_a_full_disk_leaves_the_earlier_model_and_no_partial_files(hemiola, nodes):
    hemiola.train("--quiet", "model.dim=16")
    model = hemiola.run_folder() / "model"
    before = model_rows(model)
    process = hemiola.start("train", hemiola.job, "--nodes", nodes, "model.dim=16",
                            "train.epochs=5", "--resume", preexec_fn=small_disk,
                            restore_signals=False)
    output, errors = process.communicate(timeout=60)
    assert process.returncode == 1
    assert "the model was not saved: cannot write runs/job/1/model/" in errors
    assert errors.count("the model was not saved") == 1 and "model:" not in output
    assert sorted(p.name for p in model.iterdir()) == [
        "factors.0.safetensors", "known.txt", "manifest.json"]
    assert model_rows(model) == before
    assert hemiola.summary()["nodes"] == int(nodes)


# ---- export ---------------------------------------------------------------------------------


def test_npy_is_read_back(trained):
    output = export(trained, "--to", "npy", "--out", "npy/factors.npy")
    assert output == ["npy/factors.npy: 700 x 5 floats, 14.1 kB"]
    path = trained.folder / "npy/factors.npy"
    blob = path.read_bytes()
    assert blob[:8] == b"\x93NUMPY\x01\x00"
    (length,) = struct.unpack_from("<H", blob, 8)
    assert (10 + length) % 64 == 0
    shape = eval(blob[10:10 + length])  # a Python dictionary by definition of the format
    assert shape == {"descr": "<f4", "fortran_order": False, "shape": (700, 5)}
    values = struct.unpack("<3500f", blob[10 + length:])
    assert rows_of(values, 5) == model_rows(trained.folder / "runs/job/1/model")
    numpy = pytest.importorskip("numpy")
    assert numpy.load(path).tolist() == rows_of(values, 5)


def test_csv_is_read_back_to_the_last_bit(trained):
    assert export(trained, "--to", "csv")[0].startswith("runs/job/1/export/factors.csv: 700 x 5 ")
    with open(trained.folder / "runs/job/1/export/factors.csv", newline="") as file:
        head, *lines = csv.reader(file)
    assert head == ["row", "v0", "v1", "v2", "v3", "v4"]
    assert [line[0] for line in lines[398:402]] == ["user 398", "user 399", "item 0", "item 1"]
    rows = [[struct.unpack("f", struct.pack("f", float(v)))[0] for v in line[1:]]
            for line in lines]
    assert rows == model_rows(trained.folder / "runs/job/1/model")


def test_exported_weights_are_named_after_the_features_of_the_data_file(hemiola):
    """Feature 3 alone determines the class."""
    rng = random.Random(1)
    lines = []
    for _ in range(2000):
        label = rng.choice([-1, 1])
        others = " ".join(f"{i}:1" for i in (1, 2, 4, 5) if rng.random() < 0.5)
        lines.append(f"{label} " + " ".join(sorted(others.split() + ["3:1"] * (label > 0))))
    hemiola.write("train.libsvm", "\n".join(lines) + "\n")
    hemiola.write("job.toml", '[data]\nkind = "libsvm"\ntrain = "train.libsvm"\n'
                              '[model]\nkind = "linear"\n')
    hemiola.train("--quiet")
    export(hemiola, "--to", "csv")
    with open(hemiola.run_folder() / "export/weights.csv", newline="") as file:
        rows = {name: float(value) for name, value in list(csv.reader(file))[1:]}
    assert list(rows) == ["1", "2", "3", "4", "5", "bias"]
    assert max(rows, key=rows.get) == "3" and rows["bias"] < 0


def test_the_formats_of_word2vec_are_read_back(trained):
    assert export(trained, "--to", "word2vec", "--out", "v.txt")[1] == (
        "700 names have _ instead of blanks")
    export(trained, "--to", "word2vec-binary", "--out", "v.bin")
    head, *lines = (trained.folder / "v.txt").read_text().splitlines()
    assert head == "700 5"
    assert [line.split(" ")[0] for line in lines] == [
        *(f"user_{n}" for n in range(USERS)), *(f"item_{n}" for n in range(ITEMS))]
    blob = (trained.folder / "v.bin").read_bytes()
    head, _, blob = blob.partition(b"\n")
    assert head == b"700 5"
    rows = []
    while blob:
        word, _, blob = blob.partition(b" ")
        assert b"\n" not in word
        rows.append(list(struct.unpack_from("<5f", blob)))
        assert blob[20:21] == b"\n"
        blob = blob[21:]
    assert rows == model_rows(trained.folder / "runs/job/1/model")
    assert [[struct.unpack("f", struct.pack("f", float(v)))[0] for v in line.split(" ")[1:]]
            for line in lines] == rows


def test_safetensors_is_exported_as_one_file_in_row_order(trained):
    assert export(trained, "--to", "safetensors") == [
        "runs/job/1/export/factors.safetensors: factors 700 x 5, 14.2 kB"]
    path = trained.folder / "runs/job/1/export/factors.safetensors"
    dtype, shape, values = read_safetensors(path)["factors"]
    assert (dtype, shape) == ("F32", [700, 5])
    assert rows_of(values, 5) == model_rows(trained.folder / "runs/job/1/model")


def test_the_safetensors_package_can_read_the_exports(trained):
    numpy = pytest.importorskip("numpy")
    safetensors = pytest.importorskip("safetensors.numpy")
    rows = model_rows(trained.folder / "runs/job/1/model")
    export(trained, "--to", "safetensors")
    tensors = safetensors.load_file(trained.folder / "runs/job/1/export/factors.safetensors")
    assert tensors["factors"].tolist() == rows
    shard = safetensors.load_file(largest_shard(trained.folder / "runs/job/1/model"))
    assert shard["keys"].dtype == numpy.uint32


def test_gensim_can_read_the_exports(trained):
    gensim = pytest.importorskip("gensim.models", reason="needs gensim from conda-forge")
    rows = model_rows(trained.folder / "runs/job/1/model")
    for to, binary in [("word2vec", False), ("word2vec-binary", True)]:
        export(trained, "--to", to, "--out", "vectors")
        vectors = gensim.KeyedVectors.load_word2vec_format(trained.folder / "vectors",
                                                           binary=binary)
        assert vectors.vectors.tolist() == rows and vectors.index_to_key[0] == "user_0"


def test_export_rejects_invalid_arguments(trained):
    refused = trained.refused
    assert refused("export", "runs/none", "--to", "npy") == "there is no folder runs/none"
    assert refused("export", "runs/job", "--to", "xml").startswith("--to must be npy, csv, ")
    assert refused("export", "runs/job", "--to", "npy", "--table", "factor") == (
        "there is no table `factor` in runs/job/1/model: did you mean `factors`?")
    assert refused("export", "runs/job", "--to", "npy", "--out", "/dev/null/x").startswith(
        "cannot make the folder /dev/null: ")
    assert "--to is required" in refused("export", "runs/job", status=2)
    assert "run is required" in refused("export", "--to", "npy", status=2)


# ---- damaged models -------------------------------------------------------------------------


def error_after_damage(trained, name, change):
    """Applies `change` to one file in a copy of the model, and returns the error of its export."""
    shutil.rmtree(trained.folder / "damaged", ignore_errors=True)
    shutil.copytree(trained.folder / "runs/job/1/model", trained.folder / "damaged/model")
    change(trained.folder / "damaged/model" / name)
    return trained.refused("export", "damaged", "--to", "npy")


def test_a_damaged_model_is_refused_in_one_sentence(trained):
    shard = largest_shard(trained.folder / "runs/job/1/model").name
    assert error_after_damage(trained, shard, os.remove) == (
        f"damaged/model/{shard} is missing; if another machine wrote it, copy it here")
    assert "its checksum differs from the manifest" in error_after_damage(
        trained, shard, damage_values)
    assert "is damaged: it has 100 bytes, but the manifest says" in error_after_damage(
        trained, shard, lambda p: p.write_bytes(b"\xff" * 100))
    assert error_after_damage(trained, "manifest.json", lambda p: p.write_text("{")) == (
        "damaged/model/manifest.json is not a valid manifest: expected a key in quotes, at byte 1")
    assert "there is no saved model in damaged" in error_after_damage(
        trained, "manifest.json", os.remove)


def test_exporting_a_network_does_not_overwrite_data_that_are_named_inputs_csv(hemiola):
    data = "a,b,label\n" + "".join(f"{i % 7}.5,{i % 5}.5,{'xyz'[i % 3]}\n" for i in range(60))
    hemiola.write("inputs.csv", data)
    assert hemiola.run("train", "inputs.csv", "train.epochs=1").returncode == 0
    arguments = ["export", "inputs", "--to", "safetensors", "--out"]
    hemiola.refused(*arguments, "net.safetensors")
    assert (hemiola.folder / "inputs.csv").read_text() == data
    for _ in range(2):  # the file of an earlier export is replaced
        assert hemiola.run(*arguments, "other/net.safetensors").returncode == 0


@pytest.mark.parametrize("form, name", [("word2vec", "factors.txt"), ("csv", "factors.csv"),
                                        ("npy", "factors.npy"),
                                        ("safetensors", "factors.safetensors")])
def test_exporting_into_a_folder_replaces_only_an_earlier_export(hemiola, form, name):
    hemiola.write("ratings.csv", "".join(f"u{n % 50},i{n % 31},{n % 5 + 1}\n" for n in range(500)))
    assert hemiola.run("train", "ratings.csv", "train.epochs=1").returncode == 0
    export = ["export", "ratings", "--to", form, "--out", "."]
    hemiola.write(name, "my own data\n")
    assert "will not be overwritten" in hemiola.refused(*export)
    assert (hemiola.folder / name).read_text() == "my own data\n"
    (hemiola.folder / name).unlink()
    assert hemiola.run(*export).returncode == 0
    assert hemiola.run(*export).returncode == 0
