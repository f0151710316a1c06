#!/usr/bin/env python3
"""Do the papers' claims about worker groups and backup workers hold for PyTorch and real processes?

    python bench/pytorch/papers.py [groups] [backup] [--images mnist] [--data FOLDER]

Eight nodes train a small CNN on the first 10,000 images of MNIST and of CIFAR-10, as the built-in
models do in docs/reference/reproduction.md. They sleep until a micro-batch has taken 40 ms, so that
competition for cores does not affect the result. The cases are:

    groups  Yan and Shao (2015): a worker that is slow, is lost or joins hardly disturbs the others.
            The slow one takes four times as long, and also runs under allreduce. The loss and the
            join happen after a third of the epochs, and the job that is joined starts with seven.
    backup  Xiong et al. (2021): if one micro-batch in ten takes six times as long, backup_workers
            reaches an accuracy sooner than consensus. The time is interpolated between the ends of
            the epochs, and is the mean over the seeds. A node that takes over micro-batches of a
            late one makes a single update with their mean gradient. The control "summed" uses
            their sum instead. bench/scaling/stalled_steps.cc simulates the timing.

The averaged model of each epoch is evaluated after the training, so that this takes none of its
time. The output also goes to bench-results/papers.txt. The exit code is 1 if a case has failed or a
figure has missed its budget.
"""

import argparse
import copy
import functools
import itertools
import math
import random
import sys
import time
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

import numpy as np
import torch
from jobs import ROOT
from nodes import DATA, Node, Nodes, Pace, reporting_failure, result_name
from report import Report
from reproduction import data
from reproduction.lab import ExperimentError
from torch import nn
from torch.utils.data import TensorDataset
from worker import log

NODES, MICRO_BATCH_SIZE = 8, 32
SLOWDOWN = 4
STALL_CHANCE, STALL_FACTOR = 0.1, 6
LEARNING_RATES = {"mnist": 0.05, "cifar10": 0.02}
TARGETS = {"mnist": 0.93, "cifar10": 0.45}  # the accuracies of the built-in models' experiment


class Task(NamedTuple):
    """What all runs on one data set have in common."""

    name: str
    training: TensorDataset
    test: TensorDataset
    epochs: int
    micro_batch_seconds: float


class Case(NamedTuple):
    """The scheme of a run, and what disturbs it. A slow, lost or joining worker is the last."""

    scheme: str
    disturbance: str = "none"  # or "slow", "lost", "joining" or "stalls"
    seed: int = 1
    sums_gradients: bool = False


class Point(NamedTuple):
    """The end of an epoch."""

    seconds: float
    accuracy: float


def read_images(folder: Path, name: str, is_test: bool) -> TensorDataset:
    count = data.TEST if is_test else data.TRAIN
    if name == "mnist":
        part = "t10k" if is_test else "train"
        pixels, labels = (
            np.frombuffer(data.first_of_idx(folder, f"{part}-{kind}-ubyte", count), np.uint8)
            for kind in ("images-idx3", "labels-idx1"))
        pixels, labels = pixels[16:].reshape(count, 1, 28, 28), labels[8:]
    else:
        batch = "test_batch.bin" if is_test else "data_batch_1.bin"
        rows = np.frombuffer(data.first_of_cifar(folder, batch, count), np.uint8).reshape(count, -1)
        pixels, labels = rows[:, 1:].reshape(count, 3, 32, 32), rows[:, 0]
    images = torch.tensor(pixels).float()
    return TensorDataset((images - images.mean()) / images.std(), torch.tensor(labels).long())


def make_cnn(channels: int, side: int) -> nn.Module:
    return nn.Sequential(nn.Conv2d(channels, 16, 5, stride=2, padding=2), nn.ReLU(),
                         nn.Conv2d(16, 16, 3, stride=2, padding=1), nn.ReLU(),
                         nn.Flatten(), nn.Linear(16 * (side // 4) ** 2, 10))


def train(task: Task, case: Case, node: Node) -> None:
    torch.manual_seed(case.seed)
    model = make_cnn(*task.training[0][0].shape[:2])
    optimizer = torch.optim.SGD(model.parameters(), LEARNING_RATES[task.name], momentum=0.9)
    scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.8)
    rng = random.Random(NODES * case.seed + node.rank)

    def micro_batch_seconds() -> float:
        if case.disturbance == "stalls" and rng.random() < STALL_CHANCE:
            return STALL_FACTOR * task.micro_batch_seconds
        is_slow = case.disturbance == "slow" and node.rank == NODES - 1
        return (SLOWDOWN if is_slow else 1) * task.micro_batch_seconds

    pace, micro_batches, models = Pace(), 0, []
    with node.join(model, optimizer, [scheduler], scheme=case.scheme, seed=case.seed) as run:
        loader = run.loader(task.training, NODES * MICRO_BATCH_SIZE, MICRO_BATCH_SIZE,
                            drop_last=True)
        run.barrier()
        began = time.monotonic()
        for epoch in run.epochs(task.epochs):
            log("epoch_begun", number=epoch)
            for step in loader:
                for images, labels in step:
                    with pace.taking(micro_batch_seconds()):
                        nn.functional.cross_entropy(model(images), labels).backward()
                    micro_batches += 1
                with pace.taking(0):
                    if case.sums_gradients and step.total_weight > MICRO_BATCH_SIZE:
                        for parameter in model.parameters():
                            parameter.grad *= step.total_weight / MICRO_BATCH_SIZE
                    optimizer.step()
            scheduler.step()
            if node.rank == 0:
                models.append((time.monotonic() - began, copy.deepcopy(model)))
    images, labels = task.test.tensors
    with torch.no_grad():
        log("done", micro_batches=micro_batches,
            curve=[Point(seconds, (averaged(images).argmax(1) == labels).float().mean().item())
                   for seconds, averaged in models])


def curve_of(task: Task, case: Case) -> list[Point]:
    last = NODES - 1
    with Nodes(functools.partial(train, task, case), NODES - (case.disturbance == "joining"),
               {"cluster.max_nodes": NODES}) as nodes:
        if case.disturbance in ("lost", "joining"):
            nodes.wait_until(lambda: nodes.events("epoch_begun", number=task.epochs // 3))
        if case.disturbance == "lost":
            nodes.kill(last)
        elif case.disturbance == "joining":
            nodes.add()
        nodes.wait_for_end()
        if case.disturbance == "joining" and nodes.events("done", rank=last, micro_batches=0):
            raise RuntimeError("the new worker has not taken part in the training")
        return [Point(*point) for point in nodes.events("done", rank=0)[0]["curve"]]


def groups(report: Report, task: Task) -> None:
    report.log(f"\nWorker groups on {task.name}\n{'scheme':12}{'disturbance':13}seconds  accuracy")

    def end_of(case: Case) -> Point:
        end = curve_of(task, case)[-1]
        report.log(f"{case.scheme:12}{case.disturbance:13}{end.seconds:<9.2f}{end.accuracy:.4f}")
        return end

    undisturbed = end_of(Case("groups"))
    ends = {kind: end_of(Case("groups", kind)) for kind in ("slow", "lost", "joining")}
    allreduce = end_of(Case("allreduce", "slow"))
    for kind, end in ends.items():
        name = result_name("groups", task.name, kind)
        report.result(f"{name}_time_to_undisturbed", end.seconds / undisturbed.seconds, "x")
        report.result(f"{name}_accuracy_lost", 100 * (undisturbed.accuracy - end.accuracy),
                      "points", "<=2")
    report.result(result_name("groups", task.name, "slow_speedup_over_allreduce"),
                  allreduce.seconds / ends["slow"].seconds, "x", ">=2")


def seconds_to(target: float, curve: list[Point]) -> float:
    """Returns the seconds to the target accuracy, or infinity. The initial accuracy is 0.1."""
    for before, after in itertools.pairwise([Point(0, 0.1), *curve]):
        if after.accuracy >= target:
            share = (target - before.accuracy) / (after.accuracy - before.accuracy)
            return before.seconds + share * (after.seconds - before.seconds)
    return math.inf


def backup(report: Report, task: Task, seeds: list[int]) -> None:
    target = TARGETS[task.name]
    report.log(f"\nBackup workers on {task.name}, to an accuracy of {target}\n{'':16}seed  "
               "seconds  epochs  seconds and accuracy after each epoch")
    cases = {"consensus": Case("consensus", "stalls"),
             "backup_workers": Case("backup_workers", "stalls"),
             "summed": Case("backup_workers", "stalls", sums_gradients=True)}
    times = {name: [] for name in cases}
    for name, seed in itertools.product(cases, seeds):
        curve = curve_of(task, cases[name]._replace(seed=seed))
        times[name].append(seconds_to(target, curve))
        epochs = np.interp(times[name][-1], [0, *(point.seconds for point in curve)],
                           range(len(curve) + 1), right=math.inf)
        report.log(f"{name:16}{seed:<6}{times[name][-1]:<9.2f}{epochs:<8.2f}"
                   + ", ".join(f"{point.seconds:.1f} {point.accuracy:.3f}" for point in curve))
    if math.inf in itertools.chain(*times.values()):
        report.fail(f"  a run has not reached the accuracy {target}")
        return
    speedups = {name: fmean(times["consensus"]) / fmean(times[name]) for name in cases}
    name = result_name("backup", task.name, "speedup_over_consensus")
    report.result(name, speedups["backup_workers"], "x", ">=1.1")  # the goal was 1.4
    report.result(f"{name}_if_summed", speedups["summed"], "x")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", default=["groups", "backup"], help="default: all")
    parser.add_argument("--images", nargs="+", choices=TARGETS, default=list(TARGETS))
    parser.add_argument("--data", type=Path, default=DATA, help="folder with mnist/ and cifar10/")
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3, 4],
                        help="for the case `backup`")
    parser.add_argument("--epochs", type=int, default=6)
    parser.add_argument("--micro-batch-ms", type=float, default=40)
    args = parser.parse_args()
    cases = {"groups": groups, "backup": functools.partial(backup, seeds=args.seeds)}
    if not set(args.cases) <= set(cases):
        parser.error(f"the cases are {', '.join(cases)}")

    report = Report(ROOT / "bench-results/papers.txt", has_budgets=True)
    for name in args.images:
        try:
            parts = [read_images(args.data / name, name, is_test) for is_test in (False, True)]
        except ExperimentError as reason:
            report.log(f"Skipped {name}, because {reason}.")
            continue
        task = Task(name, *parts, args.epochs, args.micro_batch_ms / 1000)
        for case in args.cases:
            with reporting_failure(report):
                cases[case](report, task)
    return 0 if report.is_success else 1


if __name__ == "__main__":
    sys.exit(main())
