"""Lightning on unequal and unreliable machines, with the same result as on one.

    trainer = lightning.Trainer(strategy=hemiola.lightning.Strategy(), accumulate_grad_batches=16)

A batch of the DataLoader is a micro-batch, and accumulate_grad_batches of them are one step of the
whole job, however many nodes it has. On a slow network, use Strategy(scheme="diloco"). See
docs/python/frameworks.md.
"""

from ._strategy import Strategy

__all__ = ["Strategy"]
