#!/bin/bash
# Process 1 in the namespaces of cluster.sh: starts Kubernetes, and then runs its arguments.
. "$(dirname "$0")/common.sh"
[ $$ = 1 ] || { echo "only cluster.sh may start this script" >&2 && exit 2; }
config=$here/config
address=10.88.0.1  # also in config/
export HOME=/var/home TMPDIR=/var/tmp KUBECONFIG=$config/kubeconfig.yaml

isolate_files() {
  mkdir -p "$work"/var/{home,lib,log,tmp}
  ln -s /run "$work/var/run"
  mount --bind "$work/var" /var
  mount -t tmpfs tmpfs /run
  mount -o remount,bind,ro /
  ln -s "$config" /run/config
  ln -s "$debian/usr/lib/cni" /run/cni-plugins
}

isolate_kernel() {
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  # The kubelet insists on these machine-wide values, so it gets ordinary files that hold them.
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
  mount --bind /dev/null /dev/kmsg
  # The kubelet creates top-level cgroups. In a new mount, the top is the cluster's own cgroup.
  umount -R /sys
  mount -t sysfs -o ro sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for controller in $(cut -d: -f2 /proc/self/cgroup); do
    mount --mkdir -t cgroup -o "${controller/#name=/none,name=}" cgroup \
      "/sys/fs/cgroup/${controller#name=}"
  done
  mount --make-rshared /  # with the pods; unshare has detached these mounts from the machine's
}

create_network() {
  hostname node
  ip link set lo up
  ip link add node up type bridge
  ip address add $address/32 dev node
  ip route add default dev node
}

start() { "$@" >"/var/log/$1.log" 2>&1 & }

# One certificate serves as the authority, the server's and the administrator's.
start_control_plane() {
  local key=/run/key.pem certificate=/run/certificate.pem
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
    -subj /O=system:masters/CN=admin -addext subjectAltName=IP:127.0.0.1 \
    -keyout $key -out $certificate 2>/dev/null
  start etcd --data-dir /run/etcd
  start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=$address \
    --tls-cert-file=$certificate --tls-private-key-file=$key --client-ca-file=$certificate \
    --service-account-key-file=$certificate --service-account-signing-key-file=$key \
    --service-account-issuer=test --service-cluster-ip-range=10.96.0.0/24 \
    --kubelet-preferred-address-types=InternalIP
  wait_for kubectl get --raw /readyz
  local options=(--kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0)
  start kube-scheduler "${options[@]}"
  start kube-controller-manager "${options[@]}" --service-account-private-key-file=$key \
    --root-ca-file=$certificate --flex-volume-plugin-dir=/var/lib/volume-plugins
  start coredns -conf "$config/Corefile"
}

start_node() {
  start containerd --config "$config/containerd.toml"
  wait_for ctr version
  for image in "$work"/images/*.tar; do ctr -n k8s.io images import "$image" >/dev/null; done
  start kubelet --kubeconfig="$KUBECONFIG" --config="$config/kubelet.yaml" --node-ip=$address \
    --max-open-files="$(ulimit -Hn)"
  wait_for kubectl wait --for=condition=Ready node/node
  # The size of the conntrack table is machine-wide, and 0 leaves it alone.
  start kube-proxy --kubeconfig="$KUBECONFIG" --proxy-mode=nftables --conntrack-max-per-core=0
}

echo "starting Kubernetes; its logs are in $work/var/log"
isolate_files
isolate_kernel
create_network
start_control_plane
start_node
"$@"
