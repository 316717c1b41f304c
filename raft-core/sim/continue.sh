#!/usr/bin/env bash
# Continues the counts of ledger.csv, and brings their tables in docs/internals/fault-testing.md up to date.
#
#   continue.sh seeds [N]          simulates the next N seeds (1,000)
#   continue.sh power-losses [N]   cuts the power of real programs under load N times (100)
#   continue.sh kills [N]          kills real managers and clients under load N times (250)
#   continue.sh faults [N]         lets N faults of all kinds hit them (110)
#   continue.sh operator [N]       runs a hosted service with the next N seeds of an operator's mistakes (30)
#   continue.sh table-losses [N]   cuts the power of a hosted service on tables N times (50)
#   continue.sh table-kills [N]    kills its nodes N times (50)
#   continue.sh sqlite-losses [N]  cuts the power of a service with closures on SQLite N times (50)
#   continue.sh sqlite-kills [N]   kills its nodes N times (50)
#   continue.sh inputs [N]         fuzzes the decoders with N inputs (10,000,000)
#   continue.sh soak-minutes [N]   runs the real programs for N minutes, and watches what they use (120)
#   continue.sh tables             only writes the tables
#
# Except for the soak, each batch of the default size takes less than twenty minutes on two processors,
# after its build. It gets its line as it ends. An interrupted one is repeated by the next call.
set -euo pipefail
cd "$(dirname "$0")/../.."
ledger=raft-core/sim/ledger.csv
output=$(mktemp)
trap 'rm -f "$output"' EXIT

kinds=(seeds power-losses kills faults operator table-losses table-kills sqlite-losses sqlite-kills inputs soak-minutes)
# Method and unit of each kind.
declare -A methods=(
  [seeds]='[simulation](#simulation): runs, each with 24 or more faults'
  [power-losses]='[power losses](#power-losses) of real programs'
  [kills]='[real processes](#real-processes): cycles with SIGKILL'
  [faults]='the same: faults of all kinds'
  [operator]='[a hosted service and its operator](#the-operator): runs'
  [table-losses]='a hosted service on tables: power losses'
  [table-kills]='the same: cycles with SIGKILL'
  [sqlite-losses]='a service on SQLite: power losses'
  [sqlite-kills]='the same: cycles with SIGKILL'
  [inputs]='[fuzzing](#fuzzing): inputs'
  [soak-minutes]='[soak](#soak): minutes of the longest; checks of all'
)
# Name, the kinds that do not run its code, paths.
layers='log and disk||raft-core/base/src/log* raft-core/base/src/disk*
node||raft-core/src raft-core/client/src raft-core/wire/src raft-core/net/src proto
host and tables|seeds power-losses kills faults sqlite-losses sqlite-kills soak-minutes|raft-core/host/src raft-core/ops/src raft-core/redb/src
SQLite|seeds power-losses kills faults operator table-losses table-kills inputs soak-minutes|raft-core/sqlite/src
account directory|operator table-losses table-kills sqlite-losses sqlite-kills|identity-store/src
manager|seeds operator table-losses table-kills sqlite-losses sqlite-kills|bins/manager/src identity-store/service/src
client, message store and relay|seeds operator table-losses table-kills sqlite-losses sqlite-kills|bins/client/src bins/relay/src peer-messaging/src peer-messaging/*/src
dependencies||Cargo.lock'

# Sum of the batches of a kind that passed on a commit or after it. Of soaks, the longest counts.
count_since() {
  local sum=0 commit kind count failed
  while IFS=, read -r _ commit kind _ count failed _; do
    if [[ $kind == "$1" && $failed == 0 ]] && git merge-base --is-ancestor "$2" "$commit"; then
      [[ $kind == soak-minutes ]] && sum=$((count > sum ? count : sum)) || sum=$((sum + count))
    fi
  done <"$ledger"
  echo "$sum"
}

tables() {
  local name others paths changed kind
  {
    printf '%s\n' '| method | `continue.sh` | passed | operations checked | messages checked | failed batches |' '|---|---|--:|--:|--:|--:|'
    for kind in "${kinds[@]}"; do
      awk -F, -v kind="$kind" -v method="${methods[$kind]}" '$3 == kind { if ($6) failed++; else { count = kind == "soak-minutes" ? ($5 > count ? $5 : count) : count + $5; operations += $7; messages += $8 } }
        END { printf "| %s | `%s` | %d | %s | %s | %d |\n", method, kind, count, operations ? operations : "", messages ? messages : "", failed }' "$ledger"
    done
    printf '\n| passed since the last change of'
    printf ' | `%s`' "${kinds[@]}"
    printf ' |\n|---%s|\n' "$(printf '|---%.0s' "${kinds[@]}")"
    while IFS='|' read -r name others paths; do
      # The last commit that changes a line other than a comment.
      changed=$(git log -1 --format=%h --text --no-renames -G'^[[:space:]]*([^/[:space:]]|/([^/]|$))' \
        -- $paths ':!*/tests/*' ':!*/tests.rs' ':!*/fuzzing.rs' ':!*/testing/*')
      printf '| %s' "$name"
      for kind in "${kinds[@]}"; do
        [[ " $others " == *" $kind "* ]] && printf ' | not run' || printf ' | %s' "$(count_since "$kind" "$changed")"
      done
      echo ' |'
    done <<<"$layers"
  } >"$output"
  sed -i -e "/^<!-- counts -->/r $output" -e '/^<!-- counts -->/,/^<!-- end -->/{/^<!--/!d}' docs/internals/fault-testing.md
}

# Each runs $2 of its kind from seed $1 on, and sets `failed`. A batch that ends before
# its first cycle, or is interrupted, did not take place.
seeds() {
  cargo run --locked --profile simulation --package raft-core-sim -- --start "$1" --seeds "$2" | tee "$output" || failed=1
  grep -q '^[0-9]* runs in ' "$output"
  ! grep -q '^seed [0-9]* fails' "$output" || failed=$(grep -c '^seed [0-9]* fails' "$output")
}

power-losses() {
  POWER_LOSS_SEED=$1 POWER_LOSS_CYCLES=$2 tests/system/power_loss.sh under_load --nocapture | tee "$output" || failed=1
  grep -q 'cycle 1:' "$output"
}

nemesis() {
  # Programs that are already optimised need no second build.
  local build=(--release)
  [[ ! -v SHIPPED_PROGRAMS ]] || build=()
  NEMESIS_SEED=$1 tests/system/nemesis.sh "${build[@]}" "$2" | tee "$output" || failed=1
  grep -q 'cycle 1:' "$output"
}

kills() { NEMESIS_FAULTS=kills NEMESIS_CYCLES=$2 nemesis "$1" faults_lose_nothing; }
faults() { NEMESIS_FAULTS=all NEMESIS_CYCLES=$2 nemesis "$1" faults_lose_nothing; }
soak-minutes() { NEMESIS_SOAK_MINUTES=$2 nemesis "$1" soak; }

operator() {
  env -u NEMESIS_FAULTS -u NEMESIS_CYCLES -u NEMESIS_PROGRAM tests/system/hosted.sh "$1" "$2" | tee "$output" || failed=1
  [[ $(grep -cE '^seed [0-9]+ (passes|fails)' "$output") == "$2" ]]
  ((failed == 0)) || failed=$(grep -c '^seed [0-9]* fails' "$output")
}

hosted() {
  env -u NEMESIS_PROGRAM tests/system/hosted.sh "$@" | tee "$output" || failed=1
  grep -q 'cycle 1:' "$output"
}

table-losses() { hosted --power-losses "$@"; }
table-kills() { hosted --kills "$@"; }
sqlite-losses() { hosted --power-losses "$@" closures; }
sqlite-kills() { hosted --kills "$@" closures; }

inputs() {
  tests/fuzz/fuzz.sh --seed "$1" --inputs "$2" | tee "$output" || failed=1
  grep -q '^[0-9]* inputs, ' "$output"
}

case ${1:-} in
  seeds) batch=1000 ;;
  power-losses) batch=100 ;;
  kills) batch=250 ;;
  faults) batch=110 ;;
  operator) batch=30 ;;
  table-losses | table-kills | sqlite-losses | sqlite-kills) batch=50 ;;
  inputs) batch=10000000 ;;
  soak-minutes) batch=${2:-120} ;;
  tables) tables; exit ;;
  *) sed -n '2,18s/^# \?//p' raft-core/sim/continue.sh >&2; exit 2 ;;
esac
for ((left = ${2:-$batch}; left > 0; left -= batch)); do
  if [[ -n $(git status --porcelain -- . ':!*.md' ":!$ledger") ]]; then
    echo "the ledger names the commit that ran: commit the changes first" >&2
    exit 1
  fi
  commit=$(git rev-parse --short HEAD) count=$((left < batch ? left : batch)) failed=0
  first=$(awk -F, -v kind="$1" -v next_seed=1 '$3 == kind { next_seed = $4 + $5 } END { print next_seed }' "$ledger")
  "$1" "$first" "$count"
  checked=$(sed -n 's/^checked \([0-9]*\) operations, \([0-9]*\) messages.*/\1,\2/p; s/^checked \([0-9]*\) operations$/\1,/p' "$output")
  echo "$(date -u +%F),$commit,$1,$first,$count,$failed,${checked:-,}" >>"$ledger"
  tables
  ((failed == 0))
done
