"""The command line of a benchmark whose cases train on English text."""

import argparse
import sys
from collections.abc import Collection
from pathlib import Path

from nodes import DATA


def parse_arguments(description: str, cases: Collection[str], **numbers: int) -> argparse.Namespace:
    """`numbers` are further options with their defaults. Exits with 0 if the text is absent."""
    parser = argparse.ArgumentParser(description=description,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", default=list(cases), help="default: all")
    for name, default in numbers.items():
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("--text", type=Path, default=DATA / "wiki100m/wiki100m.bz2")
    args = parser.parse_args()
    if not set(args.cases) <= set(cases):
        parser.error(f"the cases are {', '.join(cases)}")
    if not args.text.exists():
        print(f"Skipped, because there is no {args.text}. Pass English text in bzip2 with --text.")
        sys.exit(0)
    return args
