#!/usr/bin/env python3
"""How much time and memory do the surviving nodes need to recover a large table after a failure?

usage: bench/faults/recovery.py [--rows 10000000] [--examples 20000] [--program build/hemiola]
                         [SETTING ...]

Four processes train `mf` on rows of 16 floats. After two epochs one is killed; the launcher starts
it again, and it joins. The benchmark prints the longest pause of the others, and their peak memory
relative to that before the failure. With more examples, more rows change while the copies are
being filled.
"""

import argparse
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from chaos import nodes_of

sys.path.append(str(Path(__file__).resolve().parents[1]))
from compare import ROOT, result  # noqa: E402


def peak_mb(pid):
    return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) // 1024


def wait_for_output(launcher, log, text, count):
    """Waits until `text` has appeared `count` more times in the log."""
    goal = log.read_text().count(text) + count
    while log.read_text().count(text) < goal:
        if launcher.poll() is not None:
            sys.exit(log.read_text())
        time.sleep(0.05)


def measure(args, folder):
    log = folder / "log"
    command = [args.program, "train", ROOT / "examples" / "ratings.toml",
               f"data.examples={args.examples}", f"data.users={args.rows * 9 // 10}",
               f"data.items={args.rows // 10}", "data.skew=0", "model.dim=14",
               "train.epochs=1000000", "train.evaluate_every=0", "train.save=false",
               "checkpoint.every=none", "sync.scheme=async", "--nodes", "4", "--workers", "1",
               "--out", folder / "run", *args.settings]
    with log.open("w") as file, subprocess.Popen(command, stdout=file, stderr=file) as launcher:
        try:
            wait_for_output(launcher, log, "samples/s", 2)
            nodes = nodes_of(launcher.pid)
            victim = nodes.pop(1)
            before = [peak_mb(pid) for pid in nodes]
            os.kill(victim, signal.SIGKILL)
            wait_for_output(launcher, log, "with 4 nodes", 1)
            wait_for_output(launcher, log, "samples/s", 1)
            after = [peak_mb(pid) for pid in nodes]
        finally:
            launcher.terminate()
    return before, after, json.loads((folder / "run" / "summary.json").read_text())["survived"]


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--rows", type=int, default=10_000_000)
    parser.add_argument("--examples", type=int, default=20_000)
    parser.add_argument("--program", default=ROOT / "build" / "hemiola")
    parser.add_argument("settings", nargs="*")
    with tempfile.TemporaryDirectory() as folder:
        before, after, survived = measure(parser.parse_args(), Path(folder))
    print(f"peak memory in MB: {before} before, {after} after; {survived}")
    passed = [result("recovery_memory", max(a / b for a, b in zip(after, before)), "x", "<=1.45"),
              result("recovery_pause", survived["longest_pause"], "s", "<=1")]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
