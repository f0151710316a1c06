"""Neither the modules of the package nor its sub-packages import each other in a cycle."""

import ast
import collections
import graphlib
import importlib.util
from pathlib import Path

import pytest

from conftest import ROOT


def imported_names(file, package):
    """Includes the imports in functions and those for type checkers."""
    for node in ast.walk(ast.parse(file.read_text())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            source = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
            yield from (f"{source}.{alias.name}" for alias in node.names)


def check_no_cycle(root):
    files = {file.relative_to(root.parent).with_suffix("").parts: file
             for pattern in ("*.py", "*.pyi") for file in root.rglob(pattern)}
    graph = collections.defaultdict(set)
    for module, file in files.items():
        for name in imported_names(file, ".".join(module[:-1])):
            parts = tuple(name.split("."))
            candidates = (parts, (*parts, "__init__"), parts[:-1], (*parts[:-1], "__init__"))
            target = next((candidate for candidate in candidates if candidate in files), module)
            # The edge joins the two entries of the innermost folder that contains both modules.
            for depth in range(1, len(module) + 1):
                if module[:depth] != target[:depth]:
                    graph[".".join(module[:depth])].add(".".join(target[:depth]))
                    break
    graphlib.TopologicalSorter(graph).prepare()


def test_the_package_has_no_import_cycle():
    check_no_cycle(ROOT / "python/hemiola")


@pytest.mark.parametrize("sources", [
    {"a": "import top.b", "b": "def f():\n    from . import a"},
    {"__init__": "from .a import x", "a": "from . import y"},
    {"p/a": "from ..q.a import x", "q/a": "", "q/b": "from ..p import b", "p/b": ""},
], ids=["in a function", "through __init__", "between packages"])
def test_a_planted_cycle_is_found(sources):
    for name, source in sources.items():
        file = Path(f"top/{name}.py")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(source)
    with pytest.raises(graphlib.CycleError):
        check_no_cycle(Path("top"))
