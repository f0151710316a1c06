"""Embeddings whose rows are in the job's tables. docs/python/embeddings.md is the guide.

    modules.py      Embedding and EmbeddingBag, which get their rows from one of the next two
    tables.py       pulls the rows of a running job, and pushes their gradients
    saved_rows.py   reads the rows of a saved model
    bags.py         sums bags of rows, with a cheap backward pass
    batch_ids.py    finds out which parts of a batch are ids, so that their rows can be prefetched
"""
