#!/bin/sh
# Builds the release in build/: everything, or the targets named.
set -eu
cd "$(dirname "$0")/.."
mkdir -p build
cmake --preset release >build/configure.log 2>&1 || { cat build/configure.log; exit 1; }
[ $# -gt 0 ] || set -- all
quiet=""
[ -t 1 ] || quiet=--quiet  # on a terminal, ninja shows its progress on one line
# shellcheck disable=SC2086
cmake --build build --target "$@" -- $quiet
