#!/usr/bin/env bash
# Checks macOS and Windows as far as Linux can. docs/messenger/install.md says what that shows.
#
#   bins/release/test-systems.sh macos     type-checks all but tests, simulation, benches and SQLite
#   bins/release/test-systems.sh windows   builds the public crates, and runs them under Wine
#
# The first needs `rustup target add aarch64-apple-darwin`. The second needs MinGW, Wine, and the
# target x86_64-pc-windows-gnu or the component rust-src. `.ci/run systems` installs all that.
set -euo pipefail
script=$(realpath "$0")
cd "$(dirname "$script")/../.."
unset RUSTC_WORKSPACE_WRAPPER
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}/systems")
export CARGO_TARGET_DIR CARGO_PROFILE_DEV_DEBUG=false

macos() {
  local target=aarch64-apple-darwin crypto
  # Compiling C needs Apple's headers. These settings replace the two build scripts that would.
  # That of SQLite, which the example of raft-core-sqlite bundles, also writes Rust, so it cannot be replaced.
  crypto=target.$target.aws_lc_$(cargo pkgid aws-lc-sys | sed 's/.*@//; s/\./_/g')
  cargo check --locked --keep-going --target "$target" --workspace --lib --bins --examples \
    --exclude=telegraph-{benches,compatibility,features,system-tests} --exclude=raft-core-{headline,sim,sqlite} \
    --config "$crypto.rustc-cfg=['universal', 'aws_lc_has_native_private_seed']" \
    --config "$crypto.include=''" --config "target.$target.mimalloc.include_dir=''"
}

start_wine() {
  export WINEPREFIX=$CARGO_TARGET_DIR/wine WINEDEBUG=-all WINEDLLOVERRIDES=mscoree,mshtml=
  export CARGO_TARGET_X86_64_PC_WINDOWS_GNU_RUNNER='timeout 600 wine'
  [[ -d $WINEPREFIX ]] || wineboot --init
  # Rust takes randomness from a library that Wine 8 lacks.
  local library=$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll
  [[ -f $library ]] || x86_64-w64-mingw32-gcc -shared -o "$library" -x c - <<'C'
#include <windows.h>
#include <ntsecapi.h>
BOOL ProcessPrng(BYTE *bytes, SIZE_T length) { return RtlGenRandom(bytes, length); }
C
}

windows() {
  local target=x86_64-pc-windows-gnu manifest public=()
  local options=(--locked --target "$target") built=$CARGO_TARGET_DIR/$target/debug
  if [[ ! -d $(rustc --print target-libdir --target "$target") ]]; then
    export RUSTC_BOOTSTRAP=1
    options+=(-Zbuild-std)
  fi
  # The host and its commands for operators need Unix sockets and signals. So does SQLite's example.
  while read -r manifest; do
    public+=(--package "$(grep -m1 '^name = ' "$manifest" | cut -d'"' -f2)")
  done < <(grep -rlx --include Cargo.toml --exclude-dir={host,ops,sqlite} 'publish = true' proto raft-core)
  cargo build "${options[@]}" "${public[@]}" --keep-going --lib --bins --examples
  start_wine
  timeout 600 wine "$built/examples/counter.exe" | grep -c 'reads 42' | grep -qx 3
  cargo test "${options[@]}" --lib --package=raft-core-{base,net}
}

case $* in
  macos | windows) "$1" ;;
  *) sed -n '2,/^[^#]/s/^# \?//p' "$script" >&2; exit 2 ;;
esac
