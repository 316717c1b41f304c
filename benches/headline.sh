#!/usr/bin/env bash
# Measures the headline figures, and writes the tables of docs/embedding/performance.md and the plots in
# benches/results. Arguments go to `compare`. PROFILE names cargo's profile (dist); PROGRAMS names a
# directory with that build instead.
set -euo pipefail
cd "$(dirname "$0")/.."
profile=${PROFILE:-dist} page=docs/embedding/performance.md
programs=${PROGRAMS:-${CARGO_TARGET_DIR:-target}/$profile}
for table in compare scale; do
  [[ $(sed -n "/^<!-- $table -->/,/^<!-- end -->/p" "$page") == *'<!-- end -->' ]] ||
    { echo "$page lacks the lines around the table of $table" >&2; exit 1; }
done
[[ -v PROGRAMS ]] || cargo build --locked --profile "$profile" --package={raft-core,telegraph-benches} \
  --example kv_service --bin={compare,plot,scale}
run=$programs/headline
mkdir -p "$run"

"$programs/compare" --kv-service "$programs/examples/kv_service" --json "$run/compare.json" "$@" |
  tee "$run/compare.txt"
"$programs/plot" "$run/compare.json" "$run" --page "$page"
cp "$run"/{compare.txt,latency.svg,throughput.svg} benches/results

"$programs/scale" --only-recovery --svg "$run/scale.svg" | tee "$run/scale.txt"
cp "$run"/scale.{svg,txt} benches/results
# The page leaves out what each step computes and reads.
grep -vE '^\| (.* for that|from the disk),' "$run/scale.txt" >"$run/table"
sed -i -e "/^<!-- scale -->/r $run/table" -e '/^<!-- scale -->/,/^<!-- end -->/{/^<!--/!d}' "$page"
