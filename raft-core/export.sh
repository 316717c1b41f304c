#!/usr/bin/env bash
# Writes the public crates of the last commit as packages. It compiles and publishes nothing.
#
#   raft-core/export.sh DIRECTORY [NAME]
#
# `raft-core` in the registry is an unrelated crate, so ours is exported as NAME (telegraph-raft). Its
# library is still `raft_core`. The checkout keeps the name by which git and path dependents find it.
set -euo pipefail
if (($# < 1 || $# > 2)) || [[ $1 == -* ]]; then
  sed -n '2,/^[^#]/s/^# \?//p' "$0" >&2
  exit 2
fi
out=$(realpath -m "$1") name=${2:-telegraph-raft}
if [[ ! $name =~ ^[a-z][a-z0-9_-]*$ || $name == raft[-_]core ]]; then
  echo "cannot export as '$name': give a lower-case name that is free in the registry" >&2
  exit 2
fi
mkdir -p "$out"
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
git -C "$(dirname "$0")/.." archive HEAD | tar -x -C "$copy"
cd "$copy"

sed -i "0,/^name = .*/s//name = \"$name\"/" raft-core/Cargo.toml
printf '\n[lib]\nname = "raft_core"\n' >>raft-core/Cargo.toml
sed -i "s/^raft-core = { /&package = \"$name\", /" Cargo.toml raft-core/Cargo.toml
version=$(sed -n 's/^version = //p' Cargo.toml)
sed -i -e "s|raft-core = { path = \"[^\"]*\"|$name = { version = $version|" \
  -e "s|path = \"../telegraph/[^\"]*\"|version = $version|" raft-core/{README.md,*/README.md,host/TUTORIAL.md,src/testing.rs}

packages=()
while read -r manifest; do
  cp LICENSE-APACHE LICENSE-MIT "$(dirname "$manifest")"
  packages+=(--package "$(grep -m1 '^name = ' "$manifest" | cut -d'"' -f2)")
done < <(grep -rlx --include Cargo.toml 'publish = true' .)
cargo package --quiet --no-verify --target-dir target "${packages[@]}"
cp target/package/*.crate "$out"
