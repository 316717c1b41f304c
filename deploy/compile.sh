#!/usr/bin/env bash
# Compiles the programs for images, packages and archives, and prints their directory. They link glibc
# dynamically: a static one loads the host's modules for name lookups, and crashes with another version.
#
#   deploy/compile.sh [PROFILE]     `dist`, the default, optimises them as a whole
set -euo pipefail
cd "$(dirname "$0")/.."

profile=${1:-dist}
target=$(rustc -vV | sed -n 's/^host: //p')
smaller=''
# Keeps equal functions once, where Rust links with lld.
[[ $target != x86_64-*-linux-gnu ]] || smaller="-C link-arg=-Wl,--icf=all"
# With a target, the flags are for the programs alone and not for what only runs during the build.
RUSTFLAGS=$smaller cargo build --locked --profile "$profile" --target "$target" \
  --package telegraph-manager --package telegraph-client --package telegraph-relay-program --bins >&2
echo "${CARGO_TARGET_DIR:-$PWD/target}/$target/${profile/#dev/debug}"
