"""What the processes of a job compare: a mirror of include/hemiola/core/fingerprint.h."""

import ast
import functools
import itertools
import os
import sys
import time
import warnings
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Literal, NamedTuple

from .._base.sources import read_sources
from .._core import begin_to_await_code, hash_bytes

_POLL_SECONDS = 0.5


class Fingerprint(NamedTuple):
    kind: Literal["code", "weights", "example"]
    name: str
    hash: int
    values: Sequence[float] = ()
    tolerance: float = 0


def _has_effect(node: object) -> bool:
    """A docstring counts as a comment, so a body that has only one is like `pass`."""
    is_text = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
    return not is_text and not isinstance(node, ast.Pass)


def _pieces_of(text: ast.expr) -> Iterator[object]:
    """Versions of Python split the literal text of an f-string in different places."""
    parts: list[Any] = text.values if isinstance(text, ast.JoinedStr) else [text]
    for is_literal, group in itertools.groupby(parts, lambda part: isinstance(part, ast.Constant)):
        if not is_literal:
            yield from group
        elif literal := "".join(part.value for part in group):
            yield literal


@functools.cache
def _compared(fields: tuple[str, ...]) -> list[str]:
    return sorted(set(fields) - {"ctx", "kind"})  # the latter is the u of u"text"


@functools.lru_cache(1024)
def hash_of_syntax(source: bytes) -> int:
    """Ignores comments, docstrings and layout, and is the same in all versions of Python.

    ast.dump() is not, because a new version adds fields. They are empty in older code, so empty
    fields are left out here.
    """
    try:
        with warnings.catch_warnings(action="ignore"):
            pending: list[Any] = [ast.parse(source)]
    except (SyntaxError, ValueError, RecursionError):  # it was edited after Python had read it
        return hash_bytes(source)
    words = []
    while pending:
        node = pending.pop()
        if isinstance(node, list):
            words.append(f"[{len(node)}")
            pending += node
        elif not isinstance(node, ast.AST):
            words.append(hex(node) if type(node) is int else ascii(node))
        elif isinstance(node, ast.JoinedStr | ast.Constant) and isinstance(
                getattr(node, "value", ""), str):
            words.append("text")
            pending.append(list(_pieces_of(node)))
        else:
            words.append(type(node).__name__)
            for field in _compared(node._fields):
                value = getattr(node, field, None)
                if type(value) is list and value and isinstance(value[0], ast.stmt):
                    value = list(filter(_has_effect, value))
                if value not in (None, []) and (field, value) != ("is_lazy", 0):  # new in 3.15
                    words.append(field)
                    pending.append(value)
    return hash_bytes(" ".join(words).encode())


def _code() -> Iterator[tuple[str, str, bytes]]:
    """Yields the name of each fingerprint, and the path and the source that it stands for."""
    for module, (path, source) in read_sources().items():
        file = os.path.basename(path).encode(errors="replace").decode()
        # The second name also finds a script that is called differently.
        for name in ([f"the script {file}", "the script"] if module == "__main__"
                     else [f"the module {module} ({file})"]):
            yield name, path, source


def fingerprints_of_code() -> list[Fingerprint]:
    return [Fingerprint("code", name, hash_of_syntax(source)) for name, _, source in _code()]


def _has_syntax(path: str, expected: int) -> bool:
    try:
        return hash_of_syntax(Path(path).read_bytes()) == expected
    except OSError:  # an editor is replacing it
        return False


def exit_when_code_is_restored(refusal: str) -> None:
    """Returns at once, unless the job has refused this process because of one of its files.

    The launcher starts the node again after the exit, and kills a process that still waits when the
    job ends. No more of the script runs, so that nothing can keep the node from returning.
    """
    if not (expected := begin_to_await_code()):
        return
    with suppress(BaseException):  # a signal ends the wait
        for name, path, _ in _code():
            if name in expected:
                print(f"hemiola: {refusal}\n  this node waits, and returns by itself once {path} "
                      "is restored\n", end="", file=sys.stderr, flush=True)
                while not _has_syntax(path, expected[name]):
                    time.sleep(_POLL_SECONDS)
    os._exit(1)
