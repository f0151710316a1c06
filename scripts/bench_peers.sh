#!/bin/sh
# Installs the wheel and the libraries to compare with, and runs bench/peers/libraries.py.
set -eu
cd "$(dirname "$0")/.."
scripts/wheel.sh all
python=build/env/all/bin/python
$python -m pip install -q implicit liblinear-official
# LIBMF's package for Python is compiled without its SIMD code unless it gets these flags.
flags="-O3 -march=native -DUSEAVX"
CFLAGS="$flags" CXXFLAGS="$flags" $python -m pip install -q --no-cache-dir libmf
$python -W ignore::SyntaxWarning bench/peers/libraries.py "$@"
