#!/usr/bin/env bash
# Builds the example `ledger` of a source tree, which is outside its workspace, as PROGRAMS/examples/ledger.
set -euo pipefail
source=$(realpath "${1:?usage: build-ledger.sh SOURCE PROGRAMS}")
programs=$(realpath "${2:?usage: build-ledger.sh SOURCE PROGRAMS}")
cd "$(dirname "$0")/../.."
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}")
export CARGO_TARGET_DIR RUSTC_WORKSPACE_WRAPPER='' CARGO_INCREMENTAL=0
project=$(mktemp -d)
trap 'rm -r "$project"' EXIT

# With the tree's lock file and the present profile, most dependencies are already built.
ledger=$source/raft-core/host/examples/ledger
cp -r "$ledger/src" "$source/Cargo.lock" "$project"
sed "s|path = \"|&$ledger/|" "$ledger/Cargo.toml" >"$project/Cargo.toml"
sed -n '/^\[profile.dev\]/,$p' Cargo.toml >>"$project/Cargo.toml"
cargo build --manifest-path "$project/Cargo.toml"
mv "$CARGO_TARGET_DIR/debug/ledger" "$programs/examples"
