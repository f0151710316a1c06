#!/usr/bin/env python3
"""How much CPU time does the all-reduce of an exact step take, beside Gloo's?

    python bench/pytorch/all_reduce.py [--unpinned]

Two nodes sum 29 M values, with Hemiola and with Gloo in turn. They do so as two machines over TCP
on the loopback interface, without and with TLS, and as one machine. Gloo never uses TLS. Each node
has one core, unless --unpinned lets Hemiola use its helper threads. Hemiola's figure is the whole
step except for adding the micro-batches to the node's own sum.
"""

import functools
import os
import statistics
import sys
import time

import hemiola
import torch
import torch.distributed as dist
from nodes import Node, Nodes, reporting_failure
from report import Report
from worker import become_own_machine, log

VALUES = 29_000_000
BUCKET_VALUES = 25 * 2**20 // 4  # as in DDP
STEPS, WARM_UP_STEPS = 14, 2


def measure(case: str, node: Node) -> None:
    if case != "shared_memory":
        become_own_machine()
    if "--unpinned" not in sys.argv:
        os.sched_setaffinity(0, {sorted(os.sched_getaffinity(0))[node.rank]})
    dist.init_process_group("gloo", f"file://{os.getcwd()}/gloo", rank=node.rank, world_size=2)
    gradient = torch.rand(VALUES)
    buckets = gradient.clone().split(BUCKET_VALUES)
    run = hemiola.join(folder="run", settings=node.settings, quiet=True)
    exact = run._exact_steps([("gradient", VALUES, True)], save=lambda: [b"0"], load=lambda _: None)
    for step in exact.steps(STEPS):
        began, adding = time.process_time(), []
        for _ in exact.micro_batches(4):
            before = time.thread_time()
            if exact.contribute([gradient.numpy()], 1):
                adding.append(time.thread_time() - before)
        ours = time.process_time() - began - sum(adding)
        dist.barrier()
        began = time.process_time()
        for work in [dist.all_reduce(bucket, async_op=True) for bucket in buckets]:
            work.wait()
        if step >= WARM_UP_STEPS and adding:
            log("sum", step=step, hemiola=ours, gloo=time.process_time() - began,
                adding=statistics.mean(adding))
    run.finish()


def main() -> int:
    report = Report()
    for case in ("tcp", "tls", "shared_memory"):
        settings = {"cluster.encrypt": "always" if case == "tls" else "never"}
        with (reporting_failure(report),
              Nodes(functools.partial(measure, case), 2, settings) as nodes):
            nodes.wait_for_end()
            # A node that has computed nothing sends less.
            sums = [event for event in nodes.events("sum")
                    if len(nodes.events("sum", step=event["step"])) == 2]
            ours, gloo, adding = (statistics.median(event[key] for event in sums) * 1e9 / VALUES
                                  for key in ("hemiola", "gloo", "adding"))
            print(f"{case}: {ours:.2f} CPU ms per million values and node, Gloo {gloo:.2f}; "
                  f"adding a micro-batch {adding:.2f}")
            report.result(f"all_reduce_{case}_to_gloo", ours / gloo, "x")
    return 0 if report.is_success else 1


if __name__ == "__main__":
    sys.exit(main())
