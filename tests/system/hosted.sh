#!/usr/bin/env bash
# Runs a hosted service under faults and an operator's commands. Needs strace, and what nemesis.sh needs.
#
#   hosted.sh [FIRST [COUNT]]   runs COUNT seeds (1) from FIRST (1) on, NEMESIS_JOBS (3) at a time
#   hosted.sh --find-bugs       must find five faults of the releases 0.1.1 to 0.1.3, or those of RELEASE
#   hosted.sh --upgrade [STATE] upgrades from the last release and rolls back under load, by default in each state
#   hosted.sh --kills SEED N [STATE]          kills nodes N times, amid frequent flushes or checkpoints
#   hosted.sh --power-losses SEED N [STATE]   does the same with power losses, and needs /dev/fuse
#   hosted.sh --unsynced        the power losses must damage SQLite if its syncs do nothing, as with `synchronous = OFF`
#
# STATE is `tables` (the default), `sqlite` or `closures`. An upgrade takes `memory` in place of the last.
# NEMESIS_PROGRAM names another build of tests/numbers.rs. nemesis.rs lists the other variables.
set -euo pipefail
modes='--find-bugs|--unsynced|--upgrade( (memory|tables|sqlite))?'
modes+='|--(kills|power-losses) [0-9]+ [1-9][0-9]*( (tables|sqlite|closures))?|[0-9]+( [1-9][0-9]*)?'
if [[ ! $* =~ ^($modes)?$ ]]; then
  sed -n '2,12s/^# \?//p' "$0" >&2
  exit 2
fi
given=${NEMESIS_PROGRAM:+$(realpath -e "$NEMESIS_PROGRAM")}
cd "$(dirname "$(realpath "$0")")/../.."
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT

# The programs are copied, so that a build during the run does not change them.
cargo build --locked --test={faults,numbers,sqlite_numbers,closure_numbers} --message-format json-render-diagnostics >"$work/built"
for name in faults numbers sqlite_numbers closure_numbers; do
  cp "$(sed -n "s|.*\"executable\":\"\([^\"]*/$name-[0-9a-f]*\)\".*|\1|p" "$work/built")" "$work/$name"
done
"$work/faults" --quiet hosted::record::

# Runs one seed of a test, by default the operator's. Shows all its output only if it fails.
run() {
  local log=$work/$1.log
  if NEMESIS_SEED=$1 "$work/faults" --ignored --nocapture "${2:-a_hosted_service}" >"$log" 2>&1 &&
    grep -q '^checked ' "$log"; then
    echo "seed $1 passes in $SECONDS s: $(grep '^checked ' "$log")"
  else
    cat "$log"
    echo "seed $1 fails"
    return 1
  fi
}

# Chooses the program under test. A copy with another checksum stands for its next build.
use_program() {
  export NEMESIS_PROGRAM=$1 NEMESIS_CHANGED=$work/changed
  cp "$NEMESIS_PROGRAM" "$NEMESIS_CHANGED"
  echo changed >>"$NEMESIS_CHANGED"
}

# Chooses the state, with the program that has it, and a load that keeps its store busy.
use_state() {
  name=numbers
  export NEMESIS_STATE=$1 NEMESIS_PROGRAM=${given:-$work/numbers} NEMESIS_PAUSE_MS=${NEMESIS_PAUSE_MS:-50}
  [[ $1 != sqlite ]] || name=sqlite_numbers NEMESIS_PROGRAM=$work/sqlite_numbers
  [[ $1 != closures ]] || NEMESIS_STATE=sqlite NEMESIS_PROGRAM=$work/closure_numbers
}

# Demands that an incident, or the test in the third argument, ends with an anomaly.
finds() {
  NEMESIS_FAULTS=$1 run 1 "${3:-}" >"$work/found" || true
  if ! grep "^anomaly: .*$2" "$work/found"; then
    cat "$work/found"
    echo "$1 has not found: $2" >&2
    return 1
  fi
}

if [[ ${1:-} == --find-bugs ]]; then
  [[ -z $given ]] || : "${RELEASE:=c4f96467}"
  for release in ${RELEASE:-c4f96467 ef5b0b60 cbcf5e5f}; do
    use_program "${given:-$(tests/compatibility/build-release.sh "$release")/programs/examples/numbers}"
    # The disks of these failures are not worth keeping.
    if [[ $release == c4f9646* ]]; then
      TMPDIR=$work finds restore-beside-cluster 'two clusters acknowledge writes'
      TMPDIR=$work finds backups 'lacks acknowledged writes'
    elif [[ $release == cbcf5e5* ]]; then
      TMPDIR=$work finds changed-empty-node 'is \(lost\|doubled\)'
    else
      TMPDIR=$work finds changed-apply 'is \(lost\|doubled\)'
      TMPDIR=$work finds lost-directories 'a cluster that nobody has created'
    fi
  done
elif [[ ${1:-} == --upgrade ]]; then
  release=$(tests/compatibility/build-release.sh "$(tail -n 1 tests/compatibility/releases/order.txt)")
  for state in ${2:-memory tables sqlite}; do
    echo "state: $state"
    use_state "$state"
    export NEMESIS_RELEASE=$release/programs/examples/$name
    run "${NEMESIS_SEED:-1}" hosted_nodes_are_upgraded
    [[ $state == sqlite ]] || tests/system/fixed-service.sh "$NEMESIS_RELEASE" "$NEMESIS_PROGRAM"
  done
elif [[ ${1:-} == --unsynced ]]; then
  use_state sqlite
  NEMESIS_UNSYNCED=1 TMPDIR=$work finds all 'is damaged after Power' hosted_nodes_lose_nothing_in_power_losses
elif [[ ${1:-} == --kills || ${1:-} == --power-losses ]]; then
  use_state "${4:-tables}"
  export NEMESIS_CYCLES=$3
  # This buffer is flushed after a few commands. Batches would bypass a much smaller one.
  [[ $NEMESIS_STATE != tables ]] || export NUMBERS_TABLE_BUFFER_BYTES=4096
  if [[ $1 == --kills ]]; then
    run "$2" hosted_nodes_lose_nothing_in_kills
  else
    run "$2" hosted_nodes_lose_nothing_in_power_losses
  fi
  sed 's/^\(checked [0-9]* operations\).*/\1/' "$work/$2.log"
else
  use_program "${given:-$work/numbers}"
  export work
  export -f run
  first=${1:-1}
  seq "$first" $((first + ${2:-1} - 1)) | xargs -P "${NEMESIS_JOBS:-3}" -I{} bash -c 'run {}'
  awk '/^checked / { sum += $2 } END { print "checked " sum " operations" }' "$work"/*.log
fi
