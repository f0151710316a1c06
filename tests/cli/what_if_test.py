"""`hemiola sim` replays the records of real runs, and takes a job's cost from them."""
import json
import os

import pytest

TABLES = ["--nodes", "2", "sync.scheme=ssp(2)", "sync.placement=static", "--quiet"]


def test_the_schemes_are_ranked_for_a_recorded_run(hemiola):
    hemiola.train(*TABLES)
    scenario = ["--nodes", "3", "--bandwidth", "100Mbit", "--latency", "1ms", "--slow-node", "2:4x"]
    done = hemiola.run("sim", "job", *scenario, "sync.scheme=essp(5)", "--json")
    assert done.returncode == 0 and done.stderr == ""
    answer = json.loads(done.stdout)
    assert (answer["run"], answer["nodes"], answer["latency"]) == ("runs/job/1", 3, 1e-3)
    assert answer["bytes_per_second"] == pytest.approx(100e6 / 8, rel=0.05)
    assert answer["recorded"]["measured"]["examples_per_second"] > 0
    schemes = {row["scheme"] for row in answer["ranking"]}
    assert schemes == {"bsp", "ssp(2)", "ssp(3)", "essp(5)", "async"}
    assert "time, not quality" in hemiola.run("sim", "runs/job/1").stdout
    assert not (hemiola.folder / "runs/job/sim").exists()

    assert "--kill" in hemiola.refused("sim", "job/1", "--kill", "1:2s")
    assert "train.epochs" in hemiola.refused("sim", "job/1", "train.epochs=3")
    record = json.loads((hemiola.run_folder() / "record.json").read_text())
    record["processes"][0]["step_times"]["micro_batches_per_step"] = 1_000_000
    (hemiola.run_folder() / "record.json").write_text(json.dumps(record))
    assert "at most 4096" in hemiola.refused("sim", "job/1")
    (hemiola.run_folder() / "record.json").write_text("{")
    assert "record.json" in hemiola.refused("sim", "job/1")
    (hemiola.run_folder() / "record.json").unlink()
    assert "record" in hemiola.refused("sim", "job/1")


def ratings_file(hemiola):
    lines = (f"{i % 211} {i % 97} {1 + i % 5}\n" for i in range(20_000))
    hemiola.write("ratings.txt", "".join(lines))
    return hemiola.folder / "ratings.txt"


@pytest.mark.parametrize("nodes", ["1", "2"])
def test_a_built_in_model_is_simulated_with_its_real_job_and_writes_no_files(hemiola, nodes):
    data = ratings_file(hemiola)
    settings = ["job.name=shop", "train.epochs=5"]
    assert hemiola.run("train", "ratings.txt", *settings, "--nodes", nodes).returncode == 0
    path = hemiola.folder / "runs/shop/1/record.json"
    record = json.loads(path.read_text())
    forged = dict.fromkeys(["data.cache", "checkpoint.dir", "cluster.secret_file"], "planted")
    record["run"]["settings"].update(forged)
    record["run"]["written_settings"] += forged
    path.write_text(json.dumps(record))
    files = set(hemiola.folder.rglob("*"))

    done = hemiola.run("sim", "shop", "--nodes", "4", "--bandwidth", "1Gbit", "--json")
    assert done.returncode == 0 and str(data.resolve()) in done.stderr.splitlines()[0]
    answer = json.loads(done.stdout)
    assert (answer["method"], answer["data"]) == ("job", [str(data.resolve())])
    assert {row["scheme"] for row in answer["ranking"]} == {"rotate", "merge", "essp(3)", "async"}
    assert answer["recorded"]["replayed"]["examples_per_second"] > 0
    text = hemiola.run("sim", "shop").stdout
    assert "time, not quality" in text and "ratings.txt" in text
    assert set(hemiola.folder.rglob("*")) == files

    data.unlink()
    assert "ratings.txt" in hemiola.refused("sim", "shop", "--nodes", "4")
    os.mkfifo(data)
    assert "ratings.txt" in hemiola.refused("sim", "shop", "--nodes", "4")


def test_a_pipe_that_a_record_names_as_its_topology_is_not_read(hemiola):
    hemiola.train("--nodes=2", "sync.scheme=gossip", "sync.topology=ring", "--quiet")
    os.mkfifo(pipe := hemiola.folder / "edges")
    path = hemiola.run_folder() / "record.json"
    record = json.loads(path.read_text())
    record["run"]["settings"]["sync.topology"] = f"file({pipe})"
    path.write_text(json.dumps(record))
    done = hemiola.run("sim", "job")
    assert "regular file" in done.stdout + done.stderr


def test_without_its_data_a_run_under_merge_is_replayed_by_the_stand_in(hemiola):
    data = ratings_file(hemiola)
    settings = ["job.name=shop", "train.epochs=5", "sync.scheme=merge"]
    assert hemiola.run("train", "ratings.txt", *settings, "--nodes", "2").returncode == 0
    data.unlink()
    answer = json.loads(hemiola.run("sim", "shop", "--json").stdout)
    assert answer["method"] == "stand-in" and "ratings.txt" in answer["warnings"][0]


def test_a_simulated_job_takes_its_cost_from_a_real_run(hemiola):
    guessed = hemiola.run("sim", hemiola.job)
    assert guessed.returncode == 0 and "100 ns" in guessed.stderr
    hemiola.train("--quiet")
    measured = hemiola.run("sim", hemiola.job)
    assert measured.returncode == 0 and measured.stderr == "" and "runs/job/1" in measured.stdout


def test_the_removed_calibrate_command_points_to_sim(hemiola):
    assert "hemiola sim" in hemiola.refused("calibrate", hemiola.job, status=2)
