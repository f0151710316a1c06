"""Predicts clicks with a model like DLRM, whose embeddings are spread over the nodes.

    python clicks.py                                        # generated clicks, alone
    hemiola run -n 4 python clicks.py --examples 100000000  # more of them, on four nodes
    python clicks.py --criteo train.tsv test.tsv --batch-size 64

The model is that of Naumov et al., "Deep Learning Recommendation Model", 2019.
docs/python/embeddings.md is the guide.
"""

import argparse
from pathlib import Path

import hemiola.torch
import numpy as np
import torch
from torch import nn
from torch.nn.functional import binary_cross_entropy_with_logits as log_loss

COUNTS, CATEGORIES = 13, 26  # the features of an example, as in Criteo's data


class ClickModel(nn.Module):
    """Turns every feature into a vector, and predicts from the products of all pairs of them."""

    def __init__(self, dim: int = 16) -> None:
        super().__init__()
        # One table serves all categorical features, because an id says which feature it belongs to.
        self.categories = hemiola.torch.Embedding("categories", dim, init=hemiola.normal(0.01),
                                                  optimizer=hemiola.Adagrad(lr=0.02))
        self.bottom = nn.Sequential(nn.Linear(COUNTS, 64), nn.ReLU(), nn.Linear(64, dim))
        first, second = torch.triu_indices(1 + CATEGORIES, 1 + CATEGORIES, offset=1)
        self.register_buffer("pairs", first * (1 + CATEGORIES) + second, persistent=False)
        self.top = nn.Sequential(nn.Linear(dim + len(first), 64), nn.ReLU(), nn.Linear(64, 1))

    def forward(self, counts: torch.Tensor, ids: torch.Tensor) -> torch.Tensor:
        dense = self.bottom(counts)
        vectors = torch.cat([dense.unsqueeze(1), self.categories(ids)], dim=1)
        products = (vectors @ vectors.mT).flatten(1).index_select(1, self.pairs)
        return self.top(torch.cat([dense, products], dim=1)).squeeze(1)


def hash64(numbers: np.ndarray) -> np.ndarray:
    """The hash function of SplitMix64."""
    numbers = (numbers ^ numbers >> 30) * np.uint64(0xBF58476D1CE4E5B9)
    numbers = (numbers ^ numbers >> 27) * np.uint64(0x94D049BB133111EB)
    return numbers ^ numbers >> 31


def as_uniform(hashes: np.ndarray) -> np.ndarray:
    return (hashes >> 40).astype(np.float32) / 2**24


class GeneratedClicks(torch.utils.data.Dataset):
    """Synthetic examples that take no memory, because each is computed from its index.

    The smallest categorical feature has about 10 values and the largest 100 million, and their
    frequencies follow Zipf's law. Every value has a hidden effect on the odds of a click, and so
    have three of the counts and one pair of features.
    """

    LOG_SIZES = np.log(np.geomspace(10, 1e8, CATEGORIES, dtype=np.float32))

    def __init__(self, count: int, first: int = 0) -> None:
        self.count, self.first = count, first

    def __len__(self) -> int:
        return self.count

    def __getitem__(self, index: int) -> tuple[torch.Tensor, ...]:
        return tuple(column[0] for column in self.__getitems__([index]))

    def __getitems__(self, indices: list[int]) -> tuple[torch.Tensor, ...]:
        """Returns a whole batch of counts, ids and labels, which needs no collating."""
        numbers = np.array(indices, np.uint64)[:, None] + np.uint64(self.first)
        draws = np.arange(CATEGORIES + COUNTS + 1, dtype=np.uint64)
        random = as_uniform(hash64(numbers * np.uint64(len(draws)) + draws))
        values = np.exp(random[:, :CATEGORIES] * self.LOG_SIZES).astype(np.uint64)
        ids = hash64(values * np.uint64(CATEGORIES) + draws[:CATEGORIES])
        counts, effects = 2 * random[:, CATEGORIES:-1], as_uniform(ids) - 0.5
        odds = np.exp(effects.sum(axis=1) + 8 * effects[:, 0] * effects[:, 1]
                      + counts[:, 0] - counts[:, 1] * counts[:, 2] - 1.5)
        labels = (random[:, -1] < odds / (1 + odds)).astype(np.float32)
        return tuple(map(torch.from_numpy, (counts, ids.view(np.int64), labels)))


def already_a_batch(batch: tuple[torch.Tensor, ...]) -> tuple[torch.Tensor, ...]:
    return batch


def read_criteo(path: Path) -> torch.utils.data.TensorDataset:
    """Reads tab-separated lines of a label, counts and categories. Features may be empty."""
    lines = [line.split("\t") for line in path.read_text().splitlines()]
    counts = torch.tensor([[float(text or 0) for text in line[1:1 + COUNTS]] for line in lines])
    ids = hemiola.hash_ids([[f"{feature}={text}" for feature, text in enumerate(line[1 + COUNTS:])]
                            for line in lines])
    labels = torch.tensor([float(line[0]) for line in lines])
    return torch.utils.data.TensorDataset(counts.clamp(min=0).log1p(), torch.from_numpy(ids),
                                          labels)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--criteo", type=Path, nargs=2, metavar=("TRAIN", "TEST"))
    parser.add_argument("--examples", type=int, default=1_000_000,
                        help="number of generated examples")
    parser.add_argument("--epochs", type=int, default=1)
    parser.add_argument("--batch-size", type=int, default=1024)
    parser.add_argument("--micro-batch-size", type=int, default=256)
    arguments = parser.parse_args()
    if arguments.criteo:
        (training, held_out), collate = map(read_criteo, arguments.criteo), None
    else:
        training, collate = GeneratedClicks(arguments.examples), already_a_batch
        held_out = GeneratedClicks(min(arguments.examples, 200_000), first=2**40)

    torch.manual_seed(0)
    model = ClickModel()
    optimizer = torch.optim.Adam(model.parameters(), lr=0.003)
    run = hemiola.torch.join(model, optimizer)
    loader = run.loader(training, arguments.batch_size, arguments.micro_batch_size,
                        collate_fn=collate)
    for _ in run.epochs(arguments.epochs):
        model.train()
        for step in loader:
            for counts, ids, labels in step:
                loss = log_loss(model(counts, ids), labels)
                loss.backward()
                step.record(loss)
            optimizer.step()
            optimizer.zero_grad()
        model.eval()
        with torch.no_grad():
            run.log(log_loss=run.mean(log_loss(model(counts, ids), labels) for counts, ids, labels
                                      in run.shard(held_out, 4096, collate_fn=collate)),
                    rows=run.count_rows(model.categories.table))


if __name__ == "__main__":
    main()
