#!/usr/bin/env python3
"""What do the look-up, the backward pass and the update of an EmbeddingBag cost in one process?

usage: bench/embeddings/bag_cost.py    in a Python that has Hemiola and PyTorch

It compares hemiola.torch.EmbeddingBag in its training loop with torch.nn.EmbeddingBag(sparse=True)
and Adagrad. If fbgemm-gpu-cpu is installed, it also compares with FBGEMM's fused operator, both
with row-wise AdaGrad. All have 2 million rows of 64 floats that exist before the measurement, and a
step has 512 bags of 26 ids. They take turns on one thread, so that other load on the machine
affects them alike, and a ratio is the median over the turns of the whole process's CPU time.
"""

import importlib.util
import statistics
import sys
import tempfile
import time
from collections.abc import Callable

import hemiola.torch
import numpy as np
import torch

ROWS, DIM, BAGS, IDS_IN_BAG = 2_000_000, 64, 512, 26
STEPS_IN_TURN, TURNS = 20, 9
GRADIENT = torch.randn(BAGS, DIM)

Turn = Callable[[torch.Tensor], None]  # trains on a matrix with a bag in each row


def pytorch_turn() -> Turn:
    bag = torch.nn.EmbeddingBag(ROWS, DIM, mode="sum", sparse=True)
    optimizer = torch.optim.Adagrad(bag.parameters(), lr=0.05)

    def turn(bags: torch.Tensor) -> None:
        for ids in bags.split(BAGS):
            bag(ids).backward(GRADIENT)
            optimizer.step()
            optimizer.zero_grad()
    return turn


def fbgemm_turn() -> Turn:
    from fbgemm_gpu import split_table_batched_embeddings_ops_training as fused
    bag = fused.SplitTableBatchedEmbeddingBagsCodegen(
        [(ROWS, DIM, fused.EmbeddingLocation.HOST, fused.ComputeDevice.CPU)],
        optimizer=fused.OptimType.EXACT_ROWWISE_ADAGRAD, learning_rate=0.05)
    offsets = torch.arange(BAGS + 1) * IDS_IN_BAG

    def turn(bags: torch.Tensor) -> None:
        for ids in bags.split(BAGS):
            bag(ids.flatten(), offsets).backward(GRADIENT)
    return turn


def hemiola_turn(run: hemiola.torch.Run, bag: hemiola.torch.EmbeddingBag) -> Turn:
    def turn(bags: torch.Tensor) -> None:
        for step in run.loader(torch.utils.data.TensorDataset(bags), BAGS, shuffle=False):
            for (ids,) in step:
                bag(ids).backward(GRADIENT)
    return turn


def cpu_seconds(turn: Turn, bags: torch.Tensor) -> float:
    began = time.process_time()
    turn(bags)
    return time.process_time() - began


def compare(name: str, ours: Turn, theirs: Turn, goal: float) -> bool:
    random, shape = np.random.default_rng(0), (STEPS_IN_TURN * BAGS, IDS_IN_BAG)
    draws = {"uniform": lambda: random.integers(ROWS, size=shape),
             "zipf": lambda: (ROWS ** random.random(shape)).astype(np.int64) * 7919 % ROWS}
    is_success = True
    for distribution, draw in draws.items():
        turns = [torch.from_numpy(draw()) for _ in range(1 + TURNS)]
        times = [(cpu_seconds(ours, bags), cpu_seconds(theirs, bags)) for bags in turns][1:]
        own, other = (turns[0].numel() / statistics.median(side) / 1e6 for side in zip(*times))
        ratio = statistics.median(their_time / our_time for our_time, their_time in times)
        print(f"{distribution} ids: Hemiola {own:.2f}, {name} {other:.2f} million ids per second")
        print(f"RESULT bag_speed_over_{name}_{distribution} {ratio:.2f} ratio >={goal}", flush=True)
        is_success &= ratio >= goal
    return is_success


def main() -> int:
    torch.set_num_threads(1)
    peers = [("pytorch", pytorch_turn, hemiola.Adagrad(lr=0.05), 3)]
    if importlib.util.find_spec("fbgemm_gpu"):
        peers.append(("fbgemm", fbgemm_turn, hemiola.RowwiseAdagrad(lr=0.05), 2))
    is_success = True
    for name, make_turn, optimizer, goal in peers:
        bag = hemiola.torch.EmbeddingBag("bag", DIM, mode="sum", optimizer=optimizer)
        with tempfile.TemporaryDirectory() as folder, hemiola.torch.join(
                bag, scheme="shared", folder=folder, quiet=True,
                settings={"checkpoint.every": "none"}) as run:
            for ids in np.arange(ROWS).reshape(-1, 10_000):
                bag.table.push(ids, np.ones((len(ids), DIM), np.float32))
            is_success &= compare(name, hemiola_turn(run, bag), make_turn(), goal)
    return 0 if is_success else 1


if __name__ == "__main__":
    sys.exit(main())
