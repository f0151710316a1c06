"""What a framework does to a model's parameters does not reach the rows of its embeddings."""

import warnings

import torch

from .._core import Error
from ..torch._embeddings.modules import embeddings_in


def refuse_loading(model: torch.nn.Module, feature: str) -> None:
    for module in embeddings_in(model):
        raise Error(f"{feature} cannot be used with the embedding `{module.name}`, because the "
                    "framework's checkpoints lack its rows; continue a job with --resume, and keep "
                    "the best model with run.save()")


def warn_of_clipping(model: torch.nn.Module, option: str) -> None:
    for module in embeddings_in(model)[:1]:
        warnings.warn(f"{option} neither clips nor counts the gradients of the embedding "
                      f"`{module.name}`; turn it off if the other parameters need no clipping",
                      stacklevel=2)
