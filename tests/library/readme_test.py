"""Runs the README's commands, as written, against the installed package.

python/tests/torch_pages_test.py runs its Python code, and tests/fresh_clone.sh its scripts.
"""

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
    assert len(code_blocks("bash")) == 1


def test_a_built_in_model_is_trained_and_simulated(hemiola, shell):
    shell(code_blocks("bash")[0])
    assert hemiola.summary("runs/shop")["nodes"] == 4
    assert hemiola.summary("runs/train/sim")["nodes"] == 16
