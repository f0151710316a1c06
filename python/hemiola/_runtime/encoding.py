"""Turns a state into JSON and back. Pickle would run code from a checkpoint, and copy every tensor.

Numbers, strings and lists are plain JSON. Any other value is an object whose key names its type:

    {"step": torch.ones(1), "betas": (0.9, 0.99)}
    {"dict": [["step", {"stored": "adam.step"}], ["betas", {"tuple": [0.9, 0.99]}]]}
"""

import base64
import json
import re
import sys
from collections import Counter, defaultdict, namedtuple
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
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
        if isinstance(value, tuple) and hasattr(value, "_fields"):
            return {"namedtuple": [list(value._fields), items]}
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
    if hasattr(tensor, "__tensor_flatten__"):  # restoring it would run code of the sender's choice
        raise Error(f"`{path}` is a {type(tensor).__name__}, which cannot be saved or sent to "
                    "other nodes; use plain tensors, as the 8-bit optimizers of bitsandbytes do")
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


def damaged(reason: str) -> Error:
    return Error(f"a state from a checkpoint or from another node is damaged or forged: {reason}")


@contextmanager
def refusing_damage(*others: type[Exception]) -> Iterator[None]:
    """Turns what malformed input raises into Error. A RuntimeError may be the device's failure."""
    caught: tuple[type[Exception], ...] = (ValueError, TypeError, LookupError, AttributeError,
                                           OverflowError, RecursionError, *others)
    try:
        yield
    except Error:
        raise
    except caught as error:
        raise damaged(f"{error!r:.200}") from error


def decode(value: Any, read: Callable[[str], Any] | None = None) -> Any:
    """The inverse of encode(). `read` returns a stored tensor by its name, on the CPU.

    A tensor returns to the current device of its type. It stays on the CPU if this process uses no
    such device. `value` is not trusted: the result is plain data, or Error is raised.
    """
    with refusing_damage():
        return _decode(value, read)


def _decode(value: Any, read: Callable[[str], Any] | None) -> Any:
    if isinstance(value, list):
        return [_decode(item, read) for item in value]
    if not isinstance(value, dict):
        return value
    [(kind, content)] = value.items()
    if kind == "stored" and read:
        return read(content)
    decoder, content = _DECODERS[kind], _decode(content, read)
    # A tensor in place of a list could have billions of empty rows.
    if not isinstance(content, _CONTENT_TYPES.get(kind, list)):
        raise damaged(f"a {kind} is made from a {type(content).__name__}")
    return decoder(content)


def _dict(pairs: Any) -> dict[Any, Any]:
    if not (isinstance(pairs, list) and all(isinstance(pair, list) for pair in pairs)):
        raise damaged("a dict is not a list of pairs")
    return dict(pairs)


def _namedtuple(fields: list[str], items: list[Any]) -> tuple[Any, ...]:
    """It has the fields, but not the class, whose name would let a sender choose code to run."""
    if not (isinstance(fields, list) and isinstance(items, list) and len(fields) == len(items)):
        raise damaged("a named tuple does not have a value for each field")
    return namedtuple("Restored", fields, rename=True)(*items)  # type: ignore[misc]


def _dtype(name: Any) -> Any:
    torch = _torch()
    dtype = vars(torch).get(name)  # getattr() would import some modules
    if not isinstance(dtype, torch.dtype):
        raise damaged(f"{name!r:.80} is not a dtype of PyTorch")
    return dtype


def _device(name: str) -> Any:
    with refusing_damage(RuntimeError):
        return _torch().device(name)


def _array(dtype: str, shape: list[int], data: bytes) -> np.ndarray:
    if not re.fullmatch(f"[<>|][{_ARRAY_KINDS}][0-9]+", dtype):
        raise damaged(f"{dtype!r:.80} is not a dtype of numbers or strings")
    if not (isinstance(shape, list) and all(isinstance(size, int) for size in shape)):
        raise damaged("the shape of an array is not a list of integers")
    array = np.frombuffer(data, dtype).reshape(shape).copy()
    if array.dtype.kind == "U" and (np.frombuffer(data, f"{dtype[0]}u4") > sys.maxunicode).any():
        raise damaged("an array of strings is not Unicode")
    return array


def tensor_from(dtype: Any, shape: list[int], data: bytes | memoryview) -> Any:
    """The inverse of bytes_of(). It allocates no more memory than `data` has."""
    if str(dtype).startswith("torch.q"):  # their bytes cannot be accessed
        raise damaged("a tensor is quantized")
    with refusing_damage(RuntimeError):
        size = _torch().empty(shape, dtype=dtype, device="meta").nbytes
    if size != len(data):
        raise damaged(f"a tensor has {len(data)} bytes, but its shape needs {size}")
    tensor = _torch().empty(shape, dtype=dtype, device="cpu")
    bytes_of(tensor)[:] = np.frombuffer(data, np.uint8)
    return tensor


def _sparse(indices: Any, values: Any, shape: list[int], is_coalesced: bool) -> Any:
    if indices.is_sparse or values.is_sparse:
        raise damaged("the parts of a sparse tensor are not dense")
    with refusing_damage(RuntimeError):
        return _torch().sparse_coo_tensor(indices, values, shape, is_coalesced=is_coalesced,
                                          check_invariants=True)


def _on_device(name: str, tensor: Any) -> Any:
    device_type = _device(name).type
    backend = getattr(_torch(), device_type, None)
    # Some backends, such as MPS, do not say whether they are initialized.
    is_in_use = getattr(backend, "is_initialized", None) or getattr(backend, "is_available", None)
    return tensor.to(device_type) if is_in_use and is_in_use() else tensor


_CONTENT_TYPES: dict[str, type] = {"bytes": str, "dtype": str, "device": str, "scalar": np.ndarray,
                                   "as_array": object}
_DECODERS: dict[str, Callable[[Any], Any]] = {
    "bytes": base64.b64decode, "tuple": tuple, "set": set, "frozenset": frozenset, "dict": _dict,
    "namedtuple": lambda parts: _namedtuple(*parts),
    "counter": lambda pairs: Counter(_dict(pairs)),
    "defaultdict": lambda fields: defaultdict(_FACTORIES[fields[0]], _dict(fields[1])),
    "array": lambda fields: _array(*fields),
    "scalar": lambda array: array[()],
    "as_array": lambda tensor: tensor.numpy(),
    "tensor": lambda fields: tensor_from(*fields),
    "sparse": lambda fields: _sparse(*fields),
    "on_device": lambda fields: _on_device(*fields),
    "dtype": _dtype,
    "device": _device,
}
