#!/bin/sh
# Builds tests with the thread sanitizer and runs them. The last line counts the results.
#
#   scripts/tsan.sh            the tests in which threads share data
#   scripts/tsan.sh table      only table_test; several names are possible
#   scripts/tsan.sh --build    builds the tests without running them
set -eu
cd "$(dirname "$0")/.."
run=true
[ "${1:-}" != --build ] || { run=false; shift; }
[ $# -gt 0 ] || set -- net real_oracle average_real placement_stress
cmake --preset tsan >/dev/null
# shellcheck disable=SC2046
cmake --build --preset tsan --target $(printf '%s_test ' "$@")
$run || exit 0
rm -rf build-tsan/tests
mkdir -p build-tsan/tests
ctest --test-dir build-tsan -j "$(nproc)" -R "^($(echo "$@" | tr ' ' '|'))_test$" \
  --output-on-failure --output-junit tests/ctest.xml || true
python3 scripts/tally.py build-tsan/tests
