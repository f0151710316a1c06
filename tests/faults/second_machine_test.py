"""The simulator says what a second node gives: the short form of bench/scaling/second_machine.py."""

import os
import pathlib
import subprocess
import sys

import pytest

BENCH = pathlib.Path(__file__).parents[2] / "bench" / "scaling" / "second_machine.py"

pytestmark = pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs two cores")


def bench(program, *words):
    return subprocess.run([sys.executable, BENCH, "--short", "--program", program, *words],
                          capture_output=True, text=True, timeout=300, check=False)


def test_two_simulated_nodes_take_about_as_long_as_two_real_ones(hemiola):
    done = bench(hemiola.program)
    if done.returncode != 0:  # other programs may have had a core for a while
        done = bench(hemiola.program)
    assert done.returncode == 0, done.stdout + done.stderr


def test_real_nodes_that_lose_time_are_noticed(hemiola, tmp_path):
    slow = tmp_path / "slow"
    slow.write_text(f'#!/bin/sh\nexec "{hemiola.program}" "$@" '
                    '${RANK:+--stall-chance=1 --stall=3ms}\n')
    slow.chmod(0o755)
    done = bench(slow, "--only", "mf", "--runs", "1")
    assert done.returncode == 1 and "2 simulated nodes take 0." in done.stderr
