#!/usr/bin/env python3
"""Do embeddings in exact steps use unequal machines, and keep their bits when they outgrow one?

usage: bench/embeddings/exact.py [CASE ...]    as root, on an idle machine with two cores

It trains the model of examples/pytorch/clicks.py. The cases are:

  speeds  Three nodes with CPU quotas of 1 : 2 : 4 take steps of 14 micro-batches. The reference is
          the sum of their speeds, when each trains alone at the same time.
  dlrm    The same with the dense layers of MLPerf's DLRM, beside which the rows cost little.
  bag     One process trains an EmbeddingBag of a million rows on skewed ids, against PyTorch's
          sparse one with AdaGrad.
  large   A table of 2 GB trains alone, while its checkpoints are timed. It then trains on five
          machines that may use less than that, of which one is lost and replaced, and is resumed
          on three nodes. This takes 9 GB of memory and 15 GB of disk space.
"""

import argparse
import hashlib
import json
import os
import secrets
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from timeit import timeit

import hemiola.torch
import numpy as np
import torch
from throughput import dlrm  # which also adds the examples to the path

sys.path.append(str(Path(__file__).resolve().parents[1] / "pytorch"))
from clicks import ClickModel, GeneratedClicks, already_a_batch, log_loss  # noqa: E402
from quotas import Quotas  # noqa: E402

SHARES = (0.8, 0.4, 0.2)  # of a core
MEMORY_MB = 1900
# The dimension, the examples of an epoch, of a batch and of a micro-batch, and the epochs.
JOBS = {"speeds": (16, 14 * 2048 * 100, 14 * 2048, 2048, 1), "large": (512, 86_000, 512, 64, 2),
        "dlrm": (128, 14 * 512 * 100, 14 * 512, 512, 1)}
ENVIRONMENT = os.environ | {"OMP_NUM_THREADS": "1", "HEMIOLA_TOKEN": secrets.token_hex()}


def train(job: str, notes: Path) -> None:
    """The leader notes the time of each step, and how many checkpoints are begun and complete."""
    dim, examples, batch_size, micro_batch_size, epochs = JOBS[job]
    torch.manual_seed(0)
    model = dlrm() if job == "dlrm" else ClickModel(dim)
    optimizer = torch.optim.Adam(model.parameters(), lr=0.0003)
    run = hemiola.torch.join(model, optimizer, name="clicks")
    (notes / f"pid-{run.id}").write_text(str(os.getpid()))
    while job != "large" and not (notes / "may-begin").exists():
        time.sleep(0.1)
    loader = run.loader(GeneratedClicks(examples), batch_size, micro_batch_size,
                        collate_fn=already_a_batch)
    for _ in run.epochs(epochs):
        for step in loader:
            for counts, ids, labels in step:
                log_loss(model(counts, ids), labels).backward()
            optimizer.step()
            if run.is_leader:
                newest = max(notes.glob("run/checkpoints/ckpt-*"), default=notes)
                with open(notes / "steps", "a") as file:
                    print(json.dumps({"number": step.number, "time": time.monotonic(),
                                      "checkpoint": newest.name,
                                      "is_complete": (newest / "manifest.json").exists()}),
                          file=file)


def start(job: str, notes: Path, *words: object, machine: str = "") -> subprocess.Popen:
    (notes / machine).mkdir(parents=True, exist_ok=True)
    command = [sys.executable, "-m", "hemiola", *words, sys.executable, Path(__file__).resolve(),
               "--job", job, notes]
    return subprocess.Popen(list(map(str, command)), cwd=notes / machine, env=ENVIRONMENT,
                            start_new_session=True)


def steps_in(notes: Path) -> list[dict]:
    lines = (notes / "steps").read_text().split("\n")[:-1] if (notes / "steps").exists() else []
    return list(map(json.loads, lines))


def wait_until(launcher: subprocess.Popen, condition: Callable[[], object]) -> None:
    while not condition():
        if launcher.poll() is not None:
            sys.exit(f"the job has ended too early, with {launcher.returncode}")
        time.sleep(0.1)


def steps_per_second(job: str, folders: list[Path]) -> float:
    """Divides three nodes among jobs that run at the same time, and adds up their speeds."""
    nodes = len(SHARES) // len(folders)
    launchers = [start(job, notes, "run", "-n", nodes, "--out=run", "checkpoint.every=none")
                 for notes in folders]
    pids = [notes / f"pid-{node}" for notes in folders for node in range(nodes)]
    wait_until(launchers[0], lambda: all(pid.exists() and pid.read_text() for pid in pids))
    with Quotas(SHARES) as quotas:
        quotas.assign([int(pid.read_text()) for pid in pids])
        for notes in folders:
            (notes / "may-begin").touch()
        wait_until(launchers[-1], lambda: len(steps_in(folders[-1])) >= 8 * nodes)
        # The first third is left out, in which the speeds are measured.
        times = [[step["time"] for step in steps_in(notes)] for notes in folders]
        times = [of_job[len(of_job) // 3:] for of_job in times]
    for launcher in launchers:
        launcher.send_signal(signal.SIGINT)
        launcher.wait()
    return sum((len(of_job) - 1) / (of_job[-1] - of_job[0]) for of_job in times)


def compare_speeds(job: str, folder: Path) -> None:
    summed = steps_per_second(job, [folder / f"{job}-{share}" for share in SHARES])
    together = steps_per_second(job, [folder / job])
    print(f"steps per second: {summed:.3f} in three jobs, {together:.3f} in one")
    # Both copies of a row are updated, which the jobs that train alone are spared.
    print(f"RESULT {job}_share_of_sum {100 * together / summed:.1f} %")


def compare_with_pytorch(folder: Path, rows: int = 1_000_000, dim: int = 32) -> None:
    torch.set_num_threads(1)
    random = np.random.default_rng(0)
    ids = torch.from_numpy(random.permutation(rows)[random.zipf(1.1, (300, 1024, 20)) % rows])
    theirs = torch.nn.EmbeddingBag(rows, dim, mode="sum", sparse=True)
    optimizer = torch.optim.Adagrad(theirs.parameters(), 0.05)
    ours = hemiola.torch.EmbeddingBag("bag", dim, "sum", hemiola.Adagrad(0.05), rows=rows)

    def pytorch_epoch() -> None:
        for batch in ids:
            theirs(batch).square().mean().backward()
            optimizer.step()
            optimizer.zero_grad()

    def hemiola_epoch() -> None:
        for step in run.loader(range(len(ids)), 1, 1, collate_fn=lambda numbers: ids[numbers[0]]):
            for batch in step:
                ours(batch).square().mean().backward()

    with hemiola.torch.join(ours, folder=str(folder / "bag"), quiet=True,
                            settings=["checkpoint.every=none"]) as run:
        times = [[timeit(epoch, number=1) for epoch in (pytorch_epoch, hemiola_epoch)]
                 for _ in range(4)]
    pytorch, exact = np.median(times[1:], axis=0) / len(ids)
    print(f"a step takes {1e3 * pytorch:.2f} ms in PyTorch, and {1e3 * exact:.2f} ms here")
    print(f"RESULT bag_speedup {pytorch / exact:.3f} x")


def hash_of_model(run: Path) -> tuple[str, float]:
    """Also returns the megabytes of the rows with AdaGrad's sums."""
    record, digest = hemiola.load(run), hashlib.sha256()
    for name in ("dense", "categories"):
        table = record.table(name)
        ids = np.sort(np.concatenate([ids for ids, _ in table.batches()]))
        for part in np.array_split(ids, 100):
            digest.update(table.pull(part))
    return digest.hexdigest()[:16], len(ids) * 2 * table.dim * 4 / 1e6


def pause_of_last_checkpoint(steps: list[dict]) -> float:
    """Returns by how much the steps were late while it was written, relative to that time."""
    name = [step["checkpoint"] for step in steps if step["is_complete"]][-1]
    first = next(i for i, step in enumerate(steps) if step["checkpoint"] == name)
    last = next(i for i in range(first, len(steps)) if steps[i]["is_complete"])
    durations = np.diff([step["time"] for step in steps])
    usual, during = statistics.median(durations[first - 21:first - 1]), durations[first - 1:last]
    print(f"the checkpoint took {during.sum():.2f} s; a step took {usual:.3f} s before it, "
          f"{during.mean():.3f} s during it, and {during.max():.3f} s at most")
    return (during.max() - usual) / during.sum()


def outgrow_a_machine(folder: Path) -> None:
    alone, fleet = folder / "alone", folder / "fleet"
    start("large", alone, "run", "-n", 1, "--out=run", "checkpoint.every=20s").wait()
    expected, megabytes = hash_of_model(alone / "run")
    print(f"RESULT pause_over_write {pause_of_last_checkpoint(steps_in(alone)):.4f} x")

    with socket.create_server(("127.0.0.1", 0)) as probe:
        address = f"127.0.0.1:{probe.getsockname()[1]}"
    common = ("--out=run", "--verbose", f"cluster.memory_mb={MEMORY_MB}", "cluster.admit=all")
    launcher = start("large", fleet, "run", "-n", 0, f"--listen={address}", "--min-nodes=4",
                     "--events=events", *common)
    agents = [start("large", fleet, "join", address, machine=name) for name in "abcde"]
    steps = len(steps_in(alone))
    wait_until(launcher, lambda: len(steps_in(fleet)) > steps // 3)
    os.killpg(agents[1].pid, signal.SIGKILL)
    agents.append(start("large", fleet, "join", address, machine="f"))
    wait_until(launcher, lambda: len(steps_in(fleet)) > steps * 5 // 6)
    launcher.send_signal(signal.SIGINT)
    for process in (launcher, *agents):
        process.wait()
    survived = hemiola.load(fleet / "run").summary["survived"]
    start("large", fleet, "run", "-n", 3, "--resume", *common).wait()
    found, _ = hash_of_model(fleet / "run")
    print(f"{megabytes:.0f} MB of rows: {expected} alone, {found} on nodes of {MEMORY_MB} MB, of "
          f"which {survived['nodes_lost']} was lost and {survived['nodes_joined']} joined")
    if found != expected:
        sys.exit("the bits differ from those of the lone node")
    if megabytes <= MEMORY_MB or not survived["nodes_lost"]:
        sys.exit("the run shows nothing, because the table fits on a node or no node was lost")


def main() -> int:
    cases = {job: partial(compare_speeds, job) for job in JOBS}
    cases |= {"bag": compare_with_pytorch, "large": outgrow_a_machine}
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("cases", nargs="*", metavar="CASE", help=" or ".join(cases))
    parser.add_argument("--job", nargs=2, help="run as one process of a job")
    arguments = parser.parse_args()
    if arguments.job:
        train(arguments.job[0], Path(arguments.job[1]))
        return 0
    if not set(arguments.cases) <= set(cases):
        parser.error(f"the cases are {', '.join(cases)}")
    with tempfile.TemporaryDirectory() as folder:
        for name in arguments.cases or cases:
            cases[name](Path(folder))
    return 0


if __name__ == "__main__":
    sys.exit(main())
