#!/bin/sh
# Installs what is missing, builds the tests and runs them. The last line counts the results.
#
#   scripts/test.sh            the quick tier
#   scripts/test.sh --gate     what .ci/run adds to it
#   scripts/test.sh --all      every test, with all seeds; --shard 1 to 12 runs a part of that
#   scripts/test.sh SUITE...   whole suites, such as build/table_test or tests/cli/runs_test.py
set -eu
cd "$(dirname "$0")/.."
scripts/setup.sh --tests
python="$(scripts/python_env.sh --python)"
exec "$python" tests/runner/run_suites.py "$@"
