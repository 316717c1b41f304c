#!/usr/bin/env bash
# Follows docs/library/tutorial.md outside the checkout, with the last commit. It needs the ports 7001 to 7004
# and 8000 to 8004, and for `git` a Docker engine without a stack, image or volume named after `seats`.
#
#   raft-core/host/test-outside.sh [git] [packages] [callers] [proxy] [floats] [ledger]     all by default
#   PAGES=DIR raft-core/host/test-outside.sh [clone] [guide]     for the pages of another release
#
# `git` and `packages` name the source of the crates; only `git` goes on to Docker Swarm. `callers` runs
# a generated Python client through KILLS (50) kills of the leader, and then schemathesis. `proxy`
# runs Python, Java and Node behind nginx. `floats` builds a service without the workspace's features.
# `ledger` follows existing-service.md, and takes its example with ROWS (a million) through the loss of disks.
# `clone` follows the tutorial with the work tree, and `guide` existing-service.md with the `ledger` in PATH.
set -euo pipefail
cd "$(dirname "$0")/../.."
root=$PWD target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
pages=${PAGES:-$root}
scratch=$(mktemp -d) has_stack='' has_swarm=''
trap clean_up EXIT

fail() { echo "$*" >&2; exit 1; }

remove_stack() {
  has_stack=''
  docker stack rm seats
  while [[ $(docker ps --all --quiet --filter name=seats_node) ]]; do sleep 1; done
  docker volume rm --force seats_data{1,2,3} seats_backups
  docker image rm --force 127.0.0.1:0/seats:{1,2}
  docker node update --label-rm=seats_node{1,2,3} "$(docker info --format '{{.Swarm.NodeID}}')" || true
}

clean_up() {
  (($? == 0)) || find "$scratch" -name '*.log' -exec tail -v -n 15 {} +
  [[ -z $has_stack ]] || remove_stack >/dev/null
  [[ -z $has_swarm ]] || docker swarm leave --force >/dev/null
  rm -rf "$scratch"
}

# Turns the tutorial on standard input into a script that does what its reader does. A `text` block is
# the output of the commands before it, apart from the positions.
script_of_tutorial() {
  cat <<'BASH'
trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
output=$PWD/output
any_position() { sed -E 's/T[0-9]+-I[0-9]+/POSITION/g'; }
block_sh() { eval "$(cat)" >"$output"; cat "$output"; }
block_text() { any_position | diff - <(any_position <"$output"); }
block_toml() { cat - ../patches >>Cargo.toml; }
block_rust() { cat >src/main.rs; }
block_diff() { { printf -- '--- a/src/main.rs\n+++ b/src/main.rs\n'; cat; } | git apply; }
BASH
  awk '/^```./ { print "block_" substr($0, 4) " <<\\BLOCK"; inside = 1; next }
    /^```/ { print "BLOCK"; inside = 0 } inside'
}

follow_tutorial() {
  script_of_tutorial >tutorial.sh
  outside timeout 1500 bash -e tutorial.sh
}

outside() {
  env -u RUSTC_WORKSPACE_WRAPPER -u CARGO_TARGET_DIR CARGO_BUILD_BUILD_DIR="$target/outside" \
    CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false CARGO_TERM_QUIET=true "$@"
}

test_git() {
  if [[ $(docker info --format '{{.Swarm.LocalNodeState}}') != active ]]; then
    docker swarm init --advertise-addr 127.0.0.1 >/dev/null
    has_swarm=yes
  fi
  [[ -z $(docker volume ls -q -f name=^seats_; docker service ls -q -f name=seats_; docker images -q 127.0.0.1:0/seats) ]] ||
    fail "Docker already has a stack, image or volume named after seats"
  has_stack=yes
  touch patches
  sed "s|path = \"../telegraph/[^\"]*\"|git = \"file://$root\"|" "$root/docs/library/tutorial.md" | follow_tutorial
  local container clusters=()
  for container in $(docker ps --quiet --filter name=seats_node); do
    timeout 60 sh -c "until docker exec $container /seats status --json | grep -q '\"answering\":3'; do sleep 1; done"
    clusters+=("$(docker exec "$container" /seats status --json | grep -o '"cluster_id":"[0-9a-f]*"')")
  done
  [[ ${clusters[*]} == "${clusters[0]} ${clusters[0]} ${clusters[0]}" ]] || fail "the stack is not one cluster of three"
  # It publishes the ports that the other parts need.
  remove_stack >/dev/null
}

test_packages() {
  "$root/raft-core/export.sh" archives
  echo '[patch.crates-io]' >patches
  local archive name
  for archive in archives/*.crate; do
    name=$(basename "${archive%-[0-9]*}")
    mkdir "$name"
    tar -xf "$archive" --touch --strip-components 1 -C "$name"
    echo "$name = { path = \"../$name\" }" >>patches
  done
  sed '/^## .* Docker Swarm/,$d' raft-core-host/docs/library/tutorial.md | follow_tutorial
}

test_clone() {
  ln -s "$root" telegraph
  touch patches
  sed '/^## .* Docker Swarm/,$d' "$pages/docs/library/tutorial.md" | follow_tutorial
}

test_callers() {
  local tools=$target/tmp/host-callers
  if [[ ! -x $tools/bin/schemathesis ]]; then
    python3 -m venv "$tools"
    "$tools/bin/pip" install -q --disable-pip-version-check schemathesis==4.32.5 hypothesis==6.177.3 \
      openapi-python-client==0.29.1
  fi
  (cd "$root" && cargo build --locked --example seats)
  PATH=$tools/bin:$target/debug/examples:$PATH
  seats openapi >openapi.json
  openapi-python-client generate --path openapi.json --meta none --fail-on-warning --output-path seats_client
  PYTHONPATH=. timeout 1200 python -B "$root/raft-core/host/tests/callers.py" "${KILLS:-50}"
}

test_proxy() {
  (cd "$root" && cargo build --locked --example seats)
  PATH=$target/debug/examples:$PATH:/usr/sbin PYTHONPATH=$root/raft-core/host/tests \
    timeout 1200 python3 -B "$root/raft-core/host/tests/proxy/behind_nginx.py"
}

# The tutorial's service, in which a holder is a list of floats.
test_floats() {
  touch patches
  {
    sed -e "s|path = \"../telegraph/[^\"]*\"|git = \"file://$root\"|" -e 's/String/Vec<f64>/' \
      -e '/^const NAME_BYTES/s/100/1000/' -e '/^curl -s localhost/,$d' "$root/docs/library/tutorial.md"
    cat <<'BASH'
floats=$(python3 -c 'import random; print([random.uniform(-180, 180) for _ in range(1000)])')
curl -sf localhost:8000/v1/commands --json "{\"Buy\": {\"name\": $floats}}"
curl -sf localhost:8000/v1/queries --json '{"Holders": {"from": 0}}' >answer
python3 -c "import json, sys; sys.exit(json.load(open('answer'))['value'] != [$floats] and 'floats have changed' or 0)"
```
BASH
  } | follow_tutorial
}

test_guide() {
  mkdir guide
  {
    # shellcheck disable=SC2016 # The inner shell expands it.
    echo 'trap '"'"'kill $(jobs -p) 2>/dev/null || true'"'"' EXIT'
    awk '/^```/ { inside = $0 == "```sh"; next } inside' "$pages/docs/library/existing-service.md"
  } >guide.sh
  (cd guide && timeout 600 bash -e ../guide.sh) | tee guide.log
  [[ $(tail -n 1 guide.log) == 125 ]] || fail "the guide does not end with the restored balance"
}

test_ledger() {
  cp -r "$root"/raft-core/host/examples/ledger/{Cargo.toml,src} "$root/rustfmt.toml" .
  sed -i "s|path = \"[./]*\"|git = \"file://$root\"|" Cargo.toml
  cargo fmt --check
  # With the same features, the program and its test share one build of raft-core.
  outside RUSTC_WORKSPACE_WRAPPER="$root/.ci/clippy" sh -c 'cargo build --all-targets && cargo test'
  PATH=$PWD/target/debug:$PATH

  test_guide
  mkdir drill
  (cd drill && timeout 2400 python3 -B "$root/raft-core/host/tests/ledger.py" "${ROWS:-1000000}")
}

(($#)) || set -- git floats ledger packages callers proxy
for part; do
  declare -F "test_$part" >/dev/null || fail "there is no part '$part'; the head of this script lists them"
  mkdir "$scratch/$part"
  cd "$scratch/$part"
  "test_$part"
  echo "passed: $part"
done
