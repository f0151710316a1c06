#!/bin/sh
# Runs the checks of .clang-tidy. A file takes ten seconds or more, so by default only changed ones
# are checked.
#
#   scripts/clang_tidy.sh           the files that differ from where this branch has left main
#   scripts/clang_tidy.sh --all     all files of the engine and the applications
#   scripts/clang_tidy.sh FILE...   these files
#
# TIDY_BASE names another commit than main. Tests are left out, and so are the kernels that are
# compiled once for each instruction set.
set -eu
cd "$(dirname "$0")/.."

candidates() {
  case "${1:-}" in
    "")
      git diff --name-only --diff-filter=d "$base"
      git ls-files --others --exclude-standard
      ;;
    --all) git ls-files ;;
  esac
}

case "${1:-}" in
  "" | --all)
    [ $# = 1 ] || base="$(git merge-base "${TIDY_BASE:-main}" HEAD)"
    files="$(candidates "$@" | grep -E '^(apps|hemiola|include)/.*\.(cc|h)$' |
      grep -vE '_test\.cc$|simd[a-z_]*\.(cc|h)$' || true)"
    ;;
  *) files="$*" ;;
esac

# The build's compile_commands.json is of no use here, because it lists joined sources and GCC's
# precompiled headers. Compiler warnings are left to the build.
# clang-tidy 14, which would match our clang-format, cannot parse all of the code.
# shellcheck disable=SC2016
echo "$files" | xargs -r -n 1 -P "$(nproc)" sh -c 'clang-tidy-19 --quiet "$1" -- -xc++ -std=c++20 \
  -w -fno-caret-diagnostics -Iinclude -I. -Iapps -DHEMIOLA_VERSION=\"0\"' sh
