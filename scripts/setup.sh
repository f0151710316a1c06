#!/bin/sh
# Installs the packages that are missing on Debian 12 or newer. Its GCC, CMake and Python are too
# old, so they are not among them; environment.yml is one way to get newer ones.
#
#   scripts/setup.sh          for the program and its demo: libraries, WordNet's files
#   scripts/setup.sh --tests  also for the tests: git, GoogleTest, Fashion-MNIST
#   scripts/setup.sh --browser
#                             also for the slow tests and the screenshots of reports: Chromium
#   scripts/setup.sh --dev    as --tests, and for `make tidy`, `make fuzz` and `make bench`: clang,
#                             Slurm, Open MPI and OpenSSH for the tests of launchers
set -eu

packages="ccache make ninja-build libcli11-dev libtomlplusplus-dev libssl-dev
  zlib1g-dev libzstd-dev libbz2-dev libboost-context-dev libfmt-dev libxxhash-dev wordnet-base"
tests="git libgtest-dev dataset-fashion-mnist iproute2 nftables zstd"
browser="chromium chromium-driver fonts-inter"
dev="clang-22 libclang-rt-22-dev llvm-22 clang-format-22 clang-tidy-22
  slurm-wlm openmpi-bin openssh-client openssh-server webp"
case "${1:-}" in
  "") ;;
  --tests) packages="$packages $tests" ;;
  --browser) packages="$packages $tests $browser" ;;
  --dev) packages="$packages $tests $dev" ;;
  *)
    echo "setup.sh: unknown argument '$1'; use --tests, --browser or --dev" >&2
    exit 2
    ;;
esac

if ! command -v dpkg-query >/dev/null; then
  echo "setup.sh: this system has no dpkg. Install the equivalents of these packages:" $packages >&2
  exit 1
fi
missing=""
for package in $packages; do
  [ "$(dpkg-query -W -f='${db:Status-Status}' "$package" 2>/dev/null)" = installed ] ||
    missing="$missing $package"
done
[ -n "$missing" ] || exit 0
if [ "$(id -u)" != 0 ]; then
  echo "setup.sh: some packages are missing. Install them as root, then run this again:" >&2
  echo "  apt-get install$missing" >&2
  exit 1
fi
echo "setup.sh: installing$missing"
export DEBIAN_FRONTEND=noninteractive
apt-get update -qq
# Without a sync to disk after each file, which takes longer than to unpack it.
# shellcheck disable=SC2086
apt-get install -y -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io $missing \
  >/dev/null
