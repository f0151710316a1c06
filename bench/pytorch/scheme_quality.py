#!/usr/bin/env python3
"""How much worse is a model that is trained under an averaging scheme than in exact steps?

    python bench/pytorch/scheme_quality.py [SCHEME...] [--speeds 1:1:2:4] [--seeds 1]

Four real nodes train a character transformer of 104 k parameters on Wikipedia text, for 1,500 steps
of 1,024 tokens with AdamW. The measure is the validation loss relative to that of exact steps on
the same tokens, as the mean of two seeds. Exact steps give the same bits on any number of nodes, so
that baseline has only one.

The nodes sleep so that they have the given speeds although they share cores. The table shows the
speeds that they really had, the share of the micro-batches that each has trained on, and the bytes
that were sent, relative to a float32 ring all-reduce in every step.

The scheme `never` is a control, whose nodes average only after the last step.
"""

import argparse
import bz2
import contextlib
import functools
import math
import re
import sys
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

import numpy as np
import torch
from nodes import DATA, SCHEMES, Node, Nodes, Pace, reporting_failure, result_name
from report import Report
from torch import nn
from worker import log

LETTERS, CONTEXT, WIDTH, HEADS, LAYERS = 27, 32, 64, 4, 2
MICRO_BATCH_SIZE, BATCH_SIZE = 8, 32
WARM_UP = 0.05  # the fraction of the steps in which the learning rate rises
CONTROLS = {"never": "gossip(1000000)"}


class Layer(nn.Module):
    """Causal attention and a feed-forward network, without biases."""

    def __init__(self) -> None:
        super().__init__()
        self.attention_inputs = nn.Sequential(nn.LayerNorm(WIDTH, bias=False),
                                              nn.Linear(WIDTH, 3 * WIDTH, bias=False))
        self.attention_output = nn.Linear(WIDTH, WIDTH, bias=False)
        self.feed_forward = nn.Sequential(nn.LayerNorm(WIDTH, bias=False),
                                          nn.Linear(WIDTH, 4 * WIDTH, bias=False), nn.ReLU(),
                                          nn.Linear(4 * WIDTH, WIDTH, bias=False))

    def forward(self, hidden: torch.Tensor) -> torch.Tensor:
        inputs = self.attention_inputs(hidden).unflatten(2, (3, HEADS, -1)).permute(2, 0, 3, 1, 4)
        heads = nn.functional.scaled_dot_product_attention(*inputs, is_causal=True)
        hidden = hidden + self.attention_output(heads.transpose(1, 2).flatten(2))
        return hidden + self.feed_forward(hidden)


class CharacterModel(nn.Module):
    """Predicts the next letter. It returns its loss on a batch of texts."""

    def __init__(self) -> None:
        super().__init__()
        self.letters = nn.Embedding(LETTERS, WIDTH)
        self.positions = nn.Parameter(torch.empty(CONTEXT, WIDTH))
        self.layers = nn.Sequential(*(Layer() for _ in range(LAYERS)),
                                    nn.LayerNorm(WIDTH, bias=False),
                                    nn.Linear(WIDTH, LETTERS, bias=False))
        for parameter in self.parameters():
            if parameter.ndim == 2:
                nn.init.normal_(parameter, std=0.04)

    def forward(self, texts: torch.Tensor) -> torch.Tensor:
        scores = self.layers(self.letters(texts[:, :-1]) + self.positions)
        return nn.functional.cross_entropy(scores.flatten(0, 1), texts[:, 1:].flatten())


class Task(NamedTuple):
    """The data and the settings that all runs share."""

    training: torch.Tensor  # all windows of the text, which overlap
    validation: torch.Tensor
    steps: int
    step_seconds: float  # the time that a step would take if no node ever waited


def read_task(path: Path, steps: int, step_seconds: float) -> Task:
    """Takes the words of the file's first 20 MB, and holds out the last tenth of them."""
    with (bz2.open if path.suffix == ".bz2" else open)(path, "rb") as file:
        text = re.sub(rb"[^a-z]+", b"`", file.read(20_000_000).lower())  # "`" comes before "a"
    letters = torch.from_numpy(np.frombuffer(text, np.uint8) - ord("`"))
    training, held_out = (part.unfold(0, CONTEXT + 1, 1)
                          for part in letters.tensor_split([len(letters) * 9 // 10]))
    return Task(training, held_out[::max(1, len(held_out) // 2048)][:2048].long(), steps,
                step_seconds)


def rate_factor(steps: int, step: int) -> float:
    """The factor of the learning rate: a linear warm-up, and then a cosine decay to zero."""
    done = min(1.0, (step + 1) / steps)
    return min(done / WARM_UP, math.cos(math.pi / 2 * max(0, done - WARM_UP) / (1 - WARM_UP)) ** 2)


def train(task: Task, scheme: str, seed: int, micro_batch_seconds: list[float], node: Node) -> None:
    torch.set_flush_denormal(True)
    torch.manual_seed(seed)
    model = CharacterModel()
    chosen = torch.randint(len(task.training), (task.steps * BATCH_SIZE,))
    dataset = torch.utils.data.TensorDataset(task.training[chosen].long())
    optimizer = torch.optim.AdamW(model.parameters(), 0.006, betas=(0.9, 0.99), fused=True)
    scheduler = torch.optim.lr_scheduler.LambdaLR(
        optimizer, lambda step: rate_factor(task.steps, step))
    pace, micro_batches = Pace(), 0
    with node.join(model, optimizer, [scheduler], scheme=scheme, seed=seed) as run:
        for step in run.loader(dataset, BATCH_SIZE, MICRO_BATCH_SIZE):
            for texts, in step:
                with pace.taking(micro_batch_seconds[node.rank]):
                    model(texts).backward()
                micro_batches += 1
            with pace.taking(0):
                nn.utils.clip_grad_norm_(model.parameters(), 1.0)
                optimizer.step()
                scheduler.step()
        with torch.no_grad():
            loss = run.mean(model(texts) for texts in run.shard(task.validation, 64))
    log("done", loss=loss, micro_batches=micro_batches, speed=micro_batches / pace.seconds,
        parameters=sum(parameter.numel() for parameter in model.parameters()))


def exact_losses(task: Task, seeds: list[int]) -> list[float]:
    """The runs are concurrent, because their timing does not matter."""
    with contextlib.ExitStack() as stack:
        jobs = [stack.enter_context(Nodes(functools.partial(train, task, "exact", seed, [0]), 1))
                for seed in seeds]
        for job in jobs:
            job.wait_for_end()
        return [job.events("done")[0]["loss"] for job in jobs]


class Outcome(NamedTuple):
    """The result of one run under an averaging scheme. The arrays have an entry for each node."""

    loss: float
    bytes_to_allreduce: float  # the bytes sent, relative to an all-reduce in every step
    speeds: np.ndarray
    micro_batches: np.ndarray


def outcome_of(task: Task, scheme: str, speeds: list[float], seed: int) -> Outcome:
    mean_seconds = task.step_seconds * MICRO_BATCH_SIZE / BATCH_SIZE
    seconds = [mean_seconds * sum(speeds) / speed for speed in speeds]
    program = functools.partial(train, task, CONTROLS.get(scheme, scheme), seed, seconds)
    with Nodes(program, len(speeds)) as nodes:
        nodes.wait_for_end()
        done = sorted(nodes.events("done"), key=lambda event: event["rank"])
        bytes_sent = nodes.summary()["bytes_sent"]
    allreduce = task.steps * 2 * (len(speeds) - 1) * 4 * done[0]["parameters"]
    return Outcome(done[0]["loss"], bytes_sent / allreduce,
                   np.array([event["speed"] for event in done]),
                   np.array([event["micro_batches"] for event in done]))


def compare(report: Report, task: Task, scheme: str, speeds: str, seeds: list[int],
            exact: list[float]) -> None:
    planned = [float(speed) for speed in speeds.split(":")]
    outcomes = [outcome_of(task, scheme, planned, seed) for seed in seeds]
    excess = [100 * (outcome.loss / loss - 1) for outcome, loss in zip(outcomes, exact)]
    real = sum(outcome.speeds for outcome in outcomes)
    shares = sum(outcome.micro_batches for outcome in outcomes)
    traffic = fmean(outcome.bytes_to_allreduce for outcome in outcomes)
    print(f"{scheme:16}{speeds:10}{':'.join(f'{s:.1f}' for s in real / real.min()):18}"
          f"{' '.join(f'{s:2.0f}' for s in 100 * shares / shares.sum()):14}{traffic:<8.3f}"
          f"{fmean(outcome.loss for outcome in outcomes):<8.4f}{fmean(excess):+.2f} "
          f"({', '.join(f'{percent:+.2f}' for percent in excess)})")
    name = result_name("quality", scheme, speeds)
    report.result(f"{name}_excess_loss", fmean(excess), "%")
    report.result(f"{name}_bytes_to_allreduce", traffic, "x")
    errors = real / real.sum() / np.array(planned) * sum(planned) - 1
    report.result(f"{name}_error_of_speeds", 100 * abs(errors).max(), "%")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("schemes", nargs="*", default=SCHEMES, help=f"default: {' '.join(SCHEMES)}")
    parser.add_argument("--speeds", nargs="+", default=["1:1:1:1", "1:1:2:4"])
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2])
    parser.add_argument("--text", type=Path, default=DATA / "wiki100m/wiki100m.bz2")
    parser.add_argument("--steps", type=int, default=1500)
    parser.add_argument("--step-ms", type=float, default=36,
                        help="the planned time of a step of the whole job; raise it if the nodes "
                             "do not reach their speeds")
    args = parser.parse_args()
    if not args.text.exists():
        print(f"Skipped, because there is no {args.text}. Pass a file of English text with --text.")
        return 0

    report = Report()
    task = read_task(args.text, args.steps, args.step_ms / 1000)
    exact = exact_losses(task, args.seeds)
    print(f"Exact steps reach the loss {', '.join(f'{loss:.4f}' for loss in exact)}.")
    report.result("quality_exact_loss", fmean(exact), "nats")
    print(f"{'scheme':16}{'speeds':10}{'real speeds':18}{'shares, %':14}{'bytes':8}{'loss':8}"
          "above exact steps, % (by seed)")
    for scheme in args.schemes:
        for speeds in args.speeds:
            with reporting_failure(report):
                compare(report, task, scheme, speeds, args.seeds, exact)
    return 0 if report.is_success else 1


if __name__ == "__main__":
    sys.exit(main())
