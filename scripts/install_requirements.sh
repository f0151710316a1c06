#!/bin/sh
# Installs Python packages into a virtual environment, which it creates if necessary. It uses uv,
# which unpacks a package once for each machine and then only links its files.
#
#   scripts/install_requirements.sh ENVIRONMENT REQUIREMENTS_FILE
#
# PYTHON names another Python than that of the system. An existing environment keeps its Python.
set -eu
bin="${1:?usage: install_requirements.sh ENVIRONMENT REQUIREMENTS_FILE}/bin"
[ -x "$bin/pip" ] || "${PYTHON:-/usr/bin/python3}" -m venv "$1"
[ -x "$bin/uv" ] || "$bin/pip" install -q --disable-pip-version-check uv
# uv does not read pip's settings.
index="${PIP_INDEX_URL:-$("$bin/pip" config get global.index-url 2>/dev/null || true)}"
exec "$bin/uv" pip install -q --python "$bin/python" ${index:+--default-index "$index"} -r "$2"
