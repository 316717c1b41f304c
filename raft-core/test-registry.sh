#!/usr/bin/env bash
# Exports the last commit with a prefix, and puts the packages into a registry on disk. A project outside
# the checkout then adds them by version, and runs the counter of the repository's README. Nothing is
# published. It needs Python, jq, curl and the system's SQLite.
#
#   raft-core/test-registry.sh            all of that; the program stays in target/registry/debug/counter
#   raft-core/test-registry.sh packages   only checks the packages and their documents, and compiles nothing
set -euo pipefail
[[ $* == '' || $* == packages ]] || { sed -n '2,/^[^#]/s/^# \?//p' "$0" >&2; exit 2; }
cd "$(dirname "$0")/.."
unset RUSTC_WORKSPACE_WRAPPER
export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false
# The registry has a fixed place, so that a second run need not compile other people's crates again.
root=$PWD cache=$(realpath -m "${CARGO_TARGET_DIR:-target}/registry")
registry=$cache/crates prefix=example-raft url=https://example.org/owner/repository
scratch=$(mktemp -d)
trap 'jobs -p | xargs --no-run-if-empty kill; wait; rm -rf "$scratch"' EXIT
cd "$scratch"

fail() { echo "$*" >&2; exit 1; }

# Prints the first block in a language from the README's section on state machines.
block() {
  sed -n "/^## Write a state machine/,\${/^\`\`\`$1/,\${/^\`\`\`$1/d; /^\`\`\`/q; p}}" "$root/README.md"
}

# Exports into a directory, and unpacks each package below it.
export_to() {
  "$root/raft-core/export.sh" "$@" >/dev/null
  mkdir "$1/unpacked"
  for archive in "$1"/*.crate; do tar -xf "$archive" -C "$1/unpacked"; done
}

# Adds an archive to the registry. Its entry in the index comes from its package in `cargo metadata`.
register() {
  local archive=$1 package=$2 name entry
  name=$(sed -E 's|.*/||; s/-[0-9]+\.[0-9]+\..*//; s/.*/\L&/' <<<"$archive")
  case ${#name} in
    1 | 2) entry=${#name}/$name ;;
    3) entry=3/${name:0:1}/$name ;;
    *) entry=${name:0:2}/${name:2:2}/$name ;;
  esac
  mkdir -p "$registry/index/${entry%/*}"
  cp "$archive" "$registry"
  jq --compact-output --arg sum "$(sha256sum <"$archive" | cut -d' ' -f1)" '{
    name, vers: .version, cksum: $sum, features, links,
    deps: [.dependencies[] | {
      name: (.rename // .name), package: .name, req, features, optional, target, kind,
      default_features: .uses_default_features
    }]
  }' <<<"$package" >>"$registry/index/$entry"
}

# Our packages as they were packed, and what they depend on in the versions of our lock file.
fill_registry() {
  local archive package
  rm -rf "$registry"
  for archive in prefixed/*.crate; do
    package=$(cargo metadata --format-version 1 --no-deps \
      --manifest-path "prefixed/unpacked/$(basename "$archive" .crate)/Cargo.toml" | jq '.packages[0]')
    register "$archive" "$package"
  done
  cargo metadata --quiet --format-version 1 --locked --all-features --manifest-path prefixed/workspace/Cargo.toml |
    jq --raw-output '.packages[] | select(.source) |
      (.manifest_path | sub("/src/(?<name>[^/]+/[^/]+)/Cargo.toml$"; "/cache/\(.name).crate")), tojson' >others
  while read -r archive && read -r package; do register "$archive" "$package"; done <others
}

# From here on, cargo knows no other registry.
use_registry() {
  export CARGO_HOME=$cache/home CARGO_TARGET_DIR=$cache CARGO_NET_OFFLINE=true
  mkdir -p "$CARGO_HOME"
  printf '[source]\ncrates-io.replace-with = "disk"\ndisk.local-registry = "%s"\n' "$registry" >"$CARGO_HOME/config.toml"
  rm -rf "$CARGO_HOME"/registry/src/*/"$prefix"-*
}

build_counter() {
  local version name packages=()
  version=$(git -C "$root" show HEAD:Cargo.toml | sed -n 's/^version = "\(.*\)"/\1/p')
  cargo new --quiet --vcs none counter
  cd counter
  block rust >src/main.rs
  block toml | grep -v '^raft-core' >>Cargo.toml
  # The counter needs only the first two. With the others, this build compiles every package.
  cargo add --quiet "$prefix"{,-client,-redb}"@$version"
  cargo add --quiet "$prefix-host@$version" --features tables
  cargo add --quiet "$prefix-sqlite@$version" --features operator
  # Cargo takes a version from a registry for unchanged, and would keep an earlier build of it.
  for name in ../prefixed/unpacked/*; do name=${name##*/} packages+=("${name%-"$version"}"); done
  cargo clean --quiet "${packages[@]/#/--package=}"
  cargo build --message-format json-render-diagnostics --quiet >../built
  for name in "${packages[@]}"; do
    grep -q "\"registry+[^\"]*#$name@$version\".*\"fresh\":false" ../built || fail "$name was not compiled from the registry"
  done
}

call() { curl --silent --show-error --fail --noproxy '*' --max-time 60 "http://127.0.0.1:$port/$1" "${@:2}"; }

run_counter() {
  local port total
  port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
  "$cache/debug/counter" serve --dev --rest-listen "127.0.0.1:$port" &>log &
  call readyz --retry 60 --retry-delay 1 --retry-connrefused &>/dev/null || fail "the counter is not ready: $(<log)"
  for total in 5 10; do
    call v1/commands --json '{"Add": 5}' | jq --exit-status ".value.Total == $total" >/dev/null ||
      fail "a write did not answer with the total $total"
  done
  total=$(call v1/queries --json '"Total"' | jq .value)
  [[ $total == 10 ]] || fail "the counter reads '$total' instead of 10"
}

export_to plain
export_to prefixed --prefix "$prefix" --repository "$url"
python3 "$root/raft-core/test_packages.py" plain/unpacked
python3 "$root/raft-core/test_packages.py" prefixed/unpacked --prefix "$prefix" --repository "$url"
echo "the packages and their documents stand alone"
[[ $* != packages ]] || exit 0

fill_registry
use_registry
build_counter
run_counter
echo "the counter works from the registry"
