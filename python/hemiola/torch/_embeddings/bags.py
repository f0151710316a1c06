"""Sums bags of rows that are already in a tensor. A bag is a number of consecutive rows."""

from typing import Any

import torch


class SumOfBags(torch.autograd.Function):
    """Adds up consecutive rows. PyTorch's own backward pass would first sort their indices."""

    @staticmethod
    def forward(context: Any, rows: torch.Tensor, lengths: torch.Tensor) -> torch.Tensor:
        context.save_for_backward(lengths)
        if len(rows) == 0:
            return rows.new_zeros(len(lengths), rows.shape[1])
        return torch.nn.functional.embedding_bag(torch.arange(len(rows)), rows.detach(),
                                                 lengths.cumsum(0) - lengths, mode="sum")

    @staticmethod
    def backward(context: Any, gradient: torch.Tensor) -> tuple[torch.Tensor, None]:
        return gradient.contiguous().repeat_interleave(context.saved_tensors[0], dim=0), None
