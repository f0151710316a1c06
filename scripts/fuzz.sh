#!/bin/sh
# Runs every fuzzer (tests/fuzz/*_fuzz.cc) for the given number of seconds, 30 by default.
set -eu
cd "$(dirname "$0")/.."
# By itself, clang takes the system's standard library, which may be older than our GCC's.
gcc="$(dirname "$("${CXX:-g++}" -print-libgcc-file-name)")"
cmake --preset fuzz -DCMAKE_CXX_FLAGS="--gcc-install-dir=$gcc" -DCMAKE_BUILD_RPATH="$gcc" >/dev/null
cmake --build --preset fuzz --target fuzzers
for program in build-fuzz/*_fuzz; do
  echo "== $program"
  "$program" -max_total_time="${1:-30}" -print_final_stats=1 -artifact_prefix=build-fuzz/
done
