"""The model, the data and the optimizer that all systems share."""

import resource
import time
from typing import NamedTuple

import torch
from torch import nn
from worker import log


class Shape(NamedTuple):
    vocabulary: int
    width: int
    layers: int
    positions: int
    tokens: int  # in an example
    micro_batch_size: int
    lora_rank: int = 0  # if positive, only adapters of the feed-forward layers are trained


SHAPES = {
    "tiny": Shape(256, 64, 1, positions=32, tokens=32, micro_batch_size=4),
    "small": Shape(1024, 128, 4, positions=64, tokens=64, micro_batch_size=4),
    # GPT-2. Its micro-batches are short, so that the peak memory of the activations does not hide
    # memory that is used later in the step.
    "large": Shape(50257, 768, 12, positions=1024, tokens=8, micro_batch_size=1),
    "25m": Shape(11800, 512, 6, positions=64, tokens=64, micro_batch_size=4),
    "124m": Shape(50257, 768, 12, positions=1024, tokens=64, micro_batch_size=4),
    "lora": Shape(50257, 768, 12, positions=1024, tokens=64, micro_batch_size=4, lora_rank=16),
}


class LowRankAdapter(nn.Module):
    """LoRA (Hu et al., 2021)."""

    def __init__(self, frozen: nn.Linear, rank: int) -> None:
        super().__init__()
        self.frozen = frozen
        self.down = nn.Linear(frozen.in_features, rank, bias=False)
        self.up = nn.Linear(rank, frozen.out_features, bias=False)
        nn.init.zeros_(self.up.weight)

    def forward(self, inputs: torch.Tensor) -> torch.Tensor:
        return self.frozen(inputs) + self.up(self.down(inputs))


class Transformer(nn.Module):
    """A language model with tied embeddings. It returns its loss on a batch of texts."""

    def __init__(self, shape: Shape) -> None:
        super().__init__()
        self.words = nn.Parameter(0.02 * torch.randn(shape.vocabulary, shape.width))
        self.positions = nn.Parameter(0.02 * torch.randn(shape.positions, shape.width))
        self.layers = nn.ModuleList(
            nn.TransformerEncoderLayer(shape.width, 4, 4 * shape.width, dropout=0.0,
                                       batch_first=True, norm_first=True)
            for _ in range(shape.layers))
        self.norm = nn.LayerNorm(shape.width)
        self.mask = nn.Transformer.generate_square_subsequent_mask(shape.tokens)
        if shape.lora_rank:
            self.requires_grad_(False)
            for layer in self.layers:
                layer.linear1 = LowRankAdapter(layer.linear1, shape.lora_rank)
                layer.linear2 = LowRankAdapter(layer.linear2, shape.lora_rank)

    def forward(self, texts: torch.Tensor) -> torch.Tensor:
        inputs, targets = texts[:, :-1], texts[:, 1:]
        hidden = nn.functional.embedding(inputs, self.words) + self.positions[:inputs.shape[1]]
        for layer in self.layers:
            hidden = layer(hidden, self.mask, is_causal=True)
        scores = nn.functional.linear(self.norm(hidden), self.words)
        return nn.functional.cross_entropy(scores.flatten(0, 1), targets.flatten())


class Training:
    def __init__(self, model: str) -> None:
        torch.manual_seed(0)
        self.shape = SHAPES[model]
        self.model = Transformer(self.shape)
        trained = [parameter for parameter in self.model.parameters() if parameter.requires_grad]
        self.optimizer = torch.optim.AdamW(trained, lr=1e-4)
        self.texts = torch.randint(self.shape.vocabulary, (2**14, self.shape.tokens + 1))
        log("model", parameters=sum(parameter.numel() for parameter in trained),
            micro_batch_size=self.shape.micro_batch_size)

    def compute(self, model: nn.Module, texts: torch.Tensor, scale: float | None = None) -> None:
        """Computes a micro-batch with the model, or with a wrapper around it."""
        began = time.thread_time()
        loss = model(texts)
        (loss if scale is None else loss * scale).backward()
        log("micro_batch", cpu=time.thread_time() - began)

    def update(self) -> None:
        nn.utils.clip_grad_norm_(self.model.parameters(), 1.0)
        self.optimizer.step()
        self.optimizer.zero_grad()


def log_step(number: int, own: int, total: int | None = None) -> None:
    """Logs a committed step, with the micro-batches of this worker and, if known, of the job."""
    log("step", number=number, own=own, total=total,
        peak_bytes=resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024)
