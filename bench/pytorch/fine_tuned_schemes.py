#!/usr/bin/env python3
"""Which loss, bytes and time does each scheme give in the fine-tune of a real language model?

    python bench/pytorch/fine_tuned_schemes.py [SCHEME...] [--seeds 2] [--steps 360]

Four nodes fine-tune Pythia-31M on Wikipedia text with AdamW, in steps of 8 micro-batches of 64
tokens. They train its transformer layers, which have 4.7 M parameters. The two embedding matrices
are frozen, because exchanging them would take most of the time. The schemes are `exact`, `diloco`,
`gossip`, `groups` and `backup_workers`. All have their default settings, the same examples and the
same learning rates. The seed determines the order of the examples.

CPU quotas divide one core among the nodes (SHARES). They talk over TCP on the loopback interface,
so a byte costs CPU time, but no link limits it. The time lasts from the first step until every node
has the final model, and the bytes are those of all nodes together.

It needs root for the quotas, and takes an hour and a half.
"""

import functools
import sys
import time
from typing import NamedTuple

from fine_tuning import FineTuning, prepare_process
from nodes import SCHEMES, Node, Nodes, reporting_failure, result_name
from quotas import Quotas
from report import Report
from text_cases import parse_arguments
from worker import become_own_machine, log

MODEL, BATCH_SIZE, MICRO_BATCH_SIZE = "EleutherAI/pythia-31m", 8, 1
SHARES = [0.5, 0.25, 0.125, 0.125]  # of a core; the first node is the leader
PERIOD_US = 8000  # the shortest that permits the smallest share


class Outcome(NamedTuple):
    loss: float
    bytes_sent: int
    seconds: float
    micro_batches: list[int]  # that each node has computed
    updates: list[int]  # the steps in which each node has computed any
    cpu_seconds_per_micro_batch: float  # shows whether the host's speed has varied


def train(task: FineTuning, scheme: str, seed: int, quotas: Quotas, node: Node) -> None:
    become_own_machine()
    cpu_seconds = 0.0
    with node.join(task.model, task.optimizer, [task.scheduler], scheme=scheme, seed=seed) as run:
        loader = run.loader(task.texts, BATCH_SIZE, MICRO_BATCH_SIZE)
        quotas.enter(node.rank)
        log("began")
        for step in loader:
            computed = 0
            for texts in step:
                began = time.thread_time()
                task.model(texts, labels=texts).loss.backward()
                cpu_seconds += time.thread_time() - began
                computed += 1
            task.update(step.number, computed)
        log("ended", cpu_seconds=cpu_seconds)
    if node.rank == 0:
        quotas.enter(len(SHARES))  # the whole core, which the others no longer need
        log("loss", value=task.validation_loss())


def outcome_of(task: FineTuning, scheme: str, seed: int) -> Outcome:
    with (Quotas([*SHARES, 1], PERIOD_US) as quotas,
          Nodes(functools.partial(train, task, scheme, seed, quotas), len(SHARES)) as nodes):
        for number in range(task.steps // 2, task.steps, 100):  # each wait has a time limit
            nodes.wait_until(functools.partial(nodes.events, "step", number=number))
        nodes.wait_for_end()
        computed = [[step["micro_batches"] for step in nodes.events("step", rank=rank)]
                    for rank in range(len(SHARES))]
        ended = nodes.events("ended")
        return Outcome(nodes.events("loss")[0]["value"], nodes.summary()["bytes_sent"],
                       ended[-1]["time"] - nodes.events("began")[0]["time"],
                       [sum(counts) for counts in computed],
                       [sum(map(bool, counts)) for counts in computed],
                       sum(event["cpu_seconds"] for event in ended) / sum(map(sum, computed)))


def report_outcome(report: Report, scheme: str, seed: int, outcome: Outcome) -> None:
    print(f"{scheme}, seed {seed}: the loss is {outcome.loss:.4f}. The nodes have computed "
          f"{outcome.micro_batches} micro-batches in {outcome.updates} steps, each in "
          f"{1000 * outcome.cpu_seconds_per_micro_batch:.0f} ms of CPU time.")
    name = result_name(scheme, "seed", seed)
    report.result(f"{name}_loss", outcome.loss, "nats")
    report.result(f"{name}_sent", outcome.bytes_sent / 1e9, "GB")
    report.result(f"{name}_time", outcome.seconds, "s")


def main() -> int:
    args = parse_arguments(__doc__, ["exact", *SCHEMES], seeds=2, steps=360)
    prepare_process()
    task = FineTuning(MODEL, args.text, args.steps, BATCH_SIZE)
    task.model.get_input_embeddings().requires_grad_(False)
    task.model.get_output_embeddings().requires_grad_(False)
    report = Report()
    print(f"Before training, the loss is {task.validation_loss():.4f}.")
    for seed in range(1, args.seeds + 1):
        outcomes = {}
        for scheme in args.cases:
            with reporting_failure(report):
                outcomes[scheme] = outcome_of(task, scheme, seed)
                report_outcome(report, scheme, seed, outcomes[scheme])
        if exact := outcomes.pop("exact", None):
            for scheme, outcome in outcomes.items():
                excess = 100 * (outcome.loss / exact.loss - 1)
                report.result(result_name(scheme, "excess_loss"), excess, "%")
    return 0 if report.is_success else 1


if __name__ == "__main__":
    sys.exit(main())
