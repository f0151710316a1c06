"""Loading an untrusted estimator is safe: its folder controls only the model and how it learns."""

import json
import os
import pickle
import zlib
from pathlib import Path

import hemiola as hm
import pytest
from conftest import clicks
from hemiola import Recommender
from hemiola._saved import checkpoint_store
from hemiola._saved.files import write_manifest

CLICKS = clicks(2000)


@pytest.fixture
def saved():
    Recommender(epochs=1, factors=3, settings={"model.unclicked": 0.2}).fit(CLICKS).save("saved")
    return Path("saved")


def edit_parameters(folder, **params):
    description = json.loads((folder / "estimator.json").read_text())
    description["params"] |= params
    (folder / "estimator.json").write_text(json.dumps(description))


def test_only_learning_parameters_are_saved_and_restored():
    settings = {"model.unclicked": 0.2, "sync.scheme": "bsp", "checkpoint.every": "none"}
    Recommender(epochs=1, regularization=1, nodes=2, settings=settings).fit(CLICKS).save("saved")
    wanted = Recommender(epochs=1, regularization=1, settings={"model.unclicked": 0.2})
    assert Recommender.load("saved").get_params() == wanted.get_params()
    assert "checkpoint" not in Path("saved/estimator.json").read_text()


@pytest.mark.parametrize("key, value", [
    ("--ssh", "touch ran"), ("--out", "elsewhere"), ("cluster.nodes", 2), ("job.name", "x"),
    ("cluster.secret_file", "diary"), ("checkpoint.dir", "elsewhere"), ("sync.copies", 1),
    ("data.train", "diary"), ("data.test", "diary"), ("data.cache", "elsewhere"),
    ("model.l2=1 --ssh", "x"), ("model.l2", ["--ssh"]), (7, 7)])
def test_a_stored_setting_that_is_not_about_learning_is_ignored(saved, key, value):
    edit_parameters(saved, nodes=2, workers=999, settings=[[key, value], ["model.l2", 0.5]])
    with pytest.warns(UserWarning, match="ignored"):
        model = Recommender.load(saved)
    assert (model.nodes, model.workers, model.settings) == (1, None, {"model.l2": 0.5})
    assert model.fit(CLICKS).run_.summary["nodes"] == 1 and os.listdir() == ["saved"]


@pytest.mark.parametrize("name, value", [
    ("epochs", "1 --ssh"), ("loss", [["a", "b"]]), ("settings", "text"), ("_run", "/"),
    ("settings", {"--ssh": "x"}), ("refit", None)])
def test_a_stored_parameter_with_an_unknown_name_or_a_wrong_type_is_ignored(saved, name, value):
    edit_parameters(saved, **{name: value})
    with pytest.warns(UserWarning, match=name):
        model = Recommender.load(saved)
    assert model.get_params().get(name) == Recommender().get_params().get(name)
    assert model.factors == 3 and model.recommend(1)


@pytest.mark.parametrize("text", ["[]", "{", '{"params": 1}'])
def test_a_damaged_estimator_json_is_rejected(saved, text):
    (saved / "estimator.json").write_text(text)
    with pytest.raises(hm.Error, match="estimator.json is damaged"):
        Recommender.load(saved)


def test_neither_a_setting_nor_a_path_is_interpreted_as_a_command_line_option():
    with pytest.raises(hm.Error, match="not the name of a setting"):
        Recommender(nodes=2, settings={"--ssh": "touch ran"}).fit(CLICKS)
    CLICKS.to_csv("--help", index=False)
    assert Recommender(epochs=1).fit("--help").recommend(1)


def test_files_that_the_manifest_does_not_name_are_not_copied_by_pickle_and_save(saved):
    before = sorted(os.listdir(saved / "model"))
    Path("diary").write_text("private")
    (saved / "model/notes.txt").symlink_to(Path("diary").absolute())
    (saved / "model/extra.txt").write_text("extra")
    os.mkfifo(saved / "model/pipe")
    pickle.loads(pickle.dumps(Recommender.load(saved))).save("published")
    assert sorted(os.listdir("published/model")) == before


@pytest.mark.parametrize("kind", ["link", "pipe"])
@pytest.mark.parametrize("name", ["estimator.json", "facts.tsv", "summary.json", "metrics.jsonl",
                                  "model", "model/manifest.json", "model/known.txt"])
def test_a_link_or_a_pipe_in_place_of_a_file_is_refused(saved, name, kind):
    (saved / "facts.tsv").touch()
    (saved / name).rename("outside")
    if kind == "link":
        (saved / name).symlink_to(Path("outside").absolute())
    else:
        os.mkfifo(saved / name)
    with pytest.raises(hm.Error):
        Recommender.load(saved)
    if name not in ("estimator.json", "facts.tsv"):  # hm.load() does not read these two
        with pytest.raises(hm.Error):
            hm.load(saved).result, hm.load(saved).vectors()


@pytest.mark.parametrize("name", ["../../outside", "{here}/outside"])
def test_a_manifest_cannot_name_a_file_outside_its_folder(saved, name):
    (saved / "model/known.txt").rename("outside")
    manifest = json.loads((saved / "model/manifest.json").read_text())
    manifest["known"]["file"] = name.format(here=Path.cwd())
    del manifest["checksum"]
    text = json.dumps(manifest)[:-1]
    (saved / "model/manifest.json").write_text(
        f'{text},\n  "checksum": {zlib.crc32(text.encode())}\n}}\n')
    with pytest.raises(hm.Error, match="only files in its own folder"):
        Recommender.load(saved)


@pytest.mark.parametrize("name", ["../outside", "model/../../outside", "{here}/outside"])
def test_a_pickled_state_cannot_write_outside_its_folder(name):
    with pytest.raises(hm.Error, match="only files in its own folder"):
        Recommender().__setstate__(({}, {name.format(here=Path.cwd()): b"text"}))


@pytest.mark.parametrize("name", ["../outside", "/outside", "..", ".hidden"])
def test_a_checkpoint_at_a_url_cannot_name_a_file_outside_its_folder(name):
    write_manifest(".", {"tables": [], "run": {"file": name, "bytes": 0, "crc32": 0}})
    with pytest.raises(checkpoint_store.DamagedCheckpoint, match="only files in its own folder"):
        checkpoint_store.files_of(Path("manifest.json").read_bytes())
