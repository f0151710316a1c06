#!/bin/sh
# Manages the Python environments of the tests and tools.
#
#   scripts/python_env.sh NAME      gives build/env/NAME exactly the packages of the lock file
#                                   requirements/NAME.txt
#   scripts/python_env.sh --update  makes all lock files anew from requirements/*.in
#
# PYTHON names another Python than that of the system. An existing environment keeps its Python.
set -eu
cd "$(dirname "$0")/.."
name="${1:?usage: python_env.sh (NAME | --update)}"
python="${PYTHON:-/usr/bin/python3}"
tools=build/env/uv/bin
[ -x $tools/pip ] || "$python" -m venv build/env/uv
$tools/pip install -q --disable-pip-version-check -r requirements/uv.txt
# uv does not read pip's settings.
index="${PIP_INDEX_URL:-$($tools/pip config get global.index-url 2>/dev/null || true)}"
[ -z "$index" ] || export UV_DEFAULT_INDEX="$index"

if [ "$name" = --update ]; then
  for wanted in requirements/*.in; do
    $tools/uv pip compile -q --upgrade --universal --python-version 3.11 --no-annotate \
      --custom-compile-command "scripts/python_env.sh --update" "$wanted" -o "${wanted%.in}.txt"
  done
else
  [ -x "build/env/$name/bin/python" ] || "$python" -m venv --without-pip "build/env/$name"
  $tools/uv pip sync -q --python "build/env/$name/bin/python" "requirements/$name.txt"
fi
