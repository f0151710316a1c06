"""Errors with the codes that the engine's own errors have (docs/reference/events.md)."""

import errno
import os

from .._core import Error


def error_with_code(text: str, code: str) -> Error:
    error = Error(text)
    error.code = code
    return error


def is_disk_full(error: BaseException) -> bool:
    """Goes by the text, because safetensors, PyTorch and NumPy drop the errno."""
    texts = (os.strerror(errno.ENOSPC), os.strerror(errno.EDQUOT), "file write failed",
             " requested and ")
    return any(text in f"{error} {error.__context__}" for text in texts)
