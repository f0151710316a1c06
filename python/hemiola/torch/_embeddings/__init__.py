"""Embeddings whose rows are in the job's tables. docs/python/embeddings.md is the guide."""
