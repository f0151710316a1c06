#!/usr/bin/env python3
"""Does a large model train under each averaging scheme, and how much memory does that take?

    python bench/pytorch/large_model.py [survival] [memory] [--schemes diloco] [--parameters 25]

Two nodes train a transformer with AdamW. Its batches are tiny, so that activations do not dominate
the peak memory. To keep the runs short, diloco has a warm start of 2 steps and rounds of 4. The
cases are:

    survival  124 M parameters, in the shape of GPT-2. Node 1 is killed with SIGKILL after the warm
              start and a round, and a new process replaces it. That one must take part in the
              training, both must end with the exit code 0 and equal models, and the loss must fall.
    memory    25 M parameters, in runs without faults, without and with compression.

Memory is the peak of the resident set beyond that of plain PyTorch, in units of the parameters. The
case `survival` needs about 10 GB. The output also goes to bench-results/large_model.txt. The exit
code is 1 if a case has failed or a figure has missed its budget.
"""

import argparse
import functools
import hashlib
import resource
import sys

import torch
from jobs import ROOT, Event
from language_models import SIZES, LanguageModel
from nodes import SCHEMES, Node, Nodes, Pace, reporting_failure, result_name
from report import Report
from worker import become_own_machine, log

TOKENS = 8
WARM_START, ROUND = 2, 4  # steps of diloco
KILL_AFTER, SURVIVAL_STEPS, MEMORY_STEPS = 8, 28, 12
SHORTEST_MICRO_BATCH_S = 0.2  # so that even a small model does not end before the replacement joins


def peak_bytes() -> int:
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024


def train_plain(millions: int, _: Node) -> None:
    task = LanguageModel(millions, TOKENS, texts=3)
    for texts in task.texts.split(1):
        task.model(texts).backward()
        task.update()
    log("done", peak_bytes=peak_bytes(), parameters=task.parameters)


def train(millions: int, scheme: str, steps: int, node: Node) -> None:
    become_own_machine()
    task = LanguageModel(millions, TOKENS, texts=2 * steps + 4)
    validation, training = task.texts[:4], task.texts[4:]
    with torch.no_grad():
        first_loss = task.model(validation).item()
    pace, micro_batches = Pace(), 0
    with node.join(task.model, task.optimizer, scheme=scheme) as run:
        for step in run.loader(training, batch_size=2, micro_batch_size=1):
            for texts in step:
                with pace.taking(SHORTEST_MICRO_BATCH_S):
                    task.model(texts).backward()
                micro_batches += 1
            task.update()
            log("step", number=step.number, peak_bytes=peak_bytes())
        digest = hashlib.sha1()
        for parameter in task.model.parameters():
            digest.update(parameter.detach().numpy())
        with torch.no_grad():
            last_loss = task.model(validation).item()
    log("done", peak_bytes=peak_bytes(), digest=digest.hexdigest(), micro_batches=micro_batches,
        first_loss=first_loss, last_loss=last_loss)


def nodes_for(millions: int, scheme: str, steps: int, settings: dict[str, object]) -> Nodes:
    if scheme == "diloco":
        scheme = f"diloco({ROUND})"
        settings = settings | {"sync.warm_start": 1, "sync.warm_start_limit": WARM_START}
    return Nodes(functools.partial(train, millions, scheme, steps), 2, settings)


def measure_plain(report: Report, millions: int) -> Event:
    with Nodes(functools.partial(train_plain, millions), 1) as nodes:
        nodes.wait_for_end()
        plain, = nodes.events("done")
    report.log(f"\n{plain['parameters'] / 1e6:.1f} M parameters, for which plain PyTorch needs "
               f"{plain['peak_bytes'] / 1e6:.0f} MB")
    return plain


def excess(plain: Event, event: Event) -> float:
    return (event["peak_bytes"] - plain["peak_bytes"]) / (4 * plain["parameters"])


def survive(report: Report, millions: int, scheme: str, plain: Event) -> None:
    with nodes_for(millions, scheme, SURVIVAL_STEPS, {}) as nodes:
        nodes.wait_until(lambda: nodes.events("step", rank=1, number=KILL_AFTER))
        before = max(excess(plain, event) for event in nodes.events("step"))
        nodes.kill(1)
        nodes.add()
        nodes.wait_for_end()
        (survivor,), (replacement,) = (nodes.events("done", rank=rank) for rank in (0, 1))
        seconds = nodes.summary()["seconds"]
    are_equal = survivor["digest"] == replacement["digest"]
    report.log(f"{scheme:16}{seconds:<9.0f}{survivor['first_loss']:5.2f} to "
               f"{survivor['last_loss']:<7.2f}{'equal' if are_equal else 'DIFFER':8}"
               f"{before:<17.2f}{excess(plain, survivor):<10.2f}{excess(plain, replacement):.2f}")
    name = result_name("survival", scheme)
    report.result(f"{name}_equal_models", are_equal, "bool", ">=1")
    report.result(f"{name}_replacement_trained", replacement["micro_batches"], "batches", ">=1")
    report.result(f"{name}_last_to_first_loss", survivor["last_loss"] / survivor["first_loss"], "x",
                  "<=0.8")


def survival(report: Report, schemes: list[str], millions: int = 124) -> None:
    plain = measure_plain(report, millions)
    report.log(f"{'':49}memory beyond plain PyTorch\n{'scheme':16}{'seconds':9}{'loss':16}"
               f"{'models':8}{'before the kill':17}{'survivor':10}replacement")
    for scheme in schemes:
        with reporting_failure(report):
            survive(report, millions, scheme, plain)


def memory(report: Report, schemes: list[str], millions: int = 25) -> None:
    plain = measure_plain(report, millions)
    report.log(f"{'scheme':16}{'compression':14}memory beyond plain PyTorch, without faults")
    for scheme in schemes:
        for codec in ("none", "quantise(4)"):
            with (reporting_failure(report),
                  nodes_for(millions, scheme, MEMORY_STEPS, {"sync.compress": codec}) as nodes):
                nodes.wait_for_end()
                peaks = [excess(plain, event) for event in nodes.events("done")]
                report.log(f"{scheme:16}{codec:14}{' and '.join(f'{peak:.2f}' for peak in peaks)}")
                report.result(result_name("memory", scheme, codec), max(peaks), "x", "<=3")


CASES = {"survival": survival, "memory": memory}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", default=list(CASES), help="default: all")
    parser.add_argument("--schemes", nargs="+", default=SCHEMES)
    parser.add_argument("--parameters", type=int, choices=SIZES,
                        help="the model size in millions of parameters, for all cases")
    args = parser.parse_args()
    if not set(args.cases) <= set(CASES):
        parser.error(f"the cases are {', '.join(CASES)}")

    report = Report(ROOT / "bench-results/large_model.txt", has_budgets=True)
    size = {"millions": args.parameters} if args.parameters else {}
    for name in args.cases:
        CASES[name](report, args.schemes, **size)
    return 0 if report.is_success else 1


if __name__ == "__main__":
    sys.exit(main())
