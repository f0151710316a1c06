#!/usr/bin/env python3
"""For which share of the time does a GPU compute? It needs no GPU, but PyTorch's CUDA build.

    python bench/pytorch/busy_gpu.py [MODEL ...] [ROW ...] [KEY=VALUE ...] [--steps N]
    python bench/pytorch/busy_gpu.py gpt2 two_nodes compress='quantise(8)'

The jobs run on the fake CUDA runtime (python/tests/device/fake_cuda.py). A model is a list of
tensors and two assumed times for a micro-batch: the GPU's, and the host's for launching it. A step
has eight micro-batches for each node. Hemiola's host code is real and its copies take the time of
the bus, but its kernels take none, so a real GPU will differ. real_gpu.py measures one.
The figure is that of the median step. Under an averaging scheme only some steps may exchange
parameters, so it is that of the mean, which under diloco covers three rounds.

A KEY with a dot is a setting, and any other is an option of join().
"""

import argparse
import itertools
import json
import os
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from jobs import ROOT, TIMEOUT_S
from report import Report

sys.path.append(str(ROOT / "python/tests/device"))
import fake_cuda

BUS_GBPS = 25
MICRO_BATCHES = 8
WARM_UP_STEPS = 4
COUNTERS = ("launches", "waits_of_program", "drains")  # of fake_cuda.Counters


class Assumptions(NamedTuple):
    device_ms: int
    host_ms: int
    shapes: Sequence[tuple[int, ...]]  # of the trained parameters, apart from BatchNorm's
    norms: Sequence[int] = ()  # the channels of each BatchNorm


def _gpt2_shapes(width: int = 768) -> list[tuple[int, ...]]:
    def linear(inputs: int, outputs: int) -> list[tuple[int, ...]]:
        return [(inputs, outputs), (outputs,)]

    norm = [(width,), (width,)]
    block = [*norm, *linear(width, 3 * width), *linear(width, width),
             *norm, *linear(width, 4 * width), *linear(4 * width, width)]
    return [(50257, width), (1024, width), *norm, *block * 12]


def _resnet50_norms() -> list[int]:
    channels = [64]
    for width, blocks in (64, 3), (128, 4), (256, 6), (512, 3):
        channels += [width, width, 4 * width] * blocks + [4 * width]
    return channels


def _lora_shapes(rank: int = 16) -> list[tuple[int, ...]]:
    """The adapters of all linear layers of a Llama with 7 billion parameters."""
    return [shape for outputs in ([4096] * 4 + [11008] * 3) * 32
            for shape in ((rank, 4096), (outputs, rank))]


MODELS = {"gpt2": Assumptions(40, 12, _gpt2_shapes()),
          "resnet50": Assumptions(40, 15, [(480_000,)] * 53, _resnet50_norms()),
          "lora": Assumptions(150, 80, _lora_shapes())}


class Row(NamedTuple):
    loop: str  # a key of busy_gpu_node.LOOPS
    nodes: int
    options: dict[str, str]
    steps_in_round: int = 1


ROWS = {
    "plain": Row("plain", 1, {}),
    "alone": Row("hemiola", 1, {}),
    "quantised": Row("hemiola", 1, {"compress": "quantise(8)"}),
    "two_nodes": Row("hemiola", 2, {}),
    "diloco": Row("hemiola", 2, {"scheme": "diloco(30)", "sync.warm_start": "0"},
                  steps_in_round=30),
    "gossip": Row("hemiola", 2, {"scheme": "gossip"}),
    "backup_workers": Row("hemiola", 2, {"scheme": "backup_workers"}),
    "stock_trainer": Row("stock_trainer", 1, {}),
    "trainer": Row("trainer", 1, {})}


def run_job(model: str, row: Row, warm_up: int, steps: int,
            options: dict[str, str]) -> list[dict[str, float]]:
    """Returns what each step after the warm-up has cost each node."""
    job = {"model": model, "loop": row.loop, "nodes": row.nodes, "steps": warm_up + steps,
           "options": row.options | options}
    launcher = [sys.executable, "-m", "hemiola", "run", "-n", "gpu", "cluster.admit=all"]
    command = [*(launcher if row.nodes > 1 else []), sys.executable,
               Path(__file__).with_name("busy_gpu_node.py"), json.dumps(job)]
    environment = fake_cuda.environment(devices=row.nodes, values=0, bus_gbps=BUS_GBPS)
    with tempfile.TemporaryDirectory() as folder:
        done = subprocess.run(command, cwd=folder, env=environment, timeout=TIMEOUT_S, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        nodes = [json.loads(path.read_text()) for path in Path(folder).glob("steps.*")]
    if done.returncode or len(nodes) != row.nodes:
        raise RuntimeError(f"the job has failed:\n{done.stdout[-3000:]}")
    for line in done.stdout.splitlines():
        if "warning" in line.lower():
            print(line, file=sys.stderr)
    return [{name: after[name] - before[name] for name in after}
            for ends in nodes for before, after in itertools.pairwise(ends[warm_up - 1:])]


def measure(report: Report, model: str, row: str, steps: int, options: dict[str, str]) -> None:
    warm_up = WARM_UP_STEPS
    if ROWS[row].steps_in_round > 1:  # whole rounds are measured, from the middle of an interval on
        warm_up, steps = ROWS[row].steps_in_round // 2, 3 * ROWS[row].steps_in_round
    costs = run_job(model, ROWS[row], warm_up, steps, options)
    ms = [cost["ms"] for cost in costs]
    means = {name: statistics.mean(cost[name] for cost in costs)
             for name in ("micro_batches", *COUNTERS)}
    print(f"{model}, {row}: a step takes {statistics.median(ms):.0f} ms (mean "
          f"{statistics.mean(ms):.0f}, {min(ms):.0f} to {max(ms):.0f}); for each node, "
          + ", ".join(f"{name} {mean:.4g}" for name, mean in means.items()))
    step_ms = statistics.mean(ms) if "scheme" in ROWS[row].options else statistics.median(ms)
    share = 100 * MICRO_BATCHES * MODELS[model].device_ms / step_ms
    report.result(f"busy_{model}_{row}", share, "%")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*", help=f"models ({', '.join(MODELS)}), rows "
                        f"({', '.join(ROWS)}), and KEY=VALUE")
    parser.add_argument("--steps", type=int, default=12, help="how many are measured")
    arguments = parser.parse_intermixed_args()
    options = dict(word.split("=", 1) for word in arguments.words if "=" in word)
    names = [word for word in arguments.words if "=" not in word]
    if unknown := [name for name in names if name not in MODELS | ROWS]:
        parser.error(f"'{unknown[0]}' is neither a model nor a row")
    if reason := fake_cuda.why_unavailable():
        sys.exit(reason)
    os.environ.pop("CUDA_VISIBLE_DEVICES", None)

    report = Report()
    for model in [name for name in names if name in MODELS] or MODELS:
        for row in [name for name in names if name in ROWS] or ROWS:
            try:
                measure(report, model, row, arguments.steps, options)
            except (RuntimeError, subprocess.TimeoutExpired) as error:
                report.fail(f"{model}, {row}: {error}")
    return 0 if report.is_success else 1


if __name__ == "__main__":
    sys.exit(main())
