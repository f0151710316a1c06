"""Hashes tensors where they are, with the same result on any device.

Each row of 32-bit words is reduced to its dot product with random keys, modulo 2^64 (the
multilinear hash of Carter and Wegman, 1979). Only these products are downloaded and hashed.
"""

import functools
from collections.abc import Iterable, Mapping

import numpy as np
import torch

from ..._core import hash_bytes
from .transfers import download, upload

_ROW = 1 << 14  # words
# Rows in one operation: few enough for a CPU's cache, or enough to occupy an accelerator.
_ROWS_ON_CPU, _ROWS_ON_DEVICE = 4, 256


@functools.cache
def _keys(device: torch.device) -> torch.Tensor:
    keys = np.frombuffer(np.random.RandomState(0).bytes(8 * _ROW), "<i8") | 1
    return upload(torch.from_numpy(keys), device)


def _row_products(tensor: torch.Tensor) -> torch.Tensor:
    flat = tensor.detach().to_dense().contiguous()
    data = flat.as_strided([flat.numel()], [1]).view(torch.uint8)
    if len(data) % 4 or data.storage_offset() % 4:
        data = torch.cat([data, data.new_zeros(-len(data) % 4)])
    words, keys = data.view(torch.int32), _keys(tensor.device)
    rows, rest = divmod(len(words), _ROW)
    products = (words[rows * _ROW:] * keys[:rest]).sum(0, keepdim=True)
    if not rows:
        return products
    blocks = words[:rows * _ROW].view(rows, _ROW).split(
        _ROWS_ON_CPU if tensor.is_cpu else _ROWS_ON_DEVICE)
    return torch.cat([*(block.long().mul_(keys).sum(1) for block in blocks), products])


def hash_each(tensors: Mapping[str, torch.Tensor]) -> dict[str, int]:
    products = download([_row_products(tensor) for tensor in tensors.values()])
    return {name: hash_bytes(vector.numpy()) for name, vector in zip(tensors, products)}


def combine_hashes(hashes: Iterable[int]) -> int:
    return hash_bytes(np.array(list(hashes), "<u8"))
