"""Errors with the codes that the engine's own errors have (docs/reference/events.md)."""

from ._core import Error


def error_with_code(text: str, code: str) -> Error:
    error = Error(text)
    error.code = code
    return error
