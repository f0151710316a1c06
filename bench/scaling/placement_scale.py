#!/usr/bin/env python3
"""How does training scale under each placement? The simulated network has 10 Gbit/s and 50 us.

usage: bench/scaling/placement_scale.py [--jobs kge,word2vec,mf] [--placements NAMES]
                                        [--nodes 8,16,64] [--program build/hemiola]
                                        [--again] [--plot]

Trains each job in the simulator on 1, 8, 16 and 64 nodes of 8 workers under each placement. The
data are generated, with keys drawn from a power law of exponent 1.1. The speed-up is the time of
the last epoch on one node divided by that on many. An example costs the same time in all runs.

It prints tables and draws bench-results/placement_scale.svg. Results are cached in
bench-results/placement_scale.json, so the benchmark can be run in parts. The cache does not notice
a change of the program, so after one use --again, which repeats the runs. --plot runs nothing and
shows the cached results. The exit code is 1 if a run has failed or a budget was missed.
"""

import argparse
import itertools
import json
import random
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from compare import ROOT, result  # noqa: E402
from support import scale_plot  # noqa: E402

RESULTS_FILE = ROOT / "bench-results" / "placement_scale.json"
DATA = ROOT / "bench-results" / "placement_scale"
PLOT = ROOT / "bench-results" / "placement_scale.svg"
PLACEMENTS = {"intent": "intent", "nups": "nups", "relocate": "relocate",
              "replicate": "replicate all", "static": "static"}
WORKERS = 8
SKEW = 1.1

# "cost" is the CPU time of an example on one core, measured by `hemiola train` with one worker.
# "none" lists the pairs (placement, nodes) that are skipped, because every node would hold the
# whole model. "says" describes the model.
JOBS = {
    "kge": {
        "cost": "37us",
        "settings": ["data.kind=triples", "data.train={data}/triples.txt",
                     "data.valid={data}/few.txt", "data.test={data}/few.txt", "model.kind=kge",
                     "model.dim=100", "model.negatives=100", "model.sharing=own",
                     "model.n3=0", "model.dropout=0",
                     "train.batch_size=64", "train.learning_rate=0.003", "train.evaluate_on=none"],
        "none": [("replicate", 64)],
        "says": "ComplEx, 100 complex numbers, 100 + 100 own negatives, AdaGrad",
    },
    "word2vec": {
        "cost": "1us",
        "settings": ["data.kind=text", "data.train={data}/text.txt", "data.min_count=1",
                     "model.kind=word2vec", "model.dim=100", "train.batch_size=256",
                     "train.learning_rate=0.002", "sync.updates=lockfree"],
        "none": [("replicate", 64)],
        "says": "skip-gram, 100 floats, window 5, 5 negatives",
    },
    "mf": {
        "cost": "100ns",
        "settings": ["data.kind=synthetic", "data.generator=ratings", "data.examples=20000000",
                     "data.users=200000", "data.items=20000", f"data.skew={SKEW}",
                     "data.test_share=0.001", "model.kind=mf", "model.dim=64"],
        "none": [("replicate", 64)],
        "says": "64 factors and biases, AdaGrad",
    },
}


def power_law(keys):
    return list(itertools.accumulate((rank + 1) ** -SKEW for rank in range(keys)))


def make_triples(folder, entities=60_000, relations=500, triples=2**19):
    rng = random.Random(1)
    names = list(range(entities))
    rng.shuffle(names)

    def draw(keys):
        return rng.choices(range(keys), cum_weights=power_law(keys), k=triples)

    with open(folder / "triples.txt", "w", encoding="ascii") as file:
        for head, relation, tail in zip(draw(entities), draw(relations), draw(entities)):
            file.write(f"e{names[head]}\tr{relation}\te{names[tail]}\n")
    (folder / "few.txt").write_text("e0\tr0\te1\n")


def make_text(folder, vocabulary=100_000, words=8_000_000, line=1000):
    rng = random.Random(2)
    weights = power_law(vocabulary)
    with open(folder / "text.txt", "w", encoding="ascii") as file:
        for _ in range(words // line):
            drawn = rng.choices(range(vocabulary), cum_weights=weights, k=line)
            file.write(" ".join(f"w{word}" for word in drawn) + "\n")


def make_data():
    if (DATA / "made").exists():
        return
    DATA.mkdir(parents=True, exist_ok=True)
    make_triples(DATA)
    make_text(DATA)
    (DATA / "made").touch()


def command(program, job, placement, nodes):
    spec = JOBS[job]
    settings = [s.format(data=DATA) for s in spec["settings"]]
    distributed = ["sync.scheme=async", "sync.sampling=local", "sync.copies=1",
                   f"sync.placement={placement}"]
    return [program, "sim", DATA / "empty.toml", *settings, *(distributed if nodes > 1 else []),
            "train.epochs=2", "train.evaluate_every=0", "train.save=false", "--nodes", str(nodes),
            "--workers", str(WORKERS), "--latency", "50us", "--bandwidth", "10Gbit",
            "--cost-per-example", spec["cost"]]


def simulate(program, job, placement, nodes):
    """Returns the figures of one run, or {"error": message} if it has failed."""
    (DATA / "empty.toml").touch()
    with tempfile.TemporaryDirectory() as out:
        run = subprocess.run([*command(program, job, placement, nodes), "--out", out],
                             capture_output=True, text=True, check=False)
        if run.returncode != 0:
            return {"error": run.stderr.strip()}
        summary = json.loads(Path(out, "summary.json").read_text(encoding="utf-8"))
    busy = [line for line in run.stdout.splitlines() if line.startswith("event loops were busy")]
    rows = summary["rows"]
    return {"seconds": summary["epochs"][-1]["seconds"], "loss": summary["final"]["loss"],
            "samples": summary["epochs"][-1]["samples"],
            "missed": rows.get("missed", 0) / max(1, rows["local"] + rows["remote"]),
            "bytes_per_sample": summary["bytes_sent"] / summary["samples"],
            "time": summary["time"], "busy": busy[0] if busy else ""}


def one_node(results, job):
    return results.get(f"{job} one 1", {}).get("seconds")


def speed_up(results, job, placement, nodes):
    """Returns None if one of the two runs is missing or has failed."""
    one, many = one_node(results, job), results.get(f"{job} {placement} {nodes}", {}).get("seconds")
    return one / many if one and many else None


def print_table(results, job, counts):
    print(f"\n{job}: {JOBS[job]['says']}")
    print(f"\n| {job} | " + " | ".join(f"{n} nodes" for n in counts) +
          f" | missed accesses, bytes per example on {counts[-1]} nodes |")
    print("|---" * (len(counts) + 2) + "|")
    for placement, name in PLACEMENTS.items():
        cells = []
        for nodes in counts:
            factor = speed_up(results, job, placement, nodes)
            cells.append(f"{factor:.1f}" if factor else "-")
        last = results.get(f"{job} {placement} {counts[-1]}", {})
        share = f"{last['missed']:.2%}, {last['bytes_per_sample']:.0f}" if "missed" in last else "-"
        print(f"| {name} | " + " | ".join(cells) + f" | {share} |")


def print_results(results, job):
    """Returns whether the budgets are met."""
    intent, static = speed_up(results, job, "intent", 16), speed_up(results, job, "static", 16)
    passed = True
    if intent:
        passed &= result(f"placement_scale_{job}_intent_16_over_linear", intent / 16, "x", ">=0.8")
    if intent and static:
        passed &= result(f"placement_scale_{job}_intent_over_static_16", intent / static, "x",
                         ">=8")
    return passed


def run_all(results, args, jobs, placements, counts):
    """Returns whether all runs have succeeded."""
    make_data()
    is_success = True
    for job in jobs:
        wanted = [("one", 1)] + [(p, n) for n in counts for p in placements]
        for placement, nodes in wanted:
            if (placement, nodes) in JOBS[job]["none"]:
                continue
            if "seconds" in results.get(f"{job} {placement} {nodes}", {}) and not args.again:
                continue
            print(f"{job} {placement} {nodes}: ", end="", flush=True)
            run = simulate(args.program, job, placement, nodes)
            results[f"{job} {placement} {nodes}"] = run
            RESULTS_FILE.write_text(json.dumps(results, indent=1), encoding="utf-8")
            if "error" in run:
                print(run["error"])
                is_success = False
                continue
            print(f"{run['seconds']:.4g} s, loss {run['loss']:.4g}; {run['busy']}", flush=True)
    return is_success


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--jobs", default=",".join(JOBS))
    parser.add_argument("--placements", default=",".join(PLACEMENTS))
    parser.add_argument("--nodes", default="8,16,64")
    parser.add_argument("--program", default=ROOT / "build" / "hemiola")
    parser.add_argument("--again", action="store_true",
                        help="also repeat the runs whose results are saved")
    parser.add_argument("--plot", action="store_true", help="only draw what was measured before")
    args = parser.parse_args()
    jobs, placements = args.jobs.split(","), args.placements.split(",")
    counts = [int(n) for n in args.nodes.split(",")]
    RESULTS_FILE.parent.mkdir(exist_ok=True)
    results = json.loads(RESULTS_FILE.read_text(encoding="utf-8")) if RESULTS_FILE.exists() else {}
    is_success = args.plot or run_all(results, args, jobs, placements, counts)
    for job in jobs:
        print_table(results, job, counts)
    for job in jobs:
        is_success &= print_results(results, job)
    panels = [(job, {name: [(n, speed_up(results, job, p, n)) for n in counts]
                     for p, name in PLACEMENTS.items()}) for job in JOBS]
    PLOT.write_text(scale_plot.draw(panels), encoding="utf-8")
    return 0 if is_success else 1


if __name__ == "__main__":
    sys.exit(main())
