#!/usr/bin/env python3
"""Are the default settings as good as those of a search? For each data set, this trains with the
defaults and with random settings, picks the settings that do best on held-out data, and compares
both on unseen test data, as the mean of three seeds.

    bench/models/defaults.py [--data ../shared/data] [--only ml-100k,a9a] [--trials 50]
                      [--program build/hemiola]
"""
import argparse
import json
import math
import os
import random
import statistics
import subprocess
import sys
import tempfile

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
SEEDS = (1, 2, 3)
PROGRAM = [f"{ROOT}/build/hemiola"]
# The settings that are searched for each kind of model. Most ranges are those of `hemiola tune`.
MF = {"train.learning_rate": (0.01, 1), "model.l2": (0.005, 0.5), "model.dim": (8, 128)}
KGE = {"train.learning_rate": (0.01, 1), "model.n3": (0.01, 1), "model.dim": (32, 256)}
LINEAR = {"train.learning_rate": (0.05, 5), "model.l2": (1e-7, 1e-2)}
# For each data set: the training file, the test file, the search ranges, and the metric. Without a
# test file, a fifth of the training file's lines is used for the test.
SETS = {
    "ml-100k": ("ml-100k/u.data*", None, MF, "rmse"),
    "epinions": ("epinions/*.tsv*", None, MF, "rmse"),
    "a9a": ("a9a/a9a.zst", "a9a/a9a.t.zst", LINEAR, "log_loss"),
    "rcv1-small": ("rcv1-small/rcv1_small.dat*", "rcv1-small/rcv1_small_test.data*", LINEAR,
                   "log_loss"),
    "umls": ("umls/train.txt*", "umls/test.txt*", KGE, "mrr"),
    "wn18rr": ("wn18rr/train.txt*", "wn18rr/test.txt*", KGE, "mrr"),
}


def lines_of(pattern):
    """Returns the lines of a compressed file, with Vowpal Wabbit's format converted to libsvm."""
    found = subprocess.run(f"zstd -dcf {pattern}", shell=True, capture_output=True, text=True,
                           check=True)
    return [line.replace("|f ", "") for line in found.stdout.splitlines(keepends=True)]


def write_parts(data, name, folder):
    train, test, _, _ = SETS[name]
    lines = lines_of(f"{data}/{train}")
    if test:
        parts = {"train": lines, "test": lines_of(f"{data}/{test}")}
    else:
        random.Random(1).shuffle(lines)
        cut = len(lines) // 5
        parts = {"train": lines[cut:], "test": lines[:cut]}
    for part, text in parts.items():
        with open(f"{folder}/{part}.txt", "w", encoding="utf-8") as file:
            file.writelines(text)


def hemiola(*arguments):
    run = subprocess.run([PROGRAM[0], *arguments], capture_output=True, text=True)
    return run.returncode, run.stdout, run.stderr


def held_out_metric(folder, settings, metric):
    """Trains and returns the metric on the held-out data, or None if the run failed."""
    status, out, _ = hemiola("train", f"{folder}/train.txt", "--json", "--out", f"{folder}/trial",
                             "train.save=false", *settings)
    subprocess.run(["rm", "-rf", f"{folder}/trial"], check=True)
    return json.loads(out)["final"]["metrics"][metric] if status == 0 else None


def test_metric(folder, settings, metric):
    values = []
    for seed in SEEDS:
        run_folder = f"{folder}/final"
        status, _, errors = hemiola("train", f"{folder}/train.txt", "--out", run_folder,
                                    "--seed", str(seed), *settings)
        if status != 0:
            sys.exit(errors)
        if metric == "mrr":
            values.append(mean_reciprocal_rank(run_folder, folder))
        else:
            values.append(prediction_error(run_folder, folder, metric))
        subprocess.run(["rm", "-rf", run_folder], check=True)
    return sum(values) / len(values)


def prediction_error(run_folder, folder, metric):
    """Returns the RMSE or log loss. `predict` prints a rating or a probability for each line."""
    out = hemiola("predict", run_folder, "--input", f"{folder}/test.txt")[1]
    with open(f"{folder}/test.txt", encoding="utf-8") as test:
        pairs = list(zip(map(float, out.split()), map(str.split, test), strict=True))
    if metric == "rmse":
        return math.sqrt(statistics.fmean((p - float(fields[2])) ** 2 for p, fields in pairs))
    return statistics.fmean(-math.log(max(p if float(fields[0]) > 0 else 1 - p, 1e-15))
                            for p, fields in pairs)


def mean_reciprocal_rank(run_folder, folder):
    """Returns the mean reciprocal rank. `predict` prints a score and the tail and head ranks."""
    out = hemiola("predict", run_folder, "--input", f"{folder}/test.txt")[1]
    ranks = [float(rank) for line in out.splitlines() for rank in line.split("\t")[1:3]
             if rank != "nan"]
    return sum(1 / rank for rank in ranks) / len(ranks)


def draw_settings(rng, ranges):
    settings = []
    for key, (low, high) in ranges.items():
        value = low * (high / low) ** rng.random()
        settings.append(f"{key}={round(value) if low >= 8 else f'{value:.2g}'}")
    return settings


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--data", default=f"{ROOT}/../shared/data")
    parser.add_argument("--only", default=",".join(SETS))
    parser.add_argument("--trials", type=int, default=50)
    parser.add_argument("--program", default=PROGRAM[0])
    arguments = parser.parse_args()
    PROGRAM[0] = os.path.abspath(arguments.program)
    print("| data | metric | defaults | best of the search | defaults are worse by | settings |")
    print("|---|---|---|---|---|---|", flush=True)
    for name in arguments.only.split(","):
        _, _, ranges, metric = SETS[name]
        higher_is_better = metric == "mrr"
        rng = random.Random(7)
        with tempfile.TemporaryDirectory() as folder:
            write_parts(arguments.data, name, folder)
            trials = []
            for _ in range(arguments.trials):
                settings = draw_settings(rng, ranges)
                value = held_out_metric(folder, settings, metric)
                if value is not None:
                    trials.append((-value if higher_is_better else value, settings))
            best = min(trials)[1]
            default, searched = test_metric(folder, [], metric), test_metric(folder, best, metric)
        worse = (1 - default / searched) if higher_is_better else default / searched - 1
        print(f"| {name} | {metric} | {default:.4f} | {searched:.4f} | {worse:+.1%} | "
              f"{' '.join(best)} |", flush=True)


if __name__ == "__main__":
    main()
