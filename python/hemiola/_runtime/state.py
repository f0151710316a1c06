"""The objects of Run.state(), as the engine and Run.save() store and compare them."""

import cmath
import json
import math
import sys
from collections.abc import Iterator, Mapping, MutableMapping
from typing import Any

import numpy as np

from .._core import Error, hash_bytes
from . import encoding

# These bound the time of fingerprints(). A dict or set with more keys counts only by its length.
_MOST_PARTS, _MOST_ITEMS, _MOST_VALUES, _MOST_KEYS = 512, 128, 16, 4096
# Arrays may differ by as much as the nodes' models may drift, and any float by what cancellation
# leaves. A best loss may improve by less than that drift, so a number gets only the rounding of
# bfloat16.
_TOLERANCE_OF_ARRAYS, _TOLERANCE_OF_NUMBERS, _ABSOLUTE_TOLERANCE = 0.03, 0.005, 1e-6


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


def _stride(length: int, most: int) -> int:
    return max(1, -(-length // most))


def _text(key: Any) -> str:
    return encode(key, "a key").decode()


def _describe(value: Any) -> tuple[list[Any], list[tuple[str, Any]]]:
    """Returns plain values that stand for `value` itself, and a sample of its items by key.

    Neither shows what restoring a state changes, such as the class of a container or a device.
    """
    if isinstance(value, Mapping | set | frozenset) and len(value) > _MOST_KEYS:
        return [len(value)], []
    if isinstance(value, Mapping):
        items = sorted(((_text(key), item) for key, item in value.items()), key=lambda one: one[0])
        return [key for key, _ in items], items[::_stride(len(items), _MOST_ITEMS)]
    if isinstance(value, set | frozenset):
        return sorted(map(_text, value)), []
    if isinstance(value, list | tuple):
        indices = range(len(value))[::-_stride(len(value), _MOST_ITEMS)]
        return [len(value)], [(str(index), value[index]) for index in indices]
    if isinstance(value, np.ndarray | np.generic):
        return [*value.shape, *value.flat[::_stride(value.size, _MOST_VALUES)].tolist()], []
    if (torch := sys.modules.get("torch")) and isinstance(value, torch.Tensor):
        if value.layout is not torch.strided:
            return [*value.shape], []
        sample = value.detach().flatten()[::_stride(value.numel(), _MOST_VALUES)]
        return [*value.shape, *sample.tolist()], []
    return [value], []


def fingerprints(name: str, state: Any) -> Iterator[tuple[str, int, list[float], float]]:
    """Yields a name, a hash, floats and their tolerance for the state and for parts of it."""
    parts = [(name.encode(errors="replace").decode(), state)]
    for path, part in parts:
        plain, items = _describe(part)
        parts += [(f"{path}[{key:.100}]", item) for key, item in items[:_MOST_PARTS - len(parts)]]
        exact, floats = [], []
        for value in plain:
            if isinstance(value, float | complex) and cmath.isfinite(value):
                floats += [value.real, value.imag] if isinstance(value, complex) else [value]
            elif isinstance(value, int | float | str | bytes):
                exact.append(value)
        is_number = getattr(part, "ndim", 0) == 0
        tolerance = _TOLERANCE_OF_NUMBERS if is_number else _TOLERANCE_OF_ARRAYS
        yield (path, hash_bytes(encode(exact, path)), floats,
               tolerance * math.hypot(*floats) + _ABSOLUTE_TOLERANCE)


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
