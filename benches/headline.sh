#!/usr/bin/env bash
# Measures every figure of docs/embedding/performance.md, and writes that page, the READMEs' tables
# and benches/results. With --short first, it only compares with etcd, in fewer and shorter rounds.
# With --engine first, it repeats what a change of the write path affects most: that short comparison
# without the large state, the bench `replication`, and the other libraries.
# Arguments go to `compare`. PROFILE names cargo's profile (dist); PROGRAMS names a directory with
# that build instead, in which a part is skipped if its program is missing.
set -euo pipefail
cd "$(dirname "$0")/.."
profile=${PROFILE:-dist} page=docs/embedding/performance.md target=${CARGO_TARGET_DIR:-target}
programs=${PROGRAMS:-$target/$profile} command="PROFILE=$profile benches/headline.sh${*:+ $*}"
run=$programs/headline mode=
if [[ ${1:-} == --short || ${1:-} == --engine ]]; then mode=$1 && shift; fi
# Before any tracked file is written.
commit=$(git describe --always --exclude "*" --abbrev=8 --dirty 2>/dev/null || echo unknown)
# Paths on this machine mean nothing to a reader.
command=$(sed -E 's/ --(baseline|etcd|data)[ =][^ ]+//g' <<<"$command")

if [[ -v PROGRAMS ]]; then
  [[ $mode != --engine ]] || { echo "--engine builds its bench, so unset PROGRAMS" >&2; exit 1; }
  commit=unknown
fi
[[ $* != *--only* ]] || { echo "the page needs all parts: give --only to compare itself" >&2; exit 1; }
for part in command compare tables peers replication suite scale typed keys; do
  [[ $(sed -n "/^<!-- $part -->/,/^<!-- end -->/p" "$page") == *'<!-- end -->' ]] ||
    { echo "$page lacks the lines around its part '$part'" >&2; exit 1; }
done
[[ $* == *--etcd* ]] || set -- "$@" --etcd "$(benches/get-etcd.sh || echo etcd)"
if [[ $mode ]]; then
  for option in --rounds=2 --seconds=1.5 --rates=250,1000 --kills=4 --kill-rounds=2 --restarts=2 \
    --entries=50000; do
    [[ $* == *"${option%=*}"* ]] || set -- "$@" "$option"
  done
fi
[[ $* == *--entries* ]] || set -- "$@" --entries 200000
set -- "$@" --only=separate,slow-sync,request,write,tls,gateway,bulk,read,query \
  --only=fixed-rate,idle,failover,freeze,pause,restart
[[ $mode == --engine ]] || set -- "$@" --only=tables

# Criterion's benches always unwind. If the programs do too, all libraries are compiled only once.
cargo=(cargo --config "profile.$profile.panic='unwind'")
if [[ ! -v PROGRAMS && $mode == --short ]]; then
  cargo build --locked --profile "$profile" --example kv_service --bin={compare,plot}
elif [[ ! -v PROGRAMS ]]; then
  command -v protoc >/dev/null || { echo "the other libraries need protoc: install protobuf-compiler" >&2; exit 1; }
  targets=(--example kv_service --bin={compare,plot} --bench=replication-only)
  [[ $mode ]] || targets+=(--bin={keys,scale} --bench={apply,deliver})
  "${cargo[@]}" build --locked --profile "$profile" "${targets[@]}"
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

# Puts the tables of these parts on the page, each with its origin.
tabulate() {
  local part
  for part; do
    { benches/tabulate.py "$run/$part.txt" && printf '\n%s\n' "These rows are from \`$command\` at commit $commit."; } |
      insert "$part"
  done
}

optional() {
  if [[ -x $programs/$1 ]]; then "$programs/$1" "${@:2}"; else echo "This was not measured."; fi
}

# Runs the cases of a bench that match a filter, and prints the matching lines of its summary.
bench() {
  [[ ! -v PROGRAMS ]] || { echo "$1 was not measured."; return; }
  rm -f "$target/criterion/summary/${1%-only}"
  "${cargo[@]}" bench --locked --profile "$profile" --bench "$1" -- --noplot "$2" >&2
  sed -E '1d; s/^target: (.*[0-9]), wanted.*/\1/' "$target/criterion/summary/${1%-only}" | grep -E "$3"
}

# Compares with etcd, and writes the tables into the given page and the READMEs.
against_etcd() {
  "$programs/compare" --kv-service "$programs/examples/kv_service" --json "$run/compare.json" "${@:2}" |
    tee "$run/compare.txt"
  "$programs/plot" "$run/compare.json" benches/results --page "$1" --command "$command" \
    --readme README.md --readme README.es.md
  cp "$run/compare.txt" benches/results
  # A later run without the large state must not take its output away.
  [[ $mode == --engine ]] ||
    awk -v RS= -v ORS='\n\n' 'NR == 1 || /^(tables|slow query)/' "$run/compare.txt" >benches/results/tables.txt
}

if [[ $mode == --short ]]; then
  against_etcd "$page" "$@"
  exit
fi

parts=(replication peers)
bench replication-only 'KiB|typed|follower|on three members/(waited|from each of (64|1,024))' . >"$run/replication.txt"
# The page names a turn that has failed.
optional telegraph-peers --seconds 3 >"$run/peers.txt" || grep FAILED "$run/peers.txt"
if [[ ! $mode ]]; then
  parts+=(suite keys typed scale)
  printf '%s\n' '```sh' "$command" '```' | insert command
  {
    bench apply '(registrations|changes) to accounts on disk/64' 'batches of 64'
    bench deliver '' '^a message'
  } >"$run/suite.txt"
  optional keys --downloaded 10000,1000000 --managers 1 >"$run/keys.txt"
  "$programs/scale" --typed 100 >"$run/typed.txt"
  "$programs/scale" --only-recovery --svg "$run/scale.svg" >"$run/scale.txt"
fi
tabulate "${parts[@]}"
against_etcd "$run/page.md" "$@"

for part in "${parts[@]}"; do cp "$run/$part".* benches/results; done
cp "$run/page.md" "$page"
