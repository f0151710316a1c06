#!/usr/bin/env python3
"""What does a user's own training loop cost? Compares examples/library/ratings.cc with `mf`.

usage: bench/engine/own_loop.py FOLDER_OF_THE_BUILT_EXAMPLES [--nodes 1 4] [--runs 5]

Both programs read ml-1m as text, hold out a tenth, train 64 factors for 20 epochs by plain SGD,
evaluate once, and write a checkpoint, the model and a summary. Each run starts in an empty folder.
The measure is the CPU time of all processes, with the launcher and its agent. The two programs take
turns, so that other load on the machine affects both.
"""

import argparse
import json
import pathlib
import resource
import statistics
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from compare import ROOT, result  # noqa: E402

SAME_WORK = ("model.dim=64 model.bias=false model.l2=0.05 train.optimizer=sgd "
             "train.learning_rate=0.02 train.epochs=20 train.evaluate_every=0 "
             "cluster.workers=1").split()


def cpu_of_children():
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def cpu_and_rmse(command):
    with tempfile.TemporaryDirectory() as folder:
        before = cpu_of_children()
        subprocess.run(command, cwd=folder, check=True, stdout=subprocess.DEVNULL)
        cpu = cpu_of_children() - before
        summary = json.loads(next(pathlib.Path(folder).glob("runs/*/1/summary.json")).read_text())
    return cpu, summary["final"]["metrics"]["rmse"]


def compare(program, example, ratings, nodes, runs):
    launcher = [program, "run", "-n", str(nodes)] if nodes > 1 else []
    commands = {"own loop": [*launcher, example, ratings],
                "built-in": [program, "train", ratings, *SAME_WORK, f"--nodes={nodes}"]}
    measured = [[cpu_and_rmse(command) for command in commands.values()] for _ in range(runs)]
    seconds = []
    for name, results in zip(commands, zip(*measured)):
        cpu, rmse = map(statistics.median, zip(*results))
        print(f"{name} on {nodes}: {cpu:.2f} CPU s, rmse {rmse:.4f}")
        seconds.append(cpu)
    return result(f"own_loop_cpu_on_{nodes}", seconds[0] / seconds[1], "x", "<=1.25")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("examples", type=pathlib.Path)
    parser.add_argument("--program", type=pathlib.Path, default=ROOT / "build/hemiola")
    parser.add_argument("--data", type=pathlib.Path,
                        default=ROOT.parent / "shared/data/ml-1m/ratings.tsv.zst")
    parser.add_argument("--nodes", type=int, nargs="+", default=[1, 4])
    parser.add_argument("--runs", type=int, default=5)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        ratings = f"{folder}/ratings.tsv"
        subprocess.run(["zstd", "-qd", args.data, "-o", ratings], check=True)
        passed = [compare(args.program.resolve(), args.examples.resolve() / "ratings", ratings,
                          nodes, args.runs) for nodes in args.nodes]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
