#!/usr/bin/env python3
"""How much faster do two processes train the click model than one, with a fixed batch per process?

usage: bench/embeddings/throughput.py    on an idle machine with two free cores

It trains the model of examples/pytorch/clicks.py, as it is and with the dense layers of MLPerf's
DLRM, with one thread per process and data that are in memory. The first epoch creates the rows, and
the others are timed. It also prints the speed-up that the CPU times would allow if nobody waited.
"""

import argparse
import itertools
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import hemiola.torch
import torch

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "examples/pytorch"))
from clicks import ClickModel, GeneratedClicks, log_loss  # noqa: E402

BATCH_SIZE, DIM, DENSE_RATE, TIMED_EPOCHS = 1024, 16, 0.003, 2
EXAMPLES = {"small": 400 * BATCH_SIZE, "dlrm": 64 * BATCH_SIZE}


def clicks(examples: int) -> tuple[torch.Tensor, ...]:
    return GeneratedClicks(examples).__getitems__(list(range(examples)))


def layers(*sizes: int) -> torch.nn.Module:
    return torch.nn.Sequential(*[module for shape in itertools.pairwise(sizes)
                                 for module in (torch.nn.Linear(*shape), torch.nn.ReLU())][:-1])


def dlrm() -> ClickModel:
    model = ClickModel(128)
    model.bottom, model.top = layers(13, 512, 256, 128), layers(479, 1024, 1024, 512, 256, 1)
    return model


def train(model: ClickModel, rate: float, examples: int) -> None:
    dataset = torch.utils.data.TensorDataset(*clicks(examples))
    optimizer = torch.optim.Adam(model.parameters(), lr=rate)
    with hemiola.torch.join(model, optimizer, scheme="ssp(3)", quiet=True,
                            settings={"checkpoint.every": "none"}) as run:
        loader = run.loader(dataset, BATCH_SIZE * run.workers)
        for epoch in run.epochs(1 + TIMED_EPOCHS):
            if epoch <= 1:
                began, cpu_before = time.perf_counter(), time.process_time()
            for step in loader:
                for counts, ids, labels in step:
                    log_loss(model(counts, ids), labels).backward()
                optimizer.step()
            wall, cpu = time.perf_counter() - began, time.process_time() - cpu_before
        seconds = {"wall": wall, "cpu": float(run.sum(cpu))}
        run.once(lambda: Path("seconds").write_text(json.dumps(seconds)))


def seconds_per_example(nodes: int, job: str) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([sys.executable, "-m", "hemiola", "run", "-n", str(nodes), sys.executable,
                        Path(__file__).resolve(), "--job", job],
                       cwd=folder, check=True, env=os.environ | {"OMP_NUM_THREADS": "1"})
        return {clock: seconds / (TIMED_EPOCHS * EXAMPLES[job])
                for clock, seconds in json.loads(Path(folder, "seconds").read_text()).items()}


def main() -> int:
    jobs = {"small": lambda examples: train(ClickModel(DIM), DENSE_RATE, examples),
            "dlrm": lambda examples: train(dlrm(), DENSE_RATE / 10, examples)}
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--job", choices=jobs, help="run as one process of this job")
    arguments = parser.parse_args()
    if arguments.job:
        torch.manual_seed(0)
        jobs[arguments.job](EXAMPLES[arguments.job])
        return 0
    for job in jobs:
        one, two = (seconds_per_example(nodes, job) for nodes in (1, 2))
        print(f"{job}: {1 / one['wall']:.0f} examples per second on one process, and "
              f"{1 / two['wall']:.0f} on two")
        print(f"RESULT click_{job}_speedup {one['wall'] / two['wall']:.3f} x")
        print(f"RESULT click_{job}_speedup_by_cpu_time {2 * one['cpu'] / two['cpu']:.3f} x")
    return 0


if __name__ == "__main__":
    sys.exit(main())
