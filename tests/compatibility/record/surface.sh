#!/usr/bin/env bash
# Records in OUT_DIR/surface what the programs of a release offer.
set -euo pipefail

if [ $# -ne 3 ]; then
    echo "usage: $0 CHECKOUT PROGRAMS_DIR OUT_DIR" >&2
    exit 2
fi
mkdir -p "$3"
RELEASE_CHECKOUT=$(realpath "$1")
RELEASE_PROGRAMS=$(realpath "$2")
RELEASE_RECORDS=$(realpath "$3")
export RELEASE_CHECKOUT RELEASE_PROGRAMS RELEASE_RECORDS

cd "$(dirname "$0")/../../.."
cargo test --test compatibility -- --ignored --exact surface::record
# A filter that matches no test succeeds, too.
ls "$RELEASE_RECORDS"/surface/*.txt
