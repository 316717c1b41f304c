#!/usr/bin/env bash
# Runs the tests of raft-core-sqlite with other versions of rusqlite, on the SQLite of the system.
#
#   raft-core/sqlite/test-versions.sh [VERSION...]     the oldest one by default
set -euo pipefail
cd "$(dirname "$0")/../.."
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}")
# This builds against the system's library although the tests ask for `bundled`.
export CARGO_TARGET_DIR LIBSQLITE3_SYS_USE_PKG_CONFIG=1 RUSTC_WORKSPACE_WRAPPER=''
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
git archive HEAD | tar -x -C "$copy"
cd "$copy"

(($#)) || set -- 0.32.1
for version; do
  cargo update --quiet --package rusqlite --precise "$version"
  # Alone, because `bundled` would supply bindings that a service may lack.
  cargo check --package raft-core-sqlite --features operator
  cargo test --test sqlite
done
