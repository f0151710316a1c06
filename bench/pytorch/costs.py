"""What Hemiola costs: time among equal workers and alone, time after a failure, and memory."""

import itertools
import os
import signal
import statistics
import time

from jobs import MICRO_BATCHES, Job, best_split
from quotas import Quotas
from report import Report


def _time_ratio(workers: int, block_steps: int, pairs: int, quick: bool,
                model: str = "small", micro_batches: int = MICRO_BATCHES,
                shares_machine: bool = True) -> float:
    """The median of Hemiola's time over its reference's time (systems.interleave)."""
    pairs = 3 if quick else pairs
    with Job("interleaved", workers, model="tiny" if quick else model, block_steps=block_steps,
             micro_batches=micro_batches, split=[micro_batches // workers] * workers,
             shares_machine=shares_machine) as job:
        def measured() -> list[dict]:
            return [event for event in job.events("pair") if event["rank"] == 0]
        job.wait_until(lambda: len(measured()) >= pairs)
        ratios = [pair["hemiola"] / pair["reference"] for pair in measured()]
        step = statistics.median(pair["reference"] for pair in measured()) / block_steps
    low, median, high = statistics.quantiles(ratios)
    print(f"  a step of the reference takes {step:.2f} s, and Hemiola {median:.3f} times as "
          f"long (quartiles of {len(ratios)} pairs: {low:.3f} and {high:.3f})")
    return median


def equal(report: Report, quick: bool) -> None:
    print("\nTwo equal workers against DDP")
    ratio = _time_ratio(workers=2, block_steps=2, pairs=8, quick=quick)
    report.result("equal_hemiola_to_ddp", 1 / ratio, "x")


def alone(report: Report, quick: bool) -> None:
    """Compares the CPU time of one worker with that of the plain loop."""
    print("\nOne worker against the plain loop")
    ratio = _time_ratio(workers=1, block_steps=1, pairs=10, quick=quick)
    report.result("alone_time_to_plain", ratio, "x")


def real_size(model: str, report: Report, quick: bool, shares_machine: bool = True) -> None:
    name = model if shares_machine else f"{model}_sockets"
    print(f"\nTwo equal workers against DDP: {name}")
    ratio = _time_ratio(workers=2, block_steps=1, pairs=8 if model == "25m" else 3,
                        quick=quick, model=model, micro_batches=8, shares_machine=shares_machine)
    report.result(f"{name}_hemiola_to_ddp", 1 / ratio, "x")


def real_size_alone(report: Report, quick: bool) -> None:
    print("\nOne worker against the plain loop: 25m")
    ratio = _time_ratio(workers=1, block_steps=1, pairs=6, quick=quick, model="25m",
                        micro_batches=8)
    report.result("25m_alone_time_to_plain", ratio, "x")


def kill(report: Report, quick: bool) -> None:
    """Kills worker 0, which is Hemiola's leader, after three quarters of a step.

    The extra time is the pause between two committed steps, less a usual step of three workers. It
    therefore includes the cost of finishing the step with only two workers. The quotas prevent
    those two from using the CPU time of the third.
    """
    print("\nOne of three equal workers is killed")
    for system in ("hemiola", "torchft"):
        with (Quotas([0.45] * 3) as quotas,
              Job(system, 3, model="tiny" if quick else "small", split=best_split([1] * 3)) as job):
            pids = job.wait_for_workers()
            quotas.assign(pids)
            before = job.wait_for_steps(4)
            usual = statistics.median(b.time - a.time for a, b in itertools.pairwise(before))
            time.sleep(max(0.0, before[-1].time + 0.75 * usual - time.monotonic()))
            os.kill(pids[0], signal.SIGKILL)
            killed = time.monotonic()
            job.wait_for_steps(3)  # the last step in the log may still be incomplete
            after = job.steps(after=killed)[:2]
            last = max(step.time for step in job.steps() if step.time <= killed)
            dropped = sum(event["rank"] == 1 and event["time"] > killed
                          for event in job.events("dropped_step"))
            size = job.events("model")[0]["micro_batch_size"]
        # If the step was almost committed, the failure affects only the next one.
        pause = max(after[0].time - last, after[1].time - after[0].time)
        lost = size * ((dropped + 1) * MICRO_BATCHES - after[0].micro_batches)
        print(f"  {system}: a usual step takes {usual:.2f} s, and the longest pause is "
              f"{pause:.2f} s; later steps have {size * after[1].micro_batches} of "
              f"{size * MICRO_BATCHES} examples")
        report.result(f"kill_{system}_extra_time", pause / usual - 1, "steps")
        report.result(f"kill_{system}_lost", lost, "examples")


def memory(report: Report, quick: bool) -> None:
    """Compares peaks of resident memory. Node 1 is killed, and rejoins with the state of node 0."""
    options = {"model": "small" if quick else "large", "micro_batches": 4}
    with Job("plain", 1, **options) as job:
        job.wait_for_steps(3)
        plain = job.events("step")[-1]["peak_bytes"]
        parameters = job.events("model")[0]["parameters"]
    print(f"\nMemory for {parameters / 1e6:.1f} M parameters\n"
          f"  plain PyTorch: {plain / 1e6:.0f} MB")

    with Job("hemiola", 2, rejoins=True, shares_machine=False, **options) as job:
        pids = job.wait_for_workers()
        job.wait_for_steps(1)
        os.kill(pids[1], signal.SIGKILL)
        job.wait_until(lambda: sum(event["pid"] not in pids and event["own"] > 0
                                   for event in job.events("step")) >= 2)
        names = {pids[0]: "node 0, which sends its state", pids[1]: "node 1 before it is killed"}
        peaks = {names.get(event["pid"], "node 1 when it has rejoined"): event["peak_bytes"]
                 for event in job.events("step")}
    beyond = {name: (peak - plain) / (4 * parameters) for name, peak in peaks.items()}
    for name, peak in peaks.items():
        print(f"  {name}: {peak / 1e6:.0f} MB, or plain PyTorch plus {beyond[name]:.2f} x the "
              "size of the parameters")
    report.result("memory_beyond_plain", beyond[names[pids[1]]], "x")
    report.result("memory_beyond_plain_in_a_join", max(beyond.values()), "x")
