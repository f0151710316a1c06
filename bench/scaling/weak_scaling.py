#!/usr/bin/env python3
"""Weak scaling in the simulator: every node gets the same work, from 4 to 256 nodes.

usage: bench/scaling/weak_scaling.py [--build DIR] [--nodes N ...] [--jobs JOB ...] [--no-picture]

The efficiency is the throughput per node, relative to that of the smallest job. The script also
draws it in docs/img/weak_scaling.svg. weak_scaling_job.cc describes all jobs except those of `mf`.
"""

import argparse
import json
import math
import os
import random
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "bench"))
from support.svg import COLOURS, FAINT, GRID, INK, line, text  # noqa: E402

PICTURE = ROOT / "docs/img/weak_scaling.svg"
JOBS = {"diloco": "dense model, diloco", "gossip": "dense model, gossip",
        "clicks": "click model, ssp(3)", "exact": "dense model, exact steps",
        "micro_batches": "tiny model, short micro-batches",
        "mf_uniform": "mf, uniform", "mf_users": "mf, skewed users",
        "mf": "mf, skewed users and items"}
# The exponent of the power law by which the generator draws items; 0.9 is its default. It always
# draws users with the exponent 0.6, so the uniform ratings come from write_uniform_ratings().
MF_SKEW = {"mf": 0.9, "mf_users": 0, "mf_uniform": None}
CURVE_COLOURS = [*COLOURS, INK, "#e08a00", "#00a0b0"]

# Each node of `mf` has 10 M ratings of its own users, which take 20 ns each. One simulated rating
# stands for 500, so the simulation needs little memory, and its messages have the real sizes.
# Already four nodes have more users than there are items, so the items rotate at every size.
MF_JOB = """
[model]
kind = "mf"
dim = 32

[train]
epochs = 1
learning_rate = 0.005  # below the default, because the skewed job is unstable on 256 nodes
evaluate_every = 0
save = false

[sync]
scheme = "rotate"
"""
MF_RATINGS_PER_NODE, MF_USERS_PER_NODE, MF_ITEMS, MF_COST = 20_000, 6_000, 20_000, "10us"


class Measured(NamedTuple):
    output: str
    cpu_seconds: float
    peak_bytes: float


def run(command: list[str], folder: str) -> Measured:
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        output = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode != 0:
        sys.exit(f"{' '.join(command)} has failed")
    return Measured(output, usage.ru_utime + usage.ru_stime, 1024 * usage.ru_maxrss)


def write_uniform_ratings(path: Path, ratings: int, users: int) -> None:
    draw = random.Random(1).randrange
    pairs = ((draw(users), draw(MF_ITEMS)) for _ in range(ratings))
    with path.open("w", encoding="utf-8") as file:
        file.writelines(f"{user} {item} {1 + user % 3 + item % 3}\n" for user, item in pairs)


def mf_data(job: str, nodes: int, folder: str) -> list[str]:
    """Returns the settings of the job's data."""
    ratings, users = MF_RATINGS_PER_NODE * nodes, MF_USERS_PER_NODE * nodes
    if MF_SKEW[job] is None:
        write_uniform_ratings(Path(folder, "uniform.txt"), ratings, users)
        return ["data.kind=ratings", "data.train=uniform.txt"]
    return ["data.kind=synthetic", "data.generator=ratings", f"data.examples={ratings}",
            f"data.users={users}", f"data.items={MF_ITEMS}", f"data.skew={MF_SKEW[job]}"]


def throughput(build: Path, job: str, nodes: int, folder: str) -> tuple[float, Measured]:
    if job not in MF_SKEW:
        measured = run([str(build / "bench/weak_scaling_job"), job, str(nodes)], folder)
        return float(measured.output), measured
    Path(folder, "mf.toml").write_text(MF_JOB, encoding="utf-8")
    measured = run([str(build / "hemiola"), "sim", "mf.toml", "--json", "--quiet",
                    f"--nodes={nodes}", f"--cost-per-example={MF_COST}",
                    *mf_data(job, nodes, folder)], folder)
    first_epoch = json.loads(measured.output)["epochs"][0]
    return first_epoch["samples"] / first_epoch["seconds"], measured


def draw(efficiencies: dict[str, list[float]], counts: list[int]) -> str:
    left, top, width, height = 60, 20, 400, 260

    def x_of(nodes: int) -> float:
        return left + width * math.log(nodes / counts[0]) / math.log(counts[-1] / counts[0])

    def y_of(share: float) -> float:
        return top + height * (1 - share)

    parts = ['<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 740 330" width="740" '
             'height="330" font-family="Helvetica, Arial, sans-serif">',
             '<rect width="740" height="330" fill="#ffffff"/>',
             text(left + width / 2, top + height + 40, "simulated nodes", colour=FAINT),
             text(14, y_of(0.5), "weak-scaling efficiency", colour=FAINT,
                  more=f' transform="rotate(-90 14 {y_of(0.5):.0f})"')]
    for percent in range(0, 101, 20):
        parts += [line(left, y_of(percent / 100), left + width, y_of(percent / 100), GRID),
                  text(left - 8, y_of(percent / 100) + 4, f"{percent} %", "end")]
    parts += [text(x_of(nodes), top + height + 20, str(nodes)) for nodes in counts]
    for row, ((job, shares), colour) in enumerate(zip(efficiencies.items(), CURVE_COLOURS)):
        points = [(x_of(nodes), y_of(share)) for nodes, share in zip(counts, shares)]
        path = " ".join(f"{x:.1f},{y:.1f}" for x, y in points)
        parts.append(f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="2"/>')
        parts += [f'<circle cx="{x:.1f}" cy="{y:.1f}" r="3.5" fill="{colour}"/>' for x, y in points]
        y = top + 10 + 22 * row
        parts += [line(left + width + 24, y, left + width + 46, y, colour, ' stroke-width="3"'),
                  text(left + width + 52, y + 4, JOBS[job], "start")]
    return "\n".join([*parts, "</svg>", ""])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", type=Path, default=ROOT / "build")
    parser.add_argument("--nodes", type=int, nargs="+", default=[4, 16, 64, 256])
    parser.add_argument("--jobs", nargs="+", choices=JOBS, default=list(JOBS))
    parser.add_argument("--no-picture", action="store_true")
    options = parser.parse_args()
    build, counts = options.build.resolve(), sorted(options.nodes)
    efficiencies, costs = {}, []
    with tempfile.TemporaryDirectory() as folder:
        for job in options.jobs:
            points = [throughput(build, job, nodes, folder) for nodes in counts]
            per_node = [rate / nodes for (rate, _), nodes in zip(points, counts)]
            shares = efficiencies[job] = [rate / per_node[0] for rate in per_node]
            costs.append(points[-1][1])
            print(f"{JOBS[job]}: {', '.join(f'{share:.0%}' for share in shares)}")
            print(f"RESULT {job}_efficiency {100 * shares[-1]:.1f} %")
            if job not in MF_SKEW:
                program = str(build / "bench/weak_scaling_job")
                pause = float(run([program, job, str(counts[-1]), "kill"], folder).output)
                print(f"RESULT {job}_pause_after_kill {pause:.3f} s")
    print(f"RESULT longest_simulation {max(cost.cpu_seconds for cost in costs):.0f} s")
    print(f"RESULT largest_simulation {max(cost.peak_bytes for cost in costs) / 1e9:.2f} GB")
    if not options.no_picture and len(counts) > 1:
        PICTURE.write_text(draw(efficiencies, counts), encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
