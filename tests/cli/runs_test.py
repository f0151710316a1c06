"""Each run has a folder of its own, which other runs never change."""
import os
import shutil
import signal

import pytest

from conftest import (EVERY_NODE_HAS_ROWS, STALL_1MS, alive, descendants, free_port, kill_and_wait,
                      nodes_of, task_environment, wait_until)

# With these settings, runs with the same seed give bit-identical results.
EXACT = ["--nodes", "2", "sync.scheme=bsp", "sync.strict=true", "checkpoint.every=1 epoch",
         "checkpoint.keep=9", "--quiet"]
SIM = ["--nodes", "3", "--cost-per-example", "100ns", "--quiet"]


def content(folder):
    return {str(p.relative_to(folder)): p.read_bytes() for p in folder.rglob("*") if p.is_file()}


def tensor_files(folder):
    """Manifests are left out because they contain times."""
    return {name: data for name, data in content(folder).items() if name.endswith("safetensors")}


OTHER_COMMANDS = [["train", *EXACT], ["train", *EXACT], ["sim", *SIM], ["sim", *SIM[:2], "--quiet"]]


@pytest.mark.parametrize("at_once", [False, True], ids=["one by one", "at once"])
def test_runs_and_simulations_do_not_change_each_others_files(hemiola, at_once):
    hemiola.train(*EXACT)
    first = hemiola.run_folder()
    before = content(first)
    assert len(tensor_files(first)) >= 4
    commands = [[subcommand, hemiola.job, *args] for subcommand, *args in OTHER_COMMANDS]
    if at_once:
        processes = [hemiola.start(*command) for command in commands]
        outputs = [p.communicate(timeout=120) for p in processes]
        assert [p.returncode for p in processes] == [0] * 4, outputs
    else:
        for command in commands:
            done = hemiola.run(*command)
            assert done.returncode == 0, done.stderr
            assert content(first) == before, command
    assert content(first) == before
    runs = hemiola.folder / "runs/job"
    assert sorted(p.name for p in runs.iterdir()) == ["1", "2", "3", "latest", "sim"]
    for run in ("2", "3"):
        model = {n: d for n, d in tensor_files(first).items() if n.startswith("model/")}
        assert model.items() <= tensor_files(runs / run).items()
        assert hemiola.run("inspect", f"job/{run}").returncode == 0
    assert os.readlink(runs / "latest") == "3"
    assert (runs / "sim/1/model/manifest.json").exists()


def test_a_run_that_is_killed_while_it_saves_its_model_damages_no_other(hemiola):
    args = ["data.examples=30000", "data.users=60000", "data.items=60000", "model.dim=64",
            "train.evaluate_every=0", "--nodes=2", "--quiet", "checkpoint.every=none"]
    hemiola.train(*args, "train.epochs=1")
    before = content(hemiola.folder / "runs/job/1")
    run = hemiola.start("train", hemiola.job, *args, "train.epochs=2")
    try:
        wait_until(lambda: len(nodes_of(run.pid)) == 2, while_running=[run])
        started = descendants(run.pid)
        wait_until(lambda: (hemiola.folder / "runs/job/2/model").exists(), while_running=[run])
    finally:
        kill_and_wait(run)
    wait_until(lambda: not any(map(alive, started)))
    assert content(hemiola.folder / "runs/job/1") == before
    # A job name refers to the job's newest run that has a model.
    done = hemiola.run("export", "job", "--to", "npy")
    assert done.returncode == 0, done.stderr


def start_rank(hemiola, rank, port, *args, folder=None):
    kwargs = {"cwd": folder} if folder else {}
    return hemiola.start("train", hemiola.job, *args, env=task_environment(rank, 2, port), **kwargs)


def wait_for_success(processes):
    outputs = [p.communicate(timeout=120) for p in processes]
    assert {p.returncode for p in processes} == {0}, outputs
    return outputs


def test_the_processes_of_each_launched_job_agree_on_one_run_folder(hemiola):
    ports = [free_port() for _ in range(3)]
    jobs = [[start_rank(hemiola, rank, port, "--quiet", *EVERY_NODE_HAS_ROWS) for port in ports]
            for rank in (1, 0)]
    wait_for_success([p for processes in jobs for p in processes])
    for number in "123":
        model = hemiola.folder / "runs/job" / number / "model"
        assert sorted(p.name for p in model.iterdir()) == [
            "factors.0.safetensors", "factors.1.safetensors", "known.txt", "manifest.json"]
        assert hemiola.summary(f"runs/job/{number}")["nodes"] == 2
        assert hemiola.run("inspect", f"runs/job/{number}/model").returncode == 0
    assert not (hemiola.folder / "runs/job/4").exists()
    # Only the first task is told which run to resume.
    port = free_port()
    tasks = [start_rank(hemiola, 0, port, "train.epochs=6", "--resume", "job/2"),
             start_rank(hemiola, 1, port, "train.epochs=6", "--resume")]
    wait_for_success(tasks)
    assert hemiola.summary("runs/job/2")["resumed"]["checkpoint"].startswith("runs/job/2/")
    assert len(hemiola.summary("runs/job/2")["epochs"]) == 6
    assert len(hemiola.summary("runs/job/3")["epochs"]) == 4


def test_a_run_with_the_same_number_on_another_machine_is_not_overwritten(hemiola):
    remote = hemiola.folder / "there"
    remote.mkdir()
    assert hemiola.start("train", hemiola.job, "--quiet", cwd=remote).wait(timeout=60) == 0
    before = content(remote / "runs/job/1")
    port = free_port()
    wait_for_success([start_rank(hemiola, 0, port, *EVERY_NODE_HAS_ROWS),
                      start_rank(hemiola, 1, port, *EVERY_NODE_HAS_ROWS, folder=remote)])
    assert content(remote / "runs/job/1") == before
    assert not (remote / "runs/job/2").exists()
    for part in range(2):
        assert (hemiola.folder / f"runs/job/1/model/factors.{part}.safetensors").exists()


def test_a_folder_that_has_a_run_is_refused_unless_that_run_is_resumed(hemiola):
    hemiola.train("--out", "mine", "--quiet")
    before = content(hemiola.folder / "mine")
    occupied = ("there is a run in mine already: continue it with `train --resume`, or choose "
                "another folder with --out")
    assert hemiola.refused("train", hemiola.job, "--out", "mine") == occupied
    assert hemiola.refused("sim", hemiola.job, "--out", "mine", *SIM) == occupied
    assert content(hemiola.folder / "mine") == before
    hemiola.train("--out", "mine", "--resume", "train.epochs=5")
    assert len(hemiola.summary("mine")["epochs"]) == 5
    # Resuming from the path of a checkpoint starts a new run.
    checkpoint = next((hemiola.folder / "mine/checkpoints").iterdir())
    hemiola.train("--resume", str(checkpoint), "train.epochs=6")
    assert len(hemiola.summary("mine")["epochs"]) == 5
    assert len(hemiola.summary("runs/job/1")["epochs"]) == 6


def test_run_folders_of_earlier_versions_can_still_be_used(hemiola):
    hemiola.train("--quiet")
    runs = hemiola.folder / "runs/job"
    for path in (runs / "1").iterdir():
        if path.name != "lock":
            shutil.move(path, runs)
    shutil.rmtree(runs / "1")
    (runs / "latest").unlink()
    for args in (["inspect", "job"], ["predict", "job", "--user", "3"],
                 ["export", "runs/job", "--to", "npy"]):
        done = hemiola.run(*args)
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
                        "train.evaluate_every=0", "--quiet", *STALL_1MS)
    try:
        wait_until(lambda: hemiola.epochs_done("runs/job/2") >= 2, while_running=[run])
        failed = hemiola.start("train", hemiola.job, "data.kind=ratings", "data.train=none")
        assert failed.wait(timeout=60) == 1
        assert sorted(os.listdir(hemiola.folder / "runs/job")) == ["1", "2", "latest"]
        assert hemiola.run("join", hemiola.job).returncode == 0
        wait_until(lambda: len(nodes_of(run.pid)) == 3, while_running=[run])
        listed = hemiola.run("runs").stdout.splitlines()
        assert [line.split()[0] for line in listed] == ["job/2", "job/1"]
        assert "running, epoch " in listed[0] and "epoch 4: loss " in listed[1]
        refusal = "the run in runs/job/2 is still running: wait until it has ended, or stop it"
        assert hemiola.refused("runs", "--delete", "job/2") == refusal
        assert hemiola.refused("train", hemiola.job, "--resume", "job/2") == refusal
        assert "name one, for example job/2" in hemiola.refused("runs", "--delete", "job")
        assert hemiola.run("runs", "--delete", "job/1").stdout.startswith("deleted runs/job/1: ")
        assert not (hemiola.folder / "runs/job/1").exists()
        run.send_signal(signal.SIGINT)
        assert run.wait(timeout=20) == 130
    finally:
        kill_and_wait(run)


def test_each_run_has_its_own_folder_in_a_custom_checkpoint_dir(hemiola):
    args = ["checkpoint.dir=elsewhere", "checkpoint.every=1 epoch", "--quiet"]
    hemiola.train(*args)
    first_dir, = (hemiola.folder / "elsewhere").iterdir()
    before = content(first_dir)
    hemiola.train(*args)
    assert content(first_dir) == before and len(os.listdir(hemiola.folder / "elsewhere")) == 2
    hemiola.train(*args, "--resume", "job/1", "train.epochs=5")
    assert content(first_dir) != before
    assert hemiola.run("runs", "--delete", "job/1").returncode == 0
    assert not first_dir.exists() and len(os.listdir(hemiola.folder / "elsewhere")) == 1


def write_ratings(hemiola, name="ratings.csv"):
    return hemiola.write(name, "".join(f"u{n % 50},i{n * 7 % 31},{n % 5 + 1}\n"
                                       for n in range(2000)))


def test_files_of_the_user_in_a_run_folder_are_kept(hemiola):
    ratings = write_ratings(hemiola)
    before = (hemiola.folder / "job.toml").read_bytes()
    hemiola.refused("train", hemiola.job, "data.train=none", "data.kind=ratings", "--out", ".")
    assert (hemiola.folder / "job.toml").read_bytes() == before
    user_files = ["model/other.pt", "export/thesis.txt"]
    for path in user_files:
        (hemiola.folder / path).parent.mkdir()
        hemiola.write(path, "mine")
    done = hemiola.run("train", ratings, "--out", ".", "-q")
    assert done.returncode == 0 and "was not written by Hemiola and is kept" in done.stderr
    assert hemiola.run("export", ".", "--to", "csv").returncode == 0
    assert hemiola.run("runs", "--delete", ".").returncode == 0
    assert sorted(content(hemiola.folder)) == sorted(["job.toml", "ratings.csv", *user_files])
    assert (hemiola.folder / "job.toml").read_bytes() == before


def test_the_listing_names_a_linked_job_and_has_one_line_for_each_run(hemiola):
    hemiola.train()
    summary = hemiola.run_folder() / "summary.json"
    summary.write_text(summary.read_text().replace('"rmse"', r'"rmse\n\u001b[2J"'))
    (hemiola.folder / "elsewhere").mkdir()
    (hemiola.folder / "runs/linked").symlink_to("../elsewhere")
    listing = hemiola.succeed("runs").stdout
    assert [line.split()[0] for line in listing.splitlines()] == ["job/1", "linked"]
    assert "\x1b" not in listing


def test_a_path_that_begins_with_a_dot_selects_the_folder_and_not_the_job_of_that_name(hemiola):
    hemiola.train("--quiet")
    hemiola.train("--quiet", "--out", "job")
    assert hemiola.run("export", "./job", "--to", "csv").returncode == 0
    assert (hemiola.folder / "job/export").exists()
    assert not (hemiola.folder / "runs/job/1/export").exists()


def test_a_run_that_fails_in_its_first_epoch_announces_no_report_in_its_removed_folder(hemiola):
    done, events = hemiola.run_with_events(
        "train", hemiola.job, "--nodes=2", "--min-nodes=2", "--kill=1:300ms", "--stall-chance=1",
        "--stall=100ms", "--out=failed")
    assert done.returncode == 75, done.stderr
    reports = [event["path"] for event in events if event["event"] == "report_written"]
    assert all((hemiola.folder / report).exists() for report in reports)


def test_resuming_with_another_shape_of_the_model_fails_as_incompatible(hemiola):
    hemiola.train("--quiet", "model.dim=4")
    done, _ = hemiola.run_with_events("train", hemiola.job, "model.dim=5", "--resume")
    assert (done.returncode, hemiola.failure_codes()) == (1, {"incompatible"})


def test_deleting_by_a_relative_path_does_not_look_in_the_folder_of_runs(hemiola):
    hemiola.train("--quiet")
    hemiola.train("--quiet", "--out", "job/1")
    assert hemiola.run("runs", "--delete", "./job/1").returncode == 0
    assert (hemiola.folder / "runs/job/1").exists() and not (hemiola.folder / "job/1").exists()


def test_a_copy_of_a_run_does_not_touch_the_checkpoints_of_the_original(hemiola):
    args = ["checkpoint.dir=elsewhere", "--quiet"]
    hemiola.train(*args)
    before = content(hemiola.folder / "elsewhere")
    shutil.copytree(hemiola.folder / "runs/job/1", hemiola.folder / "copy", symlinks=True)
    assert "is a copy of" in hemiola.refused("train", hemiola.job, *args, "--resume", "copy")
    assert hemiola.run("runs", "--delete", "copy").returncode == 0
    assert content(hemiola.folder / "elsewhere") == before
    assert not (hemiola.folder / "copy").exists()
    # A run that was moved is no copy.
    (hemiola.folder / "runs/job/1").rename(hemiola.folder / "moved")
    hemiola.train(*args, "--resume", "moved", "train.epochs=5")
    assert hemiola.run("runs", "--delete", "moved").returncode == 0
    assert not os.listdir(hemiola.folder / "elsewhere")


def test_the_checkpoints_of_another_program_in_a_run_folder_are_kept(hemiola):
    (hemiola.folder / "out/checkpoints/ckpt-500").mkdir(parents=True)
    hemiola.write("out/checkpoints/ckpt-500/model.safetensors", "mine")
    hemiola.train("--quiet", "--out", "out")
    assert "kept the other files in out" in hemiola.run("runs", "--delete", "out").stdout
    assert list(content(hemiola.folder / "out")) == ["checkpoints/ckpt-500/model.safetensors"]
