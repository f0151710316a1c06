#!/usr/bin/env python3
"""What do compressed exact steps cost in quality, and what do they save?

    python bench/pytorch/compressed_steps.py [quality] [traffic] [ddp]

All cases fine-tune every parameter of distilgpt2 (82 M) on Wikipedia text with AdamW, in steps of 8
micro-batches of 64 tokens.

    quality  the validation loss after 200 steps, uncompressed and at both widths, and uncompressed
             with another seed. Each run has one node, since more give the same bits. The four run
             at once, in 14 GB of memory and two hours of CPU time.
    traffic  the bytes that each of two nodes sends in a step.
    ddp      two nodes beside DistributedDataParallel with its hooks: the time of a step, and the
             loss after 12. The link takes as long for DDP's gradients as a step takes without it.
             The two rivals, DDP's bf16 hook and 8 bits, take three turns.

The last two need root and iproute2, and `ddp` needs two idle cores.
"""

import contextlib
import functools
import os
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from statistics import fmean, median

import torch
from fine_tuning import FineTuning, prepare_process
from link import ADDRESSES, NAMESPACES, link
from nodes import Node, Nodes, reporting_failure, result_name
from report import Report
from text_cases import parse_arguments
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks, powerSGD_hook
from worker import log

MODEL, MICRO_BATCHES = "distilbert/distilgpt2", 8
QUALITY_STEPS, DDP_STEPS, TRAFFIC_STEPS = 200, 12, 7
TURNS = 3
FIRST_TIMED_STEP = 3  # neither the grid nor PowerSGD compresses the first steps
WIDTHS = {"uncompressed": None, "8 bits": "quantise(8)", "4 bits": "quantise(4)"}


def train_hemiola(task: FineTuning, compress: str | None, seed: int, node: Node) -> None:
    with node.join(task.model, task.optimizer, [task.scheduler], compress=compress,
                   seed=seed) as run:
        for step in run.loader(task.texts, MICRO_BATCHES, 1):
            computed = 0
            for texts in step:
                task.model(texts, labels=texts).loss.backward()
                computed += 1
            task.update(step.number, computed)
    log("loss", value=task.validation_loss())


def train_ddp(task: FineTuning, hook: str, node: Node) -> None:
    os.environ["GLOO_SOCKET_IFNAME"] = f"veth{node.rank}"
    torch.distributed.init_process_group("gloo", f"tcp://{ADDRESSES[0]}:29510", rank=node.rank,
                                         world_size=2)
    torch.manual_seed(node.rank)
    # Under Gloo, PowerSGD's chained all-reduces get mixed up unless there is only one bucket.
    model = torch.nn.parallel.DistributedDataParallel(
        task.model, bucket_cap_mb=1000 if hook == "PowerSGD" else None, init_sync=False)
    if hook == "bf16":  # DDP refuses this hook by its name unless it finds NCCL
        model.register_comm_hook(
            None, lambda group, bucket: default_hooks.bf16_compress_hook(group, bucket))
    elif hook == "PowerSGD":
        state = powerSGD_hook.PowerSGDState(None, 4, start_powerSGD_iter=2)
        model.register_comm_hook(state, powerSGD_hook.powerSGD_hook)
    for number, batch in enumerate(task.texts[node.rank::2].split(MICRO_BATCHES // 2)):
        for index, texts in enumerate(batch.split(1), 1):
            with model.no_sync() if index < len(batch) else contextlib.nullcontext():
                (model(texts, labels=texts).loss / len(batch)).backward()
        task.update(number, len(batch))
    log("loss", value=task.validation_loss())


@contextlib.contextmanager
def two_nodes(train: Callable[[Node], None], rate: str) -> Iterator[Nodes]:
    with link(rate), Nodes(train, 2, {}, NAMESPACES, ADDRESSES[0]) as nodes:
        yield nodes


def per_step(nodes: Nodes, key: str, steps: int) -> float:
    """The mean growth of a field of the steps' events."""
    def total_after(count: int) -> float:
        nodes.wait_until(lambda: len(nodes.events("step", number=count - 1)) == 2)
        return fmean(event[key] for event in nodes.events("step", number=count - 1))

    return (total_after(steps) - total_after(FIRST_TIMED_STEP)) / (steps - FIRST_TIMED_STEP)


def final_loss(nodes: Nodes, steps: int) -> float:
    for number in range(steps):  # each wait has a time limit
        nodes.wait_until(functools.partial(nodes.events, "step", number=number))
    return nodes.wait_until(lambda: nodes.events("loss"))[0]["value"]


def quality(report: Report, text: Path) -> None:
    task = FineTuning(MODEL, text, QUALITY_STEPS, MICRO_BATCHES)
    print(f"before training: validation loss {task.validation_loss():.4f}")
    runs = {name: (compress, 1) for name, compress in WIDTHS.items()} | {"other seed": (None, 2)}
    with contextlib.ExitStack() as stack:
        jobs = {name: stack.enter_context(Nodes(functools.partial(train_hemiola, task, *run), 1))
                for name, run in runs.items()}
        losses = {name: final_loss(nodes, task.steps) for name, nodes in jobs.items()}
        for name, nodes in jobs.items():
            repeated = sum(step["micro_batches"] > MICRO_BATCHES for step in nodes.events("step"))
            print(f"{name}: validation loss {losses[name]:.4f}, {repeated} steps repeated")
            report.result(result_name("loss", name),
                          100 * (losses[name] / losses["uncompressed"] - 1), "%")


def traffic(report: Report, text: Path) -> None:
    task, sent = FineTuning(MODEL, text, QUALITY_STEPS, MICRO_BATCHES), {}
    for name, compress in WIDTHS.items():
        with two_nodes(functools.partial(train_hemiola, task, compress, 1), "unshaped") as nodes:
            sent[name] = per_step(nodes, "bytes_sent", TRAFFIC_STEPS)
        print(f"{name}: each node sends {sent[name] / 1e6:.1f} MB in a step")
        report.result(result_name("less traffic", name), sent["uncompressed"] / sent[name], "x")


def ddp(report: Report, text: Path) -> None:
    task, seconds = FineTuning(MODEL, text, DDP_STEPS, MICRO_BATCHES), {}
    systems = {f"DDP {hook}": functools.partial(train_ddp, task, hook)
               for hook in ("PowerSGD", "bf16", "float32")}
    systems["8 bits"] = functools.partial(train_hemiola, task, WIDTHS["8 bits"], 1)
    with two_nodes(systems["DDP float32"], "unshaped") as nodes:
        megabits = round(8e-6 * per_step(nodes, "bytes_sent", TRAFFIC_STEPS)
                         / per_step(nodes, "time", TRAFFIC_STEPS))
    rivals = ["DDP bf16", "8 bits"]
    for name in ["DDP PowerSGD", "DDP float32", *rivals * TURNS]:
        with two_nodes(systems[name], f"{megabits}mbit") as nodes:
            time, sent = (per_step(nodes, key, task.steps) for key in ("time", "bytes_sent"))
            print(f"{name}: a step takes {time:.2f} s at {megabits} Mbit/s, and sends "
                  f"{sent / 1e6:.1f} MB")
            if name not in seconds:
                print(f"  validation loss {final_loss(nodes, task.steps):.4f}")
            seconds.setdefault(name, []).append(time)
    report.result("speed_to_ddp_bf16", median(a / b for a, b in zip(*map(seconds.get, rivals))),
                  "x")


def main() -> int:
    cases = {"quality": quality, "traffic": traffic, "ddp": ddp}
    args = parse_arguments(__doc__, cases)
    prepare_process()
    report = Report()
    for name in args.cases:
        with reporting_failure(report):
            cases[name](report, args.text)
    return 0 if report.is_success else 1


if __name__ == "__main__":
    sys.exit(main())
