"""Hashes tensors where they are, with the same result on any device.

Each row of 32-bit words is reduced to its dot product with random keys, modulo 2^64 (the
multilinear hash of Carter and Wegman, 1979). Only these products are downloaded and hashed.
"""

import functools
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

import numpy as np
import torch

from ..._core import hash_bytes
from .transfers import download, is_plain_on_device, upload

_ROW = 1 << 14  # words
_ROWS_AT_ONCE = 256  # bounds the temporary memory on a device


@functools.cache
def _keys(device: torch.device) -> torch.Tensor:
    keys = np.frombuffer(np.random.RandomState(0).bytes(8 * _ROW), "<i8") | 1
    return upload(torch.from_numpy(keys), device)


def _times_keys(rows: torch.Tensor) -> torch.Tensor:
    keys = _keys(rows.device)[:rows.shape[-1]]
    if rows.is_cpu:  # NumPy is faster, because it needs no temporary matrix
        return torch.from_numpy(np.einsum("ij,j->i", rows.numpy(), keys.numpy()))
    return rows.long().mul_(keys).sum(-1)


def _row_products(tensor: torch.Tensor) -> torch.Tensor:
    if flatten := getattr(tensor, "__tensor_flatten__", None):  # it has no memory of its own
        return torch.cat([_row_products(getattr(tensor, name)).to(tensor.device)
                          for name in flatten()[0]])
    flat = tensor.detach().to_dense().contiguous()
    data = flat.as_strided([flat.numel()], [1]).view(torch.uint8)
    if len(data) % 4 or data.storage_offset() % 4:
        data = torch.cat([data, data.new_zeros(-len(data) % 4)])
    words = data.view(torch.int32)
    end = len(words) // _ROW * _ROW
    blocks = words[:end].view(-1, _ROW).split(_ROWS_AT_ONCE) if end else ()
    return torch.cat([_times_keys(rows) for rows in (*blocks, words[None, end:])])


def _row_products_of_equals(tensors: Sequence[torch.Tensor]) -> torch.Tensor:
    """Returns a row for each tensor. Unless there is only one, they have equally many words."""
    if len(tensors) == 1:
        return _row_products(tensors[0])[None]
    words = torch.cat([tensor.detach().reshape(-1) for tensor in tensors]).view(torch.int32)
    words = words.view(len(tensors), -1)
    end = words.shape[1] // _ROW * _ROW
    parts = [words[:, :end].unflatten(1, (end // _ROW, _ROW))] if end else []
    return torch.cat([_times_keys(rows) for rows in (*parts, words[:, None, end:])], dim=1)


def _batches(tensors: Mapping[str, torch.Tensor]) -> list[list[str]]:
    """A model repeats a few sizes, so small tensors on a device can share their kernels."""
    batches, equals = [], defaultdict(list)
    for name, tensor in tensors.items():
        if is_plain_on_device(tensor) and tensor.nbytes % 4 == 0:
            equals[tensor.device, tensor.dtype, tensor.nbytes // 4].append(name)
        else:
            batches.append([name])
    for (_, _, words), names in equals.items():
        count = _ROWS_AT_ONCE * _ROW // words or 1
        batches += [names[first:first + count] for first in range(0, len(names), count)]
    return batches


def hash_each(tensors: Mapping[str, torch.Tensor]) -> dict[str, int]:
    batches = _batches(tensors)
    products = download([_row_products_of_equals([tensors[name] for name in names])
                         for names in batches])
    hashes = {name: hash_bytes(vector) for names, matrix in zip(batches, products)
              for name, vector in zip(names, matrix.numpy())}
    return {name: hashes[name] for name in tensors}


def combine_hashes(hashes: Iterable[int]) -> int:
    return hash_bytes(np.array(list(hashes), "<u8"))
