"""Checks how bench/run.py judges figures."""

import runpy
from pathlib import Path

import pytest

BENCH = Path(__file__).resolve().parents[1] / "bench"
RUNNER = runpy.run_path(str(BENCH / "run.py"))


def faults(goal, baseline, *values):
    return RUNNER["judge"]({"speed": RUNNER["Figure"](goal, baseline)},
                           "".join(f"text\nRESULT speed {value} x\n" for value in values))


@pytest.mark.parametrize(("goal", "baseline", "noise", "regression"), [
    (">= 80", 20, 19, 17),  # the goal is missed by far
    (">= 80", 100, 92, 85),  # the goal is met even after the regression
    ("<= 1.5", 2, 2.1, 2.3),
    ("<= 0.5", 0, 0.04, 0.06),
    ("<= 0", 0, 0, 1),
    (">= 1", 1, 1, "nan")])
def test_only_the_baseline_decides(goal, baseline, noise, regression):
    assert not faults(goal, baseline, noise)
    assert faults(goal, baseline, regression)


def test_one_bad_run_of_three_is_no_regression():
    assert not faults(">= 1", 1, 1, 0.5, 1)
    assert faults(">= 1", 1, 1, 0.5, 0.5)


def test_a_figure_that_was_not_printed_is_a_fault_unless_its_data_are_absent():
    assert faults(">= 1", 1)
    assert not RUNNER["judge"]({"speed": RUNNER["Figure"](">= 1", 1)}, "Skipped, because\n")


def test_a_command_that_fails_is_noticed_although_its_output_is_kept(tmp_path):
    assert RUNNER["run"]("echo a; false", tmp_path / "log") == (False, "a\n")


def test_every_baseline_names_its_commit_and_no_tolerance_is_widened():
    for benchmark in RUNNER["read_benchmarks"](BENCH / "benchmarks.toml").values():
        for figure in benchmark.figures.values():
            figure.meets_goal(0)  # raises if the goal is malformed
            assert benchmark.commit or figure.baseline is None
            assert figure.tolerance <= 0.1
