#!/usr/bin/env python3
"""Compares the estimators with other libraries: CPU time and memory of `fit` at equal quality.

scripts/bench_peers.sh installs all of them and runs this. Each has one thread, and the same data in
memory. The target is the quality that a task's first library reaches with its usual effort (mostly
a number of epochs), less a small tolerance. Each library is measured at the lowest effort from a
fixed list that reaches the target. Memory is the peak above the level before `fit`, plus the peak
of the process that `fit` starts.
"""

import argparse
import contextlib
import ctypes
import functools
import multiprocessing
import os
import re
import resource
import statistics
from pathlib import Path

os.environ.update(OMP_NUM_THREADS="1", OPENBLAS_NUM_THREADS="1", MKL_NUM_THREADS="1")

import libraries_tasks as tasks

EFFORTS = [1, 2, 3, 4, 5, 6, 8, 10, 12, 15, 20, 25, 30, 40, 60]


def megabytes(pid, field):
    found = re.search(rf"{field}:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())
    return int(found[1]) * 1024 / 1e6 if found else 0


def cpu_seconds():
    return sum(sum(resource.getrusage(who)[:2])
               for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))


def trial(fit, quality):
    """Runs `fit` in a child process, and returns the quality, CPU seconds and megabytes."""
    def run_in_child():
        ctypes.CDLL(None).malloc_trim(0)
        Path("/proc/self/clear_refs").write_text("5")
        memory, begun = megabytes("self", "VmRSS"), cpu_seconds()
        model = fit()
        cost = cpu_seconds() - begun, megabytes("self", "VmHWM") - memory
        sender.send((quality(model), *cost))
    receiver, sender = multiprocessing.Pipe()
    process, engine_mb = multiprocessing.get_context("fork").Process(target=run_in_child), 0
    process.start()
    sender.close()
    while not receiver.poll(0.01):
        with contextlib.suppress(OSError):
            for pid in Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split():
                if Path(f"/proc/{pid}/comm").read_text() == "hemiola\n":
                    engine_mb = max(engine_mb, megabytes(pid, "VmHWM"))
    reached, seconds, memory = receiver.recv()
    process.join()
    return reached, seconds, memory + engine_mb


def compare(name, task, repeats):
    @functools.cache
    def run(program, effort, _repeat):
        fit, quality = task.programs[program]
        return trial(lambda: fit(effort), quality)
    usual_quality = run(next(iter(task.programs)), task.effort, 0)[0]
    goal, costs = usual_quality - task.tolerance * abs(usual_quality), {}
    print(f"\n{name}: {task.measure} of {abs(goal):.4f}", flush=True)
    for program in task.programs:
        for effort in [step for step in EFFORTS if step <= 3 * task.effort]:
            if reaches_goal := run(program, effort, 0)[0] >= goal:
                break
        qualities, seconds, memory = zip(*(run(program, effort, n) for n in range(repeats)))
        quality, *cost = map(statistics.median, (qualities, seconds, memory))
        costs[program] = cost if reaches_goal else [float("inf"), cost[1]]
        print(f"  {program:13} effort {effort:2}  {abs(quality):.4f}  {cost[0]:7.3g} s "
              f"({min(seconds):.3g} to {max(seconds):.3g})  "
              f"{cost[1]:5.0f} MB{'' if reaches_goal else '  does not reach it'}", flush=True)
    ours, best = costs.pop("hemiola"), min(costs.values())
    print(f"RESULT {name}_time {ours[0] / best[0]:.3g} x")
    print(f"RESULT {name}_memory {ours[1] / best[1]:.3g} x")


def frame_memory():
    """Measures the peak memory of an epoch on 20 M events with string ids, relative to the data."""
    frame = tasks.generated_clicks(1_000_000, 20_000_000)
    for column in frame:
        names = tasks.pd.array([f"{column}-{n}" for n in range(frame[column].max() + 1)], "str")
        frame[column] = names.take(frame[column].to_numpy())
    size = frame.memory_usage(deep=True).sum() / 1e6
    model = tasks.hm.Recommender(epochs=1, refit=False, settings={"data.hold_out": 0.1})
    _, seconds, extra_mb = trial(lambda: model.fit(frame), lambda _: 0)
    print(f"\nframe: {size:.0f} MB; fit takes {extra_mb:.0f} MB more, and {seconds:.1f} s")
    print(f"RESULT frame_memory {1 + extra_mb / size:.3g} x")


def main():
    names = ["clicks", "ratings", "graph", "two_classes", "many_classes", "frame"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tasks", nargs="*", default=names, help=", ".join(names))
    parser.add_argument("-r", "--repeats", type=int, default=3)
    parser.add_argument("--data", type=Path, default="../shared/data")
    args = parser.parse_args()
    for name in args.tasks:
        if name not in names:
            parser.error(f"there is no task {name}; there are {', '.join(names)}")
        elif name == "frame":
            frame_memory()
        elif not args.data.exists():
            print(f"Skipped {name}, because there are no data in {args.data} (--data)")
        else:
            compare(name, getattr(tasks, name)(args.data), args.repeats)


if __name__ == "__main__":
    main()
