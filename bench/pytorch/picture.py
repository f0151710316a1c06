#!/usr/bin/env python3
"""Draws the README's picture: which node has computed each micro-batch of a job that loses one.

    python bench/pytorch/picture.py docs/img/promise.svg

It fails unless the job ends with the weights of a lone process. The nodes sleep for their speeds.
"""

import hashlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))
from svg import COLOURS, FAINT, text

STEPS, MICRO_BATCHES, KILLED_IN = 48, 16, 12
NODES = {"a fast node": 0.05, "a slower one": 0.1, "the slowest": 0.2}  # seconds per micro-batch
CELL, LEFT, TOP = 15, 40, 62


def train() -> None:
    import hemiola.torch
    import torch
    torch.manual_seed(0)
    points, model = torch.randn(STEPS * MICRO_BATCHES, 8), torch.nn.Linear(8, 1)
    optimizer = torch.optim.AdamW(model.parameters())
    run = hemiola.torch.join(model, optimizer, quiet=True)
    authors = []
    for step in run.loader(points, MICRO_BATCHES, 1):
        if step.number == KILLED_IN and run.id == 1:
            os.kill(os.getpid(), signal.SIGKILL)
        for x in step:
            time.sleep(list(NODES.values())[run.id] * (run.workers > 1))
            (model(x) - x.norm()).square().mean().backward()
            step.record(*(run.id * MICRO_BATCHES * (index == step.micro_batch)
                          for index in range(MICRO_BATCHES)))
        optimizer.step()
        authors.append([round(mean) for mean in step.means])
    if run.id == 0:
        weights = torch.nn.utils.parameters_to_vector(model.parameters()).detach().numpy()
        Path("result").write_text(json.dumps([hashlib.sha256(weights).hexdigest()[:12], authors]))


def result_of(*launcher: str) -> tuple[str, list[list[int]]]:
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([sys.executable, *launcher, Path(__file__).resolve(), "--train"], cwd=folder,
                       env=os.environ | {"OMP_NUM_THREADS": "1"}, check=True)
        return json.loads(Path(folder, "result").read_text())


def draw(authors: list[list[int]], weights: str) -> str:
    back = next(step for step in range(KILLED_IN + 1, STEPS) if 1 in authors[step])
    width, bottom = LEFT + STEPS * CELL + 10, TOP + MICRO_BATCHES * CELL
    parts = [f'<rect width="{width}" height="{bottom + 56}" fill="white"/>']
    for number, name in enumerate(NODES):
        parts.append(text(LEFT + 130 * number, 22, f"■ {name}", "start", COLOURS[number], 14))
    for step, note in (KILLED_IN, "▼ killed"), (back, "▼ its replacement joins"):
        parts.append(text(LEFT + step * CELL + 1, TOP - 8, note, "start", COLOURS[1], 14))
    parts += [f'<rect x="{LEFT + step * CELL}" y="{TOP + row * CELL}" width="{CELL - 2}" '
              f'height="{CELL - 2}" fill="{COLOURS[node]}"/>'
              for step, nodes in enumerate(authors) for row, node in enumerate(sorted(nodes))]
    middle = (TOP + bottom) / 2
    parts += [text(24, middle, "the micro-batches of a step", colour=FAINT, size=13,
                   more=f' transform="rotate(-90 24 {middle})"'),
              text(LEFT, bottom + 16, "steps →", "start", FAINT, 13),
              text(width / 2, bottom + 42, f"The weights have the hash {weights}, and so have "
                   "those of one process that trains alone.", size=14)]
    return (f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {bottom + 56}" '
            'font-family="sans-serif">\n' + "\n".join(parts) + "\n</svg>\n")


def main() -> None:
    if sys.argv[1] == "--train":
        return train()
    alone, _ = result_of()
    weights, authors = result_of("-m", "hemiola", "run", "-n", "3", sys.executable)
    if weights != alone:
        sys.exit(f"the job has ended with the weights {weights}, and the lone process with {alone}")
    Path(sys.argv[1]).write_text(draw(authors, weights))


if __name__ == "__main__":
    main()
