#!/usr/bin/env bash
# Measures every figure of docs/embedding/performance.md, and writes that page, the READMEs' tables
# and benches/results. With --short first, it only compares with etcd, in fewer and shorter rounds.
# Arguments go to `compare`. PROFILE names cargo's profile (dist); PROGRAMS names a directory with
# that build instead, in which a part is skipped if its program is missing.
set -euo pipefail
cd "$(dirname "$0")/.."
profile=${PROFILE:-dist} page=docs/embedding/performance.md target=${CARGO_TARGET_DIR:-target}
programs=${PROGRAMS:-$target/$profile} command="PROFILE=$profile benches/headline.sh${*:+ $*}"
run=$programs/headline short=
if [[ ${1:-} == --short ]]; then short=yes && shift; fi
# Paths on this machine mean nothing to a reader.
command=$(sed -E 's/ --(baseline|etcd|data)[ =][^ ]+//g' <<<"$command")

[[ $* != *--only* ]] || { echo "the page needs all parts: give --only to compare itself" >&2; exit 1; }
for part in command compare peers suite scale typed keys; do
  [[ $(sed -n "/^<!-- $part -->/,/^<!-- end -->/p" "$page") == *'<!-- end -->' ]] ||
    { echo "$page lacks the lines around its part '$part'" >&2; exit 1; }
done
[[ $* == *--etcd* ]] || set -- "$@" --etcd "$(benches/get-etcd.sh || echo etcd)"
if [[ $short ]]; then
  for option in --rounds=2 --seconds=1.5 --rates=250,1000 --kills=4 --kill-rounds=2 --restarts=2 \
    --entries=50000; do
    [[ $* == *"${option%=*}"* ]] || set -- "$@" "$option"
  done
fi
[[ $* == *--entries* ]] || set -- "$@" --entries 200000
set -- "$@" --only=separate,slow-sync,request,write,tls,tables,gateway,bulk,read,query \
  --only=fixed-rate,idle,failover,freeze,pause,restart

# Criterion's benches always unwind. If the programs do too, all libraries are compiled only once.
cargo=(cargo --config "profile.$profile.panic='unwind'")
if [[ ! -v PROGRAMS && $short ]]; then
  cargo build --locked --profile "$profile" --example kv_service --bin={compare,plot}
elif [[ ! -v PROGRAMS ]]; then
  command -v protoc >/dev/null || { echo "the other libraries need protoc: install protobuf-compiler" >&2; exit 1; }
  "${cargo[@]}" build --locked --profile "$profile" --example kv_service --bin={compare,keys,plot,scale} \
    --bench={apply,deliver,replication}
  peers=(--config "profile.$profile.inherits='release'")
  [[ $profile != release ]] || peers=(--config=profile.release.{lto=false,codegen-units=16})
  "${cargo[@]}" "${peers[@]}" build --locked --profile "$profile" --target-dir "$target" \
    --manifest-path benches/peers/Cargo.toml
fi

# The page is replaced only after a whole run, so that a failure leaves it as it was.
mkdir -p "$run"
cp "$page" "$run/page.md"

# Replaces a part of the page with standard input.
insert() {
  tee "$run/part"
  sed -i -e "/^<!-- $1 -->/r $run/part" -e "/^<!-- $1 -->/,/^<!-- end -->/{/^<!--/!d}" "$run/page.md"
}

optional() {
  if [[ -x $programs/$1 ]]; then "$programs/$1" "${@:2}"; else echo "This was not measured."; fi
}

# Runs the cases of a bench that match a filter, and prints the matching lines of its summary.
bench() {
  [[ ! -v PROGRAMS ]] || { echo "$1 was not measured."; return; }
  "${cargo[@]}" bench --locked --profile "$profile" --bench "$1" -- --noplot "$2" >&2
  sed -E '1d; s/^target: (.*[0-9]), wanted.*/\1/' "$target/criterion/summary/$1" | grep -E "$3"
}

# Compares with etcd, and writes the tables into the given page and the READMEs.
against_etcd() {
  "$programs/compare" --kv-service "$programs/examples/kv_service" --json "$run/compare.json" "${@:2}" |
    tee "$run/compare.txt"
  "$programs/plot" "$run/compare.json" benches/results --page "$1" --command "$command" \
    --readme README.md --readme README.es.md
  cp "$run/compare.txt" benches/results
}

if [[ $short ]]; then
  against_etcd "$page" "$@"
  exit
fi

printf '%s\n' '```sh' "$command" '```' | insert command
{
  bench replication 'KiB|on three members/from each of (64|1,024)' 'on three members|KiB( |, MB)|^1 user:'
  bench apply '(registrations|changes) to accounts on disk/64' 'batches of 64'
  bench deliver '' '^a message'
} >"$run/suite.txt"
optional keys --downloaded 10000,1000000 --managers 1 >"$run/keys.txt"
"$programs/scale" --typed 100 >"$run/typed.txt"
# The page names a turn that has failed.
optional telegraph-peers --seconds 3 >"$run/peers.txt" || grep FAILED "$run/peers.txt"
"$programs/scale" --only-recovery --svg "$run/scale.svg" >"$run/scale.txt"
for part in suite keys typed peers scale; do
  benches/tabulate.py "$run/$part.txt" | insert $part
done
against_etcd "$run/page.md" "$@"

cp "$run"/{suite,keys,typed,peers,scale}.txt "$run/scale.svg" benches/results
cp "$run/page.md" "$page"
