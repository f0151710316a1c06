#!/usr/bin/env python3
"""Do two simulated nodes take about as long as two real ones? Needs two idle cores.

usage: bench/scaling/simulator_accuracy.py [PROGRAM]     default: build/hemiola

Runs the short form of second_machine.py, which fails if the prediction is off. As a negative
control it then slows the real nodes down, which the comparison must notice.
"""

import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent


def compare(program, *args):
    command = [sys.executable, HERE / "second_machine.py", "--short", "--program", program, *args]
    return subprocess.run(command, stderr=subprocess.PIPE, text=True, check=False)


def main(program=HERE.parents[1] / "build" / "hemiola"):
    program = Path(program).resolve()
    done = compare(program)
    if done.returncode != 0:
        return done.stderr
    with tempfile.TemporaryDirectory() as folder:
        slow = Path(folder, "slow")
        slow.write_text(f'#!/bin/sh\nexec "{program}" "$@" '
                        '${HEMIOLA_NODE:+--stall-chance=1 --stall=3ms}\n')
        slow.chmod(0o755)
        done = compare(slow, "--only", "mf", "--runs", "1")
    if done.returncode != 1 or "2 simulated nodes take 0." not in done.stderr:
        return f"real nodes that stall were not noticed\n{done.stderr}"
    return None


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
