"""Encodes the objects of Run.state() without pickle, since opening a checkpoint must not run code.

The format is JSON. A type that JSON lacks is an object with one key, such as {"tuple": [1, 2]}.
"""

import base64
import collections
import json
import sys
from collections.abc import Iterator, Mapping, MutableMapping
from typing import Any

import numpy as np

from .._base.optional import import_optional
from .._core import Error

# A defaultdict with one of these factories is restored as such, and any other as a plain dict.
_FACTORIES = {factory.__name__: factory
              for factory in (bool, int, float, str, bytes, list, tuple, set, dict)}


def of(value: Any, name: str = "") -> Any:
    if hasattr(value, "state_dict") and hasattr(value, "load_state_dict"):
        return value.state_dict()
    if isinstance(value, MutableMapping):
        return dict(value)
    raise Error(f"state `{name}` is a {type(value).__name__}; it must be a dict, or have "
                "state_dict() and load_state_dict()")


def restore(value: Any, state: Any) -> None:
    if hasattr(value, "load_state_dict"):
        value.load_state_dict(state)
    else:
        value.clear()
        value.update(state)


def _is_tensor(value: Any) -> bool:
    return "torch" in sys.modules and isinstance(value, sys.modules["torch"].Tensor)


def _base64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def _to_json(value: Any, where: str) -> Any:
    if isinstance(value, np.ma.MaskedArray):
        raise Error(f"state `{where}` is a masked array, which cannot be saved; use its data and "
                    "its mask as two entries")
    if isinstance(value, np.ndarray | np.generic) and value.dtype.kind in "biufcSU":
        kind = "array" if isinstance(value, np.ndarray) else "scalar"
        return {kind: [value.dtype.str, value.shape, _base64(value.tobytes())]}
    if value is None or isinstance(value, bool | int | float | str):
        return value
    if isinstance(value, bytes):
        return {"bytes": _base64(value)}
    if isinstance(value, Mapping):
        pairs = [[_to_json(key, where), _to_json(entry, f"{where}.{key}")]
                 for key, entry in value.items()]
        if isinstance(value, collections.defaultdict):
            for name, factory in _FACTORIES.items():
                if value.default_factory is factory:
                    return {"defaultdict": [name, pairs]}
        return {"counter" if isinstance(value, collections.Counter) else "dict": pairs}
    if isinstance(value, list | tuple | set):
        entries = [_to_json(entry, where) for entry in value]
        if isinstance(value, set):
            return {"set": sorted(entries, key=json.dumps)}
        return entries if isinstance(value, list) else {"tuple": entries}
    if _is_tensor(value):
        data = value.detach().cpu().contiguous().reshape(-1).view(sys.modules["torch"].uint8)
        return {"tensor": [str(value.dtype).removeprefix("torch."), list(value.shape),
                           _base64(data.numpy().tobytes())]}
    raise Error(f"state `{where}` is a {type(value).__name__}, which cannot be saved; use numbers, "
                "strings, arrays, tensors, and lists or dicts of them")


def _array(dtype: str, shape: list[int], text: str) -> np.ndarray:
    return np.frombuffer(base64.b64decode(text), dtype).reshape(shape).copy()


def _tensor(dtype: str, shape: list[int], text: str) -> Any:
    torch = import_optional("torch", "a state with tensors")
    if not text:
        return torch.empty(shape, dtype=getattr(torch, dtype))
    return torch.from_numpy(_array("uint8", [-1], text)).view(getattr(torch, dtype)).reshape(shape)


_DECODERS: dict[str, Any] = {
    "dict": dict, "counter": lambda pairs: collections.Counter(dict(pairs)), "tuple": tuple,
    "defaultdict": lambda fields: collections.defaultdict(_FACTORIES[fields[0]], fields[1]),
    "set": set, "bytes": base64.b64decode, "array": lambda fields: _array(*fields),
    "scalar": lambda fields: _array(*fields)[()], "tensor": lambda fields: _tensor(*fields)}


def encode(state: Any, name: str) -> bytes:
    return json.dumps(_to_json(state, name), separators=(",", ":")).encode()


def decode(data: bytes) -> Any:
    def from_json(tagged: dict[str, Any]) -> Any:
        [(kind, content)] = tagged.items()
        return _DECODERS[kind](content)
    return json.loads(data, object_hook=from_json)


def _leaves(state: Mapping[Any, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    for key, value in state.items():
        if isinstance(value, Mapping):
            yield from _leaves(value, f"{prefix}{key}.")
        else:
            yield f"{prefix}{key}", value


def as_safetensors(states: Mapping[str, Any]) -> list[bytes]:
    """A safetensors file with the arrays and numbers. All other entries are in its metadata."""
    header: dict[str, Any] = {"__metadata__": {}}
    parts, size = [], 0
    for key, value in _leaves(states):
        if key in header or key in header["__metadata__"]:
            raise Error(f"save() would write two entries under the key `{key}`, because it joins "
                        "the names of states and their nested keys with dots; rename one of them")
        is_numeric = isinstance(value, np.ndarray | np.generic | int | float)
        if not is_numeric or (array := np.asarray(value)).dtype.kind not in "biuf":
            header["__metadata__"][key] = encode(value, key).decode()
            continue
        kind = array.dtype.kind
        parts.append(array.astype(array.dtype.newbyteorder("<")).tobytes())
        header[key] = {"dtype": "BOOL" if kind == "b" else f"{kind.upper()}{8 * array.itemsize}",
                       "shape": array.shape, "data_offsets": [size, size := size + array.nbytes]}
    text = json.dumps(header).encode()
    text += b" " * (-len(text) % 8)
    return [len(text).to_bytes(8, "little"), text, *parts]
