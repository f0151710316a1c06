#!/bin/sh
# Makes the wheel for this machine's Python and the source package, in build/dist. Checks the wheel,
# installs it in an environment of its own, and tests it there.
#
#   scripts/wheel.sh                 builds the program first
#   scripts/wheel.sh FOLDER [ARG..]  uses the build in FOLDER, and passes each ARG to pytest
#
# To use another Python than that of the system, set PYTHON and delete build/wheel. With
# HEMIOLA_QUICK set, as in the quick tier of scripts/test.sh, it leaves build/dist alone, and only
# builds the wheel, installs it, and tests the estimators, saved models, Run, tables and events.
set -eu
cd "$(dirname "$0")/.."
if [ $# = 0 ]; then
  scripts/setup.sh --tests
  scripts/build.sh hemiola
  set -- build
fi
built="$(realpath "$1")"
shift
work="$built/wheel"
rm -rf "$work/raw"
scripts/install_requirements.sh "$work/tools" \
  "python/tests/requirements${HEMIOLA_QUICK:+-quick}.txt"
export PATH="$work/tools/bin:$PATH" PIP_DISABLE_PIP_VERSION_CHECK=1
unset PYTHONDONTWRITEBYTECODE  # each process of Ray would compile it anew
export OMP_NUM_THREADS=1

python -m build -q --no-isolation --wheel -o "$work/raw" -Cbuild-dir="$work/objects" \
  -Ccmake.define.HEMIOLA_BUILT="$built"
if [ -n "${HEMIOLA_QUICK:-}" ]; then
  pip install -q --force-reinstall --no-deps "$work"/raw/*.whl
  exec python -m pytest -q python/tests/estimator_test.py python/tests/saved_test.py \
    python/tests/run_test.py python/tests/tables_test.py python/tests/events_test.py "$@"
fi
rm -rf "$built/dist"
python -m build -q --no-isolation --sdist -o "$built/dist"
auditwheel repair -w "$built/dist" "$work"/raw/*.whl
pip install -q --force-reinstall --no-deps "$built"/dist/*.whl
python -m pytest -q python/tests --dist-folder "$built/dist" "$@"
