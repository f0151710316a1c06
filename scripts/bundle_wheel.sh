#!/bin/sh
# Copies the shared libraries that a wheel needs into it. OpenSSL 3 stays the system's, which gets
# security updates. The wheel may need at most glibc 2.34, as RHEL 9 has it; std::hypot()
# would need 2.35.
#
#   scripts/bundle_wheel.sh WHEEL FOLDER [PLATFORM]    `auto` permits a newer glibc
set -eu
# The start-up code of conda-forge's compiler marks every program as x86-64-v2.
exec auditwheel repair --exclude libssl.so.3 --exclude libcrypto.so.3 --disable-isa-ext-check \
  --plat "${3:-manylinux_2_34_$(uname -m)}" --wheel-dir "$2" "$1"
