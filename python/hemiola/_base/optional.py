"""Imports the packages that only some features need."""

import importlib


def import_optional(module, feature):
    try:
        return importlib.import_module(module)
    except ModuleNotFoundError:
        package = module.partition(".")[0]
        # PyPI has no build of gensim for Python 3.14.
        install = "conda install -c conda-forge" if package == "gensim" else "pip install"
        raise ImportError(f"{feature} needs {package}: {install} {package}") from None
