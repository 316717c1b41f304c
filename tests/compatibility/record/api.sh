#!/usr/bin/env bash
# Records the Rust items, cargo features and protobuf descriptors of a release. Needs Python 3.11.
#
#   record/api.sh CHECKOUT releases/COMMIT
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
checkout=${1:?usage: api.sh CHECKOUT OUT_DIR}
out=${2:?usage: api.sh CHECKOUT OUT_DIR}

# Rustdoc's JSON is unstable. Only rustdoc gets the variable: build scripts react to it too.
RUSTDOC=$(mktemp)
trap 'rm "$RUSTDOC"' EXIT
cat >"$RUSTDOC" <<'END'
#!/bin/sh
RUSTC_BOOTSTRAP=1 exec rustdoc -Z unstable-options --output-format json "$@"
END
chmod +x "$RUSTDOC"
export RUSTDOC

mkdir -p "$out"
python3 -B "$here/api" "$checkout" "$out"

release=$(basename "$out")
list=$here/../tests/compatibility/api/pins.rs
grep -qF "/$release/api.rs" "$list" || cat >>"$list" <<END

mod release_$release {
    include!("../../../releases/$release/api.rs");
}
END
