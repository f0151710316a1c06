#!/usr/bin/env python3
"""How much throughput is lost when nodes are killed at regular intervals?

usage: bench/faults/chaos.py [--jobs kge,2nn,count] [--every 15] [--seconds 300] [--nodes 4]
                      [--data ../shared/data] [--program build/hemiola]

Trains each job twice on this machine, with one worker per node: first undisturbed for about
--seconds, then for the same number of epochs while a random node gets SIGKILL every 15 seconds.
Goodput is the training time of the first run divided by that of the second. A pause is the time by
which the slowest epoch in the 5 seconds after a kill exceeds the median epoch. The job `count` adds
up integers, none of which may be missing at the end.
"""

import argparse
import json
import pathlib
import random
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
COMMON_SETTINGS = ["train.save=false", "sync.copies=2"]


def jobs(data):
    mnist = data / "mnist"
    return {
        "kge": ("ComplEx on FB15k-237, async, intent", "mrr",
                ROOT / "examples/fb15k237-complex.toml",
                [f"data.{part}={data}/fb15k-237/{part}.txt.zst"
                 for part in ("train", "valid", "test")]
                + ["sync.scheme=async", "sync.placement=intent"]),
        "2nn": ("2NN on MNIST, allreduce", "accuracy", ROOT / "examples/mnist-2nn.toml",
                [f"data.train={mnist}/train-images-idx3-ubyte.gz",
                 f"data.test={mnist}/t10k-images-idx3-ubyte.gz", "sync.scheme=allreduce"]),
        "count": ("count of 400 k numbers, async, relocate", "missing", None,
                  ["data.kind=synthetic", "data.generator=numbers", "data.examples=400000",
                   "model.kind=count", "sync.scheme=async", "sync.placement=relocate"]),
    }


def children_of(pid):
    try:
        return list(map(int, pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()))
    except OSError:
        return []


def nodes_of(launcher):
    """Returns the process ids of the nodes, oldest first, given that of their launcher."""
    return [node for agent in children_of(launcher) for node in children_of(agent)]


class Job:
    def __init__(self, name, args, folder):
        self.description, self.metric, self.file, self.settings = jobs(args.data)[name]
        if self.file is None:
            self.file = folder / "count.toml"
            self.file.touch()
        self.args = args
        self.out = folder / name

    def start(self, epochs):
        command = [self.args.program, "train", self.file, *self.settings, *COMMON_SETTINGS,
                   "train.evaluate_every=0", f"train.epochs={epochs}", "--nodes",
                   str(self.args.nodes), "--workers", "1", "--quiet", "--out", self.out]
        return subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                                text=True)

    def history(self):
        try:
            lines = (self.out / "metrics.jsonl").read_text(encoding="utf-8").splitlines()
        except OSError:
            return []
        return [json.loads(line) for line in lines]

    def wait_for_summary(self, run):
        errors = run.communicate()[1]
        if run.returncode != 0:
            sys.exit(f"chaos.py: {errors.strip()}")
        return json.loads((self.out / "summary.json").read_text(encoding="utf-8"))

    def run(self, epochs, kills):
        """Returns the summary, the seconds of training, and the kill times since its start."""
        shutil.rmtree(self.out, ignore_errors=True)
        run = self.start(epochs)
        killed, lines, begun, ended = [], 0, None, None
        rng = random.Random(1)
        while run.poll() is None:
            time.sleep(0.02)
            history = self.history()
            if len(history) > lines:
                lines, ended = len(history), time.monotonic()
                begun = begun or ended - history[0]["elapsed"]
            due = (len(killed) + 1) * self.args.every
            if not kills or begun is None or lines >= epochs or time.monotonic() - begun < due:
                continue
            nodes = nodes_of(run.pid)
            if nodes:
                subprocess.run(["kill", f"-{signal.SIGKILL.value}", str(rng.choice(nodes))],
                               check=False)
                killed.append(time.monotonic() - begun)
        return self.wait_for_summary(run), ended - begun, killed


def pauses(summary, killed, window=5.0):
    """For each kill, by how much the slowest epoch within `window` seconds exceeds the median."""
    epochs = summary["epochs"][:-1]
    median_seconds = statistics.median(e["seconds"] for e in epochs)
    found = []
    for moment in killed:
        near = [e["seconds"] for e in epochs
                if e["elapsed"] >= moment and e["elapsed"] - e["seconds"] <= moment + window]
        if near:
            found.append(max(near) - median_seconds)
    return found


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--jobs", default="kge,2nn,count")
    parser.add_argument("--every", type=float, default=15)
    parser.add_argument("--seconds", type=float, default=300)
    parser.add_argument("--nodes", type=int, default=4)
    parser.add_argument("--data", type=pathlib.Path, default=ROOT.parent / "shared/data")
    parser.add_argument("--program", default=ROOT / "build/hemiola")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        for name in args.jobs.split(","):
            job = Job(name, args, pathlib.Path(folder))
            epoch_seconds = job.run(3, False)[1] / 3
            epochs = max(4, round(args.seconds / epoch_seconds))
            fault_free, fault_free_seconds, _ = job.run(epochs, False)
            chaos, chaos_seconds, killed = job.run(epochs, True)
            survived = chaos["survived"]
            found = pauses(chaos, killed)
            print(f"{job.description}: {args.nodes} nodes, {epochs} epochs", flush=True)
            print(f"  undisturbed {fault_free_seconds:.1f} s, {job.metric} "
                  f"{fault_free['final']['metrics'][job.metric]:.4g}")
            print(f"  {len(killed)} nodes killed: {chaos_seconds:.1f} s, {job.metric} "
                  f"{chaos['final']['metrics'][job.metric]:.4g}, {chaos['membership_changes']} "
                  "membership changes, which paused all nodes for "
                  f"{survived['seconds_paused']:.1f} s, {survived['longest_pause']:.2f} s at most; "
                  f"{survived['blocks_reassigned']} blocks redone, "
                  f"{survived['rows_lost']} rows lost")
            print(f"  goodput {fault_free_seconds / chaos_seconds:.3f}", end="")
            if found:
                print(f", pause {statistics.median(found):.2f} s in the median, "
                      f"{max(found):.2f} s at most", end="")
            print(flush=True)
            if any(run["final"]["metrics"].get("missing") for run in (fault_free, chaos)):
                sys.exit("chaos.py: updates were lost")


if __name__ == "__main__":
    main()
