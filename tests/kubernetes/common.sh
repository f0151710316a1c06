# What the scripts of this folder share. They write only to $work.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
root=$(realpath "$here/../..")
work=$root/build/kubernetes
debian=$work/tools/debian
export PATH=$work/tools/conda/bin:$debian/usr/bin:$debian/usr/sbin:$PATH:/usr/sbin

# 77 is the conventional exit code of a skipped test.
skip() {
  echo "skipped: $*" >&2
  exit 77
}

# require ADVICE PROGRAM...
require() {
  local program missing=""
  for program in "${@:2}"; do command -v "$program" >/dev/null || missing+=" $program"; done
  [ -z "$missing" ] || skip "these programs are missing:$missing; $1"
}

wait_for() {
  local deadline=$((SECONDS + 180))
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || { echo "timed out waiting for: $*" >&2 && exit 1; }
    sleep 1
  done
}
