#!/usr/bin/env bash
# Compiles the programs as static executables, which need nothing else in an image. Prints the
# directory in which they are. Called by build-image.sh and Dockerfile.source.
#
#   deploy/compile.sh [PROFILE]     `dist`, the default, optimises them as a whole
set -euo pipefail
cd "$(dirname "$0")/.."

profile=${1:-dist}
target=$(rustc -vV | sed -n 's/^host: //p')
smaller=''
# Keeps equal functions once, where Rust links with lld.
[[ $target != x86_64-*-linux-gnu ]] || smaller+=" -C link-arg=-Wl,--icf=all"
# Packs the list of addresses that are adjusted when a program starts, which glibc reads from 2.36 on.
if printf '2.36\n%s\n' "$(getconf GNU_LIBC_VERSION | cut -d' ' -f2)" | sort --version-sort --check=quiet; then
  smaller+=" -C link-arg=-Wl,-z,pack-relative-relocs"
fi
# With a target, the flags are for the programs alone and not for what only runs during the build.
RUSTFLAGS="-C target-feature=+crt-static$smaller" cargo build --locked --profile "$profile" --target "$target" \
  --package telegraph-manager --package telegraph-client --package telegraph-relay-program --bins >&2
echo "${CARGO_TARGET_DIR:-$PWD/target}/$target/${profile/#dev/debug}"
