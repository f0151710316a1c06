#!/bin/sh
# Builds the documentation site in build/site, and fails on any warning, such as a dead link.
#
#   scripts/docs.sh            builds the program first, because it lists the settings
#   scripts/docs.sh --serve    shows the site at http://localhost:8000, and follows changes in docs/
#
# HEMIOLA_PROGRAM names a program that is built already.
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in
  "") set -- build --site-dir "$PWD/build/site" ;;
  --serve) set -- serve ;;
  *)
    echo "docs.sh: unknown argument '$1'; the only option is --serve" >&2
    exit 2
    ;;
esac
if [ -z "${HEMIOLA_PROGRAM:-}" ]; then
  scripts/setup.sh
  scripts/build.sh hemiola
  HEMIOLA_PROGRAM=build/hemiola
fi
scripts/python_env.sh site
export HEMIOLA_PROGRAM PATH="$PWD/build/env/site/bin:$PATH"
# The theme announces its end of life in every build. CONTRIBUTING.md has a note on that.
export NO_MKDOCS_2_WARNING=1
exec mkdocs "$@" --strict
