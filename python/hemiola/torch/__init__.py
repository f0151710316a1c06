"""Trains a PyTorch model on unequal and unreliable machines, with the same result as on one.

    run = hemiola.torch.join(model.to(hemiola.torch.device()), optimizer, state=[scheduler])
    loader = run.loader(dataset, batch_size=256, micro_batch_size=16)
    for epoch in run.epochs(10):
        for step in loader:              # one optimizer step, the same on every node
            for x, y in step:            # this node's micro-batches: faster nodes get more
                criterion(model(x), y).backward()
            optimizer.step(); scheduler.step(); optimizer.zero_grad()
    run.save("model.safetensors")

docs/python/pytorch.md is the tutorial. An Embedding or an EmbeddingBag spreads its rows over the
nodes (docs/python/embeddings.md).
"""

from .._base.optional import import_optional

import_optional("torch", "hemiola.torch")

from ._devices.choice import device  # noqa: E402
from ._embeddings.modules import Embedding, EmbeddingBag  # noqa: E402
from ._embeddings.saved import load_model, write_model  # noqa: E402
from ._join import join  # noqa: E402
from ._loader import Loader, Step  # noqa: E402
from ._run import Run  # noqa: E402

__all__ = ["Embedding", "EmbeddingBag", "Loader", "Run", "Step", "device", "join", "load_model",
           "write_model"]
