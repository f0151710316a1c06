"""Trains a small transformer that predicts the next byte of a text.

    python transformer.py                        # alone
    hemiola run -n 4 python transformer.py       # on four processes

Both commands give the same result, bit for bit, if you set OMP_NUM_THREADS to the same value.

The examples are lines of different lengths, so micro-batches have different numbers of tokens and
are weighted by them. The default text is the language reference that comes with Python.
"""

import argparse
import math
from pathlib import Path
from pydoc_data.topics import topics

import hemiola.torch
import torch
from torch import nn

CONTEXT = 80
PADDING = -100  # the target that cross_entropy ignores
BATCH_SIZE = 64


class Transformer(nn.Module):
    """A decoder whose output layer is tied to its embedding."""

    def __init__(self, dim: int = 96, layers: int = 2) -> None:
        super().__init__()
        self.embedding = nn.Embedding(256, dim)
        self.positions = nn.Parameter(torch.zeros(CONTEXT, dim))
        self.layers = nn.ModuleList(
            nn.TransformerEncoderLayer(dim, 4, 4 * dim, dropout=0.1, batch_first=True,
                                       norm_first=True) for _ in range(layers))
        self.norm = nn.LayerNorm(dim)
        self.output = nn.Linear(dim, 256, bias=False)
        self.output.weight = self.embedding.weight
        nn.init.normal_(self.embedding.weight, std=0.05)

    def forward(self, tokens: torch.Tensor) -> torch.Tensor:
        length = tokens.shape[1]
        mask = nn.Transformer.generate_square_subsequent_mask(length)
        hidden = self.embedding(tokens) + self.positions[:length]
        for layer in self.layers:
            hidden = layer(hidden, mask, is_causal=True)
        return self.output(self.norm(hidden))


def pad(lines: list[bytes]) -> tuple[torch.Tensor, torch.Tensor]:
    """Returns the inputs and the targets."""
    tokens = nn.utils.rnn.pad_sequence([torch.tensor(list(line)) for line in lines],
                                       batch_first=True, padding_value=PADDING)
    return tokens[:, :-1].clamp(min=0), tokens[:, 1:]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--text", type=Path, help="a text file")
    parser.add_argument("--epochs", type=int, default=3)
    parser.add_argument("--limit", type=int, help="use only this many lines")
    options = parser.parse_args()
    text = options.text.read_bytes() if options.text else "\n".join(topics.values()).encode()
    lines = list(dict.fromkeys(line.strip()[:CONTEXT + 1] for line in text.splitlines()
                               if len(line.strip()) > 1))[:options.limit]
    training, validation = lines[len(lines) // 10:], lines[:len(lines) // 10]
    validation_tokens = sum(len(line) - 1 for line in validation)

    torch.manual_seed(0)
    model = Transformer()
    optimizer = torch.optim.AdamW(model.parameters())
    scheduler = torch.optim.lr_scheduler.OneCycleLR(
        optimizer, 5e-3, total_steps=options.epochs * math.ceil(len(training) / BATCH_SIZE))

    def mean_loss(inputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return nn.functional.cross_entropy(model(inputs).flatten(0, 1), targets.flatten())

    run = hemiola.torch.join(model, optimizer, state=[scheduler])
    loader = run.loader(training, batch_size=BATCH_SIZE, micro_batch_size=8, collate_fn=pad)
    for _ in run.epochs(options.epochs):
        model.train()
        for step in loader:
            for inputs, targets in step:
                loss = mean_loss(inputs, targets)
                loss.backward()
                step.weight((targets != PADDING).sum())
                step.record(loss)
            nn.utils.clip_grad_norm_(model.parameters(), 1.0)
            optimizer.step()
            scheduler.step()
            optimizer.zero_grad()

        model.eval()
        with torch.no_grad():
            batches = run.shard(validation, batch_size=16, collate_fn=pad)
            # run.mean() weights each batch by its lines, so it needs a loss per line.
            per_line = run.mean(
                mean_loss(inputs, targets) * (targets != PADDING).sum() / len(inputs)
                for inputs, targets in batches)
            run.log(validation_loss=per_line * len(validation) / max(validation_tokens, 1))
        run.checkpoint()
    run.save("transformer.safetensors")
    run.finish()


if __name__ == "__main__":
    main()
