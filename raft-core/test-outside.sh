#!/usr/bin/env bash
# Checks the packages that export.sh makes of the last commit, and runs the README's counter on them:
# outside the checkout, without our lock file or our stand-in for base2histogram.
set -euo pipefail
cd "$(dirname "$0")/.."
unset RUSTC_WORKSPACE_WRAPPER
root=$PWD target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
project=$(mktemp -d)
trap 'rm -rf "$project"' EXIT
cd "$project"

fail() { echo "$*" >&2; exit 1; }

# Prints the first block in a language from the exported README.
block() { sed -n "/^\`\`\`$1/,\${/^\`\`\`$1/d; /^\`\`\`/q; p}" packages/telegraph-raft/README.md; }

"$root/raft-core/export.sh" archives
others=(telegraph-proto raft-core-{client,discovery,disk,log,metrics,net,rpc,types})
for name in telegraph-raft "${others[@]}"; do
  package=packages/$name
  mkdir -p "$package"
  # With the archive's fixed dates, cargo would take an earlier build for fresh.
  tar -xf "archives/$name"-[0-9]*.crate --touch --strip-components 1 -C "$package"
  rm "archives/$name"-[0-9]*.crate
  for licence in LICENSE-{APACHE,MIT}; do cmp "$root/$licence" "$package/$licence"; done
  for key in description license rust-version keywords categories; do
    grep -q "^$key = " "$package/Cargo.toml" || fail "$name lacks $key"
  done
  echo "$name = { path = \"$package\" }" >>patches
done
rmdir archives || fail "add to this script: $(ls archives)"

mkdir src
block rust >src/main.rs
cat >Cargo.toml <<TOML
[package]
name = "outside-counter"
edition = "2024"
$(block toml)
[workspace]
members = ["packages/*"]
[patch.crates-io]
$(<patches)
TOML
# The packages are members, so this covers their optional and test dependencies too.
cargo generate-lockfile --quiet
if grep -x 'name = "raft-core"' Cargo.lock packages/*/Cargo.lock; then
  fail "a package depends on the unrelated raft-core"
fi

# One at a time: together, one could hide that another forgot a feature of a dependency.
for name in outside-counter "${others[@]}"; do
  cargo build --quiet --target-dir "$target" --package "$name"
done
for expected in 5 10; do
  total=$(timeout 60 "$target/debug/outside-counter")
  [[ $total == "$expected" ]] || fail "the counter printed '$total' instead of $expected"
done
