"""Runs the blocks of Python and `sh` in the documents, as they are written."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pyarrow as pa
import pytest
from conftest import ROOT, ratings

MODEL_PAGES = [page for page in sorted((ROOT / "docs/models").glob("*.md"))
               if "```python" in page.read_text()]
PAGES = [ROOT / "README.md", *sorted((ROOT / "docs/python").glob("*.md")), *MODEL_PAGES]
TORCH_PAGES = [page for page in PAGES if re.search(  # torch_pages_test.py runs these
    r"(?m)^(import|from) hemiola\.(torch|accelerate|transformers|lightning)", page.read_text())]
OTHER_PAGES = [page for page in PAGES  # the two others have suites of their own
               if page not in TORCH_PAGES and page.name not in ("ray.md", "unchanged.md")]


def run_commands(code):
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    subprocess.run(["sh", "-ec", code], check=True, env=os.environ | {"PATH": path})


def run_page(page):
    events = ratings().set_axis(["user", "item", "rating"], axis=1)
    events.replace({"u1": "ann", "u2": "bob"}).to_csv("ratings.csv", index=False)
    blocks, names = re.findall(r"(?s)```(python|sh)\n(.*?)```", page.read_text()), {}
    assert blocks
    for language, code in blocks:
        if language == "python":
            exec(compile(code, page.name, "exec"), names)
        else:
            run_commands(code)


@pytest.mark.parametrize("page", OTHER_PAGES, ids=lambda page: page.stem)
def test_the_page_runs(page):
    real = ROOT.parent / "shared/data/ml-100k/u.data.zst"
    if real.exists():
        Path("u.data").write_bytes(pa.input_stream(real).read())
    else:  # MovieLens may not be redistributed, so generate a file in the same format
        synthetic = ratings().assign(who=lambda table: table.who.str[1:], time=881250949)
        synthetic.to_csv("u.data", sep="\t", header=False, index=False)
    run_page(page)
