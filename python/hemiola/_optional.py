"""Imports the packages that only some features need."""

import importlib


def import_optional(module, feature):
    """Imports a module. If it is missing, the error names the feature that needs it."""
    try:
        return importlib.import_module(module)
    except ModuleNotFoundError:
        package = module.partition(".")[0]
        raise ImportError(f"{feature} needs {package}: pip install {package}") from None
