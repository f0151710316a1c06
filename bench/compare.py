#!/usr/bin/env python3
"""Runs benchmarks one after another and compares their results with their budgets.

usage: bench/compare.py [NAME...] [--build DIR]     default: every program in build/bench

A benchmark prints, among text for people, lines of the form

    RESULT name value unit budget

where budget is <=1.3, >=0.7, 0.85..1.15, or - for none. A ratio has the unit x. The output is saved
in bench-results/NAME.txt and all figures in bench-results/results.tsv, so that the next run can
show the previous values. The exit code is 1 if a budget was missed or a benchmark failed.
"""

import argparse
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
RESULTS = ROOT / "bench-results"
LINE = re.compile(r"RESULT (\S+) (\S+) (\S+) (\S+)")


def within(value, budget):
    """Whether the value meets a budget such as "<=1.3". NaN meets no budget except "-"."""
    if budget == "-":
        return True
    if budget.startswith("<="):
        return value <= float(budget[2:])
    if budget.startswith(">="):
        return value >= float(budget[2:])
    low, _, high = budget.partition("..")
    return float(low) <= value <= float(high)


def result(name, value, unit, budget="-"):
    """Prints a RESULT line for a script, and returns whether the value meets its budget."""
    print(f"RESULT {name} {value:.4g} {unit} {budget}", flush=True)
    return within(value, budget)


def results_in(text):
    """Yields (name, value, unit, budget, whether the budget is met) for each RESULT line."""
    for line in text.splitlines():
        found = LINE.fullmatch(line.strip())
        if found:
            name, value, unit, budget = found.groups()
            yield name, float(value), unit, budget, within(float(value), budget)


def previous_results():
    try:
        lines = (RESULTS / "results.tsv").read_text().splitlines()
    except FileNotFoundError:
        return {}
    return {name: float(value) for name, value, *_ in (line.split("\t") for line in lines)}


def run(program):
    print(f"== {program.name}", flush=True)
    done = subprocess.run([program], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    print(done.stdout, end="", flush=True)
    (RESULTS / f"{program.name}.txt").write_text(done.stdout)
    return done.returncode, list(results_in(done.stdout))


def print_table(rows, before):
    print(f"\n{'figure':40} {'value':>10} {'before':>10} unit   budget")
    for name, value, unit, budget, is_met in rows:
        previous = f"{before[name]:10.4g}" if name in before else " " * 10
        verdict = "" if is_met else "   MISSED"
        print(f"{name:40} {value:10.4g} {previous} {unit:6} {budget}{verdict}")


def main():
    parser = argparse.ArgumentParser(description="checks benchmarks against their budgets")
    parser.add_argument("names", nargs="*", help="the benchmarks to run (default: all)")
    parser.add_argument("--build", default="build", help="build directory, default: build")
    args = parser.parse_args()
    folder = ROOT / args.build / "bench"
    programs = [folder / n for n in args.names] or sorted(
        p for p in folder.glob("*") if p.is_file() and p.stat().st_mode & 0o100)
    missing = [p for p in programs if not p.is_file()]
    if missing or not programs:
        sys.exit(f"compare.py: no benchmark {missing[0] if missing else folder}; build them first: "
                 "scripts/build.sh")
    RESULTS.mkdir(exist_ok=True)
    before, rows, failed = previous_results(), [], []
    for program in programs:
        code, found = run(program)
        rows += found
        if code != 0:
            failed.append(f"{program.name} ended with exit code {code}")
    print_table(rows, before)
    all_rows = before | {name: value for name, value, *_ in rows}
    (RESULTS / "results.tsv").write_text("".join(f"{n}\t{v}\n" for n, v in all_rows.items()))
    failed += [f"{name} misses its budget" for name, *_, is_met in rows if not is_met]
    for line in failed:
        print(line)
    print(f"{len(rows) - sum(not r[-1] for r in rows)} within budget, {len(failed)} missed or "
          "failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
