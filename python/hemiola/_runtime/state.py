"""The objects of Run.state(), as the engine and Run.save() store them."""

import json
from collections.abc import Iterator, Mapping, MutableMapping
from typing import Any

import numpy as np

from .._core import Error
from . import encoding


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


def encode(state: Any, name: str) -> bytes:
    return json.dumps(encoding.encode(state, name), separators=(",", ":")).encode()


def decode(data: bytes) -> Any:
    with encoding.refusing_damage():
        return encoding.decode(json.loads(data))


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
