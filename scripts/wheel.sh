#!/bin/sh
# Makes the wheel and the source package in build/dist, and installs the wheel in build/env/NAME.
#
#   scripts/wheel.sh [NAME]    NAME is quick (the default), or all for PyTorch, Ray and the rest
set -eu
cd "$(dirname "$0")/.."
name="${1:-quick}"
scripts/setup.sh --python
scripts/build.sh hemiola
scripts/python_env.sh quick
[ "$name" = quick ] || scripts/python_env.sh "$name"

export PATH="$PWD/build/env/quick/bin:$PATH"
rm -rf build/wheel/raw build/dist
{
  python -m build --no-isolation --wheel -o build/wheel/raw -Cbuild-dir=build/wheel/objects \
    -Ccmake.define.HEMIOLA_BUILT="$PWD/build" &&
    python -m build --no-isolation --sdist -o build/dist &&
    auditwheel repair -w build/dist build/wheel/raw/*.whl &&
    "build/env/$name/bin/python" -m pip install --no-index --no-deps build/dist/*.whl
} >build/wheel.log 2>&1 || { cat build/wheel.log; exit 1; }
