#!/bin/sh
# Clones the repository into a new folder and runs the README's demos and tests there, timed.
#
# usage: tests/fresh_clone.sh [-k]     -k: keep the folder
set -eu
here="$(cd "$(dirname "$0")/.." && pwd)"
folder="$(mktemp -d)"
[ "${1:-}" = "-k" ] || trap 'rm -rf "$folder"' EXIT
git clone -q "$here" "$folder/hemiola"
cd "$folder/hemiola"
failed=0

# As in the README, without what earlier builds have left in a cache.
export CCACHE_DISABLE=1 UV_CACHE_DIR="$folder/uv" PIP_CACHE_DIR="$folder/pip"
timed() {
  start="$(date +%s)"
  "$@" >"$folder/output" 2>&1 || { failed=1; echo "FAILED: $*"; }
  echo "$*: $(($(date +%s) - start)) s; it ends with"
  tail -n 4 "$folder/output" | sed 's/^/    /'
}
timed scripts/demo.sh
timed scripts/test.sh
timed scripts/demo.sh --pytorch
[ -s runs/demo/latest/report.html ] || { failed=1; echo "FAILED: the demo left no report"; }
changed="$(git status --porcelain)"
[ -z "$changed" ] || { failed=1; echo "FAILED: left behind in the tree:" "$changed"; }
exit $failed
