"""Runs of the built-in models that resume with other data or settings keep what they learnt."""
import random

import pytest

from conftest import EVENTS
from model_files import model_of, rewrite_manifest

# One epoch that changes nothing, so that its metrics are those of the model that it starts from.
NO_TRAINING = ["train.epochs=1", "train.learning_rate=1e-9"]


def train(hemiola, *args):
    return hemiola.succeed("train", *args)


def refusal(hemiola, *args):
    """The error codes of a training run that must fail."""
    assert hemiola.run("train", *args, EVENTS).returncode == 1
    return hemiola.failure_codes()


def final(hemiola, out, metric):
    return hemiola.summary(out)["final"]["metrics"][metric]


def write_line(hemiola, name, *ranges):
    """A regression table with y = 3 x, and 2000 values of x from each of the ranges."""
    rng = random.Random(1)
    xs = [rng.uniform(*limits) for limits in ranges for _ in range(2000)]
    hemiola.write(name, "x,label\n" + "".join(f"{x:.4f},{3 * x:.4f}\n" for x in xs))


def write_classes(hemiola, name, classes):
    """Examples whose first feature tells their class, as a table or in the format of LIBSVM."""
    rng = random.Random(1)
    rows = [(n % len(classes), rng.random(), rng.random()) for n in range(600)]
    if name.endswith(".csv"):
        lines = ["a,b,label", *(f"{c + a:.4f},{b:.4f},{classes[c]}" for c, a, b in rows)]
    else:
        lines = [f"{classes[c]} 1:{c + a:.4f} 2:{b:.4f}" for c, a, b in rows]
    hemiola.write(name, "\n".join(lines) + "\n")


def write_ratings(hemiola, name, items):
    rng = random.Random(2)
    hemiola.write(name, "".join(f"u{u},b{i},{1 + (u * i + rng.randrange(2)) % 5}\n"
                                for u in range(120) for i in items if (u + i) % 3 == 0))


def test_a_linear_model_learns_the_numbers_outside_the_range_of_its_earlier_data(hemiola):
    write_line(hemiola, "old.csv", (0, 10))
    write_line(hemiola, "all.csv", (0, 10), (10, 20))
    train(hemiola, "old.csv", "--out", "run")
    train(hemiola, "all.csv", "--resume", "run")
    assert final(hemiola, "run", "rmse") < 1  # clamping x to 10 gives 6


def test_a_regression_predicts_as_before_when_the_mean_of_the_labels_changes(hemiola):
    write_line(hemiola, "old.csv", (0, 10))
    write_line(hemiola, "new.csv", (8, 9.9))
    train(hemiola, "old.csv", "--out", "old")
    train(hemiola, "new.csv", "--resume", "old/model", "--out", "new", *NO_TRAINING)
    assert final(hemiola, "new", "rmse") < 1  # the means differ by 12


def test_a_network_keeps_its_biases_when_the_columns_are_reordered(hemiola):
    write_classes(hemiola, "old.csv", ["x", "y", "z"])
    lines = [line.split(",") for line in (hemiola.folder / "old.csv").read_text().split()]
    hemiola.write("new.csv", "".join(f"{b},{a},{label}\n" for a, b, label in lines))
    train(hemiola, "old.csv", "--out", "old", "data.hold_out=0", "train.epochs=20")
    for name in ("old", "new"):
        train(hemiola, f"{name}.csv", "--resume", "old/model", "--out", f"from_{name}",
              "data.hold_out=0", *NO_TRAINING)
    losses = [hemiola.summary(out)["final"]["loss"] for out in ("from_old", "from_new")]
    assert losses[1] == pytest.approx(losses[0], rel=1e-4)


@pytest.mark.parametrize(("name", "settings", "before", "after"), [
    ("data.csv", [], ["ham", "spam"], ["spam", "valid"]),
    ("data.csv", [], ["x", "y", "z"], ["w", "x", "y"]),
    ("data.svm", [], [0, 1], [1, 2]),
    ("data.svm", ["model.kind=linear", "model.loss=softmax"], [1, 2, 3], [2, 3, 4]),
], ids=["logistic", "dense", "sparse logistic", "softmax"])
def test_other_classes_are_refused_even_if_the_run_saved_no_model(
        hemiola, name, settings, before, after):
    write_classes(hemiola, name, before)
    train(hemiola, name, *settings, "train.epochs=1", "train.save=false")
    train(hemiola, name, *settings, "train.epochs=2", "train.save=false", "--resume")
    write_classes(hemiola, name, after)
    assert refusal(hemiola, name, *settings, "train.epochs=3", "--resume") == {"incompatible"}


def test_a_network_of_an_earlier_version_also_refuses_other_classes(hemiola):
    write_classes(hemiola, "data.csv", ["x", "y", "z"])
    train(hemiola, "data.csv", "train.epochs=1", "--out", "old")
    rewrite_manifest(hemiola.folder / "old/model", lambda m: m["facts"].pop("classes_hash"))
    train(hemiola, "data.csv", "train.epochs=1", "--resume", "old/model")
    write_classes(hemiola, "data.csv", ["w", "x", "y"])
    assert refusal(hemiola, "data.csv", "--resume", "old/model") == {"incompatible"}


def test_rated_items_stay_known_with_a_checkpoint_dir_and_another_file_name(hemiola):
    args = ["train.epochs=2", "checkpoint.dir=elsewhere"]
    write_ratings(hemiola, "monday.csv", range(20))
    write_ratings(hemiola, "tuesday.csv", range(10, 30))
    train(hemiola, "monday.csv", "--out", "run", *args)
    train(hemiola, "tuesday.csv", "--resume", "run", *args)
    answers = hemiola.run("predict", "run", "--user", "u3", "--top", "100").stdout
    offered = {int(line.split()[-1][1:]) for line in answers.splitlines()[1:]}
    assert offered == {i for i in range(30) if i % 3 != 0}


@pytest.mark.parametrize("first", [[], ["checkpoint.dir=first"]], ids=["default", "custom"])
def test_only_a_new_run_can_have_another_checkpoint_dir(hemiola, first):
    write_ratings(hemiola, "ratings.csv", range(20))
    train(hemiola, "ratings.csv", "--out", "run", "train.epochs=2", *first)
    moved = ["ratings.csv", "--resume", "run", "train.epochs=4", "checkpoint.dir=second"]
    assert refusal(hemiola, *moved) == {"incompatible"}
    train(hemiola, *moved, "--out", "moved")
    train(hemiola, "ratings.csv", "--resume", "run", "train.epochs=4")
    assert model_of(hemiola, "moved") == model_of(hemiola, "run")


def test_a_resume_that_trains_nothing_keeps_the_model_of_the_best_epoch(hemiola):
    write_ratings(hemiola, "ratings.csv", range(60))
    train(hemiola, "ratings.csv", "--out", "run")
    summary, best = hemiola.summary("run"), model_of(hemiola, "run")
    assert summary["final"]["epoch"] < len(summary["epochs"])
    train(hemiola, "ratings.csv", "--resume", "run", "train.epochs=2")
    assert model_of(hemiola, "run") == best
    assert hemiola.summary("run")["final"] == summary["final"]
    # A fixed number of epochs that is higher keeps the last of them.
    epochs = len(summary["epochs"]) + 1
    train(hemiola, "ratings.csv", "--resume", "run", f"train.epochs={epochs}")
    assert hemiola.summary("run")["final"]["loss"] == hemiola.summary("run")["epochs"][-1]["loss"]
    assert model_of(hemiola, "run") != best


def test_early_stopping_does_not_continue_a_fixed_run_that_has_stopped_improving(hemiola):
    write_ratings(hemiola, "ratings.csv", range(60))
    train(hemiola, "ratings.csv", "--out", "early")
    epochs = len(hemiola.summary("early")["epochs"])
    train(hemiola, "ratings.csv", "--out", "run", f"train.epochs={epochs}")
    model = model_of(hemiola, "run")
    assert refusal(hemiola, "ratings.csv", "--resume", "run") == {"incompatible"}
    assert model_of(hemiola, "run") == model
