"""Trains any PyTorch model on unequal and unreliable machines, with the same result as on one.

    run = hemiola.torch.join(model, optimizer, state=[scheduler])
    loader = run.loader(dataset, batch_size=256, micro_batch_size=16)
    for epoch in run.epochs(10):
        for step in loader:              # one optimizer step, the same on every node
            for x, y in step:            # this node's micro-batches: faster nodes get more
                criterion(model(x), y).backward()
            optimizer.step(); scheduler.step(); optimizer.zero_grad()
    run.save("model.safetensors")

docs/python/pytorch.md is the tutorial. The package is plain Python on top of the engine's exact
steps, so the wheel does not depend on a version of PyTorch.
"""

from .._optional import needed

needed("torch", "hemiola.torch")

from ._loader import Loader, Step  # noqa: E402
from ._run import Run, join  # noqa: E402

__all__ = ["Loader", "Run", "Step", "join"]
