#!/usr/bin/env python3
"""Trains the nets of bench/models/dense_single_node.cc with PyTorch, in steps of 64, on one thread.

usage: bench/peers/dense_peer.py [BENCH]

BENCH is the path of dense_single_node; with it, the ratios to Hemiola are printed too.

Both sides count CPU seconds, and take the best of several passes; they take turns, so that a busy
machine slows both. Hemiola's time includes shuffling the examples and normalising their bytes,
while PyTorch gets one prepared batch of floats. It needs Debian's python3-torch.
"""

import re
import subprocess
import sys
import time
from pathlib import Path

import torch
from torch import nn

sys.path.append(str(Path(__file__).resolve().parents[1]))
from compare import result  # noqa: E402

BATCH = 64
ROUNDS = 3


def cnn(channels, side):
    return nn.Sequential(
        nn.Conv2d(channels, 32, 5, padding=2), nn.ReLU(), nn.MaxPool2d(2),
        nn.Conv2d(32, 64, 5, padding=2), nn.ReLU(), nn.MaxPool2d(2),
        nn.Flatten(), nn.Linear(64 * (side // 4) ** 2, 128), nn.ReLU(), nn.Linear(128, 10))


def nets():
    """Yields the name, the net, the shape of an image, and the number of steps to time."""
    yield "softmax", nn.Sequential(nn.Flatten(), nn.Linear(784, 10)), (1, 28, 28), 1500
    yield "mlp", nn.Sequential(nn.Flatten(), nn.Linear(784, 256), nn.ReLU(), nn.Linear(256, 128),
                               nn.ReLU(), nn.Linear(128, 10)), (1, 28, 28), 500
    yield "cnn", cnn(1, 28), (1, 28, 28), 20
    yield "cnn_colour", cnn(3, 32), (3, 32, 32), 15


def speed(net, shape, steps):
    """Returns the samples per CPU second."""
    optimizer = torch.optim.SGD(net.parameters(), 1e-4)
    loss = nn.CrossEntropyLoss()
    images, labels = torch.rand(BATCH, *shape), torch.randint(0, 10, (BATCH,))
    start = 0
    for step in range(steps + 3):
        if step == 3:
            start = time.process_time()
        optimizer.zero_grad()
        loss(net(images), labels).backward()
        optimizer.step()
    return BATCH * steps / (time.process_time() - start)


def run_ours(bench):
    out = subprocess.run([bench], capture_output=True, text=True, check=True).stdout
    return {name: float(value) for name, value in
            re.findall(r"RESULT dense_(\S+) (\S+) samples/s/core", out)}


def main(args):
    if len(args) > 1:
        sys.exit(__doc__)
    torch.set_num_threads(1)
    ours, peer = {}, {}
    for _ in range(ROUNDS):
        for name, net, shape, steps in nets():
            peer[name] = max(peer.get(name, 0), speed(net, shape, steps))
        for name, value in (run_ours(args[0]) if args else {}).items():
            ours[name] = max(ours.get(name, 0), value)
    for name, value in peer.items():
        result(f"torch_{name}", value, "samples/s/core")
    passed = True
    for name, value in ours.items():
        result(f"dense_{name}", value, "samples/s/core")
        for net_name in peer:
            if re.fullmatch(net_name + "(_momentum|_latched|_by_pointer)?", name):
                passed &= result(f"dense_{name}_over_torch", value / peer[net_name], "x", ">=1")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
