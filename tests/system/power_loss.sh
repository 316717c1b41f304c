#!/usr/bin/env bash
# Cuts the power of real managers and clients. Needs Linux, /dev/fuse, and root or fusermount3. Arguments
# go to the tests: a part of their names, or --nocapture to see each power loss. power_loss.rs lists the
# variables.
set -euo pipefail
cd "$(dirname "$(realpath "$0")")/../.."
# A test of one package does not rebuild the programs of others.
cargo build --locked --workspace --bin telegraph --bin telegraph-manager --test faults
cargo test --locked --workspace --test faults -- --ignored --skip={nemesis,reach}:: "$@"
