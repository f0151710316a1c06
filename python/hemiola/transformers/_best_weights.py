"""The weights for load_best_model_at_end, as a part of the job's state.

Trainer's best checkpoint is on one machine, which the others may not see and the job may lose.
"""

import mmap
import os
import tempfile
from collections.abc import Mapping

import torch

from .._runtime.encoding import bytes_of, damaged


class BestWeights:
    """They are mapped from nameless files in `folder`, so the system can reclaim their memory."""

    def __init__(self, folder: str) -> None:
        self._folder = folder
        self.tensors: dict[str, torch.Tensor] = {}

    def keep(self, tensors: Mapping[str, torch.Tensor]) -> None:
        self.tensors = {}
        tensors = {name: tensor for name, tensor in tensors.items() if tensor.numel()}
        if not tensors:
            return
        os.makedirs(self._folder, exist_ok=True)
        with tempfile.TemporaryFile(dir=self._folder) as file:
            starts = {}
            for name, tensor in tensors.items():
                starts[name] = file.seek(-file.tell() % 64, os.SEEK_CUR)
                file.write(bytes_of(tensor).data)
            file.flush()
            mapped = mmap.mmap(file.fileno(), 0)
        self.tensors = {name: torch.frombuffer(mapped, dtype=tensor.dtype, count=tensor.numel(),
                                               offset=starts[name]).view(tensor.shape)
                        for name, tensor in tensors.items()}

    @torch.no_grad()
    def copy_into(self, tensors: Mapping[str, torch.Tensor]) -> None:
        for name, best in self.tensors.items():
            if name not in tensors or tensors[name].shape != best.shape:
                raise damaged(f"its best weights have the unknown tensor {name!r:.80}")
            tensors[name].copy_(best)
