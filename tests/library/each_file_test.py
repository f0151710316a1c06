"""The build joins sources into units, in which one could rely on what another includes."""

import json
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

BUILD = Path(__file__).resolve().parents[2] / "build"


def commands_for_single_sources():
    for unit in json.loads((BUILD / "compile_commands.json").read_text()):
        if "/Unity/" in unit["file"]:
            flags = unit["command"].partition(" -o ")[0]
            for source in re.findall('#include "(.*)"', Path(unit["file"]).read_text()):
                yield f"{flags} -fsyntax-only {source}"


def errors_of(command):
    done = subprocess.run(command, shell=True, cwd=BUILD, capture_output=True, text=True)
    return done.stderr if done.returncode != 0 else ""


def test_each_source_compiles_alone():
    commands = list(commands_for_single_sources())
    assert len(commands) > 100
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as threads:
        errors = "".join(threads.map(errors_of, commands))
    assert not errors, errors
