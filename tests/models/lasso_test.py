"""The Lasso converges to its unique solution, however the work is distributed."""

import csv
import json
import random

import pytest

from conftest import ROOT

L1 = 0.02
SIM = ["--workers=1", "--cost-per-example=100us", "train.save=false"]


def write_job(hemiola, common=0.0):
    """The label depends on 6 of 120 features, 3 of which are strongly correlated with another one.
    `common` is the standard deviation of a component that all features share."""
    rng = random.Random(1)
    rows = []
    for _ in range(300):
        shared = common * rng.gauss(0, 1)
        x = [rng.gauss(0, 1) for _ in range(120)]
        for j in (0, 20, 40):
            x[119 - j] = 0.9 * x[j] + 0.436 * x[119 - j]
        x = [round(v + shared + 2, 3) for v in x]
        rows.append((sum(x[::20]) + rng.gauss(0, 0.1), x))
    hemiola.write("data.libsvm", "".join(
        f"{y} " + " ".join(f"{j + 1}:{v}" for j, v in enumerate(x)) + "\n" for y, x in rows))
    hemiola.write("job.toml", '[data]\ntrain = "data.libsvm"\nhold_out = 0\n'
                              f'[model]\nkind = "lasso"\nl1 = {L1}\n[train]\nbatch_size = 10\n')
    return rows


def weights_of(hemiola, run="job"):
    assert hemiola.run("export", run, "--to", "csv").returncode == 0
    with open(hemiola.run_folder(f"runs/{run}") / "export/weights.csv", newline="") as file:
        return {name: float(value) for name, value in list(csv.reader(file))[1:]}


def simulate(hemiola, *words):
    done = hemiola.run("sim", hemiola.job, *SIM, "--json", *words)
    assert done.returncode == 0, done.stderr
    summary = json.loads(done.stdout)
    assert ("survived" in summary) == any("--kill" in word for word in words)
    return summary["final"]["metrics"]


@pytest.mark.parametrize("place", ["--workers=1", "--workers=3", "--nodes=4"])
def test_the_saved_model_meets_the_optimality_conditions(hemiola, place):
    rows = write_job(hemiola)
    if place.startswith("--nodes"):  # simulated, because timing decides where real nodes stop
        done = hemiola.run("sim", hemiola.job, place, "--out", "runs/job")
        assert done.returncode == 0, done.stderr
    else:
        hemiola.train(place)
    scores = hemiola.run("predict", "job", "--input", "data.libsvm").stdout.split()
    residuals = [y - float(score) for (y, _), score in zip(rows, scores, strict=True)]
    assert abs(sum(residuals)) / len(rows) < 1e-4
    *weights, bias = weights_of(hemiola).values()
    by_hand = bias + sum(w * v for w, v in zip(weights, rows[0][1]))
    assert by_hand == pytest.approx(float(scores[0]), abs=1e-4)
    for j, weight in enumerate(weights):
        correlation = sum(residual * x[j] for residual, (_, x) in zip(residuals, rows)) / len(rows)
        if weight == 0:
            assert abs(correlation) <= L1 + 1e-4
        else:
            assert correlation == pytest.approx(L1 if weight > 0 else -L1, abs=1e-4)


def test_the_penalty_reaches_its_final_value_in_a_run_without_evaluations(hemiola):
    """The first column is so large that the path of penalties is as long as it can be."""
    rng = random.Random(1)
    rows = [(rng.gauss(0, 1e5), rng.gauss(0, 1)) for _ in range(300)]
    hemiola.write("data.csv", "a,b,y\n" + "".join(f"{a},{b},{a + 2 * b}\n" for a, b in rows))
    done = hemiola.run("train", "data.csv", "model.kind=lasso", "model.l1=0.1", "--workers=1",
                       "train.evaluate_every=0", "--json")
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["final"]["metrics"]["nonzeros"] == 2


@pytest.mark.parametrize("words", [
    *([f"sync.scheme={scheme}"] for scheme in ("bsp", "bsp strict", "ssp(3)", "essp(3)", "async")),
    *([f"sync.placement={way}"] for way in ("relocate", "replicate", "nups", "intent")),
    ["--kill=0:15ms"], ["--kill=2:15ms", "sync.copies=1", "cluster.allow_row_reset=true"]],
    ids=" ".join)
def test_four_nodes_find_the_same_solution_as_one_node(hemiola, words):
    write_job(hemiola)
    one, four = simulate(hemiola, "--nodes=1"), simulate(hemiola, "--nodes=4", *words)
    assert four["nonzeros"] == one["nonzeros"] < 20
    assert four["objective"] == pytest.approx(one["objective"], rel=1e-8)


def test_the_automatic_learning_rate_converges_where_a_rate_of_1_diverges(hemiola):
    write_job(hemiola, common=0.7)
    synchronous = ["--nodes=12", "sync.scheme=bsp strict"]
    one, many = simulate(hemiola, "--nodes=1"), simulate(hemiola, *synchronous)
    assert many["objective"] == pytest.approx(one["objective"], rel=1e-8)
    hemiola.run_with_events("sim", hemiola.job, *SIM, *synchronous, "train.learning_rate=1")
    assert hemiola.failure_codes() == {"diverged"}


def test_a_run_warns_when_it_ends_before_convergence(hemiola):
    write_job(hemiola)
    for workers in (1, 2):
        stderr = hemiola.train("train.learning_rate=0.001", "train.save=false",
                             f"--workers={workers}").stderr
        assert "not the exact solution" in stderr
        assert ("fewer workers" in stderr) == (workers > 1)
    assert "not the exact solution" not in hemiola.train().stderr


def test_the_example_finds_the_true_number_of_nonzero_weights(hemiola):
    assert hemiola.run("train", str(ROOT / "examples/lasso.toml")).returncode == 0
    assert hemiola.summary("runs/lasso")["final"]["metrics"]["nonzeros"] == 200


def test_the_columns_of_a_table_are_selected_by_name(hemiola):
    rng = random.Random(1)
    pairs = [(rng.random(), rng.random()) for _ in range(500)]
    hemiola.write("flats.csv", "size,luck,label\n" + "".join(
        f"{size},{luck},{100 + 50 * size}\n" for size, luck in pairs))
    done = hemiola.run("train", "flats.csv", "model.kind=lasso")
    assert done.returncode == 0, done.stderr
    kept = " ".join(name for name, weight in weights_of(hemiola, "flats").items() if weight)
    assert "size" in kept and "luck" not in kept


def train_file(hemiola, *words):
    done = hemiola.run("train", *words, "model.kind=lasso", "data.hold_out=0")
    assert done.returncode == 0 and "have not converged" not in done.stderr, done.stderr


def test_a_numeric_column_has_one_unscaled_weight_and_a_missing_value_is_its_mean(hemiola):
    for first, more in ((0, []), (1000, ["--resume", "train.epochs=40"])):
        hemiola.write("flats.csv", "area,bias,town,label\n" + "".join(
            f"{area},{b},{'ab'[b % 2]},{3 * (first + 50 if area == '' else area) + 2 * b + 10}\n"
            for area in [*range(first, first + 101), ""] for b in range(30)))
        train_file(hemiola, "flats.csv", "model.l1=1e-4", *more)
        assert weights_of(hemiola, "flats") == pytest.approx(
            {"area": 3, "bias (column)": 2, "town=a": 0, "town=b": 0, "bias": 10}, abs=0.01)
        hemiola.write("new.csv", "town,area,bias\na,10000,0\nc,,1\n")
        scores = hemiola.run("predict", "flats", "--input", "new.csv").stdout.split()[1:]
        assert [float(s) for s in scores] == pytest.approx([30010, 3 * first + 162], abs=0.1)


@pytest.mark.parametrize("slope", [3, 0])
def test_a_column_far_from_0_is_solved_also_with_constant_labels(hemiola, slope):
    rng = random.Random(1)
    pairs = [(rng.gauss(0, 1), rng.gauss(0, 1)) for _ in range(500)]
    hemiola.write("far.svm", "".join(
        f"{5 + slope * (a + b)} 1:{1e6 + a} 2:{b}\n" for a, b in pairs))
    train_file(hemiola, "far.svm")
    assert hemiola.epochs_done("runs/far") < 20
    *weights, _ = weights_of(hemiola, "far").values()
    assert weights == pytest.approx([slope, slope], rel=0.02, abs=0)
