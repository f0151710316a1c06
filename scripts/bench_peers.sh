#!/bin/sh
# Installs the wheel and the libraries to compare with, and runs bench/peers/libraries.py.
set -eu
cd "$(dirname "$0")/.."
scripts/setup.sh --python
scripts/build.sh hemiola
scripts/wheel.sh build -k wheel_is_small
python=build/wheel/tools/bin/python
$python -m pip install -q implicit liblinear-official torch
# LIBMF's package for Python is compiled without its SIMD code unless it gets these flags.
flags="-O3 -march=native -DUSEAVX"
CFLAGS="$flags" CXXFLAGS="$flags" $python -m pip install -q --no-cache-dir libmf
$python -W ignore::SyntaxWarning bench/peers/libraries.py "$@"
