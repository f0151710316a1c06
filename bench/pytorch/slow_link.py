#!/usr/bin/env python3
"""How much of their time do two nodes compute if the link between them is slow?

    python bench/pytorch/slow_link.py [diloco] [torchft] [links]

The nodes are real processes with one thread each, in network namespaces whose link is shaped by
`tc tbf`. They train a transformer with AdamW, on 128 tokens for each node and step. The cases are:

    diloco   25 M parameters at 100 Mbit/s under diloco, without its warm start. The figures
             cover the length of two rounds, from the middle of the second round on.
    torchft  the same with torchft's DiLoCo, whose rounds also have 30 steps, of which 5 overlap
             with communication. It sends float32, because its quantisation needs a GPU.
    links    the examples per second of each scheme on each link, for 3 M parameters. Exact steps at
             100 Mbit/s run for longer, and must then have reported that they mostly communicate.

Computing is the CPU time of the training thread in the model and the optimizer, so the time that
Hemiola's threads take from it counts as lost. Bytes are those of the network interfaces.

It needs root, iproute2 and two idle cores. torchft is installed as for compare.py. The output also
goes to bench-results/pytorch_slow_link.txt. The exit code is 1 if a case has failed or a figure has
missed its budget.
"""

import argparse
import contextlib
import functools
import itertools
import os
import shutil
import sys
import time
from collections.abc import Callable, Iterator
from datetime import timedelta
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

import torch
from jobs import ROOT, TORCHFT, Event, install_torchft
from language_models import SIZES, LanguageModel
from nodes import Node, Nodes, reporting_failure, result_name
from report import Report
from scaling.slow_link import NAMESPACES, build_link, sh, remove_link
from worker import log, rank

TOKENS, MICRO_BATCH_SIZE, TEXTS = 32, 4, 2**16
ROUND, OVERLAP = 30, 5  # steps
ADDRESSES = ["10.77.0.1", "10.77.0.2"]  # as build_link() assigns them
LINKS = ["100mbit", "1gbit", "unshaped"]
LINK_SCHEMES = ["exact", "gossip", "gossip(8)", "groups", "backup_workers", "diloco"]
ADVICE_S = 15  # a run reports that it mostly communicates only after ten seconds


@contextlib.contextmanager
def link(rate: str) -> Iterator[None]:
    remove_link()
    try:
        build_link("1gbit" if rate == "unshaped" else rate)
        if rate == "unshaped":
            for number, namespace in enumerate(NAMESPACES):
                sh(f"ip netns exec {namespace} tc qdisc delete dev veth{number} root")
        yield
    finally:
        remove_link()


class Meter:
    """Logs this node's totals after each step."""

    def __init__(self, task: LanguageModel) -> None:
        self._task = task
        self._computing = 0.0
        self._examples = 0
        self._began = 0.0

    def start(self, *_: object) -> None:
        self._began = time.thread_time()

    def stop(self, *_: object) -> None:
        self._computing += time.thread_time() - self._began

    def watch_optimizer(self) -> None:
        """Call this before a library adds hooks of its own, so that those do not count."""
        self._task.optimizer.register_step_pre_hook(self.start)
        self._task.optimizer.register_step_post_hook(self.stop)

    def compute(self, texts: torch.Tensor) -> None:
        self.start()
        self._task.model(texts).backward()
        self.stop()
        self._examples += len(texts)

    def log_step(self, number: int) -> None:
        counters = Path("/proc/self/net/dev").read_text().split(f"veth{rank()}:")[1].split()
        log("step", number=number, computing=self._computing, examples=self._examples,
            bytes_sent=int(counters[8]), parameters=self._task.parameters)


def train_hemiola(millions: int, scheme: str, node: Node) -> None:
    task = LanguageModel(millions, TOKENS, TEXTS)
    meter = Meter(task)
    meter.watch_optimizer()
    with node.join(task.model, task.optimizer, scheme=scheme) as run:
        for step in run.loader(task.texts, 2 * MICRO_BATCH_SIZE, MICRO_BATCH_SIZE):
            for texts in step:
                meter.compute(texts)
            task.update()
            meter.log_step(step.number)


def train_torchft(millions: int, node: Node) -> None:
    sys.path.insert(0, str(TORCHFT))
    import torchft
    from torchft.coordination import LighthouseServer
    from torchft.local_sgd import DiLoCo

    os.environ["GLOO_SOCKET_IFNAME"] = f"veth{node.rank}"
    address, timeout = ADDRESSES[node.rank], timedelta(seconds=60)
    lighthouse = f"{ADDRESSES[0]}:29510"  # any port is free in the namespace
    _server = LighthouseServer(lighthouse, min_replicas=2) if node.rank == 0 else None
    task = LanguageModel(millions, TOKENS, TEXTS)
    meter = Meter(task)
    meter.watch_optimizer()
    store = torch.distributed.TCPStore(address, 0, is_master=True, wait_for_workers=False)
    manager = torchft.Manager(
        torchft.ProcessGroupGloo(timeout), load_state_dict=task.optimizer.load_state_dict,
        state_dict=task.optimizer.state_dict, min_replica_size=2, use_async_quorum=False,
        init_sync=False, timeout=timeout, rank=0, world_size=1, replica_id=f"worker{node.rank}",
        hostname=address, store_addr=address, store_port=store.port,
        lighthouse_addr=f"http://{lighthouse}")
    outer = torch.optim.SGD(task.model.parameters(), lr=1, momentum=0.5, nesterov=True)
    with DiLoCo(manager, [task.model], task.optimizer, outer, ROUND, pin_memory=False,
                fragment_sync_delay=OVERLAP):
        for number, texts in enumerate(task.texts[node.rank::2].split(MICRO_BATCH_SIZE)):
            meter.compute(texts)
            task.update()
            if manager.current_step() != (number + 1) // ROUND:
                raise RuntimeError("torchft has dropped a round")
            meter.log_step(number)


def nodes_for(program: Callable[[Node], None], scheme: str = "") -> Nodes:
    settings = {"sync.warm_start": 0} if scheme.startswith("diloco") else {}
    return Nodes(program, 2, settings, NAMESPACES, ADDRESSES[0])


class Rates(NamedTuple):
    """The rates of a job, measured between two steps."""

    computing: float  # the share of the time, as the mean of the nodes
    examples_per_second: float
    step_seconds: float
    allreduce_to_bytes: float  # how many times as much a float32 all-reduce per step would send


def rates_between(nodes: Nodes, first: int, last: int) -> Rates:
    def totals_at(number: int) -> list[Event]:
        nodes.wait_until(lambda: len(nodes.events("step", number=number)) == 2)
        return sorted(nodes.events("step", number=number), key=lambda event: event["rank"])

    pairs = list(zip(totals_at(first), totals_at(last)))
    seconds, computing, examples, bytes_sent = (
        fmean(after[key] - before[key] for before, after in pairs)
        for key in ("time", "computing", "examples", "bytes_sent"))
    allreduce = (last - first) * 4 * pairs[0][0]["parameters"]  # from each of two nodes
    return Rates(computing / seconds, 2 * examples / seconds, seconds / (last - first),
                 allreduce / bytes_sent)


def steady_rounds(report: Report, system: str, millions: int, rounds: int) -> None:
    """Measures from the middle of a round to the middle of another, when the link is idle."""
    is_hemiola = system == "diloco"
    if is_hemiola:
        program = functools.partial(train_hemiola, millions, f"diloco({ROUND})")
    else:
        install_torchft()
        program = functools.partial(train_torchft, millions)
    first = ROUND + ROUND // 2
    with link("100mbit"), nodes_for(program, system) as nodes:
        rates = rates_between(nodes, first, first + rounds * ROUND)
    report.log(f"\n{system}, {millions} M parameters at 100 Mbit/s: a step takes "
               f"{rates.step_seconds:.3f} s, of which {rates.computing * rates.step_seconds:.3f} s "
               "are computing")
    report.result(f"slow_link_{system}_computing", 100 * rates.computing, "%",
                  ">=90" if is_hemiola else "-")
    report.result(f"slow_link_{system}_allreduce_to_bytes", rates.allreduce_to_bytes, "x",
                  ">=100" if is_hemiola else "-")


def measure_link(report: Report, scheme: str, rate: str, seconds: float) -> Rates:
    """Skips the first two steps, and measures for at least `seconds`."""
    expects_advice = (scheme, rate) == ("exact", "100mbit")
    program = functools.partial(train_hemiola, min(SIZES), scheme)
    with link(rate), nodes_for(program, scheme) as nodes:
        nodes.wait_until(lambda: len(nodes.events("step", number=1)) == 2)
        time.sleep(max(seconds, ADVICE_S) if expects_advice else seconds)
        rates = rates_between(nodes, 1, 1 + max(event["number"] for event in nodes.events("step")))
        advice = nodes.engine_events("communication_bound")
    report.result(result_name("link", rate, scheme), rates.examples_per_second, "examples/s")
    if expects_advice:
        for event in advice:
            report.log(f"  The run has communicated for {100 * event['share']:.0f} % of its time, "
                       f"and advises {event['scheme_to_try']}.")
        report.result("link_100mbit_exact_communication_bound", len(advice), "events", ">=1")
    return rates


def links(report: Report, schemes: list[str], rates: list[str], seconds: float) -> None:
    report.log(f"\nEach scheme on each link, for {min(SIZES)} M parameters")
    cells = {}
    for scheme, rate in itertools.product(schemes, rates):
        with reporting_failure(report):
            found = measure_link(report, scheme, rate, seconds)
            cells[scheme, rate] = f"{found.examples_per_second:.1f} ({100 * found.computing:.0f} %)"
    report.log(f"\n| examples per second (computing) | {' | '.join(rates)} |\n"
               + "|---" * (len(rates) + 1) + "|")
    for scheme in schemes:
        row = " | ".join(cells.get((scheme, rate), "failed") for rate in rates)
        report.log(f"| `{scheme}` | {row} |")


def main() -> int:
    cases = ["diloco", "torchft", "links"]
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", default=cases, help="default: all")
    parser.add_argument("--parameters", type=int, choices=SIZES, default=25,
                        help="the model size in millions of parameters, for diloco and torchft")
    parser.add_argument("--rounds", type=int, default=2, help="for diloco and torchft")
    parser.add_argument("--schemes", nargs="+", default=LINK_SCHEMES, help="for the case `links`")
    parser.add_argument("--links", nargs="+", default=LINKS, help="link rates in the syntax of tc")
    parser.add_argument("--seconds", type=float, default=6, help="the duration of each run")
    args = parser.parse_args()
    if not set(args.cases) <= set(cases):
        parser.error(f"the cases are {', '.join(cases)}")
    if os.geteuid() != 0 or not shutil.which("tc"):
        print("Skipped, because network namespaces need root and iproute2.")
        return 0

    report = Report(ROOT / "bench-results/pytorch_slow_link.txt", has_budgets=True)
    for name in args.cases:
        with reporting_failure(report):
            if name == "links":
                links(report, args.schemes, args.links, args.seconds)
            else:
                steady_rounds(report, name, args.parameters, args.rounds)
    return 0 if report.is_success else 1


if __name__ == "__main__":
    sys.exit(main())
