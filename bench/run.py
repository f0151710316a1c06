#!/usr/bin/env python3
"""Runs benchmarks of bench/benchmarks.toml, and compares their figures with goals and baselines.

A benchmark is a command that prints, among text for people, lines of the form

    RESULT name value unit

The goal of a figure is what we wanted, and a missed goal is only shown. Its baseline is what we
have measured. The exit code is 1 if a command has failed, or if a figure is missing or has
regressed from its baseline. A benchmark that lacks its data prints a line that begins with
"Skipped", and may then leave figures out. The output of each run is kept in bench-results/.
"""

import argparse
import os
import re
import statistics
import subprocess
import sys
import tomllib
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parent.parent
SHORT_MINUTES = 5


class Figure(NamedTuple):
    goal: str  # such as ">= 85" or "<= 1.3", which also says in which direction it is better
    baseline: float | None = None
    tolerance: float = 0.1  # a share of the baseline; a figure with little noise has less

    def shortfall(self, value: float, reference: float) -> float:
        """By how much `value` is worse than `reference`."""
        return {">=": reference - value, "<=": value - reference}[self.goal[:2]]

    def meets_goal(self, value: float) -> bool:
        return self.shortfall(value, float(self.goal[2:])) <= 0

    def keeps_baseline(self, value: float) -> bool:
        """The goal gives a scale to a baseline near zero, such as a loss of 0.01 %."""
        if self.baseline is None:
            return True
        scale = max(abs(self.baseline), float(self.goal[2:]) if self.goal[:2] == "<=" else 0)
        return self.shortfall(value, self.baseline) <= self.tolerance * scale


class Benchmark(NamedTuple):
    command: str
    minutes: int  # of one run, roughly
    figures: dict[str, Figure]
    commit: str | None = None  # at which the baselines were measured


def read_benchmarks(path: Path) -> dict[str, Benchmark]:
    return {name: Benchmark(**table | {"figures": {figure: Figure(**limits) for figure, limits
                                                   in table.get("figures", {}).items()}})
            for name, table in tomllib.loads(path.read_text()).items()}


def run(command: str, log: Path) -> tuple[bool, str]:
    """Returns whether the command has succeeded, and its output. Its `python` is this one."""
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    done = subprocess.run(["bash", "-o", "pipefail", "-c", f'({command}) | tee "$0"', log],
                          cwd=ROOT, env=os.environ | {"PATH": path, "PYTHONUNBUFFERED": "1"},
                          check=False)
    return done.returncode == 0, log.read_text()


def judge(figures: dict[str, Figure], output: str) -> list[str]:
    """Prints a table of all results, and returns what is wrong with them."""
    results = defaultdict(list)
    for name, value, unit in re.findall(r"^RESULT (\S+) (\S+) (\S+)$", output, re.MULTILINE):
        results[name, unit].append(float(value))
    expected = () if re.search("^Skipped", output, re.MULTILINE) else figures
    printed = {name for name, _ in results}
    faults = [f"{name} is missing" for name in expected if name not in printed]
    for (name, unit), values in results.items():
        median = statistics.median(values)
        line = f"{name:48} {median:8.4g} {unit:10}"
        if len(values) > 1:
            line += f" ({min(values):.4g} to {max(values):.4g})"
        if figure := figures.get(name):
            line += f"  goal {figure.goal} {'met' if figure.meets_goal(median) else 'missed'}"
            line += f", baseline {'none' if figure.baseline is None else figure.baseline}"
            if not figure.keeps_baseline(median):
                faults.append(f"{name} has regressed from {figure.baseline} to {median:.4g}")
        print(line)
    return faults


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    benchmarks = read_benchmarks(ROOT / "bench/benchmarks.toml")
    parser.add_argument("names", nargs="*", choices=benchmarks, metavar="NAME",
                        help=f"any of {', '.join(benchmarks)}; by default, those that take at most "
                             f"{SHORT_MINUTES} minutes")
    parser.add_argument("--runs", type=int, default=1, help="the median of so many runs is judged")
    arguments = parser.parse_args()
    (ROOT / "bench-results").mkdir(exist_ok=True)
    faults = []
    for name in arguments.names or [name for name, benchmark in benchmarks.items()
                                    if benchmark.minutes <= SHORT_MINUTES]:
        print(f"\n== {name}: {benchmarks[name].command}", flush=True)
        runs = [run(benchmarks[name].command, ROOT / f"bench-results/{name}-{number}.txt")
                for number in range(1, arguments.runs + 1)]
        print(f"\n== the figures of {name}")
        found = judge(benchmarks[name].figures, "".join(output for _, output in runs))
        has_failed = not all(is_success for is_success, _ in runs)
        faults += [f"{name}: {fault}" for fault in (["it has failed"] if has_failed else found)]
    print("", *faults or ["No figure has regressed."], sep="\n")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
