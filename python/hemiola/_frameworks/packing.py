"""Turns nested values with tensors into bytes and back, without pickle."""

import json
from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any

import torch

from .._runtime.encoding import decode, encode, refusing_damage
from ..torch import _safetensors


def pack(value: Any) -> bytes:
    """Returns the value as a safetensors file. Raises Error for unsupported types in it."""
    tensors: dict[str, torch.Tensor] = {}
    structure = json.dumps(encode(value, "value", tensors), separators=(",", ":"))
    parts = _safetensors.file_parts(tensors, {"structure": structure})
    return b"".join(parts)  # type: ignore[arg-type]  # arrays are buffers


@refusing_damage()
def unpack(data: bytes) -> Any:
    reader = _safetensors.Reader(memoryview(data))
    return decode(json.loads(reader.metadata["structure"]), reader.tensor)


def has_plain_containers(value: Any) -> bool:
    """Whether unpack() restores the types of all containers. It does not for a namedtuple."""
    if isinstance(value, Mapping):
        return type(value) in (dict, Counter) and all(map(has_plain_containers, value.items()))
    sequences = (list, tuple, set, frozenset)
    if isinstance(value, sequences):
        return type(value) in sequences and all(map(has_plain_containers, value))
    return True


class StateAtEachStep:
    """For Run._keep(): a small state that a new process gets as it was at the start of a step.

    It cannot be saved with the model, which an emergency checkpoint takes from inside a step, when
    the framework's counters have already advanced.
    """

    def __init__(self, get: Callable[[], Any], restore: Callable[[Any], None]) -> None:
        self.state_dict = get
        self.load_state_dict = restore


class StateWithModel:
    """For join(state=...): a state that may be large, and that is sent only with the model."""

    _is_compared = False  # it may have times, or what only the writer needs

    def __init__(self, get: Callable[[], Any], restore: Callable[[Any], None]) -> None:
        self._get = get
        self._restore = restore

    def state_dict(self) -> dict[str, Any]:
        # The dummy tensor keeps hemiola.torch from capturing this state at every step.
        return {"state": self._get(), "is_large": torch.ones(1)}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        self._restore(state["state"])
