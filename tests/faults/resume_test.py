"""Runs that resume from their checkpoints: their results and their messages."""
import json
import os
import random
import re
import shutil
import signal
import time

import pytest

from conftest import EVENTS, STALL_1MS, descendants, kill_and_wait, nodes_of, wait_until
from model_files import damage_values, flip_bit, largest_shard, model_of

EPOCHS = 6
EVERY_EPOCH = ["checkpoint.every=1 epoch", f"train.epochs={EPOCHS}"]
STRICT = ["sync.strict=true", "train.optimizer=adagrad"]
# The configurations in which a resumed run is guaranteed to be bit-identical to an unbroken one.
EXACT = {
    "bsp strict": ["--nodes", "3", *STRICT, "sync.scheme=bsp"],
    "bsp strict, 2 workers": ["--nodes", "2", "--workers", "2", *STRICT, "sync.scheme=bsp"],
    "allreduce": ["--nodes", "3", *STRICT, "sync.scheme=allreduce"],
    "allreduce, coded": ["--nodes", "3", *STRICT, "sync.scheme=allreduce",
                         "sync.compress=quantise(4)"],
    "local": ["--nodes", "3", *STRICT, "sync.scheme=local(8)"],
    "local, coded": ["--nodes", "2", *STRICT, "sync.scheme=local(8)", "sync.compress=topk(0.1)"],
    "outer": ["--nodes", "2", *STRICT, "sync.scheme=outer(16)", "sync.outer_momentum=0.9"],
    "one worker": ["train.optimizer=adagrad"],
}


def metrics_of(hemiola, out):
    return [(e["epoch"], e["loss"], e["metrics"]) for e in hemiola.summary(out)["epochs"]]


def rmse_of(summary):
    return summary["final"]["metrics"]["rmse"]


def checkpoints_of(hemiola, out):
    return sorted((hemiola.run_folder(out) / "checkpoints").glob("ckpt-*"))


@pytest.mark.parametrize("args", EXACT.values(), ids=EXACT.keys())
def test_a_resumed_run_is_bit_identical_to_an_uninterrupted_one(hemiola, args):
    hemiola.train(*args, *EVERY_EPOCH, "--out", "whole")
    hemiola.train(*args, *EVERY_EPOCH, "train.epochs=2", "--out", "parts")
    # An epoch must compute the same result whether or not it is the last one of a part.
    for before, upto in (2, 4), (4, EPOCHS):
        hemiola.train(*args, *EVERY_EPOCH, f"train.epochs={upto}", "--out", "parts", "--resume")
        summary = hemiola.summary("parts")
        assert (summary["resumed"]["epoch"], len(summary["epochs"])) == (before, upto)
    assert model_of(hemiola, "parts") == model_of(hemiola, "whole")
    assert metrics_of(hemiola, "parts") == metrics_of(hemiola, "whole")


@pytest.mark.parametrize("args", [[], ["--nodes=2"], EXACT["allreduce"]], ids=" ".join)
def test_an_interrupted_run_saves_all_finished_epochs_in_its_checkpoint(hemiola, args):
    # Evaluation takes about as long as training here, so the interrupt may arrive during either.
    args = ["data.examples=4000", "--quiet", *args]
    epochs = 20
    hemiola.train(*args, f"train.epochs={epochs}")
    for _ in range(4):
        run = hemiola.start("train", hemiola.job, *args, "train.epochs=1000000", "--resume",
                            "job/1")
        wait_until(lambda: hemiola.epochs_done() > epochs + 20, while_running=[run])
        run.send_signal(signal.SIGINT)
        output = run.communicate(timeout=20)
        assert run.returncode == 130, output
        epochs = len(hemiola.summary()["epochs"])
        newest = checkpoints_of(hemiola, "runs/job")[-1]
        saved = json.loads((newest / "manifest.json").read_text())["run"]
        assert len(saved["epochs"]) == epochs


def test_a_run_that_is_interrupted_in_its_first_epoch_can_be_resumed(hemiola):
    run = hemiola.start("train", hemiola.job, "--quiet", "train.epochs=2", EVENTS,
                        "--stall-chance=1", "--stall=1s", "data.examples=2000000")
    hemiola.wait_for_event(run, "progress")
    run.send_signal(signal.SIGINT)
    run.communicate(timeout=20)
    hemiola.train("--resume", "train.epochs=2", "data.examples=2000000")
    assert hemiola.summary()["resumed"]["epoch"] == 0
    assert len(hemiola.summary()["epochs"]) == 2


# These models make random choices: negative samples, dropped words and the order of blocks. A
# resumed run must make the same choices as an uninterrupted one.
RANDOMIZED_JOBS = {
    "kge": ("""
[data]
kind = "triples"
train = "facts.txt"
test = "facts.txt"
[model]
kind = "kge"
dim = 8
""", ["bsp", "allreduce", "local(4)"]),
    "word2vec": ("""
[data]
kind = "text"
train = "text.txt"
min_count = 1
[model]
kind = "word2vec"
dim = 8
""", ["bsp", "allreduce"]),
}


@pytest.mark.parametrize("model, scheme", [(m, s) for m, (_, schemes) in RANDOMIZED_JOBS.items()
                                           for s in schemes])
def test_random_choices_are_the_same_after_resuming(hemiola, model, scheme):
    rng = random.Random(model)
    names = [f"n{i}" for i in range(60)]
    hemiola.write("facts.txt", "".join(
        f"{rng.choice(names)}\tr{rng.randrange(3)}\t{rng.choice(names)}\n"
        for _ in range(1500)))
    hemiola.write("text.txt", " ".join(rng.choice(names) for _ in range(6000)))
    hemiola.job = hemiola.write("job.toml", RANDOMIZED_JOBS[model][0])
    args = ["--nodes", "2", "sync.strict=true", f"sync.scheme={scheme}", "train.epochs=6",
            "checkpoint.every=1 epoch", "checkpoint.keep=9", "train.evaluate_every=0"]
    hemiola.train(*args)
    reference = model_of(hemiola, "runs/job")
    for later in checkpoints_of(hemiola, "runs/job")[1:]:
        shutil.rmtree(later)
    hemiola.train(*args, "--resume")
    assert hemiola.summary()["resumed"]["epoch"] < len(hemiola.summary()["epochs"]) == 6
    assert model_of(hemiola, "runs/job") == reference


# The settings of a first run, and the changes to them when it is resumed with reordered and larger
# data. Each learnt row must stay attached to its name.
RESUME_CASES = {
    "bsp": (["cluster.nodes=2", "sync.scheme=bsp"], []),
    "rotate to static": (["cluster.nodes=3", "sync.scheme=ssp(2)"], ["sync.placement=static"]),
    "static to rotate": (["cluster.nodes=2", "sync.scheme=ssp(2)", "sync.placement=static"],
                         ["cluster.nodes=3", "sync.placement=auto"]),
    "fewer nodes, rows move": (["cluster.nodes=3", "sync.scheme=essp(2)", "sync.placement=intent"],
                               ["cluster.nodes=2"]),
    "allreduce": (["cluster.nodes=2", "sync.scheme=allreduce"], []),
    "outer": (["cluster.nodes=2", "sync.scheme=outer(16)", "sync.outer_momentum=0.9"], []),
    "from replicas to tables": (["cluster.nodes=2", "sync.scheme=gossip"], ["sync.scheme=bsp"]),
}


@pytest.mark.parametrize("settings, changes", RESUME_CASES.values(), ids=RESUME_CASES.keys())
def test_a_run_resumes_on_a_reordered_graph_with_new_entities(hemiola, settings, changes):
    rng = random.Random(1)
    facts = [f"e{i}\tr{k}\te{(i + 7 * k + i * k % 5) % 200}\n" for i in range(200)
             for k in range(12)]
    hemiola.write("old.txt", "".join(facts))
    hemiola.write("facts.txt", "".join(facts))
    hemiola.job = hemiola.write("job.toml", """
[data]
kind = "triples"
train = "facts.txt"
test = "old.txt"
[model]
kind = "kge"
dim = 16
negatives = 20
""")
    hemiola.train(*settings, "train.epochs=30")
    mrr_before = hemiola.summary()["final"]["metrics"]["mrr"]
    # Entity 3 is gone, and there are new ones.
    facts = [f for f in facts if "e3\t" not in f and not f.endswith("e3\n")]
    facts += [f"new{i}\tr{i % 12}\te{rng.randrange(4, 200)}\n" for i in range(20)]
    rng.shuffle(facts)
    hemiola.write("facts.txt", "".join(facts))
    hemiola.write("old.txt", "".join(f for f in facts if "new" not in f))
    done = hemiola.train(*settings, *changes, "train.epochs=31", "--resume")
    assert "resuming with 20 new entities\n" in done.stdout
    assert "; 1 entities are not in the training set\n" in done.stdout
    assert hemiola.summary()["final"]["metrics"]["mrr"] > 0.9 * mrr_before > 0.5


@pytest.mark.parametrize("settings, changes", RESUME_CASES.values(), ids=RESUME_CASES.keys())
def test_a_run_resumes_on_ratings_with_new_users(hemiola, settings, changes):
    rng = random.Random(1)
    factors = [[rng.gauss(0, 1) for _ in range(2)] for _ in range(400)]
    old = [f"{u} {i} {sum(a * b for a, b in zip(factors[u], factors[200 + i])):.3f}\n"
           for u in range(200) for i in range(200) if rng.random() < 0.3]
    hemiola.write("ratings.txt", "".join(old))
    hemiola.write("old.txt", "".join(old))
    hemiola.job = hemiola.write("job.toml", """
[data]
kind = "ratings"
train = "ratings.txt"
test = "old.txt"
[model]
kind = "mf"
dim = 4
""")
    hemiola.train(*settings, "train.epochs=30")
    rmse_before = rmse_of(hemiola.summary())
    new_ratings = [f"{u} {rng.randrange(200)} {rng.gauss(0, 1):.3f}\n" for u in range(200, 220)]
    rng.shuffle(old)
    hemiola.write("ratings.txt", "".join(old + new_ratings))
    done = hemiola.train(*settings, *changes, "train.epochs=31", "--resume")
    assert "resuming with 20 new users\n" in done.stdout
    assert rmse_of(hemiola.summary()) < 1.1 * rmse_before < 0.8


def test_a_complete_run_resumes_on_new_ratings_and_keeps_its_earlier_users(hemiola):
    rng = random.Random(1)
    factors = [[rng.gauss(0, 1) for _ in range(2)] for _ in range(300)]
    rated = [f"u{u}\tb{i}\t{3 + sum(a * b for a, b in zip(factors[u], factors[200 + i])):.2f}\n"
             for u in range(200) for i in range(100) if rng.random() < 0.4]
    half = len(rated) // 2
    args = ["shop.tsv", "train.epochs=30"]

    def train(lines, *more):
        hemiola.write("shop.tsv", "".join(lines))
        done = hemiola.run("train", *args, *more)
        assert done.returncode == 0, done.stderr
        return done.stdout

    train(rated[:half])
    assert "the run is complete" in train(rated[:half], "--resume")
    first_prediction = hemiola.run("predict", "shop", "--user", "u3", "--item", "b7").stdout
    for nodes in ("1", "2"):
        stdout = train(rated[half:] if nodes == "1" else rated[half:-50], "--resume",
                       "--nodes", nodes)
        assert ("; the run was complete, so its epochs begin again on these data\n" in stdout)
        assert " users of the earlier model do not occur in any rating" in stdout
        assert len(hemiola.summary("runs/shop")["epochs"]) == 30
        assert rmse_of(hemiola.summary("runs/shop")) < 0.3
        # User u3 has no ratings in the new data, but keeps about the same prediction.
        prediction = hemiola.run("predict", "shop", "--user", "u3", "--item", "b7").stdout
        assert abs(float(prediction.split()[0]) - float(first_prediction.split()[0])) < 0.5


@pytest.mark.parametrize("model", ["ranking", "mf"])
def test_items_that_a_user_rated_before_the_resume_are_not_recommended(hemiola, model):
    rng = random.Random(2)

    def train(items, *more):
        lines = [f"u{u}\tb{i}\t{rng.choice([4, 5])}\n" for u in range(60) for i in items
                 if (u + i) % 3 == 0]
        hemiola.write("shop.tsv", "".join(lines))
        done = hemiola.run("train", "shop.tsv", f"model.kind={model}", "train.epochs=3", *more)
        assert done.returncode == 0, done.stderr

    train(range(20))
    train(range(10, 30), "--resume")
    train(range(20, 30), "--resume")
    answers = hemiola.run("predict", "shop", "--user", "u3", "--top", "100").stdout
    offered = {int(line.split()[-1][1:]) for line in answers.splitlines()[1:]}
    assert offered == {i for i in range(30) if (3 + i) % 3 != 0}


LONG = ["--nodes", "3", "train.epochs=40", "data.examples=200000", "checkpoint.every=1 epoch",
        "sync.copies=1"]


def last_intact_checkpoint_epoch(hemiola):
    """The epoch of the newest intact checkpoint, or 0 if there is none."""
    for path in reversed(checkpoints_of(hemiola, "runs/job")):
        try:
            manifest = (path / "manifest.json").read_text()
        except FileNotFoundError:  # it is still being written, or was deleted just now
            continue
        if hemiola.run("inspect", str(path)).returncode == 0:
            return len(json.loads(manifest)["run"]["epochs"])
    return 0


def kill_all(run):
    """Kills the launcher and all below it. All are frozen first, so that none is restarted."""
    processes = [run.pid, *descendants(run.pid)]
    for pid in processes:
        try:
            os.kill(pid, signal.SIGSTOP)
        except ProcessLookupError:
            pass
    for pid in processes + descendants(run.pid):
        try:
            os.kill(pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
    run.communicate(timeout=20)


@pytest.mark.parametrize("scheme", [["sync.scheme=bsp", "sync.strict=true"],
                                    ["sync.scheme=essp(2)", "sync.placement=intent"],
                                    ["sync.scheme=allreduce", "sync.strict=true"],
                                    ["sync.scheme=gossip"]],
                         ids=lambda s: s[0].removeprefix("sync.scheme="))
def test_a_job_that_is_repeatedly_killed_and_resumed_matches_a_fault_free_run(
        hemiola, scheme):
    args = [*LONG, *scheme]
    hemiola.train(*args, "--out", "fault_free")
    rng = random.Random(scheme[0])
    run = None
    try:
        for kills in range(5):
            done = last_intact_checkpoint_epoch(hemiola)
            resume = ["--resume"] if done else []
            run = hemiola.start("train", hemiola.job, *args, *resume)
            if kills == 4:
                break
            target_epoch = done + rng.randrange(5)
            wait_until(lambda: target_epoch == done or hemiola.epochs_done() > target_epoch
                       or run.poll() is not None, seconds=60)
            time.sleep(rng.uniform(0, 0.3))  # varies the timing; the job must survive any
            if run.poll() is not None and kills > 0:
                break
            kill_all(run)
        stderr = run.communicate(timeout=120)[1]
        assert run.returncode == 0, stderr
    finally:
        kill_and_wait(run)
    killed, fault_free = hemiola.summary(), hemiola.summary("fault_free")
    assert [e["epoch"] for e in killed["epochs"]] == list(range(1, 41))
    assert killed["samples"] == fault_free["samples"]
    if "sync.strict=true" in scheme:
        assert model_of(hemiola, "runs/job") == model_of(hemiola, "fault_free")
    else:
        assert abs(rmse_of(killed) - rmse_of(fault_free)) < 0.02 * rmse_of(fault_free)


@pytest.mark.parametrize("scheme", [["async"], ["essp(2)"], ["async", "sync.placement=relocate"]],
                         ids=" ".join)
def test_restored_rows_survive_a_failure_right_after_resuming(hemiola, scheme):
    (hemiola.folder / "count.toml").touch()
    args = ["count.toml", "--nodes=3", "data.kind=synthetic", "data.generator=numbers",
            "data.examples=20000", "model.kind=count", "checkpoint.every=1 epoch",
            "train.evaluate_every=0", "sync.scheme=" + scheme[0], *scheme[1:], *STALL_1MS]
    done = hemiola.run("train", *args, "train.epochs=3")
    assert done.returncode == 0, done.stderr
    (hemiola.run_folder("runs/count") / "metrics.jsonl").unlink()
    run = hemiola.start("train", *args, "train.epochs=12", "--resume")
    try:
        wait_until(lambda: hemiola.epochs_done("runs/count") >= 3)
        os.kill(nodes_of(run.pid)[2], signal.SIGKILL)
        stderr = run.communicate(timeout=60)[1]
        assert run.returncode == 0, stderr
        summary = hemiola.summary("runs/count")
        assert summary["final"]["metrics"]["missing"] == 0, stderr
        assert summary["survived"]["nodes_lost"] == 1, stderr
        assert summary["survived"]["rows_lost"] == 0, stderr
    finally:
        kill_and_wait(run)


def test_inspect_describes_a_run_and_names_its_damaged_files(hemiola):
    hemiola.train("--nodes", "2", "checkpoint.every=2 epochs")
    done = hemiola.run("inspect", "runs/job")
    assert done.returncode == 0, done.stderr
    for part in ["  epoch 4, loss ", "2 nodes x 1 worker, 54000 examples per epoch",
                 "runs/job/1/model\n  job: mf, written 20", "700 x 5"]:
        assert part in done.stdout, done.stdout
    assert done.stdout.count("intact: all checksums match") >= 2
    shard = largest_shard(hemiola.folder / "runs/job/1/model")
    damage_values(shard)
    for run in ["job", "job/1", "runs/job", "runs/job/latest", "runs/job/1/model/"]:
        done = hemiola.run("inspect", run)
        assert done.returncode == 1
        assert (f"INVALID: runs/job/1/model/{shard.name} is damaged: its checksum "
                "differs from the manifest") in done.stdout
    flip_bit(checkpoints_of(hemiola, "runs/job")[-1] / "manifest.json", 200)
    done = hemiola.run("inspect", str(checkpoints_of(hemiola, "runs/job")[-1]))
    assert done.returncode == 1 and "manifest.json" in done.stdout
    assert "there is no folder" in hemiola.refused("inspect", "elsewhere")


def test_damaged_checkpoints_are_named_and_the_one_before_them_is_used(hemiola):
    args = ["--nodes", "2", "sync.scheme=bsp", "sync.strict=true", "checkpoint.every=1 epoch",
            "checkpoint.keep=4"]
    hemiola.train(*args, "--out", "fault_free")
    # Use one run per checkpoint, because a run skips a checkpoint that is due while the previous
    # one is still being written.
    for epochs in range(1, 5):
        hemiola.train(*args, f"train.epochs={epochs}", *(["--resume"] if epochs > 1 else []))
    one, two, three, four = checkpoints_of(hemiola, "runs/job")
    damage_values(two / "factors.0.safetensors")
    shard = three / "factors.1.safetensors"
    shard.write_bytes(shard.read_bytes()[:-100])
    (four / "manifest.json").unlink()
    done = hemiola.train(*args, "--resume")
    for part in ["skipping a checkpoint: runs/job/1/checkpoints/"
                 f"{two.name}/factors.0.safetensors is damaged: its checksum",
                 f"{three.name}/factors.1.safetensors is damaged: it has",
                 f"{four.name} is incomplete: it has no manifest.json"]:
        assert part in done.stderr, done.stderr
    assert hemiola.summary()["resumed"] == {"checkpoint": f"runs/job/1/checkpoints/{one.name}",
                                            "epoch": 1}
    assert model_of(hemiola, "runs/job") == model_of(hemiola, "fault_free")
    # The damaged checkpoints have been deleted, and the one that was used is kept.
    names = [p.name for p in checkpoints_of(hemiola, "runs/job")]
    assert names[0] == one.name and names[1] == "ckpt-000005" and len(names) <= 4
    for path in checkpoints_of(hemiola, "runs/job"):
        (path / "manifest.json").unlink()
    assert "there is no intact checkpoint" in hemiola.run(
        "train", hemiola.job, *args, "--resume").stderr


def test_a_run_continues_with_fewer_nodes_and_then_with_more(hemiola):
    for scheme in [["sync.scheme=bsp", "sync.strict=true"], ["sync.scheme=allreduce"]]:
        args = ["checkpoint.every=1 epoch", *scheme, "--out", scheme[0]]
        hemiola.train("--nodes", "4", "train.epochs=3", *args)
        hemiola.train("--nodes", "3", "train.epochs=6", *args, "--resume")
        fewer = hemiola.summary(scheme[0])
        assert (fewer["resumed"]["epoch"], len(fewer["epochs"]), fewer["nodes"]) == (3, 6, 3)
        hemiola.train("--nodes", "6", "train.epochs=9", *args, "--resume")
        losses = [e["loss"] for e in hemiola.summary(scheme[0])["epochs"]]
        assert len(losses) == 9 and losses == sorted(losses, reverse=True)
        hemiola.train("--nodes", "4", "train.epochs=9", *scheme)
        resized, fault_free = rmse_of(hemiola.summary(scheme[0])), rmse_of(hemiola.summary())
        assert abs(resized - fault_free) < 0.03 * fault_free


def test_resuming_is_refused_with_a_changed_model_setting_or_without_a_checkpoint(hemiola):
    hemiola.train()
    assert "model.dim = 4, but this job has 5" in hemiola.refused(
        "train", hemiola.job, "model.dim=5", "--resume")
    assert "no checkpoint in runs/other to resume from" in hemiola.refused(
        "train", hemiola.job, "--resume", "--out", "runs/other")


@pytest.mark.parametrize("victim, placement", [(0, "static"), (1, "static"), (1, "rotate")])
def test_with_one_copy_lost_rows_are_restored_from_the_last_checkpoint(hemiola, victim, placement):
    run = hemiola.start("train", hemiola.job, *LONG, *STALL_1MS, "train.batch_size=1000",
                        "sync.scheme=bsp", f"sync.placement={placement}")
    try:
        wait_until(lambda: last_intact_checkpoint_epoch(hemiola) >= 3, while_running=[run])
        os.kill(nodes_of(run.pid)[victim], signal.SIGKILL)
        stderr = run.communicate(timeout=120)[1]
        assert run.returncode == 0, stderr
        survived = hemiola.summary()["survived"]
        # The failed node owned its share of the 700 rows, which the two survivors take over.
        lost = survived["rows_from_checkpoint"]
        assert lost in ((233, 234) if placement == "static" else range(1, 700)), stderr
        assert survived["rows_reset"] == 0, stderr
        # The warning tells the user how old these rows are.
        ages = re.findall(r"restored from the checkpoint of epoch (\d+) ", stderr)
        assert ages and set(map(int, ages)) < set(range(1, 40)), stderr
        losses = [e["loss"] for e in hemiola.summary()["epochs"]]
        assert len(losses) == 40
        # Only a few epochs of updates to a third of the rows were lost, so the loss barely rises.
        worst = max(after / before for before, after in zip(losses[2:], losses[3:]))
        assert worst < 1.05, losses
    finally:
        kill_and_wait(run)


@pytest.mark.parametrize("kind", ["mf", "ranking"])
def test_a_user_who_was_never_trained_stays_unknown_after_training_on_new_data(hemiola, kind):
    def train(users, *more):
        hemiola.write("shop.tsv", "".join(f"{user}\tb{item}\t{1 + item % 5}\n"
                                          for user in users for item in range(20)))
        done = hemiola.run("train", "shop.tsv", f"model.kind={kind}", "data.test=test.tsv",
                           "train.epochs=2", *more)
        assert done.returncode == 0, done.stderr

    def is_known(user):
        return hemiola.run("predict", "shop", "--user", user, "--item", "b1").returncode == 0

    hemiola.write("test.tsv", "ann\tb20\t3\nnew\tb1\t3\n")
    train(["ann", "ben"])
    assert is_known("ben") and not is_known("new")
    hemiola.write("test.tsv", "ann\tb20\t3\n")
    train(["ann", "eve"], "--resume")
    assert is_known("ben") and not is_known("new")
