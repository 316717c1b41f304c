#!/usr/bin/env bash
# Runs the programs of releases beside the present ones: all but the first, or the commits in RELEASE.
# Arguments go to the tests, for example --nocapture.
set -euo pipefail
cd "$(dirname "$0")/../.."
# A test of one package does not rebuild the programs of others.
cargo build --locked --bins --example upgrade-build-1 --example kv_service --example job_queue --example seats \
  --test compatibility
for commit in ${RELEASE:-$(sed 1d tests/compatibility/releases/order.txt | tac)}; do
  release=$(tests/compatibility/build-release.sh "$commit")
  tests=(--ignored mixed::)
  [[ -e $release/programs/examples/job_queue ]] || tests+=(--skip mixed::tables::)
  [[ -e $release/programs/examples/seats ]] || tests+=(--skip mixed::host::)
  RELEASE_PROGRAMS=$release/programs cargo test --locked --test compatibility -- "${tests[@]}" "$@"
done
