#!/bin/sh
# Installs the libraries in the container in which cibuildwheel builds the wheels (manylinux_2_34).
# This script has not been tested.
set -eu
dnf install -y epel-release
dnf install -y cli11-devel tomlplusplus-devel openssl-devel zlib-devel libzstd-devel \
  bzip2-devel boost-devel xxhash-devel

# The build needs {fmt} 9 or newer, so we do not rely on the version that this distribution has.
work="$(mktemp -d)"
git clone --depth 1 --branch 9.1.0 https://github.com/fmtlib/fmt "$work/source"
cmake -S "$work/source" -B "$work/build" -DCMAKE_BUILD_TYPE=Release -DFMT_TEST=OFF -DFMT_DOC=OFF \
  -DCMAKE_POSITION_INDEPENDENT_CODE=ON -DCMAKE_POLICY_VERSION_MINIMUM=3.5
cmake --build "$work/build" --target install
