#!/usr/bin/env python3
"""What do a pull and a push of 1,000 ids cost in Python, compared with the same calls in C++?

usage: bench/tables/call_cost.py [--build DIR]    in a Python that has Hemiola

It needs `scripts/build.sh bench_call_cost`. Both sides use the same ids on a sparse table with
AdaGrad. Each is a job of one node, where the engine is fastest and the binding's share is therefore
largest. They take turns on one core every 50 calls, so that other load on the machine affects them
alike, and the ratio is the median over the turns. Ids from the Zipf distribution repeat within a
batch, whereas uniform ids rarely do.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import numpy as np

sys.path.append(str(Path(__file__).resolve().parents[1]))
from compare import result  # noqa: E402

BATCH, BATCHES, ROWS = 1000, 500, 500_000
CALLS_IN_TURN, TURNS = 50, 60


def serve_in_python(ids_file, dim):
    """The counterpart of call_cost.cc."""
    import hemiola
    batches = list(np.fromfile(ids_file, np.int64).reshape(-1, BATCH))
    gradients = np.full((BATCH, dim), 0.5, np.float32)
    run = hemiola.join(quiet=True)
    table = run.table("rows", dim, init=hemiola.normal(0.1), optimizer=hemiola.Adagrad(lr=0.05))
    for call, first, count in map(str.split, sys.stdin):
        start = time.process_time()
        for batch in batches[int(first):int(first) + int(count)]:
            table.push(batch, gradients) if call == "push" else table.pull(batch)
        print(1e6 * (time.process_time() - start) / int(count), flush=True)


def cost(side, call, first, count):
    print(call, first, count, file=side.stdin, flush=True)
    return float(side.stdout.readline())


def compare(programs, folder, pattern, dim):
    """Returns whether both calls meet their budget."""
    passed = True
    sides = [subprocess.Popen([*program, "ids", str(dim)], cwd=folder, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE)
             for program in programs]
    try:
        for side in sides:
            cost(side, "push", 0, BATCHES)  # creates the rows
        for call in ("pull", "push"):
            cpp, python = np.transpose([
                [cost(side, call, turn * CALLS_IN_TURN % BATCHES, CALLS_IN_TURN) for side in sides]
                for turn in range(TURNS)])
            print(f"{call}, {pattern} ids, dim {dim}: C++ {np.median(cpp):.0f} us, "
                  f"Python {np.median(python):.0f} us")
            passed &= result(f"call_cost.{call}.{pattern}.{dim}", float(np.median(python / cpp)),
                             "x", "<=1.2")
    finally:
        for side in sides:
            side.kill()  # finishing would save the table
            side.wait()
    return passed


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--build", type=Path, default=Path(__file__).parents[2] / "build")
    parser.add_argument("--serve", nargs=2, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.serve:
        serve_in_python(options.serve[0], int(options.serve[1]))
        return 0
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    programs = ([options.build.resolve() / "bench/tables/call_cost"],
                [sys.executable, Path(__file__).resolve(), "--serve"])
    random = np.random.default_rng(0)
    patterns = {"uniform": random.integers(ROWS, size=BATCH * BATCHES),
                "zipf": random.zipf(1.05, size=BATCH * BATCHES) % ROWS}
    passed = True
    with tempfile.TemporaryDirectory() as folder:
        for pattern, ids in patterns.items():
            ids.tofile(Path(folder, "ids"))
            for dim in (16, 64):
                passed &= compare(programs, folder, pattern, dim)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
