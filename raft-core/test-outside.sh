#!/usr/bin/env bash
# Runs the README's counter on the packages and on a git URL of the last commit: outside the checkout,
# without our lock file. It needs port 7001.
#
#   raft-core/test-outside.sh [DIRECTORY]     with the packages there, or with new ones from export.sh
set -euo pipefail
archives=${1:+$(realpath "$1")}
cd "$(dirname "$0")/.."
unset RUSTC_WORKSPACE_WRAPPER
export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false
root=$PWD target=$(realpath -m "${CARGO_TARGET_DIR:-target}/outside")
project=$(mktemp -d)
trap 'rm -rf "$project"' EXIT
cd "$project"

fail() { echo "$*" >&2; exit 1; }

# Prints the first block in a language from the README in a directory.
block() { sed -n "/^\`\`\`$1/,\${/^\`\`\`$1/d; /^\`\`\`/q; p}" "$2/README.md"; }

write_counter() {
  mkdir src
  block rust "$1" >src/main.rs
  printf '[package]\nname = "outside-counter"\nedition = "2024"\n%s\n' "$(block toml "$1")" >Cargo.toml
}

run_counter() {
  cargo build --quiet --target-dir "$target"
  for expected in 5 10; do
    total=$(timeout 60 "$target/debug/outside-counter")
    [[ $total == "Total($expected)" ]] || fail "the counter printed '$total' instead of $expected"
  done
  echo "the counter works from $1"
}

mkdir by-git by-packages
ln -s "$root" telegraph
cd by-git
write_counter "$root/raft-core"
# The README's path leads to the same sources, so it only has to resolve.
cargo generate-lockfile --quiet
sed -i "/^raft-core = /s|path = \"[^\"]*\"|git = \"file://$root\"|" Cargo.toml
run_counter git
grep -q '^source = "git+file:' Cargo.lock || fail "the counter did not use the git URL"

cd ../by-packages
[[ -n $archives ]] || "$root/raft-core/export.sh" "${archives:=$project/archives}"
names=()
for archive in "$archives"/*.crate; do
  name=$(basename "${archive%-[0-9]*}")
  names+=("$name")
  package=packages/$name
  mkdir -p "$package"
  # With the archive's fixed dates, cargo would take an earlier build for fresh.
  tar -xf "$archive" --touch --strip-components 1 -C "$package"
  for licence in LICENSE-{APACHE,MIT}; do cmp "$root/$licence" "$package/$licence"; done
  for key in description license rust-version keywords categories; do
    grep -q "^$key = " "$package/Cargo.toml" || fail "$name lacks $key"
  done
  echo "$name = { path = \"$package\" }" >>patches
done

write_counter packages/telegraph-raft
cat >>Cargo.toml <<TOML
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
run_counter packages

# One at a time: together, one could hide that another forgot a feature of a dependency.
for name in "${names[@]}"; do
  [[ $name == telegraph-raft ]] || cargo build --quiet --target-dir "$target" --package "$name"
done
