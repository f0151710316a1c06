"""Recommends items with two towers, and learns from negative samples that the tables draw.

    python two_towers.py                      # alone
    hemiola run -n 4 python two_towers.py     # on four nodes

One tower turns a user's id and recent items into a vector, and the other is a table of items.
docs/python/embeddings.md is the guide.
"""

import argparse

import hemiola.torch
import numpy as np
import torch
from torch import nn

ITEMS, GENRES, DIM, NEGATIVES = 2000, 50, 32, 200


def generated_visits(count: int) -> list[tuple[int, list[int], int]]:
    """Returns synthetic visits, whose items are mostly of the user's favourite genre.

    A visit consists of a user's raw id, up to five earlier items, and the next item.
    """
    random = np.random.default_rng(0)  # every node must have the same data
    users = random.integers(count // 10, size=count)
    popular = (ITEMS // GENRES * random.random((count, 6)) ** 2).astype(np.int64)
    genres = np.where(random.random((count, 6)) < 0.9, users[:, None] % GENRES,
                      random.integers(GENRES, size=(count, 6)))
    items = (popular * GENRES + genres).tolist()
    ids = hemiola.hash_ids([f"user-{user}" for user in users]).tolist()
    return [(user, own[1:1 + length], own[0])
            for user, own, length in zip(ids, items, random.integers(6, size=count))]


def collate(visits: list[tuple[int, list[int], int]]) -> dict[str, torch.Tensor]:
    """The histories differ in length, so they become one vector with offsets."""
    users, histories, items = zip(*visits)
    return {"user": torch.tensor(users), "item": torch.tensor(items),
            "history": torch.tensor([item for own in histories for item in own], dtype=torch.int64),
            "offsets": torch.tensor([0, *map(len, histories[:-1])]).cumsum(0)}


class TwoTowers(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.users = hemiola.torch.Embedding("users", DIM, optimizer=hemiola.Adagrad(lr=0.02))
        self.history = hemiola.torch.EmbeddingBag("history", DIM, mode="mean",
                                                  optimizer=hemiola.Adagrad(lr=0.1))
        self.user_tower = nn.Linear(2 * DIM, DIM)
        # A sampler must know the ids of its table, so this table has a fixed number of rows.
        self.items = hemiola.torch.Embedding("items", DIM, optimizer=hemiola.Adagrad(lr=0.1),
                                             rows=ITEMS)

    def forward(self, batch: dict[str, torch.Tensor]) -> torch.Tensor:
        """Returns the vectors of the users."""
        history = self.history(batch["history"], batch["offsets"])
        return self.user_tower(torch.cat([self.users(batch["user"]), history], dim=1))


def sampled_softmax(model: TwoTowers, batch: dict[str, torch.Tensor], negatives: torch.Tensor,
                    log_frequency: torch.Tensor) -> torch.Tensor:
    """Returns the loss. Subtracting each item's log frequency removes the bias of the sampling."""
    users, items = model(batch), batch["item"]
    positive = (users * model.items(items)).sum(dim=1) - log_frequency[items]
    negative = users @ model.items(negatives).T - log_frequency[negatives]
    return -torch.cat([positive.unsqueeze(1), negative], dim=1).log_softmax(dim=1)[:, 0].mean()


@torch.no_grad()
def recall_at_20(model: TwoTowers, batch: dict[str, torch.Tensor]) -> torch.Tensor:
    best = (model(batch) @ model.items(torch.arange(ITEMS)).T).topk(20).indices
    return (best == batch["item"].unsqueeze(1)).any(dim=1).float().mean()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--visits", type=int, default=100_000)
    parser.add_argument("--epochs", type=int, default=2)
    arguments = parser.parse_args()
    visits = generated_visits(arguments.visits)
    held_out, training = visits[:len(visits) // 10], visits[len(visits) // 10:]
    frequency = np.bincount([item for _, _, item in training], minlength=ITEMS) + 1.0
    log_frequency = torch.from_numpy(frequency).log().float()

    torch.manual_seed(0)
    model = TwoTowers()
    optimizer = torch.optim.Adam(model.parameters(), lr=0.003)
    run = hemiola.torch.join(model, optimizer)
    sampler = run.sampler(model.items.table, frequency)
    loader = run.loader(training, batch_size=256, micro_batch_size=64, collate_fn=collate)
    for _ in run.epochs(arguments.epochs):
        for step in loader:
            for batch in step:
                negatives = torch.from_numpy(sampler.draw(NEGATIVES))
                loss = sampled_softmax(model, batch, negatives, log_frequency)
                loss.backward()
                step.record(loss)
            optimizer.step()
            optimizer.zero_grad()
        run.log(recall_at_20=run.mean(recall_at_20(model, batch)
                                      for batch in run.shard(held_out, 1000, collate_fn=collate)))


if __name__ == "__main__":
    main()
