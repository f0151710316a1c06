"""Writes and reads safetensors files (https://github.com/huggingface/safetensors#format).

The safetensors package builds the whole file in memory and would be one more dependency.
"""

import json
import struct
from collections.abc import Mapping

import numpy as np
import torch

from .._core import Error
from .._runtime.encoding import bytes_of, refusing_damage, tensor_from

_DTYPES = {code: getattr(torch, name) for code, name in {
    "F64": "float64", "F32": "float32", "F16": "float16", "BF16": "bfloat16", "C64": "complex64",
    "F8_E4M3": "float8_e4m3fn", "F8_E5M2": "float8_e5m2", "BOOL": "bool",
    "I64": "int64", "I32": "int32", "I16": "int16", "I8": "int8",
    "U64": "uint64", "U32": "uint32", "U16": "uint16", "U8": "uint8"}.items()
    if hasattr(torch, name)}
_CODES = {dtype: code for code, dtype in _DTYPES.items()}


class _Download(np.ndarray):
    """Bytes that were copied from a device. The engine keeps them instead of copying them again."""

    is_download = True


def can_store(tensor: torch.Tensor) -> bool:
    return tensor.dtype in _CODES


def file_parts(tensors: Mapping[str, torch.Tensor],
               metadata: Mapping[str, str]) -> list[bytes | np.ndarray]:
    """Returns the parts of a file, which share the memory of the tensors where they can."""
    header: dict[str, object] = {"__metadata__": dict(metadata)}
    parts = []
    offset = 0
    # The widest types come first, so that every tensor is aligned.
    for name, tensor in sorted(tensors.items(), key=lambda item: -item[1].element_size()):
        if not can_store(tensor):
            raise Error(f"'{name}' has the type {tensor.dtype}, which safetensors cannot store; "
                        "convert it to another one")
        data = bytes_of(tensor)
        header[name] = {"dtype": _CODES[tensor.dtype], "shape": list(tensor.shape),
                        "data_offsets": [offset, offset + len(data)]}
        offset += len(data)
        parts.append(data if tensor.is_cpu else data.view(_Download))
    text = json.dumps(header, separators=(",", ":")).encode()
    text += b" " * (-len(text) % 8)
    return [struct.pack("<Q", len(text)) + text, *parts]


def model_file_parts(model: torch.nn.Module) -> list[bytes | np.ndarray]:
    """Returns the parts of a file that safetensors.torch.load_model() can load into the model."""
    tensors = {}
    # The metadata also maps each further name of a tied tensor to its first name.
    metadata = {"format": "pt"}
    first_names: dict[object, str] = {}
    for name, tensor in model.state_dict().items():
        if not isinstance(tensor, torch.Tensor):
            raise Error(f"the model's '{name}' is a {type(tensor).__name__}, but safetensors "
                        "stores only tensors; save the model in your own way inside run.once()")
        if hasattr(tensor, "__tensor_flatten__"):  # quantised by torchao
            tensor = tensor.dequantize().cpu()
        tensor = tensor.to_dense()
        identity = (tensor.device, tensor.data_ptr(), tensor.shape, tensor.stride())
        if tensor.numel() and first_names.setdefault(identity, name) != name:
            metadata[name] = first_names[identity]
        else:
            tensors[name] = tensor
    return file_parts(tensors, metadata)


class Reader:
    """Copies tensors out of a file in memory, one at a time."""

    @refusing_damage(struct.error)
    def __init__(self, file: memoryview) -> None:
        (length,) = struct.unpack_from("<Q", file)
        self._file = file
        self._data_start = 8 + length
        self._header = json.loads(bytes(file[8:self._data_start]))
        self.metadata: dict[str, str] = self._header.pop("__metadata__", {})

    def __contains__(self, name: str) -> bool:
        return name in self._header

    @refusing_damage()
    def tensor(self, name: str) -> torch.Tensor:
        entry = self._header[name]
        begin, end = (self._data_start + offset for offset in entry["data_offsets"])
        return tensor_from(_DTYPES[entry["dtype"]], entry["shape"], self._file[begin:end])
