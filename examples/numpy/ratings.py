"""Learns a vector for each user and each item from ratings, in plain NumPy on sparse tables.

    python ratings.py                                     # alone
    hemiola run -n 4 python ratings.py                    # four nodes, any of which you may kill
    hemiola run -n 2 --resume python ratings.py 15        # continues that run up to 15 epochs

docs/python/tables.md explains it.
"""

import sys

import hemiola
import numpy as np


def generated_ratings(count):
    """Returns raw 64-bit user ids, item names, and ratings generated from four latent factors."""
    random = np.random.default_rng(0)  # every node must have the same data
    user_ids = random.integers(-2**63, 2**63, 2000)
    item_names = np.array([f"item-{number}" for number in range(500)])
    tastes, traits = random.normal(size=(2000, 4)), random.normal(size=(500, 4))
    user, item = random.integers(2000, size=count), random.integers(500, size=count)
    stars = (tastes[user] * traits[item]).sum(axis=1) / 2 + random.normal(0, 0.1, count)
    return user_ids[user], item_names[item], stars.astype(np.float32)


epochs = int(sys.argv[1]) if len(sys.argv) > 1 else 10
user, item, stars = generated_ratings(120_000)
item = hemiola.hash_ids(item)  # tables take strings too, but would hash them in every call
training, held_out = 100_000, (user[100_000:], item[100_000:], stars[100_000:])

run = hemiola.join()
users = run.table("users", dim=16, init=hemiola.normal(0.1), optimizer=hemiola.Adagrad(lr=0.2))
items = run.table("items", dim=16, init=hemiola.normal(0.1), optimizer=hemiola.Adagrad(lr=0.2))


def squared_error(user, item, stars):
    return np.mean(((users.pull(user) * items.pull(item)).sum(axis=1) - stars)**2)


for epoch in run.epochs(epochs):
    for block in run.blocks(training, size=1000):
        p, q = users.pull(user[block]), items.pull(item[block])
        error = (p * q).sum(axis=1) - stars[block]
        users.push(user[block], error[:, None] * q)
        items.push(item[block], error[:, None] * p)
        run.add(error @ error)
        run.step()
    loss = run.totals()[0] / training
    rmse = run.mean(squared_error(*batch) for batch in run.shard(held_out, 2000))**0.5
    run.log(loss=loss, rmse=rmse)
run.finish()
