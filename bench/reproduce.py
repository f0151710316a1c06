#!/usr/bin/env python3
"""Checks the claims of the five papers, and generates the figures and tables of
docs/reference/reproduction.md.

Each run is cached in bench-results/reproduction until the program or its job changes, so an
interrupted command continues where it stopped. The exit code is 1 if the verdict on a claim has
changed or a run has failed.
"""

import argparse
import math
import re
import subprocess
import sys
from pathlib import Path

from reproduction.claims import backup, groups, tradeoff
from reproduction.lab import ExperimentError, Lab
from reproduction.large_graph import large_graph
from reproduction.placement import placement
from reproduction.staleness import staleness

ROOT = Path(__file__).resolve().parent.parent
PAGE = ROOT / "docs" / "reference" / "reproduction.md"
EXPERIMENTS = {work.__name__: work
               for work in (staleness, placement, large_graph, groups, backup, tradeoff)}


def format_cell(value):
    if isinstance(value, str):
        return value
    return f"{value:.2f}" if math.isfinite(value) else "not reached"


def markdown(finding):
    rows = []
    for table in finding.tables:
        head, *body = ("| " + " | ".join(map(format_cell, row)) + " |" for row in table)
        rows += [head, "|---" * len(table[0]) + "|", *body, ""]
    return "\n".join(rows + [f"- {'Holds' if holds else '**Does not hold**'}: {claim}."
                             for claim, holds in finding.holds.items()])


def publish(name, finding):
    """Writes the experiment's picture, and replaces its section of the page."""
    picture = f"../img/{name}.svg"
    (ROOT / "docs" / "img").mkdir(exist_ok=True)
    (PAGE.parent / picture).write_text(finding.picture, encoding="utf-8")
    section = f"<!-- {name} -->\n![The results of `{name}`]({picture})\n\n{markdown(finding)}\n"
    page, matches = re.subn(f"(?s)<!-- {name} -->.*?(?=<!-- end -->)", lambda _: section,
                            PAGE.read_text(encoding="utf-8"))
    if matches != 1:
        raise ExperimentError(f"{PAGE} must have <!-- {name} --> once, followed by <!-- end -->")
    PAGE.write_text(page, encoding="utf-8")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("works", nargs="*",
                        help=f"the experiments to run, from {', '.join(EXPERIMENTS)} (default: "
                             "all)")
    parser.add_argument("--search", action="store_true",
                        help="first search for the best learning rates, and write them into the "
                             "job files")
    parser.add_argument("--data", type=Path, default=ROOT.parent / "shared" / "data",
                        help="folder with nips/, ml-1m/, wiki100m/, mnist/ and cifar10/")
    parser.add_argument("--program", type=Path, default=ROOT / "build" / "hemiola")
    args = parser.parse_args()
    for name in set(args.works) - set(EXPERIMENTS):
        parser.error(f"there is no experiment `{name}`; choose from {', '.join(EXPERIMENTS)}")
    lab = Lab(args.program, ROOT / "bench-results" / "reproduction", args.data.resolve(),
              search=args.search)
    as_expected = True
    for name in args.works or EXPERIMENTS:
        print(f"## {name}\n", flush=True)
        finding = EXPERIMENTS[name](lab)
        print(markdown(finding) + "\n", flush=True)
        publish(name, finding)
        as_expected &= all(holds != (claim in finding.refuted)
                           for claim, holds in finding.holds.items())
    return 0 if as_expected else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (ExperimentError, OSError, subprocess.CalledProcessError) as error:
        sys.exit(str(error))
