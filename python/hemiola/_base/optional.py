"""Imports the packages that only some features need."""

import importlib


def import_optional(module, feature):
    try:
        return importlib.import_module(module)
    except ModuleNotFoundError:
        package = module.partition(".")[0]
        raise ImportError(f"{feature} needs {package}: pip install {package}") from None
