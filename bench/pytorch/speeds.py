"""How much of the throughput of three unequal workers does each system deliver?

The reference is the solo sum: the total throughput of the three when each runs the plain loop by
itself, undisturbed. It is measured before and after each system, because the speed of a shared host
drifts. Each system's share of the solo sum is also given "by CPU time", which corrects for the CPU
time that a micro-batch took during that measurement. That figure does not drift, but it would hide
a system's effect on the caches.

Hand-tuned DDP and torchft get the best split of the batch for the measured steady speeds.
"""

import itertools
import os
import signal
import statistics
import time
from collections.abc import Callable, Sequence
from typing import NamedTuple

from jobs import Job, Step, best_split
from quotas import Quotas
from report import Report

CASES = ["speeds", "stalls", "changes"]
# Each worker's share of a core. Worker 0, which is Hemiola's leader, is the fastest.
SHARES = (0.8, 0.4, 0.2)
CYCLE_S = 9.0  # in a cycle of this length, stalls and speed changes affect all workers equally
STALL_S = 0.5


class Throughput(NamedTuple):
    """The useful work that was completed in a time window."""

    micro_batches: float  # per second
    cores: float  # the CPU seconds that they took, per second


def _sleep_until(moment: float) -> None:
    time.sleep(max(0.0, moment - time.monotonic()))


def _run_case(case: str, quotas: Quotas, pids: list[int], cycles: float) -> tuple[float, float]:
    """Runs the workers under the conditions of a case, and returns when that began and ended."""
    began = time.monotonic()
    ticks_in_cycle = 6
    for tick in range(round(cycles * ticks_in_cycle)):
        if case == "changes" and tick % 2 == 0:
            shift = (tick // 2 + 1) % len(pids)
            quotas.assign(pids[shift:] + pids[:shift])
        if case == "stalls":
            os.kill(pids[tick % len(pids)], signal.SIGSTOP)
            time.sleep(STALL_S)
            os.kill(pids[tick % len(pids)], signal.SIGCONT)
        _sleep_until(began + (tick + 1) * CYCLE_S / ticks_in_cycle)
    return began, time.monotonic()


def _throughput(job: Job, steps: Callable[[], Sequence[Step]], began: float,
                ended: float) -> Throughput:
    """A step that lies partly in the window counts in proportion."""
    job.wait_until(lambda: steps()[-1].time > ended)
    done = sum(step.micro_batches * max(0.0, min(step.time, ended) - max(before.time, began))
               / (step.time - before.time) for before, step in itertools.pairwise(steps()))
    cpu = statistics.mean(event["cpu"] for event in job.events("micro_batch")
                          if event["time"] > began)
    return Throughput(done / (ended - began), cpu * done / (ended - began))


class Solo:
    """Three plain loops, which are suspended except while they are measured."""

    def __init__(self, job: Job, quotas: Quotas) -> None:
        self._job = job
        self._quotas = quotas
        self._pids = job.wait_for_workers()
        self._signal(signal.SIGSTOP)

    def measure(self, case: str, cycles: float) -> list[Throughput]:
        """Returns the throughput of each worker."""
        self._quotas.assign(self._pids)
        self._signal(signal.SIGCONT)
        time.sleep(0.5)  # lets the suspended micro-batches finish
        window = _run_case(case, self._quotas, self._pids, cycles)
        results = [self._throughput_of(pid, *window) for pid in self._pids]
        self._signal(signal.SIGSTOP)
        return results

    def _throughput_of(self, pid: int, began: float, ended: float) -> Throughput:
        def micro_batches() -> list[Step]:  # a step of the slowest worker would take too long
            return [Step(event["time"], 1) for event in self._job.events("micro_batch")
                    if event["pid"] == pid]
        return _throughput(self._job, micro_batches, began, ended)

    def _signal(self, number: int) -> None:
        for pid in self._pids:
            os.kill(pid, number)


def _measure(job: Job, quotas: Quotas, cycles: dict[str, float]) -> dict[str, Throughput]:
    pids = job.wait_for_workers()
    results = {}
    for case, count in cycles.items():
        quotas.assign(pids[::-1] if case == "speeds_slow_leader" else pids)
        if case.startswith("speeds") or not results:
            job.wait_for_steps(2)  # until the speeds have taken effect
        results[case] = _throughput(job, job.steps, *_run_case(case, quotas, pids, count))
    return results


def _report_share(report: Report, name: str, measured: Throughput, solo_sum: Throughput) -> float:
    share = 100 * measured.micro_batches / solo_sum.micro_batches
    report.result(name, share, "%")
    report.result(f"{name}_by_cpu_time", 100 * measured.cores / solo_sum.cores, "%")
    return share


def _sum(workers: Sequence[Throughput]) -> Throughput:
    return Throughput(*map(sum, zip(*workers)))


def compare(cases: Sequence[str], report: Report, quick: bool) -> None:
    model, cycle = ("tiny", 1 / 6) if quick else ("small", 1)
    with Quotas(SHARES) as quotas, Job("plain", len(SHARES), model=model) as solo_job:
        solo = Solo(solo_job, quotas)
        workers = solo.measure("speeds", cycle / 2)
        speeds = [worker.micro_batches for worker in workers]
        split = best_split(speeds)
        print(f"\nUnequal workers: {1000 * workers[0].cores / speeds[0]:.0f} ms of CPU for a "
              f"micro-batch, speeds {' : '.join(f'{s / speeds[-1]:.2f}' for s in speeds)}, "
              f"hand-tuned split {split}")
        for case in cases:
            fastest = workers[0] if case == "speeds" else solo.measure(case, cycle)[0]
            _report_share(report, f"{case}_fastest_alone", fastest, _sum(workers))

        # The two closest rivals are measured for twice as long.
        short = dict.fromkeys(cases, cycle)
        long = {case: cycle if case == "changes" else 2 * cycle for case in cases}
        # The leader answers once for each micro-batch, so it matters which worker leads.
        slow_leader = {"speeds_slow_leader": cycle} if "speeds" in cases else {}
        systems = {
            "hemiola": ("hemiola", long | slow_leader, {}),
            "tuned_ddp": ("ddp", long, {"split": split}),
            "ddp": ("ddp", short, {"split": best_split([1] * len(SHARES))}),
            # With a shorter timeout, torchft would take a stall for a failure.
            "torchft": ("torchft", short, {"split": split, "heartbeat_timeout_ms": 1000})}
        shares = {}
        for name, (system, cycles, options) in systems.items():
            with Job(system, len(SHARES), model=model, **options) as job:
                results = _measure(job, quotas, cycles)
            before, workers = workers, solo.measure("speeds", cycle / 2)
            solo_sum = Throughput(*(both / 2 for both in _sum(before + workers)))
            for case, measured in results.items():
                shares[case, name] = _report_share(report, f"{case}_{name}", measured, solo_sum)
    for case in cases:
        report.result(f"{case}_hemiola_to_tuned_ddp",
                      shares[case, "hemiola"] / shares[case, "tuned_ddp"], "x")
