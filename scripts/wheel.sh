#!/bin/sh
# Makes the wheel and the source package in build/dist, and installs the wheel in build/env/NAME.
#
#   scripts/wheel.sh [NAME]    NAME is quick (the default), or all for PyTorch, Ray and the rest
set -eu
cd "$(dirname "$0")/.."
name="${1:-quick}"
scripts/setup.sh
scripts/build.sh hemiola
scripts/python_env.sh quick
[ "$name" = quick ] || scripts/python_env.sh "$name"

# The libraries of a newer system may need a newer glibc, or even one that auditwheel does not know.
bundle() {
  scripts/bundle_wheel.sh build/wheel/raw/*.whl build/dist && return
  scripts/bundle_wheel.sh build/wheel/raw/*.whl build/dist auto && return
  grep -q "too-recent versioned symbols" build/wheel.log && cp build/wheel/raw/*.whl build/dist &&
    echo "wheel.sh: auditwheel cannot bundle this system's libraries, so other machines need" \
      "the same system and scripts/setup.sh to use the wheel" >&3
}

export PATH="$PWD/build/env/quick/bin:$PATH"
rm -rf build/wheel/raw build/dist
{
  python -m build --no-isolation --wheel -o build/wheel/raw -Cbuild-dir=build/wheel/objects \
    -Ccmake.define.HEMIOLA_BUILT="$PWD/build" &&
    python -m build --no-isolation --sdist -o build/dist &&
    bundle &&
    "build/env/$name/bin/python" -m pip install --no-index --no-deps build/dist/*.whl
} 3>&2 >build/wheel.log 2>&1 || { cat build/wheel.log; exit 1; }
