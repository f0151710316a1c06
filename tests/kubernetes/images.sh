#!/bin/bash
# Builds the Dockerfile's images into build/kubernetes/images, without a Docker engine or a
# registry. run.sh describes the variables WHEEL and TORCH.
. "$(dirname "$0")/common.sh"
[ $$ = 1 ] || exec unshare --mount --pid --fork --kill-child --mount-proc "$0"
cache=$work/buildah

isolate() {
  mkdir -p "$cache"/{tmp,var/{lib,cache,tmp},etc/containers,overlay} "$work/images"
  echo '{"default": [{"type": "insecureAcceptAnything"}]}' >"$cache/etc/containers/policy.json"
  mount --bind "$cache/var" /var
  mount -t overlay overlay -o "lowerdir=/etc,upperdir=$cache/etc,workdir=$cache/overlay" /etc
  mount -t tmpfs tmpfs /run
  # buildah restarts itself without LD_LIBRARY_PATH, so its libraries must be in the usual place.
  local libraries=/usr/lib/$HOSTTYPE-linux-gnu
  mount -t overlay overlay -o "lowerdir=$libraries:$debian$libraries" "$libraries"
  export TMPDIR=$cache/tmp BUILDAH_ISOLATION=chroot STORAGE_DRIVER=overlay
}

has_image() { buildah inspect --type image "$1" >/dev/null 2>&1; }

# image_of_files NAME FILES CONFIG_OPTION...
image_of_files() {
  local container
  container=$(buildah from scratch)
  buildah copy -q "$container" "$2" /
  buildah config "${@:3}" "$container"
  buildah commit -q --rm "$container" "$1"
}

# Stands in for the official image. Its pip and micromamba trust this machine's certificates.
bootstrap_debian() {
  local files=$cache/debian
  DEBOOTSTRAP_DIR=$debian/usr/share/debootstrap debootstrap --variant=minbase bookworm "$files"
  rm -f "$files"/var/cache/apt/archives/*.deb "$files"/var/lib/apt/lists/*_*
  cp /etc/ssl/certs/ca-certificates.crt "$files/etc/pip.crt"
  printf '[global]\ncert = /etc/pip.crt\n' >"$files/etc/pip.conf"
  image_of_files debian:12-slim "$files" --env MAMBA_SSL_VERIFY=/etc/pip.crt \
    --env PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
  rm -r --one-file-system "$files"
}

build() {
  local options=(--layers --pull-never --network host -f "$root/examples/launch/Dockerfile")
  if [ -n "${WHEEL:-}" ]; then
    rm -rf "$cache/wheel"
    install -D -t "$cache/wheel" "$WHEEL"
    options+=(--build-context "wheel=$cache/wheel")
  fi
  buildah build "${options[@]}" --target hemiola -t hemiola:1 "$root"
  if [ -n "${TORCH:-}" ]; then
    local mounted=/mnt/${TORCH##*/}
    options+=(--volume "$(realpath "$TORCH"):$mounted:ro" --build-arg "TORCH=$mounted")
  fi
  buildah build "${options[@]}" --target pytorch -t my-training:1 \
    --build-arg SCRIPT=tests/kubernetes/train.py "$root"
}

isolate
has_image debian:12-slim || bootstrap_debian
has_image mambaorg/micromamba:2 || {
  install -D -t "$cache/micromamba/bin" "$(command -v micromamba)"
  image_of_files mambaorg/micromamba:2 "$cache/micromamba"
}
has_image pause:1 ||
  image_of_files pause:1 "$debian/usr/bin/catatonit" --entrypoint '["/catatonit", "-P"]'
build
for name in pause hemiola my-training; do
  rm -f "$work/images/$name.tar"
  buildah push -q "$name:1" "docker-archive:$work/images/$name.tar:$name:1"
done
