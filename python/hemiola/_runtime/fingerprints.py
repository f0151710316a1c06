"""What the processes of a job compare: a mirror of include/hemiola/core/fingerprint.h."""

import contextlib
import functools
import os
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Literal, NamedTuple

from .._core import hash_bytes

# They are installed libraries even if they lie elsewhere. PyTorch generates the last one.
_NOT_LOCAL = ("hemiola", "torch", "_remote_module_non_scriptable")


class Fingerprint(NamedTuple):
    kind: Literal["code", "weights", "example"]
    name: str
    hash: int
    values: Sequence[float] = ()
    tolerance: float = 0


def _is_local(name: str, file: object) -> bool:
    return (isinstance(file, str) and file.endswith(".py")
            and name.partition(".")[0] not in _NOT_LOCAL
            and "/site-packages/" not in file and "/dist-packages/" not in file
            and not file.startswith(os.path.dirname(os.__file__) + "/"))


@functools.cache  # a later join() of this process still runs the code that it has imported
def _hash_of_file(path: str) -> int:
    return hash_bytes(Path(path).read_bytes())


def local_modules() -> dict[str, dict[str, Any]]:
    """The globals of the script, and of the imported modules that are not installed libraries."""
    found = {}
    for name, module in sys.modules.copy().items():
        with contextlib.suppress(AttributeError):
            # A lazy module would import itself in getattr().
            variables = object.__getattribute__(module, "__dict__")
            if _is_local(name, variables.get("__file__")):
                found[name] = variables
    return found


def fingerprints_of_code() -> list[Fingerprint]:
    found = []
    for name, variables in local_modules().items():
        file = variables["__file__"]
        # The second name also finds a script that is called differently.
        names = ([f"the script {os.path.basename(file)}", "the script"] if name == "__main__"
                 else [f"the module {name} ({os.path.basename(file)})"])
        with contextlib.suppress(OSError):
            found += [Fingerprint("code", each, _hash_of_file(file)) for each in names]
    return found
