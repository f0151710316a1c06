"""Trains a model with embeddings: each node steps its own optimizer on its share of each batch.

The dense parameters are a replica (../_replica.py), whose changes the engine averages over the
nodes, and the rows of embeddings are in tables. No node waits for a sum of gradients, so unlike
with exact steps the result depends a little on the number of nodes and on timing.

    run.py          declares everything to the engine
    loader.py       cuts the engine's blocks into steps
    node_state.py   the optimizers and other objects, of which every node has its own
    progress.py     how far the job is, and the schedulers that follow it
    saved.py        loads a saved model for predictions, and writes one with pretrained vectors
"""
