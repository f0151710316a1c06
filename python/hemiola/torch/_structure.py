"""Turns a state_dict() into JSON and named tensors, and back.

Pickle would run code from a checkpoint, and copy every tensor. Here numbers, strings and lists are
plain JSON, and any other value is a JSON object with one key, which names its type:

    {"step": torch.ones(1), "betas": (0.9, 0.99)}
    {"dict": [["step", {"tensor": "adam.step"}], ["betas", {"tuple": [0.9, 0.99]}]]}
"""

from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np
import torch

from .._core import Error

_COLLECTIONS = {"tuple": tuple, "set": set, "frozenset": frozenset}


def encode(value: Any, path: str, tensors: dict[str, torch.Tensor]) -> Any:
    """Returns what json.dumps() can write, and adds the tensors under names made from `path`."""
    if isinstance(value, np.generic):  # before float, of which np.float64 is a subclass
        return {"numpy_scalar": [value.dtype.str, value.item()]}
    if value is None or isinstance(value, (bool, int, float, str)):
        return value
    if isinstance(value, torch.Tensor):
        return _encode_tensor(value, path, tensors)
    if isinstance(value, Mapping):
        return {"counter" if isinstance(value, Counter) else "dict":
                [[encode(key, path, tensors), encode(item, f"{path}.{key}", tensors)]
                 for key, item in value.items()]}
    if isinstance(value, list):
        return [encode(item, f"{path}.{number}", tensors) for number, item in enumerate(value)]
    for kind, collection in _COLLECTIONS.items():
        if isinstance(value, collection):
            items = list(value) if kind == "tuple" else sorted(value, key=repr)
            return {kind: encode(items, path, tensors)}
    if isinstance(value, np.ndarray) and value.dtype.kind in "biuf":
        return {"array": _encode_tensor(torch.from_numpy(value.copy()), path, tensors)}
    if isinstance(value, bytes):
        return {"bytes": value.hex()}
    if isinstance(value, (torch.dtype, torch.device)):
        return {type(value).__name__: str(value).removeprefix("torch.")}
    raise Error(f"{path} is a {type(value).__name__}, which cannot be sent to other nodes; a "
                "state_dict() may hold tensors, arrays, numbers, strings, lists and dictionaries")


def _encode_tensor(tensor: torch.Tensor, path: str, tensors: dict[str, torch.Tensor]) -> Any:
    if tensor.is_sparse:
        # The tensor is not coalesced, because that would change the order of later additions.
        return {"sparse": encode([tensor._indices(), tensor._values(), list(tensor.shape),
                                  tensor.is_coalesced()], path, tensors)}
    while path in tensors:
        path += "_"
    tensors[path] = tensor
    return {"tensor" if tensor.is_cpu else "cuda_tensor": path}


def decode(value: Any, read: Callable[[str], torch.Tensor]) -> Any:
    """The inverse of encode(). `read` returns a tensor by its name."""
    if isinstance(value, list):
        return [decode(item, read) for item in value]
    if not isinstance(value, dict):
        return value
    ((kind, content),) = value.items()
    content = decode(content, read)
    match kind:
        case "tensor":
            return read(content)
        case "cuda_tensor":
            return read(content).cuda() if torch.cuda.is_initialized() else read(content)
        case "sparse":
            indices, values, shape, is_coalesced = content
            return torch.sparse_coo_tensor(indices, values, shape, is_coalesced=is_coalesced,
                                           check_invariants=True)
        case "dict":
            return dict(content)
        case "counter":
            return Counter(dict(content))
        case "array":
            return content.numpy()
        case "numpy_scalar":
            return np.dtype(content[0]).type(content[1])
        case "bytes":
            return bytes.fromhex(content)
        case "dtype":
            return getattr(torch, content)
        case "device":
            return torch.device(content)
    return _COLLECTIONS[kind](content)
