#!/bin/sh
# Does Hemiola react as quickly as the documentation says? The tests check that it reacts, and wait
# generously, because a busy machine must not fail them. With HEMIOLA_TIMED set they also enforce
# their time limits. This runs those tests, and needs an idle machine.
set -eu
cd "$(dirname "$0")/.."
export HEMIOLA_TIMED=1
scripts/build.sh hemiola net_test storage_test
build/net_test --gtest_brief=1 --gtest_filter='Links.*'
build/storage_test --gtest_brief=1 --gtest_filter='Checkpoint.*'
scripts/wheel.sh all
. build/env/all/bin/activate
pytest -q tests -m timed
pytest -q python/tests/ray_test.py -k tasks_and_raylets
