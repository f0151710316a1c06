#!/bin/sh
# Checks all Python files with ruff, and the types of the package with mypy. pyproject.toml has the
# settings of both.
set -eu
cd "$(dirname "$0")/.."
scripts/python_env.sh lint
build/env/lint/bin/ruff check
build/env/lint/bin/mypy
