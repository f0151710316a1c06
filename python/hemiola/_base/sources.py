"""The script and the local modules, as this process runs them."""

import os
import sys

# They belong to the installation even if they lie elsewhere. PyTorch generates the last one.
_NOT_LOCAL = ("hemiola", "sitecustomize", "torch", "_remote_module_non_scriptable")
_sources: dict[str, bytes] = {}


def _is_local(name: str, file: object) -> bool:
    return (isinstance(file, str) and file.endswith(".py")
            and name.partition(".")[0] not in _NOT_LOCAL
            and "/site-packages/" not in file and "/dist-packages/" not in file
            and not file.startswith(os.path.dirname(os.__file__) + "/"))


def local_modules() -> dict[str, dict]:
    """The globals of the script, and of the imported modules that are not installed libraries."""
    found = {}
    for name, module in sys.modules.copy().items():
        try:
            # A lazy module would import itself in getattr().
            variables = object.__getattribute__(module, "__dict__")
        except AttributeError:
            continue
        if _is_local(name, variables.get("__file__")):
            found[name] = variables
    return found


def read_sources() -> dict[str, tuple[str, bytes]]:
    """Returns the path of each local module, and what was in it when a call first saw the module.

    The package calls this when it is imported, because a script may load data for minutes before
    it joins, and be edited in the meantime.
    """
    found = {}
    for name, variables in local_modules().items():
        try:
            path = os.path.abspath(variables["__file__"])
            if path not in _sources:
                with open(path, "rb") as file:
                    _sources[path] = file.read()
        except OSError:
            continue
        found[name] = path, _sources[path]
    return found
