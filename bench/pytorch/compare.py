#!/usr/bin/env python3
"""Compares hemiola.torch with plain PyTorch, DistributedDataParallel (DDP) and torchft.

    python bench/pytorch/compare.py [CASE...] [--quick]

All systems train the same transformer of 0.9 M parameters with AdamW, 32 micro-batches in a step,
and one thread for each worker. The cases are:

    speeds    three workers with speeds of 4 : 2 : 1
    stalls    the same, but every 1.5 s the next worker in turn stands still for 0.5 s
    changes   the same, but every 3 s the workers pass their speeds on to each other
    equal     two equal workers, against DDP
    alone     one worker, against the plain loop
    kill      the time and the examples that the failure of one of three workers costs
    memory    the peak memory for 124 M parameters on two nodes, one of which fails and rejoins

These cases train at real size, with 8 micro-batches of 256 tokens in a step:

    25m, 124m    that many parameters on two equal workers, against DDP
    lora         the same for adapters of 1.5 M parameters on the frozen model of 124 M
    25m_sockets  as 25m, but Hemiola's nodes share no memory
    25m_alone    one worker, against the plain loop

It needs a Python that has Hemiola and PyTorch, and two idle cores. The first three cases and `kill`
set CPU quotas, which requires root. torchft is compiled into build/bench-torchft when it is first
needed, which takes Rust and protoc.
"""

import argparse
import functools
import sys
import time
import traceback

import costs
import speeds
from report import Report

OTHER_CASES = {"equal": costs.equal, "alone": costs.alone, "kill": costs.kill,
               "memory": costs.memory,
               **{model: functools.partial(costs.real_size, model)
                  for model in ("25m", "124m", "lora")},
               "25m_sockets": functools.partial(costs.real_size, "25m", shares_machine=False),
               "25m_alone": costs.real_size_alone}
CASES = [*speeds.CASES, *OTHER_CASES]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", default=CASES, help="default: all")
    parser.add_argument("--quick", action="store_true",
                        help="only check that the benchmark works; the figures mean nothing")
    args = parser.parse_args()
    for name in args.cases:
        if name not in CASES:
            parser.error(f"there is no case {name}; there are {', '.join(CASES)}")

    # The cases with unequal speeds share their processes, because those take long to start.
    unequal = [name for name in speeds.CASES if name in args.cases]
    parts = [functools.partial(speeds.compare, unequal)] if unequal else []
    parts += [case for name, case in OTHER_CASES.items() if name in args.cases]
    report = Report()
    began = time.monotonic()
    for part in parts:
        try:
            part(report, args.quick)
        except (OSError, RuntimeError):
            report.fail(traceback.format_exc())
        print(f"({time.monotonic() - began:.0f} s since the start)")
    return 0 if report.is_success else 1


if __name__ == "__main__":
    sys.exit(main())
