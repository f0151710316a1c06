#!/usr/bin/env python3
"""What does a user's training loop cost? Compares examples/library/ratings.cc with `mf`.

usage: bench/engine/own_loop.py FOLDER_OF_THE_BUILT_EXAMPLES [--nodes N] [--runs 5]

Both read ml-1m and train 64 factors for 20 epochs by plain SGD. CPU seconds of the whole program.
"""

import argparse
import pathlib
import re
import resource
import statistics
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
SAME = ("model.dim=64 model.bias=false train.optimizer=sgd train.learning_rate=0.02 "
        "train.epochs=20 train.evaluate_every=0 train.save=false checkpoint.every=none "
        "cluster.workers=1").split()


def cpu_and_rmse(words, folder):
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    said = subprocess.run(words, cwd=folder, check=True, capture_output=True, text=True).stdout
    cpu = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
    return cpu, float(re.findall(r"rmse ([\d.]+)", said)[-1])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("examples", type=pathlib.Path)
    parser.add_argument("--program", type=pathlib.Path, default=ROOT / "build/hemiola")
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--runs", type=int, default=5)
    args = parser.parse_args()
    shared = [f"cluster.nodes={args.nodes}"] + ["sync.scheme=ssp(3)"] * (args.nodes > 1)
    commands = {"own loop": [args.examples.resolve() / "ratings", "r.tsv", *shared],
                "built-in": [args.program.resolve(), "train", "r.tsv", *SAME, *shared]}
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["zstd", "-qd", ROOT.parent / "shared/data/ml-1m/ratings.tsv.zst", "-o",
                        f"{folder}/r.tsv"], check=True)
        runs = [[cpu_and_rmse(c, folder) for c in commands.values()] for _ in range(args.runs)]
    for name, seen in zip(commands, zip(*runs)):
        print("{}: {:.2f} CPU s, rmse {:.4f}".format(name, *map(statistics.median, zip(*seen))))
    ratio = statistics.median(own[0] / built[0] for own, built in runs)
    print(f"RESULT own_loop_cpu {ratio:.2f} x <=1.2")


if __name__ == "__main__":
    main()
