"""Untrusted models, checkpoints, run folders and caches are treated only as data (SECURITY.md)."""

import json
import os
import resource
import shutil
from functools import partial

import pytest

from model_files import rewrite_manifest, run_predict

RATINGS = "".join(f"u{u},i{i},{1 + (u + 2 * i) % 5}\n"
                  for u in range(30) for i in range(20) if (u + i) % 3)
TRIPLES = "".join(f"n{a}\tplus{d}\tn{a + d}\n" for a in range(30) for d in range(1, 5))
TRAIN = ["train", "ratings.csv", "--quiet", "--out", "theirs"]
RESUME = [*TRAIN, "--resume", "train.epochs=2"]
PREDICT = ["predict", "theirs", "--user", "u1"]
EXPORT = ["export", "theirs", "--to", "csv"]
DELETE = ["runs", "--delete", "theirs"]
HANG_TIMEOUT = 20  # seconds until a command that waits on a pipe counts as hanging


def succeed(hemiola, *args):
    return hemiola.succeed(*args, timeout=HANG_TIMEOUT)


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def replace(path, make):
    if path.is_dir():
        shutil.rmtree(path)
    path.unlink(missing_ok=True)
    path.parent.mkdir(parents=True, exist_ok=True)
    make(path)


@pytest.fixture
def theirs(hemiola):
    """A finished run from someone else, which the test makes malicious."""
    hemiola.write("ratings.csv", RATINGS)
    succeed(hemiola, *TRAIN, "train.epochs=1")
    succeed(hemiola, *EXPORT)
    return hemiola.folder / "theirs"


@pytest.fixture
def mine(hemiola, theirs):
    """The user's own run. The fixture checks that the test leaves it unchanged."""
    folder = hemiola.folder / "mine"
    shutil.copytree(theirs, folder)
    for name in ("lock", "launcher", "export/factors.csv"):
        (folder / name).write_text("")
    before = contents(folder)
    yield folder
    assert contents(folder) == before


@pytest.mark.parametrize("command", [RESUME, DELETE], ids=["resume", "delete"])
@pytest.mark.parametrize("name", ["lock", "launcher", "metrics.jsonl", "summary.json", "model",
                                  "model/manifest.json", "model/known.txt", "export", "checkpoints",
                                  "checkpoints/ckpt-000001"])
def test_nothing_is_written_or_deleted_through_a_link(hemiola, theirs, mine, name, command):
    replace(theirs / name, lambda path: path.symlink_to(mine / name))
    hemiola.refused(*command)


def test_deleting_a_run_keeps_the_file_that_its_checkpoints_link_names(hemiola, theirs):
    replace(theirs / "checkpoints", lambda path: path.symlink_to("ratings.csv"))
    succeed(hemiola, *DELETE)
    assert (hemiola.folder / "ratings.csv").exists()


def test_a_link_in_place_of_the_job_file_is_not_followed(hemiola, theirs, mine):
    replace(theirs / "job.toml", lambda path: path.symlink_to(mine / "new.toml"))
    succeed(hemiola, *RESUME)


def test_a_link_named_like_a_run_number_is_not_followed(hemiola, mine):
    (hemiola.folder / "bundle").mkdir()
    (hemiola.folder / "bundle/1").symlink_to(mine)
    (hemiola.folder / "bundle/2").symlink_to("2")
    (hemiola.folder / "bundle/latest").symlink_to("2")
    for run_path in ("bundle", "bundle/latest"):
        hemiola.refused("export", run_path, "--to", "npy")


@pytest.mark.parametrize("run_path", ["bundle/latest", "bundle/latest/", "bundle/1"])
def test_a_link_named_latest_or_1_is_refused_if_it_leaves_its_folder(hemiola, mine, run_path):
    (hemiola.folder / "bundle").mkdir()
    (hemiola.folder / run_path).symlink_to("../mine")
    hemiola.refused("export", run_path, "--to", "npy")
    hemiola.refused("runs", "--delete", run_path)


@pytest.mark.parametrize("command", [RESUME, DELETE], ids=["resume", "delete"])
def test_a_checkpoints_link_is_refused_if_its_path_is_too_long_to_resolve(hemiola, theirs, mine,
                                                                          command):
    deep = "/".join(["d" * 250] * 9)
    for folder, link in ((theirs, "a"), (theirs / "a", "b")):
        (folder / deep).mkdir(parents=True)
        (folder / link).symlink_to(deep)
    target = "a/b/" + "../" * 19 + "mine/checkpoints"
    replace(theirs / "checkpoints", lambda path: path.symlink_to(target))
    assert (theirs / "checkpoints").samefile(mine / "checkpoints")
    try:
        hemiola.refused(*command)
    finally:
        shutil.rmtree(theirs / "a" / ("d" * 250))  # too deep for the clean-up of pytest


@pytest.mark.parametrize("run_id", ["20261231", "snapshot"])
def test_a_forged_run_id_in_the_lock_file_cannot_delete_a_users_folder(hemiola, theirs, run_id):
    backup = hemiola.folder / f"backup-{run_id}"
    (theirs / "checkpoints").rename(backup)
    (theirs / "checkpoints").symlink_to(backup)
    (theirs / "lock").write_text(run_id + "\n")
    assert hemiola.run(*DELETE).returncode == 1
    assert (backup / "ckpt-000001/manifest.json").exists()


def test_only_checkpoints_are_deleted_behind_the_link_to_checkpoint_dir(hemiola):
    hemiola.write("ratings.csv", RATINGS)
    succeed(hemiola, *TRAIN, "train.epochs=1", "checkpoint.dir=shared")
    folder = (hemiola.folder / "theirs/checkpoints").resolve()
    shutil.copytree(folder / "ckpt-000001", folder / "ckpt-best")
    kept = contents(folder / "ckpt-best")
    succeed(hemiola, *RESUME, "checkpoint.dir=shared", "checkpoint.keep=1")
    succeed(hemiola, *DELETE)
    assert contents(hemiola.folder / "shared") == kept


@pytest.mark.parametrize("kind", ["link", "pipe"])
def test_a_record_must_be_a_regular_file(hemiola, theirs, mine, kind):
    replace(theirs / "record.json",
            os.mkfifo if kind == "pipe" else lambda path: path.symlink_to(mine / "record.json"))
    for command in (["report"], ["compare", "mine"]):
        assert "record" in hemiola.refused(*command, "theirs", timeout=HANG_TIMEOUT)


def test_links_of_the_user_still_work(hemiola, theirs):
    (hemiola.folder / "current").symlink_to(theirs)
    (theirs / "data.csv").symlink_to(hemiola.folder / "ratings.csv")
    (hemiola.folder / "out.csv").symlink_to("target.csv")
    succeed(hemiola, *RESUME)
    succeed(hemiola, "export", "current", "--to", "csv", "--out", "out.csv")
    assert (hemiola.folder / "target.csv").is_file()


@pytest.mark.parametrize("name", ["model", "model/manifest.json", "model/known.txt",
                                  "model/names.factors.txt", "model/factors.0.safetensors"])
def test_a_model_is_not_read_through_a_link(hemiola, theirs, mine, name):
    replace(theirs / name, lambda path: path.symlink_to(mine / name))
    hemiola.refused(*PREDICT)
    assert hemiola.run("inspect", "theirs").returncode == 1


@pytest.mark.parametrize("name, status", [("export", 1), ("export/factors.csv", 0)])
def test_export_does_not_write_through_a_link(hemiola, theirs, mine, name, status):
    replace(theirs / name, lambda path: path.symlink_to(mine / name))
    assert hemiola.run(*EXPORT).returncode == status


@pytest.mark.parametrize("name", ["lock", "launcher", "job.toml", "metrics.jsonl", "summary.json",
                                  "model/manifest.json", "checkpoints/ckpt-000001/manifest.json"])
def test_no_command_blocks_on_a_named_pipe(hemiola, theirs, name):
    shutil.copytree(theirs, hemiola.folder / "runs/theirs/1")
    for run in (theirs, hemiola.folder / "runs/theirs/1"):
        replace(run / name, os.mkfifo)
    for command in (["runs"], ["inspect", "./theirs"], PREDICT, EXPORT, RESUME,
                    ["join", "job.toml", "--out", "theirs"],
                    ["leave", "job.toml", "--out", "theirs"], ["runs", "--delete", "./theirs"]):
        assert hemiola.run(*command, timeout=HANG_TIMEOUT).returncode in (0, 1), command


def test_a_table_name_is_not_used_as_a_path(hemiola, theirs, mine):
    rewrite_manifest(theirs / "model",
                     lambda m: m["tables"][0].update(name="../../mine/export/factors"))
    hemiola.refused(*EXPORT)
    assert hemiola.run(*DELETE).returncode == 0


def test_a_model_has_no_format_that_can_contain_code(hemiola, theirs):
    assert {path.suffix for path in contents(theirs / "model")} == {".json", ".txt", ".safetensors"}


def test_a_forged_shape_is_refused_before_memory_is_allocated(hemiola, theirs):
    def enlarge(manifest):
        table = manifest["tables"][0]
        table.update(rows=2 ** 31 - 1, kinds=[])
        table["shards"][0].update(rows=table["rows"])
        del table["names"]

    rewrite_manifest(theirs / "model", enlarge)
    limit = partial(resource.setrlimit, resource.RLIMIT_AS, (2 ** 32, 2 ** 32))
    export = hemiola.start(*EXPORT, preexec_fn=limit)
    assert "does not match the manifest" in export.communicate(timeout=HANG_TIMEOUT)[1]


def test_a_shard_cannot_be_listed_twice(hemiola, theirs):
    def repeat(manifest):
        table = manifest["tables"][0]
        table.update(shards=2 * table["shards"], rows=2 * table["rows"], kinds=[])

    rewrite_manifest(theirs / "model", repeat)
    assert hemiola.run("inspect", "theirs/model").returncode == 1


@pytest.mark.parametrize("users", [-1, 4e9, 1e300, None])
def test_a_forged_number_of_users_does_not_crash(hemiola, theirs, users):
    rewrite_manifest(theirs / "model", lambda m: m["facts"].update(users=users))
    hemiola.refused(*PREDICT)
    succeed(hemiola, "predict", "theirs", "--near", "user u1")


def test_forged_numbers_in_the_known_items_are_ignored(hemiola, theirs):
    before = succeed(hemiola, *PREDICT).stdout
    with open(theirs / "model/known.txt", "a") as known:
        known.write(f"{2 ** 64 - 1}: 1\n{2 ** 40}: 1\n")
    rewrite_manifest(theirs / "model", lambda m: None)
    assert succeed(hemiola, *PREDICT).stdout == before


@pytest.mark.parametrize("workers", [0, 2 ** 32 - 1])
def test_a_forged_number_of_workers_is_refused(hemiola, theirs, workers):
    rewrite_manifest(theirs / "checkpoints/ckpt-000001",
                     lambda m: m["run"].update(planned_workers=workers))
    assert hemiola.run("inspect", "theirs").returncode == 1


@pytest.mark.parametrize("repeats", [0, 1000])
def test_a_forged_list_of_columns_is_refused(hemiola, repeats):
    hemiola.write("table.csv", "size,town,label\n" + "".join(
        f"{n / 7:.3f},{'abc'[n % 3]},{('no', 'yes')[n % 2]}\n" for n in range(200)))
    succeed(hemiola, "train", "table.csv", "--out", "theirs", "train.epochs=1")
    known = hemiola.folder / "theirs/model/known.txt"
    lines = known.read_text().splitlines(keepends=True)
    known.write_text("".join(lines[:3] + repeats * lines[3:]))
    rewrite_manifest(known.parent, lambda m: None)
    hemiola.refused("predict", "theirs", "--input", "table.csv")


def test_a_checkpoint_of_replicas_is_not_accepted_as_a_model(hemiola):
    hemiola.train("--workers", "2", "sync.scheme=allreduce", "train.epochs=1", "--quiet")
    hemiola.refused("predict", "runs/job/1/checkpoints/ckpt-000001", "--user", "3")


def test_settings_in_a_run_folder_do_not_change_the_cluster(hemiola, theirs):
    hostile = {"cluster.nodes": "3", "checkpoint.dir": "elsewhere"}
    rewrite_manifest(theirs / "checkpoints/ckpt-000001", lambda m: m["settings"].update(hostile))
    with open(theirs / "job.toml", "a") as job:
        job.write('[cluster]\nnodes = 3\n[checkpoint]\ndir = "elsewhere"\n')
    succeed(hemiola, *RESUME)
    assert hemiola.summary("theirs")["nodes"] == 1
    assert not (hemiola.folder / "elsewhere").exists()


def test_a_graph_model_stores_its_triples_and_reads_no_file_outside_its_run(hemiola):
    def new_tails():
        done = run_predict(hemiola, "--head", "n3", "--relation", "plus1", "--new", "--top", "99",
                           "--json", run="graph")
        return done.returncode == 0 and {a["name"] for a in json.loads(done.stdout)["answers"]}

    hemiola.write("triples.tsv", TRIPLES)
    hemiola.write("asked.tsv", TRIPLES)
    succeed(hemiola, "train", "triples.tsv", "--out", "graph", "train.epochs=1", "model.dim=4")
    scores = run_predict(hemiola, "--input", "asked.tsv", run="graph").stdout
    replace(hemiola.folder / "triples.tsv", os.mkfifo)
    unknown = {f"n{a}" for a in range(34)} - {"n4"}
    assert new_tails() == unknown
    assert run_predict(hemiola, "--input", "asked.tsv", run="graph").stdout == scores
    # A model of an earlier version stores only the path of its triples. That file is read only if
    # it is a regular file in the run's folder.
    rewrite_manifest(hemiola.folder / "graph/model", lambda m: m.pop("known"))
    assert not new_tails()
    (hemiola.folder / "graph/triples.tsv").symlink_to(hemiola.folder / "asked.tsv")
    assert not new_tails()
    replace(hemiola.folder / "graph/triples.tsv", lambda path: path.write_text(TRIPLES))
    assert new_tails() == unknown


def test_the_header_of_a_data_file_names_no_setting_and_no_file(hemiola):
    os.mkfifo(hemiola.folder / "pipe")
    hemiola.write("table.csv", "checkpoint.dir=elsewhere,data.test=pipe,pipe,label\n" + "".join(
        f"{n / 7:.3f},{n % 5},{'abc'[n % 3]},{('no', 'yes')[n % 2]}\n" for n in range(200)))
    succeed(hemiola, "train", "table.csv", "--out", "theirs", "train.epochs=1")
    succeed(hemiola, "train", "theirs/job.toml", "--out", "again")
    assert not list(hemiola.folder.rglob("elsewhere"))


def test_a_copied_cache_is_rebuilt_and_links_in_place_of_its_locks_are_harmless(hemiola):
    """A job with several nodes caches files of 4 MB or more."""
    hemiola.write("large.csv", RATINGS * 1300)
    train = ["train", "large.csv", "--nodes", "2", "train.epochs=1", "model.dim=2", "--quiet"]
    succeed(hemiola, *train)
    cache = hemiola.folder / "runs/.packed"
    cache.rename(hemiola.folder / "archive")
    shutil.copytree(hemiola.folder / "archive", cache)
    copies = [path for path in cache.iterdir() if path.is_dir()]
    for copy in copies:
        (copy / "planted").touch()
    succeed(hemiola, *train)
    assert copies and all(copy.is_dir() and not (copy / "planted").exists() for copy in copies)
    for lock in cache.glob("*.lock"):
        replace(lock, lambda path: path.symlink_to(hemiola.job))
    before = (hemiola.folder / "job.toml").read_text()
    succeed(hemiola, *train)
    assert (hemiola.folder / "job.toml").read_text() == before
