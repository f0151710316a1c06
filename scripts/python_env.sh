#!/bin/sh
# Manages the Python environments of the tests and tools.
#
#   scripts/python_env.sh NAME      gives build/env/NAME exactly the packages of the lock file
#                                   requirements/NAME.txt
#   scripts/python_env.sh --update  makes all lock files anew from requirements/*.in
#   scripts/python_env.sh --python  prints the path of the Python that they use
#
# That is $PYTHON, or else the release in .python-version if it is installed, or else python3.
set -eu
cd "$(dirname "$0")/.."
name="${1:?usage: python_env.sh (NAME | --update | --python)}"
release="$(cat .python-version)"
python="${PYTHON:-$(command -v "python$release" || echo python3)}"
python="$("$python" -c "import os, sys
if sys.version_info < tuple(map(int, '$release'.split('.'))):
    sys.exit(f'python_env.sh: {sys.executable} is older than Python $release; name a newer one in '
             'PYTHON, or activate the environment of environment.yml')
print(os.path.realpath(sys.executable))")"
[ "$name" != --python ] || { echo "$python" && exit; }

# make_environment NAME [OPTION]: replaces one that has another Python.
make_environment() {
  [ "$(readlink -f "build/env/$1/bin/python")" = "$python" ] ||
    "$python" -m venv --clear ${2:+"$2"} "build/env/$1"
}

tools=build/env/uv/bin
make_environment uv
$tools/pip install -q --disable-pip-version-check -r requirements/uv.txt
# uv does not read pip's settings.
index="${PIP_INDEX_URL:-$($tools/pip config get global.index-url 2>/dev/null || true)}"
[ -z "$index" ] || export UV_DEFAULT_INDEX="$index"

if [ "$name" = --update ]; then
  for wanted in requirements/*.in; do
    $tools/uv pip compile -q --upgrade --universal --python-version "$release" --no-annotate \
      --custom-compile-command "scripts/python_env.sh --update" "$wanted" -o "${wanted%.in}.txt"
  done
else
  make_environment "$name" --without-pip
  $tools/uv pip sync -q --python "build/env/$name/bin/python" "requirements/$name.txt"
fi
