#!/usr/bin/env python3
"""Do the shipped examples learn the same on any number of nodes? Trains each with the settings of
its job file on one node, on 4 processes, and on 16 simulated nodes, under the scheme that the
program takes. Prints the table of docs/reference/steps.md.

    bench/models/examples.py [--data ../shared/data] [--job NAME] [--no-sim]
"""
import argparse
import json
import os
import subprocess
import sys
import tempfile

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
EPOCHS = 10  # where a job leaves their number open: all runs must do the same
RISES = ("accuracy", "mrr", "auc")


def jobs(data):
    """By name: the metric, and settings that say where the data are."""
    return {
        "ratings": ("rmse", []),
        "movielens": ("rmse", [f"data.train={data}/ml-1m/ratings.tsv.zst", "data.test=",
                               "data.fold_column=4", "data.test_fold=5"]),
        "ranking": ("auc", []),
        "a9a": ("log_loss", [f"data.train={data}/a9a/a9a.zst", f"data.test={data}/a9a/a9a.t.zst"]),
        "lasso": ("rmse", []),
        "sparse": ("log_loss", []),
        "fashion-mnist-softmax": ("accuracy", []),
        "mnist-2nn": ("accuracy", [f"data.train={data}/mnist/train-images-idx3-ubyte.gz",
                                   f"data.test={data}/mnist/t10k-images-idx3-ubyte.gz"]),
        "wordnet": ("mrr", []),
    }


def quality(name, metric, settings, place):
    """What the run reaches, and its scheme; or the error that it ended with."""
    with tempfile.TemporaryDirectory() as out:
        with open(f"{ROOT}/examples/{name}.toml", encoding="utf-8") as file:
            named = "epochs" in file.read() or name == "lasso"  # which ends at its solution
        epochs = [] if named else [f"train.epochs={EPOCHS}"]
        command = [f"{ROOT}/build/hemiola", place[0], f"{ROOT}/examples/{name}.toml", *place[1:],
                   "--out", out, "--quiet", "train.save=false", *epochs, *settings]
        run = subprocess.run(command, capture_output=True, text=True, timeout=1800)
        if run.returncode != 0:
            return run.stderr.strip().splitlines()[-1], None
        with open(f"{out}/summary.json", encoding="utf-8") as file:
            result = json.load(file)
        return result["sync"], result["final"]["metrics"][metric]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--data", default=f"{ROOT}/../shared/data")
    parser.add_argument("--job")
    parser.add_argument("--no-sim", action="store_true")
    arguments = parser.parse_args()
    places = [("train", "--nodes", "1"), ("train", "--nodes", "4")]
    if not arguments.no_sim:
        places.append(("sim", "--nodes", "16", "cluster.workers=1"))
    print("| example | metric | one node | 4 processes | 16 simulated nodes | scheme |")
    print("|---|---|---|---|---|---|")
    worse = 0
    for name, (metric, settings) in jobs(os.path.abspath(arguments.data)).items():
        if arguments.job not in (None, name):
            continue
        cells, one = [], None
        for place in places:
            scheme, value = quality(name, metric, settings, place)
            if value is None:
                cells.append(scheme)
                worse += 1
                continue
            one = one or value
            change = value - one if metric == "accuracy" else value / one - 1
            worse += (-change if metric in RISES else change) > 0.01
            cells.append(f"{value:.4f}" + (f" ({change:+.1%})" if cells else ""))
        cells += ["-"] * (3 - len(cells))
        print(f"| {name} | {metric} | {' | '.join(cells)} | {scheme} |", flush=True)
    print(f"\n{worse} are worse than one node by more than 1 % (accuracy: 1 point)")
    return 1 if worse else 0


if __name__ == "__main__":
    sys.exit(main())
