"""Each run has a folder of its own, which other runs never change."""
import os
import shutil
import signal

import pytest

from conftest import PACE, alive, children, end, free_port, nodes_of, wait_until

pytestmark = pytest.mark.slow

# The same seed comes to the same bits.
EXACT = ["--nodes", "2", "sync.scheme=bsp", "sync.strict=true", "checkpoint.every=1 epoch",
         "checkpoint.keep=9", "--quiet"]
SIM = ["--nodes", "3", "--cost-per-example", "100ns", "--quiet"]


def content(folder):
    """Every file, by its path."""
    return {str(p.relative_to(folder)): p.read_bytes() for p in folder.rglob("*") if p.is_file()}


def learnt(folder):
    """The bits of model and checkpoints. Manifests hold times as well."""
    return {name: data for name, data in content(folder).items() if name.endswith("safetensors")}


OTHERS = [["train", *EXACT], ["train", *EXACT], ["sim", *SIM], ["sim", *SIM[:2], "--quiet"]]


@pytest.mark.parametrize("at_once", [False, True], ids=["one by one", "at once"])
def test_runs_and_simulations_leave_each_other_alone(hemiola, at_once):
    hemiola.train(*EXACT)
    first = hemiola.run_in()
    before = content(first)
    assert len(learnt(first)) >= 4
    commands = [[verb, hemiola.job, *words] for verb, *words in OTHERS]
    if at_once:
        processes = [hemiola.start(*command) for command in commands]
        said = [p.communicate(timeout=120) for p in processes]
        assert [p.returncode for p in processes] == [0] * 4, said
    else:
        for command in commands:
            done = hemiola.run(*command)
            assert done.returncode == 0, done.stderr
            assert content(first) == before, command
    assert content(first) == before
    runs = hemiola.folder / "runs/job"
    assert sorted(p.name for p in runs.iterdir()) == ["1", "2", "3", "latest", "sim"]
    for run in ("2", "3"):
        model = {n: d for n, d in learnt(first).items() if n.startswith("model/")}
        assert model.items() <= learnt(runs / run).items()
        assert hemiola.run("inspect", f"job/{run}").returncode == 0
    assert os.readlink(runs / "latest") == "3"
    assert (runs / "sim/1/model/manifest.json").exists()


def test_a_run_that_is_killed_while_it_saves_its_model_damages_no_other(hemiola):
    words = ["data.examples=30000", "data.users=60000", "data.items=60000", "model.dim=64",
             "train.evaluate_every=0", "--nodes=2", "--quiet", "checkpoint.every=none"]
    hemiola.train(*words, "train.epochs=1")
    before = content(hemiola.folder / "runs/job/1")
    run = hemiola.start("train", hemiola.job, *words, "train.epochs=2")
    try:
        wait_until(lambda: len(nodes_of(run.pid)) == 2, of=[run])
        started = children(run.pid)
        wait_until(lambda: (hemiola.folder / "runs/job/2/model").exists(), of=[run])
    finally:
        end(run)
    wait_until(lambda: not any(map(alive, started)))
    assert content(hemiola.folder / "runs/job/1") == before
    # A name means the newest run that has a model.
    done = hemiola.run("export", "job", "--to", "npy")
    assert done.returncode == 0, done.stderr


def as_rank(hemiola, rank, port, *words, folder=None):
    env = {"RANK": str(rank), "WORLD_SIZE": "2", "LOCAL_RANK": str(rank),
           "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(port)}
    more = {"cwd": folder} if folder else {}
    return hemiola.start("train", hemiola.job, *words, env=env, **more)


def end_well(processes):
    said = [p.communicate(timeout=120) for p in processes]
    assert {p.returncode for p in processes} == {0}, said
    return said


def test_the_processes_of_each_launched_job_come_to_one_folder(hemiola):
    ports = [free_port() for _ in range(3)]
    jobs = [[as_rank(hemiola, rank, port, "--quiet") for port in ports] for rank in (1, 0)]
    end_well([p for processes in jobs for p in processes])
    for number in "123":
        model = hemiola.folder / "runs/job" / number / "model"
        assert sorted(p.name for p in model.iterdir()) == [
            "factors.0.safetensors", "factors.1.safetensors", "known.txt", "manifest.json"]
    assert not (hemiola.folder / "runs/job/4").exists()
    # Only the first is told which run goes on; the others hear it from there.
    port = free_port()
    nodes = [as_rank(hemiola, 0, port, "train.epochs=6", "--resume", "job/2"),
             as_rank(hemiola, 1, port, "train.epochs=6", "--resume")]
    end_well(nodes)
    assert hemiola.summary("runs/job/2")["resumed"]["checkpoint"].startswith("runs/job/2/")
    assert len(hemiola.summary("runs/job/2")["epochs"]) == 6
    assert len(hemiola.summary("runs/job/3")["epochs"]) == 4


def test_a_machine_that_has_another_run_of_that_number_keeps_it(hemiola):
    there = hemiola.folder / "there"
    there.mkdir()
    assert hemiola.start("train", hemiola.job, "--quiet", cwd=there).wait(timeout=60) == 0
    before = content(there / "runs/job/1")
    port = free_port()
    end_well([as_rank(hemiola, 0, port), as_rank(hemiola, 1, port, folder=there)])
    assert content(there / "runs/job/1") == before
    assert not (there / "runs/job/2").exists()
    for part in range(2):  # node 1 has sent its own
        assert (hemiola.folder / f"runs/job/1/model/factors.{part}.safetensors").exists()


@pytest.mark.quick
def test_a_folder_that_has_a_run_is_refused_unless_that_run_continues(hemiola):
    hemiola.train("--out", "mine", "--quiet")
    before = content(hemiola.folder / "mine")
    occupied = ("there is a run in mine already: continue it with `train --resume`, or name "
                "another folder with --out")
    assert hemiola.refused("train", hemiola.job, "--out", "mine") == occupied
    assert hemiola.refused("sim", hemiola.job, "--out", "mine", *SIM) == occupied
    assert content(hemiola.folder / "mine") == before
    hemiola.train("--out", "mine", "--resume", "train.epochs=5")
    assert len(hemiola.summary("mine")["epochs"]) == 5
    # From a checkpoint that is named itself another run begins.
    checkpoint = next((hemiola.folder / "mine/checkpoints").iterdir())
    hemiola.train("--resume", str(checkpoint), "train.epochs=6")
    assert len(hemiola.summary("mine")["epochs"]) == 5
    assert len(hemiola.summary("runs/job/1")["epochs"]) == 6


@pytest.mark.quick
def test_runs_of_earlier_versions_still_open(hemiola):
    hemiola.train("--quiet")
    runs = hemiola.folder / "runs/job"
    for path in (runs / "1").iterdir():
        if path.name != "lock":
            shutil.move(path, runs)
    shutil.rmtree(runs / "1")
    (runs / "latest").unlink()
    for words in (["inspect", "job"], ["predict", "job", "--user", "3"],
                  ["export", "runs/job", "--to", "npy"]):
        done = hemiola.run(*words)
        assert done.returncode == 0, done.stderr
    assert hemiola.run("runs").stdout.startswith("job ")
    hemiola.train("--resume", "--quiet", "train.epochs=5")
    assert len(hemiola.summary()["epochs"]) == 5 and not (runs / "1").exists()
    before = (runs / "summary.json").read_bytes()
    hemiola.train("--quiet", "train.epochs=2")
    assert (runs / "summary.json").read_bytes() == before
    assert len(hemiola.summary()["epochs"]) == 2
    hemiola.train("--resume", "--out", "runs/job", "train.epochs=6")
    assert (runs / "summary.json").read_bytes() != before


def test_a_live_run_is_not_resumed_or_deleted_and_is_the_one_that_nodes_join(hemiola):
    hemiola.train("--quiet")
    run = hemiola.start("train", hemiola.job, "--nodes=2", "--max-nodes=3", "train.epochs=100000",
                        "train.evaluate_every=0", "--quiet", *PACE)
    try:
        wait_until(lambda: hemiola.epochs_done("runs/job/2") >= 2, of=[run])
        failed = hemiola.start("train", hemiola.job, "data.kind=ratings", "data.train=none")
        assert failed.wait(timeout=60) == 1
        assert sorted(os.listdir(hemiola.folder / "runs/job")) == ["1", "2", "latest"]
        assert hemiola.run("join", hemiola.job).returncode == 0
        wait_until(lambda: len(nodes_of(run.pid)) == 3, of=[run])
        listed = hemiola.run("runs").stdout.splitlines()
        assert [line.split()[0] for line in listed] == ["job/2", "job/1"]
        assert "alive, epoch " in listed[0] and "epoch 4: loss " in listed[1]
        refusal = "the run in runs/job/2 is alive: wait until it has ended, or stop it"
        assert hemiola.refused("runs", "--delete", "job/2") == refusal
        assert hemiola.refused("train", hemiola.job, "--resume", "job/2") == refusal
        assert "name one, for example job/2" in hemiola.refused("runs", "--delete", "job")
        assert hemiola.run("runs", "--delete", "job/1").stdout.startswith("deleted runs/job/1: ")
        assert not (hemiola.folder / "runs/job/1").exists()
        run.send_signal(signal.SIGINT)
        assert run.wait(timeout=20) == 130
    finally:
        end(run)


def test_checkpoints_that_a_setting_puts_elsewhere_are_each_run_s_own(hemiola):
    words = ["checkpoint.dir=elsewhere", "checkpoint.every=1 epoch", "--quiet"]
    hemiola.train(*words)
    place, = (hemiola.folder / "elsewhere").iterdir()
    before = content(place)
    hemiola.train(*words)
    assert content(place) == before and len(os.listdir(hemiola.folder / "elsewhere")) == 2
    hemiola.train(*words, "--resume", "job/1", "train.epochs=5")
    assert content(place) != before
    assert hemiola.run("runs", "--delete", "job/1").returncode == 0
    assert not place.exists() and len(os.listdir(hemiola.folder / "elsewhere")) == 1


def write_ratings(hemiola, name="ratings.csv"):
    return hemiola.write(name, "".join(f"u{n % 50},i{n * 7 % 31},{n % 5 + 1}\n"
                                       for n in range(2000)))


@pytest.mark.quick
def test_files_of_the_user_in_a_run_s_folder_stay(hemiola):
    ratings = write_ratings(hemiola)
    before = (hemiola.folder / "job.toml").read_bytes()
    hemiola.refused("train", hemiola.job, "data.train=none", "data.kind=ratings", "--out", ".")
    assert (hemiola.folder / "job.toml").read_bytes() == before
    own = ["model/other.pt", "export/thesis.txt"]
    for path in own:
        (hemiola.folder / path).parent.mkdir()
        hemiola.write(path, "mine")
    done = hemiola.run("train", ratings, "--out", ".", "-q")
    assert done.returncode == 0 and "is yours and stays" in done.stderr
    assert hemiola.run("export", ".", "--to", "csv").returncode == 0
    assert hemiola.run("runs", "--delete", ".").returncode == 0
    assert sorted(content(hemiola.folder)) == sorted(["job.toml", "ratings.csv", *own])
    assert (hemiola.folder / "job.toml").read_bytes() == before
