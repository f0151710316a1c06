#!/usr/bin/env python3
"""Can nodes train, save and resume a table that is larger than the memory of any of them?

usage: bench/tables/large_table.py [--memory-mb 2000] [--cgroup FOLDER] [SCENARIO ...]

  large     Four nodes train a table of twice one node's memory, with sync.copies=1.
  failure   Four nodes train two copies of a table that fits on three. One is killed and does not
            come back. The job finishes, and is resumed on five nodes for another epoch.
  outgrown  Two nodes run out of memory with the table of `large`, and stop with a checkpoint. The
            job is then resumed on four nodes.

Each scenario checks that the saved model has every update, and prints each node's peak memory and
its longest time between two steps. It needs disk space for three times the table.

--cgroup names a memory control group in which this user may create groups, one for each node.
Without it, the nodes learn their limit from cluster.memory_mb, and this script kills a node whose
peak resident memory exceeds it. That does not count the kernel's cache of files.
"""

import argparse
import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ROW_BYTES = 64 * 4
# Wraps each node's command, and moves the process into its control group if there is one. When the
# launcher restarts a killed node, the wrapper kills itself, so that the node does not rejoin.
WRAPPER = """[ "$HEMIOLA_RESTARTS" = 0 ] || kill -9 $$
[ -z "$0" ] || echo $$ > "$0/hemiola-node-$HEMIOLA_NODE/cgroup.procs" || exit 1
exec "$@"
"""


@contextlib.contextmanager
def control_groups(parent, nodes, limit):
    groups = [Path(parent) / f"hemiola-node-{n}" for n in range(nodes)] if parent else []
    try:
        for group in groups:
            group.mkdir()
            version_2 = group / "memory.max"
            (version_2 if version_2.exists() else group / "memory.limit_in_bytes").write_text(
                str(limit))
        yield
    finally:
        for group in groups:
            with contextlib.suppress(OSError):
                group.rmdir()


def peak_bytes(pid):
    with contextlib.suppress(OSError):
        for line in Path(f"/proc/{pid}/status").read_text().splitlines():
            if line.startswith("VmHWM:"):
                return int(line.split()[1]) * 1024
    return 0


class Job:
    """A run that may be launched several times. Its table is `share` times a node's memory."""

    def __init__(self, args, folder, share, copies):
        self.args, self.folder, self.copies = args, folder, copies
        self.limit = int(args.memory_mb * 1e6)
        self.rows = int(share * self.limit / ROW_BYTES)
        self.program = str(args.build / "bench/tables/large_table")
        print(f"  {self.rows} rows, {self.rows * ROW_BYTES / 1e6:.0f} MB, sync.copies={copies}")

    def train(self, nodes, epochs, resume=False, kill=False, error=None):
        """`kill` kills node 2 in the second epoch. `error` is the code of an expected failure."""
        events = self.folder / "events.jsonl"
        events.unlink(missing_ok=True)
        command = [self.args.build / "hemiola", "run", "-n", str(nodes), "--events", events,
                   "--resume" if resume else "--out", self.folder / "run",
                   f"sync.copies={self.copies}",
                   *([] if self.args.cgroup else [f"cluster.memory_mb={self.args.memory_mb}"]),
                   "sh", "-c", WRAPPER, self.args.cgroup,
                   self.program, "train", str(self.rows), str(epochs)]
        start, lines = time.monotonic(), []
        with control_groups(self.args.cgroup, nodes, self.limit), subprocess.Popen(
                command, stdout=subprocess.PIPE, text=True, cwd=self.folder) as launcher:
            reader = threading.Thread(target=lambda: lines.extend(
                json.loads(line) for line in launcher.stdout if line.startswith("{")))
            reader.start()
            peaks = self.watch(launcher, lines, kill)
            reader.join()
        print(f"  {nodes} nodes, up to epoch {epochs}: exit code {launcher.returncode} after "
              f"{time.monotonic() - start:.0f} s")
        ends = {line["node"]: line for line in lines if "peak" in line}
        for node, peak in sorted(peaks.items()):
            end = ends.get(node)
            print(f"    node {node}: peak {peak / 1e6:.0f} MB" + (
                f" ({end['peak_in_training']} MB before saving), longest pause "
                f"{end['longest_pause']:.2f} s" if end else ""))
        if max(peaks.values(), default=0) > self.limit:
            sys.exit("a node has exceeded its memory")
        codes = {json.loads(line).get("code") for line in events.read_text().splitlines()}
        if (launcher.returncode == 0) != (error is None) or (error and error not in codes):
            sys.exit("the job has not ended as expected")
        if kill and len(ends) != nodes - 1:
            sys.exit("the job has not lost exactly one node")

    def watch(self, launcher, lines, kill):
        """Returns each node's peak memory when the job has ended."""
        peaks, kill_at = {}, None
        while launcher.poll() is None:
            pids = {line["node"]: line["pid"] for line in lines if "pid" in line}
            for node, pid in pids.items():
                peak = peak_bytes(pid)
                peaks[node] = max(peaks.get(node, 0), peak)
                if peak > self.limit and not self.args.cgroup:
                    os.kill(pid, signal.SIGKILL)
            starts = [line["time"] for line in lines if "pid" in line and line["node"] == 2]
            if kill and len(starts) > 1:
                kill_at = kill_at or time.monotonic() + (starts[1] - starts[0]) / 5
                if time.monotonic() >= kill_at:
                    os.kill(pids[2], signal.SIGKILL)
                    kill = False
            time.sleep(0.05)
        return peaks

    def check(self, epochs):
        found = json.loads(subprocess.check_output(
            [self.program, "check", str(self.rows), str(epochs), self.folder / "run"]))
        print(f"  of {self.rows * epochs} updates, {found['lost']} are lost and "
              f"{found['repeated']} repeated; reading the model took {found['peak']} MB")
        if found["lost"] > 0:
            sys.exit("updates were lost")


def large(args, folder):
    job = Job(args, folder, share=2, copies=1)
    job.train(nodes=4, epochs=2)
    job.check(epochs=2)


def failure(args, folder):
    job = Job(args, folder, share=0.75, copies=2)
    job.train(nodes=4, epochs=3, kill=True)
    job.check(epochs=3)
    job.train(nodes=5, epochs=4, resume=True)
    job.check(epochs=4)


def outgrown(args, folder):
    job = Job(args, folder, share=2, copies=1)
    job.train(nodes=2, epochs=1, error="out_of_memory")
    job.train(nodes=4, epochs=1, resume=True)
    job.check(epochs=1)


def main():
    scenarios = {scenario.__name__: scenario for scenario in (large, failure, outgrown)}
    parser = argparse.ArgumentParser(description=__doc__, usage=argparse.SUPPRESS,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenarios", nargs="*", metavar="SCENARIO", help="the default is all")
    parser.add_argument("--memory-mb", type=float, default=2000,
                        help="the memory limit of each node")
    parser.add_argument("--cgroup", default="", metavar="FOLDER")
    parser.add_argument("--build", type=lambda path: Path(path).resolve(), default=ROOT / "build")
    args = parser.parse_args()
    if unknown := set(args.scenarios) - set(scenarios):
        parser.error(f"there is no scenario {unknown.pop()}; choose from {', '.join(scenarios)}")
    sys.stdout.reconfigure(line_buffering=True)
    for name in args.scenarios or scenarios:
        print(f"{name}: nodes with {args.memory_mb:.0f} MB each")
        with tempfile.TemporaryDirectory(prefix="large_table-") as folder:
            scenarios[name](args, Path(folder))


if __name__ == "__main__":
    main()
