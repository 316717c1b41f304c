#!/usr/bin/env bash
# Measures the figures of docs/library/performance.md, and writes them to that page, to both READMEs
# and to benches/results.
#
#   benches/headline.sh [--quick] [PART...]
#
# The parts are build, small, json, failover, tables, sqlite, operations and page; by default all.
# Each keeps its output in target/PROFILE/headline, from which `page` takes the figures. With --quick,
# the parts only show that they work, and `page` fills copies of the documents.
# PROFILE names cargo's profile (dist), and ETCD the program of etcd (that of get-etcd.sh).
set -euo pipefail
cd "$(dirname "$0")/.."
profile=${PROFILE:-dist}
target=${CARGO_TARGET_DIR:-target}
programs=$target/$profile
run=$programs/headline
built=$programs/headline.commit
measurements=(small json failover tables sqlite operations)
documents=(docs/library/performance.md README.md README.es.md)

quick=
if [[ ${1:-} == --quick ]]; then
  quick=$1 run=$run-quick
  shift
fi
(($#)) || set -- build "${measurements[@]}" page
for part; do
  [[ " build ${measurements[*]} page " == *" $part "* ]] || { echo "there is no part '$part'" >&2; exit 2; }
done
mkdir -p "$run"

build() {
  # The other libraries have a workspace of their own, whose profile `release` is like our `dist`.
  local settings=(--config "profile.$profile.inherits='release'")
  [[ $profile != release ]] || settings=(--config=profile.release.{lto=false,codegen-units=16})

  rm -f "$built"
  cargo build --locked --profile "$profile" --package raft-core-headline --bins
  cargo "${settings[@]}" build --locked --profile "$profile" --target-dir "$target" \
    --manifest-path benches/peers/Cargo.toml --no-default-features --features sqlite
  { git describe --always --exclude '*' --abbrev=8 --dirty 2>/dev/null || echo unknown; } >"$built"
}

# Prints the command of a part, and after a bar the options that --quick replaces.
command_of() {
  case $1 in
    small) echo 'compare --only write,json-read | --rounds 3 --seconds 3' ;;
    json) echo 'compare --only json-write | --rounds 2 --seconds 1' ;;
    failover) echo 'compare --only failover,freeze | --kills 6 --kill-rounds 2' ;;
    tables) echo 'compare --only tables --table-steps uniform,kill |' ;;
    sqlite) echo 'telegraph-peers | --rounds 3 --seconds 2' ;;
    operations) echo 'operations |' ;;
  esac
}

# Runs a part. Its output gets the name PART.txt only if it succeeds.
measure() {
  local command extent words paths=()
  IFS='|' read -r command extent <<<"$(command_of "$1")"
  read -ra words <<<"$command ${quick:-$extent}"
  rm -f "$run/$1".{txt,json}
  if [[ ${words[0]} == compare ]]; then
    ETCD=${ETCD:-$(benches/get-etcd.sh)} || return
    paths=(--etcd "$ETCD" --json "$run/$1.json")
  fi

  {
    echo "commit $(<"$built"), profile $profile: ${words[*]}"
    "$programs/${words[0]}" "${words[@]:1}" "${paths[@]}"
  } | tee "$run/$1.failed" && mv "$run/$1.failed" "$run/$1.txt"
}

page() {
  if [[ $quick ]]; then
    cp "${documents[@]}" "$run"
    benches/page.py "$run" "$run"/*.md
    echo "The filled copies are in $run."
    return
  fi
  benches/page.py "$run" "${documents[@]}"
  mkdir -p benches/results
  cp "$run"/*.txt benches/results
}

failed=()
for part; do
  began=$SECONDS
  case $part in
    build) build ;;
    page) ((${#failed[@]})) || page ;;
    *)
      [[ -f $built ]] || { echo "run the part 'build' first" >&2; exit 1; }
      measure "$part" || failed+=("$part")
      ;;
  esac
  echo "The part $part took $((SECONDS - began)) s." >&2
done

if ((${#failed[@]})); then
  echo "Repeat what has failed: PROFILE=$profile benches/headline.sh ${quick:+$quick }${failed[*]} page" >&2
  exit 1
fi
