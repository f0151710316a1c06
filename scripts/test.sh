#!/bin/sh
# Installs what is missing, builds the tests and runs them. The last line counts the results.
#
#   scripts/test.sh          the quick tier: every component, the command line and the Python
#                            package once
#   scripts/test.sh --all    also long sweeps, failures of real processes, etcd, Ray, the wheel
#                            and reports in a browser
set -u
cd "$(dirname "$0")/.."
case "${1:-}" in
  "")
    export HEMIOLA_QUICK=1 GTEST_FILTER='-Slow*:*/Slow*.*'
    packages=--tests
    target=quick_tests
    set -- --label-exclude slow
    ;;
  --all)
    unset HEMIOLA_QUICK GTEST_FILTER
    export HEMIOLA_ALL_SEEDS=1
    packages=--browser
    target=tests
    set --
    ;;
  *)
    echo "test.sh: unknown argument '$1'; the only option is --all" >&2
    exit 2
    ;;
esac
scripts/setup.sh "$packages" && scripts/build.sh "$target" || exit 1
rm -rf build/tests
mkdir -p build/tests
# More tests than processors, because those with real processes wait for much of their time.
ctest --test-dir build -j "$(($(nproc) + 2))" --output-junit tests/ctest.xml --output-on-failure \
  "$@" | grep -v '^ *Start '
python3 scripts/tally.py build/tests
