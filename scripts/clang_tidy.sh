#!/bin/sh
# Runs the checks of .clang-tidy. A file takes ten seconds or more, so those of one folder are
# checked together, and by default only changed ones.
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
      grep -vE '_test\.cc$|simd[a-z_]*\.(cc|h)$|vec_pack\.h$' || true)"
    ;;
  *) files="$*" ;;
esac

units="$(mktemp -d)"
trap 'rm -r "$units"' EXIT
for file in $files; do
  # The check of using-declarations sees only the main file.
  if grep -qE '^ *using [A-Za-z_:]+::[A-Za-z_]+(, .*)?;' "$file"; then
    echo "$file"
  else
    unit="$units/$(dirname "$file" | tr / _).cc"
    [ -e "$unit" ] || echo "$unit"
    echo "#include \"$file\"" >>"$unit"
  fi
done >"$units/list"

# By itself, clang takes the system's standard library, which may be older than our GCC's.
gcc="$(dirname "$("${CXX:-g++}" -print-libgcc-file-name)")"
# The build's compile_commands.json is of no use here, because it has GCC's precompiled headers.
# Compiler warnings are left to the build.
xargs -r -I '{}' -P "$(nproc)" clang-tidy-22 --quiet --config-file=.clang-tidy \
  --header-filter='^(\./)?(apps|hemiola|include)/' '{}' -- -xc++ -std=c++23 \
  --gcc-install-dir="$gcc" -w -fno-caret-diagnostics -Iinclude -I. -Iapps \
  -DHEMIOLA_VERSION='"0"' <"$units/list"
