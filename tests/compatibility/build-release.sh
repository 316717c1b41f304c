#!/usr/bin/env bash
# Builds a release from git, unless it is built, and prints the directory with its `source` and its
# `programs`: target/releases/COMMIT.
set -euo pipefail
cd "$(dirname "$0")/../.."
commit=$(git rev-parse --verify --quiet "${1:?usage: build-release.sh COMMIT}^{commit}") || {
  echo "$1 is not in this clone; a shallow one needs 'git fetch --unshallow'" >&2
  exit 1
}
checkout=$PWD
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
release=$target/releases/${commit:0:7}
services=tests/system/tests

# The present services of the fault tests become examples of the release. So do the programs that
# write stored data, if they are younger than the release. Only 0.1.4 and later can build all that.
add_programs() {
  local crates=$release/source/raft-core
  install -D "$services/numbers.rs" "$crates/host/examples/numbers.rs"
  install -D "$services/numbers/node.rs" "$crates/host/examples/numbers/node.rs"
  [[ -d $crates/sqlite ]] || return 0
  install -D "$services/numbers/sqlite.rs" "$crates/sqlite/examples/sqlite_numbers/main.rs"
  install -t "$crates/sqlite/examples/sqlite_numbers" "$services"/numbers/{node,table}.rs
  cp -rn tests/compatibility/examples "$release/source/tests/compatibility"
}

# Changes with any of those programs, so that the release is built again.
fingerprint() {
  cat "$services"/numbers.rs "$services"/numbers/*.rs tests/compatibility/examples/{*,*/*}.rs | cksum
}

# Third-party crates are copied from the present build. Cargo would take our present crates for
# those of the release, so the two builds share neither a directory nor hard links.
copy_dependencies() {
  [[ -d $target/debug/build ]] || return 0
  mkdir -p target/debug
  [[ ! -f $target/CACHEDIR.TAG ]] || cp "$target/CACHEDIR.TAG" target
  {
    flock 8
    # Most of the bytes are our tests.
    tar -c --format posix -C "$target/debug" --exclude=build/{raft-core,telegraph}'*' build | tar -x -C target/debug
  } 8>>"$target/debug/.cargo-lock"
  cargo clean --locked --workspace
}

build() {
  rm -rf "$release"
  mkdir -p "$release/source" "$release/unfinished/examples"
  git archive "$commit" | tar -x --touch -C "$release/source"
  add_programs
  fingerprint >"$release/added"
  cd "$release/source"
  export CARGO_TARGET_DIR=$PWD/target CARGO_BUILD_BUILD_DIR=$PWD/target
  export RUSTC_WORKSPACE_WRAPPER='' CARGO_INCREMENTAL=0
  copy_dependencies
  # They are only of use with the present profile.
  sed -i '/^\[profile.dev\]/,$d' Cargo.toml
  sed -n '/^\[profile.dev\]/,$p' "$checkout/Cargo.toml" >>Cargo.toml
  # With examples, the dependencies have the same features as in `cargo test`.
  cargo build --locked --bin 'telegraph*' --bin 'raft-core*' --examples
  find target/debug -maxdepth 1 -type f -executable -exec mv -t ../unfinished {} +
  find target/debug/examples -type f -executable -exec mv -t ../unfinished/examples {} +
  # Of the builds of that crate, the one with all features has the most descriptors.
  find target/debug/build -name descriptors.bin -printf '%s %p\n' | sort -n | tail -n 1 | cut -d' ' -f2- |
    xargs -I{} cp {} ../unfinished
  rm -r target
  mv ../unfinished ../programs
}

mkdir -p "$target/releases"
exec 9>"$release.lock"
flock 9
cmp -s <(fingerprint) "$release/added" || rm -rf "$release/programs"
[[ -d $release/programs ]] || build >&2
echo "$release"
