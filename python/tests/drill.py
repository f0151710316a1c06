"""Gives one node at a time a random fault, in short jobs of real processes. Each job must get its
nodes back, and finish with the model of an undisturbed run.

It mounts small disks, so run it as `unshare -rm python python/tests/drill.py`.
"""

import argparse
import contextlib
import functools
import json
import os
import random
import resource
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import drill_program
from drill_program import EPOCHS, FAULTS, MODES
from jobs import Job


def draw_plan(mode, seed):
    draw = random.Random(seed)
    nodes = 2 + seed % (2 if mode == "pytorch" else 3)
    # Four consecutive seeds have every kind of fault.
    kinds = [list(FAULTS)[(2 * seed + i) % len(FAULTS)] for i in (0, 1)]
    kinds.append(draw.choice(list(FAULTS)))
    return {"mode": mode, "nodes": nodes, "faults": [
        {"kind": kind, "epoch": epoch, "node": draw.randrange(nodes), "points": draw.randint(1, 16),
         "seconds": draw.uniform(1, 9)}
        for kind, epoch in zip(kinds, draw.sample(range(EPOCHS), 3))]}


def repair(fault):
    """Ends a fault when it has lasted for its time."""
    marker = Path(f"struck-{fault['epoch']}")
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        if time.time() < marker.lstat().st_mtime + fault["seconds"]:
            return
        if fault["kind"] == "freeze":
            os.kill(int(os.readlink(marker)), signal.SIGCONT)
        if fault["kind"] == "full_disk":
            Path("disk/filler").unlink()


@contextlib.contextmanager
def folder_with_small_disk():
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        subprocess.run("mkdir disk && mount -t tmpfs -o size=8m none disk", shell=True, check=True)
        try:
            yield
        finally:
            subprocess.run(["umount", "--lazy", "disk"], check=True)


def train(plan):
    def has_ended():
        for fault in plan["faults"]:
            repair(fault)
        return job.process.poll() is not None

    with folder_with_small_disk():
        Path("plan.json").write_text(json.dumps(plan))
        job = Job(drill_program.__file__, nodes=plan["nodes"],
                  options=["--out=disk/run", "cluster.hang_limit_s=5"])
        job.wait_until(has_ended)
        assert job.process.returncode == 0, job.output
        assert len(list(Path().glob("struck-*"))) == len(plan["faults"]), job.output
        assert len(job.events("run_started")) == 1, job.output
        assert list(Path().glob("disk/run/**/manifest.json")), job.output  # a model or checkpoint
        return Path("result.json").read_text()


@functools.cache
def undisturbed(mode):
    return train({"mode": mode, "nodes": 1, "faults": []})


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mode", choices=MODES)
    parser.add_argument("--jobs", type=int, default=4)
    parser.add_argument("--first", type=int, default=os.environ.get("HEMIOLA_FIRST_SEED", "1"))
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    failed = 0
    for seed in range(options.first, options.first + options.jobs):
        plan = draw_plan(options.mode, seed)
        try:
            assert train(plan) == undisturbed(options.mode), "the model differs"
            print(f"seed {seed} passed:", *(fault["kind"] for fault in plan["faults"]))
        except AssertionError as error:
            failed += 1
            print(f"seed {seed} FAILED: {plan}\n{error}")
    print(f"{options.jobs - failed} passed, {failed} failed")
    return failed > 0


if __name__ == "__main__":
    sys.exit(main())
