#!/bin/sh
# Runs the adapters' tests with the oldest releases of the frameworks that they accept.
set -eu
cd "$(dirname "$0")/.."
scripts/wheel.sh oldest
export OMP_NUM_THREADS=1
for suite in accelerate lightning transformers trainer_subclasses; do
  build/env/oldest/bin/pytest "python/tests/${suite}_test.py"
done
