#!/bin/bash
# Unpacks the programs of the test cluster into build/kubernetes/tools, and installs nothing.
. "$(dirname "$0")/common.sh"
require "this script needs Debian 12 and micromamba" apt-get micromamba

mkdir -p "$work/downloads" "$debian"
cd "$work/downloads"
HOME=$PWD MAMBA_ROOT_PREFIX=$PWD micromamba create -y -q -p "$work/tools/conda" -c conda-forge \
  kubernetes-{server,node,client}=1.34 etcd coredns
apt-get download -qq containerd runc containernetworking-plugins catatonit debootstrap \
  buildah libgpgme11 libsubid4
for package in *.deb; do dpkg -x "$package" "$debian"; done
rm -r "$work/downloads"
