#!/bin/sh
# Runs PyTorch's core tests and those of the adapters with the oldest supported releases.
set -eu
cd "$(dirname "$0")/.."
scripts/wheel.sh oldest
export OMP_NUM_THREADS=1
for suite in torch accelerate lightning transformers trainer_subclasses; do
  build/env/oldest/bin/pytest "python/tests/${suite}_test.py"
done
