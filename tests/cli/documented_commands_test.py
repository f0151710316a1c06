"""Runs the commands on the pages in docs/concepts, as they are written."""

import re
import shlex

import pytest
from conftest import ROOT

PAGES = sorted((ROOT / "docs/concepts").glob("*.md"))


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_the_commands_on_a_concept_page_succeed(hemiola, page):
    (hemiola.folder / "examples").symlink_to(ROOT / "examples")
    commands = "".join(re.findall(r"(?s)```sh\n(.*?)```", page.read_text())).splitlines()
    assert commands
    for program, *words in map(shlex.split, commands):
        assert program == "hemiola"
        done = hemiola.run(*words)
        assert done.returncode == 0, done.stderr
