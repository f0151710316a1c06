#!/usr/bin/env python3
"""Has a change made the built-in models slower, or worse?

usage: bench/models/two_builds.py OLD_PROGRAM [--program build/hemiola] [--data ../shared/data]
                                  [--runs 3] [--models mf,kge] [--setups one,four]
                                  [--examples examples]

Trains each model with two builds of `hemiola` in turn. It prints the CPU time of all processes and
the final training loss, both from the fastest of several runs. The setups are one node, four
nodes with the default scheme, and four nodes with tables under two placements. Both builds read
the job files in the folder --examples. If the old build does not know today's names of the
settings, pass the folder examples/ of its commit.
"""

import argparse
import bz2
import json
import os
import resource
import subprocess
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TEXT_BYTES = 5_000_000
SETUPS = {
    "one": ["--nodes=1"],
    "four": ["--nodes=4"],
    "static": ["--nodes=4", "sync.scheme=ssp(3)", "sync.placement=static"],
    "intent": ["--nodes=4", "sync.scheme=async", "sync.placement=intent"],
}


def jobs(data, text):
    return {
        "mf": ["ratings.toml"],
        "ranking": ["ranking.toml", "train.epochs=10"],
        "linear": ["sparse.toml"],
        "kge": ["fb15k237-complex.toml", "model.negatives=100", "train.epochs=2",
                "train.evaluate_on=none",
                *(f"data.{part}={data}/fb15k-237/{part}.txt.zst"
                  for part in ("train", "valid", "test"))],
        "word2vec": ["text8.toml", f"data.train={text}", "data.analogies=", "train.epochs=2"],
        "dense": ["mnist-2nn.toml", "train.epochs=2",
                  f"data.train={data}/mnist/train-images-idx3-ubyte.gz",
                  f"data.test={data}/mnist/t10k-images-idx3-ubyte.gz"],
    }


def cpu_seconds_of_children():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def train(program, job, setup):
    """Returns the CPU seconds and the loss."""
    with tempfile.TemporaryDirectory() as folder:
        before = cpu_seconds_of_children()
        done = subprocess.run(
            [program, "train", *job, *setup, "--workers=1",
             "train.save=false", "checkpoint.every=none", f"--out={folder}/run"],
            env={**os.environ, "XDG_CACHE_HOME": folder}, capture_output=True, text=True)
        if done.returncode != 0:
            raise SystemExit(f"{program} failed on {job[0]}: {done.stderr}")
        summary = json.loads(Path(folder, "run/summary.json").read_text())
        return cpu_seconds_of_children() - before, summary["final"]["loss"]


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("old_program")
    parser.add_argument("--program", default=ROOT / "build/hemiola")
    parser.add_argument("--data", type=Path, default=ROOT.parent / "shared/data")
    parser.add_argument("--examples", type=Path, default=ROOT / "examples")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--models", default=",".join(jobs("", "")))
    parser.add_argument("--setups", default=",".join(SETUPS))
    args = parser.parse_args()
    with tempfile.NamedTemporaryFile(suffix=".txt") as text:
        with bz2.open(args.data / "wiki100m/wiki100m.bz2") as wikipedia:
            Path(text.name).write_bytes(wikipedia.read(TEXT_BYTES))
        print("model     setup   CPU seconds: old    new  ratio   loss: old      new")
        for model in args.models.split(","):
            job_file, *settings = jobs(args.data.resolve(), text.name)[model]
            job = [args.examples / job_file, *settings]
            for setup in args.setups.split(","):
                pairs = [[train(program, job, SETUPS[setup])
                          for program in (args.old_program, args.program)]
                         for _ in range(args.runs)]
                (old, old_loss), (new, new_loss) = (min(runs) for runs in zip(*pairs))
                print(f"{model:9} {setup:7} {old:16.2f} {new:6.2f} {new / old:6.2f} "
                      f"{old_loss:11.4f} {new_loss:8.4f}", flush=True)


if __name__ == "__main__":
    main()
