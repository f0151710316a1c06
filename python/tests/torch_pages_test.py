"""Runs the documents whose code needs PyTorch, as they are written."""

import re
from pathlib import Path

import pages_test
import pytest
from conftest import ROOT
from hemiola._runtime.exit import end_open_run


@pytest.mark.parametrize("page", pages_test.TORCH_PAGES, ids=lambda page: page.stem)
def test_the_page_runs(page):
    pages_test.test_the_page_runs(page)
    end_open_run()  # as the end of a script would


def test_the_scripts_for_getting_started_run_with_their_commands():
    page = (ROOT / "docs/getting-started.md").read_text()
    scripts = re.findall(r"(?s)```python\n# (\w+\.py)\n(.*?)```", page)
    assert len(scripts) == page.count("```python")
    for name, code in scripts:
        Path(name).write_text(code)
    for commands in re.findall(r"(?s)```sh\n(.*?)```", page):
        pages_test.run_commands(commands)
    assert Path("alone.safetensors").exists()
