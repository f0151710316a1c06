#!/usr/bin/env python3
"""Summarises a run of ctest: lists the failed and the skipped tests, and prints the totals.

usage: tally.py FOLDER...

Each folder contains ctest.xml, and the report NAME.xml of each test program. The exit code is 1 if
a test failed, a program crashed, timed out or exited with an error, or a folder has no tests.
"""

import sys
import xml.etree.ElementTree as xml
from pathlib import Path


def outcome(case):
    """Returns "passed", "failed" or "skipped" for a test case of pytest or GoogleTest."""
    if case.find("failure") is not None or case.find("error") is not None:
        return "failed"
    if case.find("skipped") is not None or case.get("result") in ("skipped", "suppressed"):
        return "skipped"
    return "passed"


def cases_of(report):
    try:
        return list(xml.parse(report).iter("testcase"))
    except (OSError, xml.ParseError):
        return []


def main(folders):
    found = {"passed": [], "failed": [], "skipped": []}
    for folder in map(Path, folders):
        programs = cases_of(folder / "ctest.xml")
        if not programs:
            found["failed"].append(f"{folder}: no test was run")
        for program in programs:
            name = program.get("name")
            results = {status: [] for status in found}
            for case in cases_of(folder / f"{name}.xml"):
                results[outcome(case)].append(f"{name}: {case.get('classname')}.{case.get('name')}")
            if program.get("status") != "run" and not results["failed"]:
                results["failed"].append(f"{name}: crashed, timed out or exited with an error")
            for status, tests in results.items():
                found[status] += tests
    for status in ("skipped", "failed"):
        for test in found[status]:
            print(f"{status}: {test}")
    print(f"{len(found['passed'])} passed, {len(found['failed'])} failed")
    return 1 if found["failed"] else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
