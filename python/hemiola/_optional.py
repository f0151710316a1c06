"""Imports the packages that only some features need."""

import importlib


def needed(module, what):
    try:
        return importlib.import_module(module)
    except ModuleNotFoundError:
        package = module.partition(".")[0]
        raise ImportError(f"{what} needs {package}: pip install {package}") from None
