"""Runs the README's commands and its C++ program, as written, against the installed package.

python/tests/pages_test.py runs its Python example, and tests/fresh_clone.sh runs its two scripts.
"""

import json
import os
import pathlib
import re
import subprocess

import pytest
from conftest import ROOT

README = (ROOT / "README.md").read_text()


def code_blocks(language):
    return re.findall(rf"(?s)```{language}\n(.*?)```", README)


@pytest.fixture
def shell(hemiola):
    """Runs a script in an empty folder, where Hemiola is installed like any other package."""
    prefix = hemiola.folder / "prefix"
    subprocess.run(["cmake", "--install", pathlib.Path(hemiola.program).parent, "--prefix", prefix],
                   check=True, capture_output=True)
    path = f"{prefix / 'bin'}:{os.environ['PATH']}"

    def run(script):
        done = subprocess.run(["sh", "-ec", script], cwd=hemiola.folder, text=True, timeout=600,
                              capture_output=True, env=hemiola.environment({"PATH": path}))
        assert done.returncode == 0, done.stdout + done.stderr

    return run


def test_every_block_of_commands_has_a_test_here():
    assert len(code_blocks("bash")) == 2


def test_a_built_in_model_is_trained_and_simulated(hemiola, shell):
    shell(code_blocks("bash")[0])
    assert hemiola.summary("runs/shop")["nodes"] == 4
    assert hemiola.summary("runs/train/sim")["nodes"] == 16


def test_the_custom_training_loop_learns_on_one_node_and_on_four(hemiola, shell):
    hemiola.write("fit.cc", code_blocks("cpp")[0])
    hemiola.write("CMakeLists.txt", code_blocks("cmake")[0])
    shell(code_blocks("bash")[1])
    for run, nodes in [("runs/fit/1", 1), ("runs/fit/2", 4)]:
        assert hemiola.summary(run)["nodes"] == nodes
        last_epoch = (hemiola.folder / run / "metrics.jsonl").read_text().splitlines()[-1]
        assert json.loads(last_epoch).get("loss", 0) < 1e-4
        assert (hemiola.folder / run / "model/manifest.json").exists()
