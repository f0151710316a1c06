#!/usr/bin/env python3
"""Kills or freezes a node of a small run at a critical moment, and checks how the run ends.

usage: tests/faults/edges.py LOG [--trials 1000] [--first 0] [--at-once 4] [--program build/hemiola]

Each trial adds a line to LOG, so the same command resumes where it stopped. The number of a trial
determines the scheme, the victim, the fault and its moment. A run must exit with 0, leave a summary
of all its epochs, a complete model and a final checkpoint, and report what it has lost. The folders
of failed trials are kept.
"""

import argparse
import collections
import concurrent.futures
import ctypes
import errno
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time

EPOCHS = 4
HANG = 120  # seconds
SYS_PIDFD_SEND_SIGNAL = 424  # conda-forge's Python has no function for it
COUNT = ["model.kind=count", "data.generator=numbers", "data.examples=4000"]
RATINGS = ["data.examples=4000", "data.users=100", "data.items=80", "model.dim=4",
           "train.batch_size=64"]
SCHEMES = [[f"sync.scheme={scheme}", f"sync.placement={placement}", *COUNT]
           for scheme in ("bsp", "ssp(2)", "essp(2)", "async")
           for placement in ("static", "relocate", "replicate", "nups", "intent")]
SCHEMES += [[f"sync.scheme={scheme}", *RATINGS] for scheme in (
    "bsp strict", "rotate", "merge", "local(4)", "allreduce", "outer(4)", "groups(2, 2)", "gossip",
    "consensus", "backup_workers")]
AIMS = ["start", "last epoch", "checkpoint", "model", "summary", "middle"]


def children(pid):
    return pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()


def nodes_of(launcher):
    """The process ids of the launcher's nodes, in the order in which its agent has started them."""
    try:
        return [int(pid) for agent in children(launcher) for pid in children(agent)
                if b"\0node\0" in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()]
    except OSError:
        return []


def epochs_in(out):
    try:
        return (out / "metrics.jsonl").read_bytes().count(b"\n")
    except OSError:
        return 0


def send_signal(pidfd, signum):
    """Returns False if the process has already exited."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.syscall(SYS_PIDFD_SEND_SIGNAL, pidfd, signum, None, 0) == 0:
        return True
    if (error := ctypes.get_errno()) != errno.ESRCH:
        raise OSError(error, os.strerror(error))
    return False


def inject_fault(run, out, plan, rng):
    """Returns whether the fault hit a live process."""
    def wait_until(condition, seconds=HANG, pause=0.001):
        deadline = time.monotonic() + seconds
        while not condition() and run.poll() is None and time.monotonic() < deadline:
            time.sleep(pause)

    wait_until(lambda: len(nodes_of(run.pid)) == plan["nodes"])
    try:
        victim = os.open(f"/proc/{nodes_of(run.pid)[plan['victim']]}", os.O_DIRECTORY)
    except (IndexError, FileNotFoundError):
        return False
    moment, max_delay = {
        "start": (lambda: True, 0.2),
        "middle": (lambda: epochs_in(out) >= 1, 0.1),
        "checkpoint": ((out / "checkpoints/ckpt-000001").exists, 0.005),
        "last epoch": (lambda: epochs_in(out) >= EPOCHS, 0.03),
        "model": ((out / "model").exists, 0.01),
        "summary": ((out / "model/manifest.json").exists, 0.004)}[plan["aim"]]
    wait_until(moment)
    time.sleep(max_delay * rng.random() ** 2)  # varies the timing; the run must survive any
    hit = send_signal(victim, signal.SIGKILL if plan["fault"] == "kill" else signal.SIGSTOP)
    if plan["fault"] == "nap":  # about as long as the others take to declare it failed
        wait_until(lambda: False, rng.uniform(1.8, 2.6), 0.02)
    if plan["fault"] == "wakes at the end":
        wait_until((out / "summary.json").exists, pause=0.005)
    if plan["fault"] != "freeze":
        send_signal(victim, signal.SIGCONT)
    os.close(victim)
    return hit


def events_in(folder, kind):
    path = folder / "events.jsonl"
    events = map(json.loads, path.read_text().splitlines() if path.exists() else [])
    return [event for event in events if event["event"] == kind]


def find_flaw(program, out, status, results, killed):
    """Describes what is wrong with the run's outcome, or returns "" if nothing is."""
    if status != 0:
        return "it hangs" if status is None else f"exit code {status}"
    if not (out / "summary.json").exists():
        return "no summary"
    summary = json.loads((out / "summary.json").read_text())
    survived = summary.get("survived", {})
    nodes_lost = survived.get("nodes_lost", 0)
    rows_without_backup = survived.get("rows_from_checkpoint", 0) + survived.get("rows_reset", 0)
    inspected = subprocess.run([program, "inspect", out], capture_output=True, check=False)
    checkpoints = [json.loads(path.read_text())["run"]
                   for path in out.glob("checkpoints/*/manifest.json")]
    checks = {
        "epochs are missing": len(summary["epochs"]) == EPOCHS == epochs_in(out),
        "examples are missing": len({e["samples"] for e in summary["epochs"]}) == 1,
        "no result": results,
        "no whole model": inspected.returncode == 0 and (out / "model/manifest.json").exists(),
        "no last checkpoint": any(len(run["epochs"]) == EPOCHS for run in checkpoints),
        "an unreported failure": not nodes_lost or any(result["nodes_lost"] for result in results),
        "an unreported loss": not summary["final"]["metrics"].get("missing") or rows_without_backup,
        "one failure has cost rows": nodes_lost > 1 or not rows_without_backup,
        "a crash": all(node["signal"] not in (signal.SIGABRT, signal.SIGSEGV) for node in killed)}
    return next((problem for problem, holds in checks.items() if not holds), "")


def trial(program, number):
    rng = random.Random(number)
    settings = SCHEMES[number % len(SCHEMES)]
    nodes = rng.choice([2, 3, 3, 4])
    plan = {"trial": number, "aim": AIMS[number % len(AIMS)], "nodes": nodes,
            "scheme": " ".join(w for w in settings if w.startswith("sync.")),
            "victim": rng.choice([0, rng.randrange(nodes)]),
            "fault": rng.choice(["kill"] * 3 + ["freeze", "nap", "wakes at the end"])}
    folder = pathlib.Path(tempfile.mkdtemp(prefix=f"edge-{number}-"))
    (folder / "job.toml").touch()
    with open(folder / "said", "a", encoding="utf-8") as output:
        run = subprocess.Popen(
            [program, "train", "job.toml", *settings, f"train.epochs={EPOCHS}", f"--nodes={nodes}",
             f"--workers={rng.choice([1, 1, 2])}", "checkpoint.every=2 epochs", "--out=run",
             "train.evaluate_every=0", "--stall-chance=1", "--stall=1ms", "--events=events.jsonl"],
            cwd=folder, stdout=output, stderr=output, env={})
    try:
        plan["hit"] = inject_fault(run, folder / "run", plan, rng)
        status = run.wait(HANG)
    except subprocess.TimeoutExpired:
        status = None
    finally:
        run.kill()
        run.wait()
    output = (folder / "said").read_text()
    results = events_in(folder, "run_finished")
    plan["flaw"] = find_flaw(program, folder / "run", status, results,
                             events_in(folder, "node_killed"))
    plan["results"] = len(results)
    if plan["flaw"]:
        return {**plan, "folder": str(folder), "said": output}
    shutil.rmtree(folder)
    return plan


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("log", type=pathlib.Path)
    parser.add_argument("--trials", type=int, default=1000)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--at-once", type=int, default=4)
    parser.add_argument("--program", type=os.path.abspath, default="build/hemiola")
    args = parser.parse_args()
    args.log.touch()
    done = [json.loads(line) for line in args.log.read_text().splitlines()]
    remaining = set(range(args.first, args.first + args.trials)) - {t["trial"] for t in done}
    with concurrent.futures.ThreadPoolExecutor(args.at_once) as pool, args.log.open("a") as log:
        for outcome in pool.map(lambda number: trial(args.program, number), sorted(remaining)):
            print(json.dumps(outcome), file=log, flush=True)
            done.append(outcome)
    hits = [t for t in done if t["hit"]]
    flawed = [t for t in done if t["flaw"]]
    print(f"{len(done)} trials, {len(hits)} hit a process, {len(flawed)} failed, "
          f"{sum(t['results'] > 1 for t in done)} reported their result twice")
    for key in ("aim", "fault"):
        print(", ".join(f"{k}: {n}" for k, n in collections.Counter(t[key] for t in hits).items()))
    for t in flawed:
        print(f"{t['folder']}: {t['flaw']}; {t['fault']} of node {t['victim']} of {t['nodes']}, "
              f"{t['aim']}, {t['scheme']}")
    return 1 if flawed else 0


if __name__ == "__main__":
    sys.exit(main())
