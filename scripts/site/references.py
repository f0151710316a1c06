"""Generates the site's reference pages: Python, C++, the settings and the examples."""

import ast
import html
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

import cpp_header


@dataclass
class Page:
    path: str  # on the site
    title: str  # in the navigation
    text: str
    sources: dict[str, str]  # the repository's paths that it shows, each with "#anchor" or ""


def pages(root, program):
    return [*python_pages(root), *cpp_pages(root), settings_page(program), *example_pages(root)]


PYTHON_MODULES = {"hemiola": "__init__.py", "hemiola.torch": "torch/__init__.py",
                  "hemiola.accelerate": "accelerate/__init__.py",
                  "hemiola.transformers": "transformers/__init__.py",
                  "hemiola.lightning": "lightning/__init__.py", "hemiola.ray": "ray/__init__.py"}


def public_names(module):
    """The names in a module's __all__, or else those of its public functions."""
    for node in module.body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
            return [name for name in ast.literal_eval(node.value) if not name.startswith("_")]
    return [node.name for node in module.body
            if isinstance(node, ast.FunctionDef) and not node.name.startswith("_")]


def python_pages(root):
    """A page for each module. The plugin mkdocstrings expands each line that begins with :::."""
    for name, file in PYTHON_MODULES.items():
        source = f"python/hemiola/{file}"
        module = ast.parse((root / source).read_text())
        members = sorted(public_names(module), key=lambda member: (member != "join", member))
        parts = [f"# `{name}`", ast.get_docstring(module),
                 *(f"::: {name}.{member}" for member in members)]
        yield Page(f"generated/python/{name}.md", name, "\n\n".join(parts), {source: ""})


def api_headers(folder):
    """hemiola.h and the headers that it includes, directly or not."""
    found = ["hemiola.h"]
    for name in found:  # the list grows during the loop
        included = re.findall(r'#include "hemiola/(.+)"', (folder / name).read_text())
        found += [header for header in included if header not in found]
    return sorted(found[1:], key=lambda name: (name != "run.h", "/" in name, name))


def cpp_pages(root):
    folder = root / "include/hemiola"
    for name in api_headers(folder):
        text = f"# `hemiola/{name}`\n\n{cpp_header.to_markdown((folder / name).read_text())}"
        yield Page(f"generated/cpp/{name.removesuffix('.h')}.md", name, text,
                   {f"include/hemiola/{name}": ""})


SETTING = re.compile(r'  (\w+) +("[^"]*"|\{.*?\}|\S+) +(.*?)(?: \[with (.*)\])?')
SETTINGS_INTRODUCTION = """# Settings

This page is generated from the output of `hemiola options --all`. Write a setting as
`section.name=value` on the command line, or as `name = value` under `[section]` in a job file.
Your own programs [take settings too](../guides/launching.md#settings-from-the-environment), but
the sections `data`, `model` and `train` are only for the built-in models. A setting has several
rows if its default or its meaning depends on another setting.
"""


def settings_page(program):
    listing = subprocess.run([program, "options", "--all"], check=True, capture_output=True,
                             text=True).stdout
    lines, section = [SETTINGS_INTRODUCTION], ""
    for line in filter(None, listing.splitlines()):
        if line.startswith("["):
            section = line.strip("[]")
            lines += ["", f"## {section}", "", "| setting | default | meaning |", "|---|---|---|"]
        elif found := SETTING.fullmatch(line):
            name, default, meaning, conditions = found.groups()
            meaning = html.escape(meaning, quote=False).replace("|", "&#124;")
            if conditions:
                meaning += "<br>*Only with* " + " *and* ".join(
                    map(format_condition, conditions.split()))
            lines.append(f"| `{section}.{name}` | `{default}` | {meaning} |")
        else:
            raise ValueError(f"cannot read this line of `hemiola options --all`: {line}")
    return Page("generated/settings.md", "Settings", "\n".join(lines), {})


def format_condition(condition):
    setting, equals, values = condition.partition("=")
    if not equals:
        return condition
    return f"`{setting}` = " + ", ".join(f"`{value}`" for value in values.split("|"))


EXAMPLES = {"examples/pytorch": "PyTorch", "examples/numpy": "NumPy", "examples/library": "C++",
            "examples/launch": "Launchers", "examples": "Job files"}
LANGUAGES = {".py": "python", ".cc": "cpp", ".h": "cpp", ".txt": "cmake", ".toml": "toml",
             ".yaml": "yaml", ".sh": "bash", ".sbatch": "bash", "": "docker"}


def example_pages(root):
    for folder, title in EXAMPLES.items():
        parts = [f"# Examples: {title}", f"These are the files in `{folder}/` of the repository."]
        sources = {folder: ""}
        for file in sorted((root / folder).iterdir()):
            if file.is_file() and file.suffix in LANGUAGES and not file.name.startswith("."):
                parts += [f"## {file.name}",
                          f"````{LANGUAGES[file.suffix]}\n{file.read_text()}````"]
                sources[f"{folder}/{file.name}"] = "#" + file.name.lower().replace(".", "")
        yield Page(f"generated/examples/{Path(folder).name}.md", title, "\n\n".join(parts), sources)
