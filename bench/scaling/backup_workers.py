#!/usr/bin/env python3
"""What do backup workers gain? Ten workers train, and one step in ten takes six times as long.

usage: bench/scaling/backup_workers.py [--jobs NAMES] [--epochs N] [--real] [--set SETTING]...
                                       [--program build/hemiola] [--data FOLDER]

Trains each job under two schemes, on the same random graph of degree 4. Under `consensus` each
worker waits for all its neighbours. Under `backup_workers` it leaves out the slowest ones, whose
number is chosen again in every round. By default the jobs are simulated, with real gradients and
steps of 20 ms that vary by up to 30 %. With --real they run in ten processes on this machine, which
sleep to emulate the stalls.

The data are in the folders mnist (IDX, gzip) and cifar10 (binary batches) of ../shared/data, or of
--data FOLDER. A job whose data are missing is skipped.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from compare import ROOT, result  # noqa: E402

NODES = 10
BATCH = 64
STEP_MS = 20
STALL_FACTOR = 6
SPREAD = 0.3
MODELS = {"softmax": 'model.hidden=', "2nn": "model.hidden=256, 128"}
# The learning rate of each job, and the factor by which it decays in each epoch.
RATES = {"mnist-softmax": (0.1, 1), "mnist-2nn": (0.1, 1), "cifar10-softmax": (0.03, 0.8),
         "cifar10-2nn": (0.1, 0.8)}
TARGETS = {"mnist-softmax": 0.90, "mnist-2nn": 0.94, "cifar10-softmax": 0.35, "cifar10-2nn": 0.42}


def data_settings(data, kind):
    if kind == "mnist":
        folder = data / "mnist"
        return [f"data.train={folder}/train-images-idx3-ubyte.gz",
                f"data.test={folder}/t10k-images-idx3-ubyte.gz"]
    folder = data / "cifar10"
    train = sorted(folder.rglob("data_batch_*.bin"))
    test = sorted(folder.rglob("test_batch*.bin"))
    if not train or not test:
        return None
    return ["data.train=" + ",".join(map(str, train)), f"data.test={test[0]}"]


def run(args, job, scheme):
    kind, model = job.split("-")
    settings = data_settings(args.data, kind)
    if settings is None or not Path(settings[0].split("=")[1].split(",")[0]).exists():
        return None
    with tempfile.TemporaryDirectory() as out:
        command = [args.program, "train" if args.real else "sim", out + "/empty.toml",
                   "data.kind=images", *settings, "model.kind=dense", MODELS[model],
                   f"train.batch_size={BATCH}", f"train.learning_rate={RATES[job][0]}",
                   f"train.decay={RATES[job][1]}", f"train.epochs={args.epochs}",
                   "train.save=false", f"sync.scheme={scheme}", "sync.topology=random(4)",
                   "train.scaling=none",
                   *args.set, "--nodes", str(NODES), "--workers", "1",
                   "--stall-chance", str(1 / NODES), "--stall", f"{STEP_MS * (STALL_FACTOR - 1)}ms",
                   "--out", out]
        if not args.real:
            command += ["--cost-per-example", f"{STEP_MS * 1000 / BATCH}us",
                        "--spread", str(SPREAD)]
        Path(out, "empty.toml").touch()
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            sys.exit(done.stderr)
        return json.loads(Path(out, "summary.json").read_text(encoding="utf-8"))


def time_to(summary, target):
    """Returns the seconds to the target accuracy, interpolated between epochs, or None."""
    spent, before = 0, (0, 0)
    for epoch in summary["epochs"]:
        spent += epoch["seconds"]
        now = (spent, epoch["metrics"]["accuracy"])
        if now[1] >= target:
            share = (target - before[1]) / (now[1] - before[1])
            return before[0] + share * (now[0] - before[0])
        before = now
    return None


def figures(summary, target):
    seconds = sum(epoch["seconds"] for epoch in summary["epochs"])
    return {"round": seconds / sum(summary["rounds"].values()), "target": time_to(summary, target),
            "accuracy": summary["final"]["metrics"]["accuracy"],
            "rate": summary["samples"] / seconds}


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--jobs", default=",".join(TARGETS))
    parser.add_argument("--epochs", type=int, default=4)
    parser.add_argument("--real", action="store_true")
    parser.add_argument("--set", action="append", default=[],
                        help="a setting for both schemes, such as sync.compress=bf16")
    parser.add_argument("--program", default=ROOT / "build" / "hemiola")
    parser.add_argument("--data", type=Path, default=ROOT.parent / "shared" / "data")
    args = parser.parse_args()
    print("| job | scheme | a round | samples/s | time to target | accuracy at the end |")
    print("|---|---|---|---|---|---|")
    passed = True
    for job in args.jobs.split(","):
        target = TARGETS[job]
        results = {}
        for scheme in ("consensus", "backup_workers"):
            summary = run(args, job, scheme)
            if summary is None:
                print(f"skipped {job}: its data are not in {args.data}")
                break
            results[scheme] = f = figures(summary, target)
            reached = f"{f['target']:.2f} s to {target}" if f["target"] else f"{target} not reached"
            print(f"| {job} | {scheme} | {1e3 * f['round']:.1f} ms | {f['rate']:.0f} | {reached} | "
                  f"{f['accuracy']:.4f} |", flush=True)
        if len(results) < 2:
            continue
        full, part = results["consensus"], results["backup_workers"]
        passed &= result(f"backup_{job}_round_cut", 1 - part["round"] / full["round"], "share",
                         ">=0.55")
        if full["target"] and part["target"]:
            passed &= result(f"backup_{job}_to_target", full["target"] / part["target"], "x",
                             ">=1.5")
        passed &= result(f"backup_{job}_accuracy_off", abs(full["accuracy"] - part["accuracy"]),
                         "accuracy", "<=0.005")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
