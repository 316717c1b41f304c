#!/usr/bin/env bash
# Runs the programs of the last release beside the present ones. Arguments go to the tests, for
# example --nocapture.
set -euo pipefail
cd "$(dirname "$0")/../.."
# A test of one package does not rebuild the programs of others.
cargo build --locked --bins --examples --test compatibility
release=$(tests/compatibility/build-release.sh "$(tail -n 1 tests/compatibility/releases/order.txt)")
RELEASE_PROGRAMS=$release/programs cargo test --locked --test compatibility -- --ignored mixed:: "$@"
