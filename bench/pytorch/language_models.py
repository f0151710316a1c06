"""The transformer of training.py in the sizes that large_model.py and slow_link.py need."""

import torch
from training import SHAPES, Shape, Transformer

# The keys are millions of parameters. The largest has the shape of GPT-2.
SIZES = {3: Shape(2500, 256, 3, positions=64, tokens=8, micro_batch_size=1),
         25: SHAPES["25m"]._replace(micro_batch_size=1),
         124: SHAPES["large"]}
_WORDS_IN_USE = 16


class LanguageModel:
    """A model with AdamW, and random texts whose tiny vocabulary makes the loss fall quickly."""

    def __init__(self, millions: int, tokens: int, texts: int) -> None:
        torch.manual_seed(0)
        self.model = Transformer(SIZES[millions]._replace(tokens=tokens))
        self.optimizer = torch.optim.AdamW(self.model.parameters(), lr=1e-4, fused=True)
        self.texts = torch.randint(_WORDS_IN_USE, (texts, tokens + 1))
        self.parameters = sum(parameter.numel() for parameter in self.model.parameters())

    def update(self) -> None:
        self.optimizer.step()
        self.optimizer.zero_grad()
