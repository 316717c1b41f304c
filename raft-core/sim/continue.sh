#!/usr/bin/env bash
# Continues the counts of ledger.csv, and brings their tables in RELIABILITY.md up to date.
#
#   continue.sh seeds [N]          simulates the next N seeds (1,000)
#   continue.sh power-losses [N]   cuts the power of real programs under load N times (100)
#   continue.sh tables             only writes the tables
#
# Each batch of the default size takes less than ten minutes on two processors, and gets its line as it
# ends. An interrupted one is repeated by the next call.
set -euo pipefail
cd "$(dirname "$0")/../.."
ledger=raft-core/sim/ledger.csv
output=$(mktemp)
trap 'rm -f "$output"' EXIT

# Name, kinds of batches that run its code, paths.
layers='log and disk|seeds power-losses|raft-core/log/src raft-core/disk/src
node|seeds power-losses|raft-core/src raft-core/rpc/src raft-core/types/src raft-core/net/src raft-core/discovery/src proto
account directory|seeds power-losses|identity-store/src
manager|power-losses|bins/manager/src
client and message store|power-losses|bins/client/src peer-messaging/src
dependencies|seeds power-losses|Cargo.lock'

# Sum of the batches of a kind that passed on a commit or after it.
count_since() {
  local sum=0 commit kind count failed
  while IFS=, read -r _ commit kind _ count failed; do
    if [[ $kind == "$1" && $failed == 0 ]] && git merge-base --is-ancestor "$2" "$commit"; then
      sum=$((sum + count))
    fi
  done <"$ledger"
  echo "$sum"
}

tables() {
  local name kinds paths changed seeds
  {
    printf '%s\n' '| date | commit | command | first seed | failed |' '|---|---|---|---|---|'
    awk -F, 'NR > 1 { printf "| %s | %s | `continue.sh %s %s` | %s | %s |\n", $1, $2, $3, $5, $4, $6 }' "$ledger"
    printf '%s\n' '' '| layer | last change | seeds since | power losses since |' '|---|---|---|---|'
    while IFS='|' read -r name kinds paths; do
      changed=$(git log -1 --format=%h -- $paths)
      seeds='not simulated'
      [[ $kinds != seeds* ]] || seeds=$(count_since seeds "$changed")
      echo "| $name | $changed | $seeds | $(count_since power-losses "$changed") |"
    done <<<"$layers"
  } >"$output"
  sed -i -e "/^<!-- counts -->/r $output" -e '/^<!-- counts -->/,/^<!-- end -->/{/^<!--/!d}' RELIABILITY.md
}

# Each runs $2 of its kind from seed $1 on, and sets `failed`. Without the line of a result, the batch
# did not take place.
seeds() {
  cargo run --locked --release --package raft-core-sim -- --start "$1" --seeds "$2" | tee "$output" || failed=1
  grep -q '^[0-9]* runs in ' "$output"
  ! grep -q '^seed [0-9]* fails' "$output" || failed=$(grep -c '^seed [0-9]* fails' "$output")
}

power-losses() {
  POWER_LOSS_SEED=$1 POWER_LOSS_CYCLES=$2 bins/demo/tests/power_loss.sh under_load --nocapture | tee "$output" || failed=1
  grep -q 'cycle 1:' "$output"
  grep -q '^test result:' "$output"
}

case ${1:-} in
  seeds) batch=1000 ;;
  power-losses) batch=100 ;;
  tables) tables; exit ;;
  *) sed -n '2,9s/^# \?//p' raft-core/sim/continue.sh >&2; exit 2 ;;
esac
for ((left = ${2:-$batch}; left > 0; left -= batch)); do
  if [[ -n $(git status --porcelain -- . ':!*.md' ":!$ledger") ]]; then
    echo "the ledger names the commit that ran: commit the changes first" >&2
    exit 1
  fi
  commit=$(git rev-parse --short HEAD) count=$((left < batch ? left : batch)) failed=0
  first=$(awk -F, -v kind="$1" -v next_seed=1 '$3 == kind { next_seed = $4 + $5 } END { print next_seed }' "$ledger")
  "$1" "$first" "$count"
  echo "$(date -u +%F),$commit,$1,$first,$count,$failed" >>"$ledger"
  tables
  ((failed == 0))
done
