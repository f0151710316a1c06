#!/bin/bash
# Starts an empty Kubernetes with the images of images.sh, runs a command in it, and removes it.
#
#   tests/kubernetes/cluster.sh COMMAND...     such as `bash`, to use kubectl by hand
#
# The cluster has namespaces and cgroups of its own. Its /var, with the logs and the volumes, stays
# in build/kubernetes/var until the next start.
. "$(dirname "$0")/common.sh"

# The new cgroups are below the present ones, whose limits therefore still apply.
groups=()
while IFS=: read -r _ controller path; do
  [ -z "$controller" ] || groups+=("/sys/fs/cgroup/${controller#name=}${path%/}/kubernetes-$$")
done </proc/self/cgroup

enter_cgroup() {
  mkdir "$1"
  for file in cpuset.cpus cpuset.mems; do
    [ ! -f "$1/$file" ] || cat "$1/../$file" >"$1/$file"
  done
  # Otherwise the whole cluster would get as much time as one thread outside it.
  [ ! -f "$1/cpu.shares" ] || echo 4096 >"$1/cpu.shares"
  echo $BASHPID >"$1/cgroup.procs"
}

remove_cgroup() { [ ! -d "$1" ] || find "$1" -depth -type d -exec rmdir {} +; }

# The end of `unshare` ends all processes of the cluster, and with them their mounts and networks.
clean_up() {
  jobs -pr | xargs -r kill -KILL
  for group in "${groups[@]}"; do wait_for remove_cgroup "$group"; done
}

exec {lock}>"$work/lock"
flock -n $lock || { echo "the cluster is running already" >&2 && exit 1; }
rm -rf "${work:?}/var"
trap clean_up EXIT
(
  for group in "${groups[@]}"; do enter_cgroup "$group"; done
  exec unshare --net --mount --pid --ipc --uts --cgroup --fork --kill-child --mount-proc \
    env -i PATH="$PATH" TERM="$TERM" "$here/boot.sh" "$@"
) <&0 &
wait $!
