"""Trains a convolutional network with BatchNorm and data augmentation on Fashion-MNIST.

    python fashion_mnist.py                      # alone
    hemiola run -n 4 python fashion_mnist.py     # on four processes

Both commands give the same result, bit for bit, if you set OMP_NUM_THREADS to the same value.

The images come from Debian's package dataset-fashion-mnist, or from a folder (--data) with the four
.gz files of https://github.com/zalandoresearch/fashion-mnist.
"""

import argparse
import gzip
import random
from pathlib import Path

import hemiola.torch
import numpy as np
import torch
from torch import nn


class Images(torch.utils.data.Dataset):
    """The training set ("train"), whose images are mirrored at random, or the test set ("t10k")."""

    def __init__(self, folder: Path, part: str, limit: int | None) -> None:
        def read(name: str, header: int) -> torch.Tensor:
            data = gzip.decompress((folder / f"{part}-{name}-ubyte.gz").read_bytes())
            return torch.tensor(np.frombuffer(data, np.uint8, offset=header))

        self.images = read("images-idx3", header=16).view(-1, 1, 28, 28)[:limit]
        self.labels = read("labels-idx1", header=8).long()[:limit]
        self.augment = part == "train"

    def __len__(self) -> int:
        return len(self.labels)

    def __getitem__(self, index: int) -> tuple[torch.Tensor, torch.Tensor]:
        image = self.images[index] / 255
        if self.augment and random.random() < 0.5:  # the draw is the same on any node
            image = image.flip(-1)
        return image, self.labels[index]


def convolution(inputs: int, outputs: int) -> nn.Module:
    return nn.Sequential(nn.Conv2d(inputs, outputs, 3, padding=1, bias=False),
                         nn.BatchNorm2d(outputs), nn.ReLU(), nn.MaxPool2d(2))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--data", type=Path, default="/usr/share/datasets/fashion-mnist")
    parser.add_argument("--epochs", type=int, default=3)
    parser.add_argument("--limit", type=int, help="use only this many images")
    options = parser.parse_args()
    if not options.data.is_dir():
        parser.error(f"{options.data} is missing; install dataset-fashion-mnist, or use --data")
    training = Images(options.data, "train", options.limit)
    validation = Images(options.data, "t10k", options.limit)

    torch.manual_seed(0)
    model = nn.Sequential(convolution(1, 16), convolution(16, 32), nn.Flatten(), nn.Dropout(0.2),
                          nn.Linear(32 * 7 * 7, 10))
    optimizer = torch.optim.AdamW(model.parameters(), lr=3e-3)
    scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, options.epochs)

    run = hemiola.torch.join(model, optimizer, state=[scheduler])
    loader = run.loader(training, batch_size=256, micro_batch_size=32)
    for _ in run.epochs(options.epochs):
        model.train()
        for step in loader:
            for images, labels in step:
                loss = nn.functional.cross_entropy(model(images), labels)
                loss.backward()
                step.record(loss)
            optimizer.step()
            optimizer.zero_grad()
        scheduler.step()

        model.eval()
        with torch.no_grad():
            run.log(accuracy=run.mean((model(images).argmax(1) == labels).float().mean()
                                      for images, labels in run.shard(validation, batch_size=250)))
        run.checkpoint()
    run.save("fashion_mnist.safetensors")
    run.finish()


if __name__ == "__main__":
    main()
