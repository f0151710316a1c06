"""`hemiola tune` searches settings and writes a job file that reaches the reported quality."""

import json
import os
import pathlib
import random
import signal

import pytest

from conftest import EVENTS, kill_and_wait, wait_until


def write_ratings(hemiola, name="books.csv"):
    """A rating is 3 plus the dot product of a user's and a book's factors, plus strong noise."""
    rng = random.Random(1)
    users = [(rng.gauss(0, 1), rng.gauss(0, 1)) for _ in range(300)]
    books = [(rng.gauss(0, 1), rng.gauss(0, 1)) for _ in range(100)]
    lines = ["user,book,rating"]
    for u, (a, b) in enumerate(users):
        for i in rng.sample(range(100), 30):
            rating = 3 + a * books[i][0] + b * books[i][1] + rng.gauss(0, 1)
            lines.append(f"u{u},b{i},{rating:.2f}")
    return hemiola.write(name, "\n".join(lines) + "\n")


def files(hemiola):
    return sorted(p.name for p in hemiola.folder.iterdir())


def test_the_tuned_job_file_reaches_the_reported_quality(hemiola):
    write_ratings(hemiola)
    before = files(hemiola)
    done = hemiola.run("tune", "books.csv", "model.dim=4", "--time", "20s", "--json")
    assert done.returncode == 0, done.stderr
    assert files(hemiola) == sorted([*before, "books.tuned.toml"])
    found = json.loads(done.stdout)
    assert found["job_file"] == "books.tuned.toml" and found["trials"] > 5
    assert {s.partition("=")[0] for s in found["settings"]} <= {"train.learning_rate", "model.l2"}
    reported_rmse = found["quality"]["rmse"]
    assert reported_rmse < found["quality_before"]["rmse"]

    trained = hemiola.run("train", "books.tuned.toml", "--quiet")
    assert trained.returncode == 0, trained.stderr
    assert hemiola.summary("runs/books")["final"]["metrics"]["rmse"] == pytest.approx(reported_rmse)


def test_the_output_lists_each_improving_trial_and_ends_with_the_next_command(hemiola):
    job_file = hemiola.write("small.toml", (hemiola.folder / "job.toml").read_text())
    for name in ["small.tuned.toml", "small.tuned-2.toml"]:
        done = hemiola.run("tune", job_file, "--time", "2s")
        assert done.returncode == 0, done.stderr
        lines = done.stdout.splitlines()
        assert "tuning train.learning_rate, model.l2" in lines  # the job file fixes model.dim
        trials = [float(line.split()[3]) for line in lines if line.startswith("trial ")]
        assert trials and trials == sorted(trials, reverse=True)
        assert lines[-3].startswith("result:  rmse ")
        assert lines[-2:] == [f"job:     {name}", f"next:    hemiola train {name}"]
    assert files(hemiola) == ["job.toml", "small.toml", "small.tuned-2.toml", "small.tuned.toml"]


def test_a_signal_ends_the_search_and_the_best_settings_are_kept(hemiola):
    process = hemiola.start("tune", hemiola.job, "data.examples=2000000", "--time", "1h", EVENTS)
    try:
        hemiola.wait_for_event(process, "trial_finished")
        process.send_signal(signal.SIGINT)
        process.communicate(timeout=60)
    finally:
        kill_and_wait(process)
    assert process.returncode == 130 and (hemiola.folder / "job.tuned.toml").exists()
    first = hemiola.events("trial_finished")[0]
    assert (first["trial"], first["settings"], first["best"]) == (1, [], True)
    assert first["metrics"]["rmse"] > 0


def test_impossible_searches_are_refused(hemiola):
    write_ratings(hemiola)
    assert hemiola.refused("tune", "books.csv", "--time", "10") == (
        "`10` is not a valid value for --time; expected a value such as 10m")
    assert hemiola.refused("tune", "books.csv", "train.learning_rate=1", "model.l2=1", "model.dim=2"
                           ) == ("there is nothing to tune, because the job sets "
                                 "train.learning_rate and model.l2 and model.dim; "
                                 "remove the settings that should be tuned")
    assert "data.hold_out" in hemiola.refused("tune", "books.csv", "data.hold_out=0")
    assert "--time" in hemiola.refused("tune", "books.csv", "--time", "0s")
    assert "train.rte" in hemiola.refused("tune", "books.csv", "train.rte=1")
    assert files(hemiola) == ["books.csv", "job.toml"]


def test_word_vectors_cannot_be_tuned_without_held_out_text(hemiola):
    (hemiola.folder / "book.txt").write_text("[Chapter 1]\n" + 300 * (
        "the cat sat on the mat, and then it went to the house of the dog.\nIt slept.\n"))
    assert "no held-out data" in hemiola.refused("tune", "book.txt", "data.hold_out=0")


def test_ctrl_c_ends_the_wait_for_a_reader_of_the_events(hemiola):
    os.mkfifo(hemiola.folder / "pipe")
    search = hemiola.start("tune", hemiola.job, "--events", "pipe")
    try:
        status = pathlib.Path(f"/proc/{search.pid}/status")
        wait_until(lambda: "S (sleeping)" in status.read_text(), while_running=[search])
        search.send_signal(signal.SIGINT)
        assert search.wait(timeout=60) != 0
    finally:
        kill_and_wait(search)
