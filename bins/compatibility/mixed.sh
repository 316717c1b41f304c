#!/usr/bin/env bash
# Runs the programs of a release beside the present ones: 9dc68c5, or the commit in RELEASE.
# Arguments go to the tests, for example --nocapture.
set -euo pipefail
cd "$(dirname "$0")/../.."
# A test of one package does not rebuild the programs of others.
cargo build --locked --bins --example upgrade-build-1 --test compatibility
release=$(bins/compatibility/build-release.sh "${RELEASE:-9dc68c5}")
RELEASE_PROGRAMS=$release/programs cargo test --locked --test compatibility -- --ignored mixed:: "$@"
