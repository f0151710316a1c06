"""Runs the documents whose code needs PyTorch, as they are written."""

import math
import re
from pathlib import Path

import datasets
import hemiola.torch
import numpy as np
import pages_test
import pytest
import torch
from conftest import ROOT
from hemiola._runtime.exit import end_open_run


@pytest.mark.parametrize("page", pages_test.TORCH_PAGES, ids=lambda page: page.stem)
def test_the_page_runs(page):
    pages_test.test_the_page_runs(page)
    end_open_run()  # as the end of a script would


@pytest.mark.parametrize("side, saved", [("-", "model.pt"), ("+", "model.safetensors")])
def test_both_sides_of_the_diff_in_the_readme_train(side, saved):
    diff = re.search(r"(?s)```diff\n(.*?)```", (ROOT / "README.md").read_text())[1]
    x, model, criterion = torch.randn(512, 1), torch.nn.Linear(1, 1), torch.nn.MSELoss()
    exec("\n".join(line[1:] for line in diff.splitlines() if line[:1] in (side, " ")),
         {"torch": torch, "dataset": torch.utils.data.TensorDataset(x, 3 * x), "model": model,
          "criterion": criterion, "optimizer": torch.optim.SGD(model.parameters(), lr=0.2)})
    end_open_run()
    assert criterion(model(x), 3 * x) < 1e-3 and Path(saved).exists()


@pytest.mark.parametrize("page, code", [
    pytest.param(page, code, id=page.stem) for page in sorted((ROOT / "docs").rglob("*.md"))
    for code in re.findall(r"(?s)```py\n(.*?)```", page.read_text())])
def test_a_fragment_runs_inside_a_script(page, code):
    if page in pages_test.OTHER_PAGES:
        with hemiola.join() as run:
            exec(code, {"run": run, "hemiola": hemiola, "np": np})
        return
    Path("texts.json").write_text('{"text": "a"}\n')
    tokens = torch.utils.data.TensorDataset(*torch.randint(8, (2, 32, 8)))
    model, criterion = torch.nn.Embedding(8, 8), torch.nn.functional.cross_entropy
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    with hemiola.torch.join(model, optimizer) as run:
        exec(code, {"run": run, "model": model, "optimizer": optimizer, "validation": tokens,
                    "loader": run.loader(tokens, batch_size=16, micro_batch_size=4),
                    "criterion": criterion, "cross_entropy": criterion, "files": "texts.json",
                    "tokenize": dict, "pad": list, "datasets": datasets, "math": math,
                    "torch": torch, "train_data": torch.randint(8, (1000,)), "max_iters": 3,
                    "get_lr": lambda step: 0.1})


def test_the_scripts_for_getting_started_run_with_their_commands():
    page = (ROOT / "docs/getting-started.md").read_text()
    scripts = re.findall(r"(?s)```python\n# (\w+\.py)\n(.*?)```", page)
    assert len(scripts) == page.count("```python")
    for name, code in scripts:
        Path(name).write_text(code)
    for commands in re.findall(r"(?s)```sh\n(.*?)```", page):
        pages_test.run_commands(commands)
    assert Path("alone.safetensors").exists()
