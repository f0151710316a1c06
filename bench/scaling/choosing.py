#!/usr/bin/env python3
"""Which scheme for which situation? Two jobs under every scheme in four simulated situations.

usage: bench/scaling/choosing.py [--jobs dense,sparse] [--situations NAMES] [--schemes NAMES]
                                 [--program build/hemiola] [--data FOLDER] [--again]

Both jobs have 8 workers. `dense` trains a network of 25 k weights on MNIST, in steps of 1.3 ms.
`sparse` factorises the ratings of 20,000 users and 5,000 items. The parameter server's schemes sum
the updates of all workers, whereas the averaging schemes take their mean, so the dense job uses an
eighth of the learning rate under the former. Each cell shows the simulated time for a fixed number
of epochs, and the quality after them. The results are saved in bench-results/choosing.json.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RESULTS_FILE = ROOT / "bench-results" / "choosing.json"
NODES = 8
SITUATIONS = {
    "even": ("eight equal machines, 10 Gbit/s", ["--bandwidth", "10Gbit"]),
    "thin": ("a slow network, 100 Mbit/s and 1 ms", ["--bandwidth", "100Mbit", "--latency", "1ms"]),
    "stalls": ("one step in ten takes six times as long", ["--stall-chance", "0.1"]),
    "slow": ("one machine is always six times as slow", ["--slow-node", "3:6x"]),
}
SCHEMES = {
    "dense": ["bsp", "essp(3)", "async", "allreduce", "local(8)", "outer(8)", "groups(4, 3)",
              "gossip", "consensus", "backup_workers"],
    "sparse": ["bsp", "essp(3)", "async", "async intent", "allreduce", "local(8)", "outer(8)",
               "gossip"],
}
# A scheme of the parameter server, optionally followed by a placement.
TABLE_SCHEME = re.compile(r"(bsp strict|bsp|e?ssp\(\d+\)|async)(?: (.+))?")
# For each job: the metric, the length of a stall (which makes a step six times as long), the
# settings, and the simulated time per example.
JOBS = {
    "dense": ("accuracy", "6.5ms",
              ["data.kind=images", "data.train={data}/mnist/train-images-idx3-ubyte.gz",
               "data.test={data}/mnist/t10k-images-idx3-ubyte.gz", "model.kind=dense",
               "model.hidden=32", "train.learning_rate=0.1", "train.batch_size=64",
               "train.epochs=3"], "20us"),
    "sparse": ("rmse", "2.8ms",
               ["data.generator=ratings", "data.examples=1000000", "data.users=20000",
                "data.items=5000", "model.dim=8", "train.epochs=6"], "500ns"),
}


def simulate(args, job, situation, scheme):
    """`scheme` has the form "SCHEME [PLACEMENT] [+ CODEC]", as in "async intent + bf16"."""
    metric, stall, settings, cost = JOBS[job]
    sync_scheme, _, codec = scheme.partition(" + ")
    placement = ""
    if table_scheme := TABLE_SCHEME.fullmatch(sync_scheme):
        sync_scheme, placement = table_scheme[1], table_scheme[2] or "static"
        if job == "dense":
            settings = [*settings, f"train.learning_rate={0.1 / NODES}"]
    with tempfile.TemporaryDirectory() as out:
        Path(out, "empty.toml").touch()
        extra = list(SITUATIONS[situation][1])
        if situation == "stalls":
            extra += ["--stall", stall]
        command = [args.program, "sim", out + "/empty.toml",
                   *[s.format(data=args.data) for s in settings], f"sync.scheme={sync_scheme}",
                   "sync.copies=1", "train.scaling=none",
                   *([f"sync.placement={placement}"] if placement else []),
                   f"sync.compress={codec or 'none'}",
                   "train.evaluate_every=0", "train.save=false", "--nodes", str(NODES),
                   "--workers", "1", "--cost-per-example", cost, *extra, "--out", out]
        run = subprocess.run(command, capture_output=True, text=True, check=False)
        if run.returncode != 0:
            sys.exit(f"{job} {situation} {scheme}: {run.stderr}")
        summary = json.loads(Path(out, "summary.json").read_text(encoding="utf-8"))
    return {"seconds": sum(e["seconds"] for e in summary["epochs"]),
            "quality": summary["final"]["metrics"][metric],
            "bytes_per_sample": summary["bytes_sent"] / summary["samples"]}


def print_table(results, job, situations):
    metric = JOBS[job][0]
    print(f"\n| {job} | " + " | ".join(SITUATIONS[s][0] for s in situations) +
          " | bytes per example |")
    print("|---" * (len(situations) + 2) + "|")
    for scheme in SCHEMES[job]:
        cells = []
        for situation in situations:
            result = results.get(f"{job} {situation} {scheme}")
            cells.append(f"{result['seconds']:.3g} s, {metric} {result['quality']:.4g}"
                         if result else "-")
        first = results.get(f"{job} {situations[0]} {scheme}")
        sent = f"{first['bytes_per_sample']:.0f}" if first else "-"
        print(f"| {scheme} | " + " | ".join(cells) + f" | {sent} |")


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--jobs", default=",".join(JOBS))
    parser.add_argument("--situations", default=",".join(SITUATIONS))
    parser.add_argument("--schemes",
                        help='schemes separated by semicolons, as in "gossip; gossip + bf16"')
    parser.add_argument("--program", default=ROOT / "build" / "hemiola")
    parser.add_argument("--data", type=Path, default=ROOT.parent / "shared" / "data")
    parser.add_argument("--again", action="store_true",
                        help="print the saved results without running anything")
    args = parser.parse_args()
    RESULTS_FILE.parent.mkdir(exist_ok=True)
    results = json.loads(RESULTS_FILE.read_text(encoding="utf-8")) if RESULTS_FILE.exists() else {}
    jobs, situations = args.jobs.split(","), args.situations.split(",")
    for job in jobs:
        if args.schemes:
            SCHEMES[job] = [scheme.strip() for scheme in args.schemes.split(";")]
        for situation in situations if not args.again else []:
            for scheme in SCHEMES[job]:
                results[f"{job} {situation} {scheme}"] = simulate(args, job, situation, scheme)
                RESULTS_FILE.write_text(json.dumps(results, indent=1), encoding="utf-8")
        print_table(results, job, situations)
    return 0


if __name__ == "__main__":
    sys.exit(main())
