"""Builds and runs test suites. Their logs and reports go to build/tests."""

import argparse
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import time
import xml.etree.ElementTree as xml
from collections import Counter
from pathlib import Path

from tiers import ROOT, TIERS, Suite, TierError, read_suites

PROCESSORS = len(os.sched_getaffinity(0))
# More suites than processors, because those with real processes wait for much of their time.
PARALLEL = PROCESSORS + 2
GROUP_LIMITS = {"": PARALLEL, "simulation": PROCESSORS, "torch": max(1, PROCESSORS // 2),
                "browser": 1, "alone": 1}
TIMEOUT_S = 5000  # against hangs
SHARDS = 12  # of --all, so that none takes more than 40 minutes on two cores


def output_of(*command):
    return subprocess.check_output(command, text=True)


def find_suites(named):
    """Returns the `named` suites, or else all, in the order in which they start."""
    output_of("cmake", "--preset", "release")
    programs = json.loads(output_of("ctest", "--test-dir", "build", "--show-only=json-v1"))["tests"]
    paths = [f"build/{program['name']}" for program in programs]
    paths += sorted(str(path) for folder in ("tests", "python/tests")
                    for path in Path(folder).rglob("*_test.py"))
    listed = read_suites()
    for path in [*listed, *named]:
        if path.replace("build-tsan/", "build/") not in paths:
            raise TierError(f"{path}, named in tests/tiers.txt or as an argument, is no suite "
                            "such as build/table_test or tests/cli/runs_test.py")
    return [listed.get(path, Suite(path)) for path in dict.fromkeys(named or [*listed, *paths])]


def shard_of(suites, number):
    """Deals the suites out in turn, so that each shard gets its part of every group."""
    dealt = {suite.path for suite in sorted(suites, key=lambda one: one.group)[number - 1::SHARDS]}
    return [suite for suite in suites if suite.path in dealt]


def build(suites, environment):
    def programs_in(folder):
        return [Path(suite.path).name for suite in suites if suite.path.startswith(folder)]

    if any(suite.group == "browser" for suite in suites):
        subprocess.check_call(["scripts/setup.sh", "--browser"])
    if any(suite.path.endswith("reproduction_test.py") for suite in suites):
        subprocess.check_call(["scripts/build.sh", "bench_ssp_lda", "bench_sgd_mf"])
    if programs := programs_in("build/"):
        subprocess.check_call(["scripts/build.sh", *programs])
    if programs := programs_in("build-tsan/"):
        output_of("cmake", "--preset", "tsan")
        subprocess.check_call(["ninja", "-C", "build-tsan", "--quiet", *programs])
    if any(suite.path.endswith(".py") for suite in suites):
        subprocess.check_call(["scripts/wheel.sh", environment])


def google_tests(program):
    for line in output_of(*program, "--gtest_list_tests").splitlines():
        if not line.startswith(" "):
            prefix = line.partition(" ")[0]
        else:
            yield prefix + line.split()[0]


def command_of(suite, tiers, report):
    if suite.path.endswith(".py"):
        return ["python", "-m", "pytest", "-q", "-p", "tiers", suite.path, f"--junitxml={report}",
                *(f"--tier={tier}" for tier in tiers)]
    program = [suite.path]
    if suite.group == "simulation":
        program = ["nice", *program]
    tests = list(google_tests(program))
    others = set(tests) - set(suite.select(tests, tiers))
    return [*program, "--gtest_brief=1", f"--gtest_output=xml:{report}",
            f"--gtest_filter=-{':'.join(others)}"]


def outcomes(report, exit_code):
    """Returns pairs of "passed", "failed" or "skipped" and the name of a test."""
    found = []
    with contextlib.suppress(OSError, xml.ParseError):
        for case in xml.parse(report).iter("testcase"):
            marks = {child.tag for child in case} | {case.get("result")}
            found.append(("failed" if marks & {"failure", "error"} else
                          "skipped" if marks & {"skipped", "suppressed"} else "passed",
                          case.get("name")))
    if (exit_code != 0 or not found) and "failed" not in dict(found):
        found.append(("failed", f"crashed, timed out or ran no test (exit code {exit_code})"))
    return found


class Execution:
    def __init__(self, suite, tiers, folder):
        self.suite = suite
        self._report = folder / (suite.path.replace("/", "-") + ".xml")
        self._log = self._report.with_suffix(".log")
        self._start = time.monotonic()
        with open(self._log, "w") as log:
            self._process = subprocess.Popen(
                command_of(suite, tiers, self._report), stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, process_group=0)

    def is_over(self):
        return self._process.poll() is not None or time.monotonic() > self._start + TIMEOUT_S

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)

    def finish(self):
        self.kill()
        found = outcomes(self._report, self._process.wait())
        failure = " FAILED\n" + self._log.read_text(errors="replace")
        print(f"{time.monotonic() - self._start:5.0f} s  {self.suite.path}"
              f"{failure if 'failed' in dict(found) else ''}", flush=True)
        return [(outcome, f"{self.suite.path}: {name}") for outcome, name in found]


def may_start(group, running_groups):
    if "alone" in (group, *running_groups):
        return not running_groups
    return len(running_groups) < PARALLEL and running_groups.count(group) < GROUP_LIMITS[group]


def run(suites, tiers, folder):
    waiting, running, results = list(suites), [], []
    try:
        while waiting or running:
            for suite in list(waiting):
                if may_start(suite.group, [other.suite.group for other in running]):
                    waiting.remove(suite)
                    running.append(Execution(suite, tiers, folder))
            time.sleep(0.1)
            for execution in [other for other in running if other.is_over()]:
                running.remove(execution)
                results += execution.finish()
    finally:
        for execution in running:
            execution.kill()
    return results


def main():
    parser = argparse.ArgumentParser("scripts/test.sh", description=__doc__)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--gate", action="store_true", help="what .ci/run adds to the quick tier")
    choice.add_argument("--all", action="store_true", help="every test, with all seeds")
    parser.add_argument("--shard", type=int, choices=range(1, SHARDS + 1), help="a part of --all")
    parser.add_argument("suites", nargs="*", help="such as build/table_test, to run only these")
    options = parser.parse_args()
    if options.shard and (options.suites or not options.all):
        parser.error("--shard is a part of --all")
    name = "gate" if options.gate else "all" if options.all or options.suites else "quick"
    tiers = TIERS if name == "all" else [name]
    folder = ROOT / "build/tests" / name
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)

    suites = [suite for suite in find_suites(options.suites) if suite.has_tests_in(tiers)]
    if options.shard:
        suites = shard_of(suites, options.shard)
    is_quick = name == "quick" or not any(suite.has_tests_in(TIERS[1:]) for suite in suites)
    environment = "quick" if is_quick else "all"
    print(f"building {len(suites)} test suites", flush=True)
    build(suites, environment)
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # or each process compiles PyTorch anew
    os.environ.update(PATH=f"{ROOT}/build/env/{environment}/bin:{os.environ['PATH']}",
                      PYTHONPATH=str(ROOT / "tests/runner"), OMP_NUM_THREADS="1")
    if options.all:
        os.environ["HEMIOLA_ALL_SEEDS"] = "1"
    results = run(suites, tiers, folder)

    for outcome, test in sorted(results, reverse=True):
        if outcome != "passed":
            print(f"{outcome}: {test}")
    counts = Counter(outcome for outcome, _ in results)
    total = f"{counts['passed']} passed, {counts['failed']} failed"
    (folder / "total").write_text(total + "\n")
    print(total)
    return 0 if results and not counts["failed"] else 1


if __name__ == "__main__":
    # With handlers, the suites also get these signals if our caller ignores them, as `&` does.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda number, frame: sys.exit(128 + number))
    try:
        sys.exit(main())
    except subprocess.CalledProcessError as error:
        sys.exit(f"test.sh: {error.cmd[0]} has failed")
    except TierError as error:
        sys.exit(f"test.sh: {error}")
