#!/usr/bin/env bash
# Runs real managers and clients under faults. Needs Linux, root, loop devices, and Debian's iproute2,
# nftables, e2fsprogs, procps and libfaketime. nemesis.rs lists the variables.
#
#   nemesis.sh [--release] [PART OF A TEST'S NAME]    without a name: all but the soak
set -euo pipefail
cd "$(dirname "$(realpath "$0")")/../.."
# Without optimisation, the build of the workspace's tests is shared.
build=(--locked --workspace)
if [[ ${1:-} == --release ]]; then
  build=(--locked --release --package=telegraph-{system-tests,manager,client,relay-program})
  shift
fi
(($#)) || set -- --skip soak
# A test of one package does not rebuild the programs of others.
cargo build "${build[@]}" --bin=telegraph{,-manager,-relay} --test faults
cargo test "${build[@]}" --test faults -- --ignored --nocapture --skip={power_loss,reach}:: --skip=hosted "$@"
