"""Trains a model with embeddings: each node steps its own optimizer on its share of each batch.

The dense parameters are a replica. The result depends a little on the node count and on timing.
"""
