#!/usr/bin/env bash
# Records in releases/COMMIT the data that the programs of a release store, and replaces
# descriptors.bin with its protobuf descriptors. Needs git, GNU tar and faketime.
set -euo pipefail
cd "$(dirname "$0")/../.."
here=$PWD/tests/compatibility
: "${1:?usage: add-release.sh COMMIT}"
hash faketime
cargo build --locked --bins --examples --test compatibility
release=$("$here/build-release.sh" "$1")
records=$here/releases/$(basename "$release")
if [[ -e $records ]]; then
  echo "$records exists, and the records of a release never change" >&2
  exit 1
fi
[[ ! -d $release/source/raft-core/host/examples/ledger ]] || "$here/build-ledger.sh" "$release/source" "$release/programs"
mkdir -p "$records"
trap 'rm -r "$records"' EXIT

# The data is dated a century ahead, so that its sessions and timers never run out in a test.
RELEASE_PROGRAMS=$release/programs RELEASE_RECORDS=$records cargo test --locked --test compatibility \
  --config 'target."cfg(unix)".runner = "faketime -m --exclude-monotonic -f +100y"' \
  -- --ignored stored::record
cp "$release/programs/descriptors.bin" "$here/descriptors.bin"
basename "$records" >>"$here/releases/order.txt"
trap - EXIT
echo "recorded in $records"
