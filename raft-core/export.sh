#!/usr/bin/env bash
# Writes the public crates of the last commit as packages. It compiles and publishes nothing, and needs Python.
#
#   raft-core/export.sh DIRECTORY [NAME]
#   raft-core/export.sh DIRECTORY --prefix PREFIX --repository URL
#
# `raft-core` in the registry is an unrelated crate, so the first form exports ours as NAME (telegraph-raft).
# The second is for a registry. It names the packages PREFIX, PREFIX-host and so on, links their documents
# to the commit at URL, and leaves DIRECTORY/workspace, in which `cargo publish --workspace` publishes them.
# The libraries keep their names, such as `raft_core`, and so does the checkout.
set -euo pipefail

fail() { echo "$*" >&2; exit 2; }
usage() { fail "$(sed -n '2,/^[^#]/s/^# \?//p' "$0")"; }

[[ ${1:--} != -* ]] || usage
out=$(realpath -m "$1") here=$(dirname "$(realpath "$0")") url=''
case $#:${2:-}:${4:-} in
  [12]:-*) usage ;;
  [12]:*) name=${2:-telegraph-raft} ;;
  5:--prefix:--repository) name=$3 url=$5 ;;
  5:--repository:--prefix) name=$5 url=$3 ;;
  *) usage ;;
esac
[[ $name =~ ^[a-z][a-z0-9_-]*$ && $name != raft[-_]core ]] ||
  fail "cannot export as '$name': give a lower-case name that is free in the registry"
options=()
if (($# == 5)); then
  [[ $url =~ ^https://[[:alnum:].:-]+(/[[:alnum:]._~%+-]+)+/?$ ]] ||
    fail "cannot link to '$url': give the https address of the repository's front page"
  [[ ! -e $out/workspace ]] || fail "$out has an export already: name a new directory"
  url=${url%/}
  options=(--prefix --repository "${url%.git}" --commit "$(git -C "$here" rev-parse HEAD)")
fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mkdir -p "$out" "$scratch/commit"
git -C "$here/.." archive HEAD | tar -x -C "$scratch/commit"
cd "$scratch"
python3 "$here/export_workspace.py" commit workspace "$name" "${options[@]}"
cargo package --quiet --no-verify --workspace --manifest-path workspace/Cargo.toml --target-dir target
cp target/package/*.crate "$out"
if [[ $url ]]; then
  mv workspace "$out"
  echo "To publish: cargo publish --workspace --manifest-path $(printf %q "$out/workspace/Cargo.toml")"
fi
