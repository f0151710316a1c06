#!/bin/bash
# Tests the Dockerfile and the manifests of examples/launch on a real Kubernetes of one machine.
# Needs root, cgroup v1, and the programs that tools.sh downloads.
#
#   tests/kubernetes/run.sh
#   WHEEL=build/dist/hemiola-....whl tests/kubernetes/run.sh   compiles nothing
#   TORCH=torch-...+cpu-....whl tests/kubernetes/run.sh        leaves out the gigabytes of CUDA
. "$(dirname "$0")/common.sh"
require "tests/kubernetes/tools.sh downloads them" buildah debootstrap catatonit containerd runc \
  etcd coredns kubectl kubelet kube-{apiserver,controller-manager,scheduler,proxy}
require "get it from conda-forge" micromamba
require "install them with apt-get" ip nft openssl python3 unshare
[ "$(id -u)" = 0 ] || skip "the cluster needs root"
[ -d /sys/fs/cgroup/memory ] || skip "the cluster needs cgroup v1"

"$here/images.sh"
exec "$here/cluster.sh" python3 "$here/drill.py" "$@"
