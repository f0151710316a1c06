#!/usr/bin/env python3
"""What does it cost in CPU time to train on four processes instead of one?

usage: bench/scaling/placement_cost.py [--data ../shared/data] [--jobs kge,word2vec,traffic]
                                       [--nodes 4] [--program build/hemiola]

Trains on 1 node of N workers and on N nodes of 1 worker, all on this machine. The CPU time of an
epoch is half the difference between a run of three epochs and a run of one, which cancels the time
for loading. "Local" is the share of the row accesses that did not have to wait for another node.
"""

import argparse
import bz2
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from compare import ROOT, result  # noqa: E402

TEXT_BYTES = 20_000_000
DISTRIBUTED = ["sync.scheme=async", "sync.updates=lockfree", "sync.sampling=local", "sync.copies=1"]


def kge_settings(data, name):
    return ["data.kind=triples", *(f"data.{part}={data}/{name}/{part}.txt.zst"
                                   for part in ("train", "valid", "test")),
            "model.kind=kge", "model.dim=128", "model.negatives=1000", "model.n3=0",
            "model.dropout=0", "train.learning_rate=0.1", "train.evaluate_on=none"]


def jobs(data):
    return {
        "kge": kge_settings(data, "fb15k-237"),
        "word2vec": ["data.kind=text", "data.train={folder}/text.txt", "model.kind=word2vec"],
    }


def make_text(data, folder):
    with bz2.open(data / "wiki100m" / "wiki100m.bz2") as file:
        (folder / "text.txt").write_bytes(file.read(TEXT_BYTES))


def train(program, folder, settings, nodes, workers):
    (folder / "empty.toml").touch()
    shutil.rmtree(folder / "out", ignore_errors=True)
    settings = [s.format(folder=folder) for s in settings]
    command = [program, "train", folder / "empty.toml", *settings, "train.evaluate_every=0",
               "train.save=false", "--nodes", str(nodes), "--workers", str(workers), "--quiet",
               "--out", folder / "out"]
    run = subprocess.run(command, capture_output=True, text=True, check=False)
    if run.returncode != 0:
        sys.exit(f"placement_cost.py: {run.stderr.strip()}")
    return json.loads((folder / "out" / "summary.json").read_text(encoding="utf-8"))


def epoch_cpu(program, folder, settings, nodes, workers):
    """Returns the CPU seconds of one epoch, and the summary of the run of three epochs."""
    one, three = (train(program, folder, [*settings, f"train.epochs={epochs}"], nodes, workers)
                  for epochs in (1, 3))
    return (three["cpu_seconds"] - one["cpu_seconds"]) / 2, three


def share_local(rows):
    return 1 - rows["missed"] / (rows["local"] + rows["remote"])


def cost(args, folder, name, settings):
    # Evaluation does not count: kge has none, and word2vec is evaluated only after the last epoch,
    # which cancels in the difference between the two runs.
    baseline, _ = epoch_cpu(args.program, folder, [*settings, "sync.updates=lockfree"], 1,
                            args.nodes)
    print(f"{name}: 1 node of {args.nodes} workers: {baseline:.2f} CPU s per epoch", flush=True)
    passed = True
    for placement in ("intent", "nups"):
        distributed = [*settings, *DISTRIBUTED, f"sync.placement={placement}"]
        cpu, run = epoch_cpu(args.program, folder, distributed, args.nodes, 1)
        rows = run["rows"]
        accesses = rows["local"] + rows["remote"]
        print(f"{name}: {args.nodes} nodes, {placement}: {cpu:.2f} CPU s; {accesses / 1e6:.1f} M "
              f"accesses, {rows['moved'] / 1e6:.2f} M row migrations, {run['messages'] / 1e6:.2f} "
              f"M messages, {run['bytes_sent'] / run['samples']:.0f} B sent per "
              "example", flush=True)
        passed &= result(f"placement_cost_{name}_{placement}_cpu", cpu / baseline, "x", "<=1.25")
        local = 100 * share_local(rows)
        passed &= result(f"placement_cost_{name}_{placement}_local", local, "%", ">=98")
    return passed


def traffic(args, folder):
    settings = [*kge_settings(args.data, "wn18"), "model.dim=100", "model.negatives=10",
                "model.sharing=own", "train.state=row", "train.epochs=3", *DISTRIBUTED]
    passed = True
    for placement in ("intent", "nups"):
        run = train(args.program, folder, [*settings, f"sync.placement={placement}"], 2, 1)
        sent = run["bytes_sent"] / run["samples"] / 1000
        passed &= result(f"placement_cost_wn18_2_nodes_{placement}_sent", sent, "kB/triple",
                         "<=1.0")
    return passed


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--data", type=Path, default=ROOT / ".." / "shared" / "data")
    parser.add_argument("--jobs", default="kge,word2vec,traffic")
    parser.add_argument("--nodes", type=int, default=4)
    parser.add_argument("--program", default=ROOT / "build" / "hemiola")
    args = parser.parse_args()
    args.data = Path(os.path.abspath(args.data))
    if not args.data.is_dir():
        print(f"skipped: there is no {args.data}; give the data folder with --data")
        return 0
    passed = True
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        for job in args.jobs.split(","):
            if job == "traffic":
                passed &= traffic(args, folder)
                continue
            if job == "word2vec":
                make_text(args.data, folder)
            passed &= cost(args, folder, job, jobs(args.data)[job])
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
