#!/usr/bin/env python3
"""Do the shipped examples learn the same on any number of nodes? Trains each with the settings of
its job file on one node, on 4 processes, and on 16 simulated nodes, under the scheme that the
program chooses. The example `wordnet` needs the files that `hemiola data wordnet` writes.

    bench/models/examples.py [--data ../shared/data] [--job NAME] [--no-sim]
"""
import argparse
import json
import os
import subprocess
import sys
import tempfile

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
EPOCHS = 10  # for jobs that do not set it, because all runs must train equally long
HIGHER_IS_BETTER = ("accuracy", "mrr", "auc")


def jobs(data):
    """Maps each example's name to its metric and the settings that locate its data."""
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


def quality(name, metric, settings, setup):
    """Returns the run's scheme and final metric, or its error message and None if it failed."""
    with tempfile.TemporaryDirectory() as out:
        with open(f"{ROOT}/examples/{name}.toml", encoding="utf-8") as file:
            # The lasso stops when it has found its solution.
            has_own_end = "epochs" in file.read() or name == "lasso"
        epochs = [] if has_own_end else [f"train.epochs={EPOCHS}"]
        command = [f"{ROOT}/build/hemiola", setup[0], f"{ROOT}/examples/{name}.toml", *setup[1:],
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
    parser.add_argument("--job", choices=list(jobs("")))
    parser.add_argument("--no-sim", action="store_true")
    arguments = parser.parse_args()
    setups = [("train", "--nodes", "1"), ("train", "--nodes", "4")]
    if not arguments.no_sim:
        setups.append(("sim", "--nodes", "16", "cluster.workers=1"))
    print("| example | metric | one node | 4 processes | 16 simulated nodes | scheme |")
    print("|---|---|---|---|---|---|")
    worse = 0
    for name, (metric, settings) in jobs(os.path.abspath(arguments.data)).items():
        if arguments.job not in (None, name):
            continue
        cells, baseline = [], None
        for setup in setups:
            scheme, value = quality(name, metric, settings, setup)
            if value is None:
                cells.append(scheme)
                worse += 1
                continue
            if setup == setups[0]:
                baseline = value
            if setup == setups[0] or baseline is None:
                cells.append(f"{value:.4f}")
                continue
            change = value - baseline if metric == "accuracy" else value / baseline - 1
            worse += (-change if metric in HIGHER_IS_BETTER else change) > 0.01
            cells.append(f"{value:.4f} ({change:+.1%})")
        cells += ["-"] * (3 - len(cells))
        print(f"| {name} | {metric} | {' | '.join(cells)} | {scheme} |", flush=True)
    print(f"\n{worse} runs failed or are worse than one node by more than 1 % (accuracy: 1 point)")
    return 1 if worse else 0


if __name__ == "__main__":
    sys.exit(main())
