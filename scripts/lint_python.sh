#!/bin/sh
# Checks all Python files with ruff, and the types of the package with mypy. pyproject.toml has the
# settings of both. HEMIOLA_BUILD names another folder than build/ for the tools.
set -eu
cd "$(dirname "$0")/.."
tools="${HEMIOLA_BUILD:-build}/lint-tools"
scripts/install_requirements.sh "$tools" scripts/lint-requirements.txt
"$tools/bin/ruff" check
"$tools/bin/mypy"
