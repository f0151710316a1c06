"""One node of the jobs of quality.py. It trains the example click model on generated clicks.

At the end, one node writes what it has measured to FOLDER/result.json, and the predictions for the
first held-out examples to FOLDER/predictions.npy.
"""

import argparse
import json
import os
import signal
import sys
from pathlib import Path

import hemiola.torch
import numpy as np
import torch

sys.path.append(str(Path(__file__).resolve().parents[2] / "examples/pytorch"))
from clicks import ClickModel, GeneratedClicks, already_a_batch, log_loss  # noqa: E402

FIRST_HELD_OUT = 2**40
BATCH_SIZE = 1024


@torch.no_grad()
def predictions_of(model: ClickModel) -> np.ndarray:
    counts, ids, _ = GeneratedClicks(BATCH_SIZE, FIRST_HELD_OUT).__getitems__([*range(BATCH_SIZE)])
    return model(counts, ids).numpy()


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("folder", type=Path)
    parser.add_argument("--examples", type=int, required=True)
    parser.add_argument("--held-out", type=int, default=200_000)
    parser.add_argument("--epochs", type=int, default=1)
    parser.add_argument("--dim", type=int, default=16)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--kill", action="store_true", help="node 0 fails half way")
    arguments = parser.parse_args()
    should_fail = arguments.kill and (os.environ["HEMIOLA_NODE"]
                                      == os.environ["HEMIOLA_RESTARTS"] == "0")

    held_out = GeneratedClicks(arguments.held_out, FIRST_HELD_OUT)
    torch.manual_seed(arguments.seed)
    model = ClickModel(arguments.dim)
    optimizer = torch.optim.Adam(model.parameters(), lr=0.003)
    run = hemiola.torch.join(model, optimizer, scheme="ssp(3)", seed=arguments.seed)
    loader = run.loader(GeneratedClicks(arguments.examples), BATCH_SIZE, collate_fn=already_a_batch)
    for _ in run.epochs(arguments.epochs):
        model.train()
        for step in loader:
            for counts, ids, labels in step:
                log_loss(model(counts, ids), labels).backward()
            if should_fail and step.index >= len(loader) // 2:
                os.kill(os.getpid(), signal.SIGKILL)
            optimizer.step()
        model.eval()
        with torch.no_grad():
            loss = run.mean(log_loss(model(counts, ids), labels) for counts, ids, labels
                            in run.shard(held_out, BATCH_SIZE, collate_fn=already_a_batch))
        result = {"log_loss": loss, "rows": run.count_rows(model.categories.table)}
        run.once(lambda: (arguments.folder / "result.json").write_text(json.dumps(result)))
        run.once(lambda: np.save(arguments.folder / "predictions.npy", predictions_of(model)))


if __name__ == "__main__":
    main()
