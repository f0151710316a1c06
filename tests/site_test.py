"""Builds the documentation site, which fails on any warning, and checks the generated pages."""

import os
import re
import subprocess
from pathlib import Path

import pytest
from conftest import ROOT


@pytest.fixture(scope="module")
def program(pytestconfig):
    return Path(pytestconfig.getoption("--program")).resolve()


@pytest.fixture(scope="module")
def site(program):
    subprocess.run([ROOT / "scripts/docs.sh"], check=True,
                   env=os.environ | {"HEMIOLA_PROGRAM": str(program)})
    return ROOT / "build/site"


def anchors(page):
    return set(re.findall(r' id="([^"]+)"', page.read_text()))


def test_no_page_loads_anything_from_another_server(site):
    remote = re.compile(r'<(?:script|link|img|iframe)\b[^>]*\b(?:src|href)="(?:https?:)?//[^"]*')
    assert [tag for page in site.rglob("*.html") for tag in remote.findall(page.read_text())] == []


def test_the_python_reference_has_functions_and_methods(site):
    folder = site / "generated/python"
    assert {"hemiola.join", "hemiola.Run.table", "hemiola.Table.pull", "hemiola.Recommender.fit",
            "hemiola.Error"} <= anchors(folder / "hemiola.html")
    assert "hemiola.torch.Run.loader" in anchors(folder / "hemiola.torch.html")


def test_the_cpp_reference_has_public_members_and_no_private_ones(site):
    found = anchors(site / "generated/cpp/run.html")
    assert {"result", "for_each_block", "state", "join", "simulate"} <= found
    assert "state_in_place" not in found


def test_every_setting_has_a_row(site, program):
    listing = subprocess.run([program, "options", "--all"], check=True, capture_output=True,
                             text=True).stdout
    rows = re.findall(r"<tr>\s*<td><code>\w+\.(\w+)</code>",
                      (site / "generated/settings.html").read_text())
    assert rows == re.findall(r"(?m)^  (\w+)", listing)


def test_a_link_to_a_source_file_leads_to_its_page_or_becomes_text(site):
    assert 'examples/pytorch.html#clickspy"' in (site / "python/embeddings.html").read_text()
    assert "Apache License 2.0 (<code>LICENSE</code>)" in (site / "index.html").read_text()
