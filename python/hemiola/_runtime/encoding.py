"""Turns a state into JSON and back. Pickle would run code from a checkpoint, and copy every tensor.

Numbers, strings and lists are plain JSON. Any other value is an object whose key names its type:

    {"step": torch.ones(1), "betas": (0.9, 0.99)}
    {"dict": [["step", {"stored": "adam.step"}], ["betas", {"tuple": [0.9, 0.99]}]]}
"""

import base64
import json
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np

from .._base.optional import import_optional
from .._core import Error

_ARRAY_KINDS = "biufcSU"  # numbers and strings
# A defaultdict with one of these factories is restored as such, and any other as a plain dict.
_FACTORIES = {factory.__name__: factory
              for factory in (bool, int, float, str, bytes, list, tuple, set, dict)}


def _torch() -> Any:
    return import_optional("torch", "a state with tensors")


def encode(value: Any, path: str, tensors: dict[str, Any] | None = None) -> Any:
    """Returns what json.dumps() can write. `path` names the value in errors.

    If `tensors` is given, tensors and arrays of real numbers are added to it for the caller to
    store, under names made from `path`. Otherwise the result contains their bytes.
    """
    # This comes first, because np.float64 is a float.
    if isinstance(value, np.generic) and value.dtype.kind in _ARRAY_KINDS:
        return {"scalar": encode(np.asarray(value), path)}
    if value is None or isinstance(value, bool | int | float | str):
        return value
    if isinstance(value, bytes):
        return {"bytes": base64.b64encode(value).decode()}
    if isinstance(value, list | tuple):
        items = [encode(item, f"{path}.{number}", tensors) for number, item in enumerate(value)]
        return items if isinstance(value, list) else {"tuple": items}
    if isinstance(value, set | frozenset):
        items = sorted((encode(item, path) for item in value), key=json.dumps)
        return {"set" if isinstance(value, set) else "frozenset": items}
    if isinstance(value, Mapping):
        return _encode_mapping(value, path, tensors)
    if isinstance(value, np.ndarray) and value.dtype.kind in _ARRAY_KINDS:
        return _encode_array(value, path, tensors)
    if torch := sys.modules.get("torch"):
        if isinstance(value, torch.Tensor):
            return _encode_tensor(value, path, tensors)
        if isinstance(value, torch.dtype | torch.device):
            return {type(value).__name__: str(value).removeprefix("torch.")}
    raise Error(f"`{path}` is a {type(value).__name__}, which cannot be saved or sent to other "
                "nodes; use numbers, strings, arrays, tensors, and lists or dicts of them")


def _encode_mapping(mapping: Mapping, path: str, tensors: dict[str, Any] | None) -> Any:
    pairs = [[encode(key, path, tensors), encode(item, f"{path}.{key}", tensors)]
             for key, item in mapping.items()]
    if isinstance(mapping, defaultdict):
        for name, factory in _FACTORIES.items():
            if mapping.default_factory is factory:
                return {"defaultdict": [name, pairs]}
    return {"counter" if isinstance(mapping, Counter) else "dict": pairs}


def _encode_array(array: np.ndarray, path: str, tensors: dict[str, Any] | None) -> Any:
    if isinstance(array, np.ma.MaskedArray):
        raise Error(f"`{path}` is a masked array, which cannot be saved; use its data and its mask "
                    "as two entries")
    if tensors is not None and array.dtype.kind in "biuf":
        return {"as_array": _encode_tensor(_torch().from_numpy(array.copy()), path, tensors)}
    return {"array": encode([array.dtype.str, list(array.shape), array.tobytes()], path)}


def _encode_tensor(tensor: Any, path: str, tensors: dict[str, Any] | None) -> Any:
    if tensor.is_sparse:
        # The tensor is not coalesced, because that would change the order of later additions.
        return {"sparse": encode([tensor._indices(), tensor._values(), list(tensor.shape),
                                  tensor.is_coalesced()], path, tensors)}
    if tensors is None:
        data = bytes_of(tensor).tobytes()
        encoded = {"tensor": encode([tensor.dtype, list(tensor.shape), data], path)}
    else:
        while path in tensors:
            path += "_"
        tensors[path] = tensor
        encoded = {"stored": path}
    # The index of the device is left out, because it differs between nodes.
    return encoded if tensor.is_cpu else {"on_device": [tensor.device.type, encoded]}


def bytes_of(tensor: Any) -> np.ndarray:
    """Returns the tensor's bytes: a view if it is contiguous and on the CPU, or else a copy."""
    flat = tensor.detach().to_dense().cpu().contiguous()
    # A contiguous tensor may have any stride in a dimension of size 1, which view() would refuse.
    return flat.as_strided([flat.numel()], [1]).view(_torch().uint8).numpy()


def decode(value: Any, read: Callable[[str], Any] | None = None) -> Any:
    """The inverse of encode(). `read` returns a stored tensor by its name, on the CPU.

    A tensor returns to the current device of its type. It stays on the CPU if this process uses no
    such device.
    """
    if isinstance(value, list):
        return [decode(item, read) for item in value]
    if not isinstance(value, dict):
        return value
    [(kind, content)] = value.items()
    if kind == "stored" and read:
        return read(content)
    return _DECODERS[kind](decode(content, read))


def _dtype(name: Any) -> Any:
    torch = _torch()
    dtype = vars(torch).get(str(name))  # getattr() would import some modules
    if not isinstance(dtype, torch.dtype):
        raise Error(f"the saved state is damaged or forged: {name!r:.80} is not a dtype of PyTorch")
    return dtype


def _array(dtype: str, shape: list[int], data: bytes) -> np.ndarray:
    return np.frombuffer(data, dtype).reshape(shape).copy()


def _tensor(dtype: Any, shape: list[int], data: bytes) -> Any:
    tensor = _torch().empty(shape, dtype=dtype, device="cpu")
    bytes_of(tensor)[:] = np.frombuffer(data, np.uint8)
    return tensor


def _sparse(indices: Any, values: Any, shape: list[int], is_coalesced: bool) -> Any:
    return _torch().sparse_coo_tensor(indices, values, shape, is_coalesced=is_coalesced,
                                      check_invariants=True)


def _on_device(device_type: str, tensor: Any) -> Any:
    backend = getattr(_torch(), device_type, None)
    # Some backends, such as MPS, do not say whether they are initialized.
    is_in_use = getattr(backend, "is_initialized", None) or getattr(backend, "is_available", None)
    return tensor.to(device_type) if is_in_use and is_in_use() else tensor


_DECODERS: dict[str, Callable[[Any], Any]] = {
    "bytes": base64.b64decode, "tuple": tuple, "set": set, "frozenset": frozenset, "dict": dict,
    "counter": lambda pairs: Counter(dict(pairs)),
    "defaultdict": lambda fields: defaultdict(_FACTORIES[fields[0]], fields[1]),
    "array": lambda fields: _array(*fields),
    "scalar": lambda array: array[()],
    "as_array": lambda tensor: tensor.numpy(),
    "tensor": lambda fields: _tensor(*fields),
    "sparse": lambda fields: _sparse(*fields),
    "on_device": lambda fields: _on_device(*fields),
    "dtype": _dtype,
    "device": lambda name: _torch().device(name),
}
