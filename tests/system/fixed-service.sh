#!/usr/bin/env bash
# Upgrades and rolls back a service whose `apply` was already changed under a release, and which has
# a HashMap in its replies. `hosted.sh --upgrade` calls it with two builds of tests/numbers.rs.
#
#   fixed-service.sh RELEASE_PROGRAM PRESENT_PROGRAM
set -euo pipefail
old=$(realpath "$1") new=$(realpath "$2") work=$(mktemp -d)
trap '(($? == 0)) || cat "$work/log"; jobs -p | xargs -r kill -KILL; wait; rm -r "$work"' EXIT
cd "$work"
export NUMBERS_DATA_DIR=data
serve=(serve --dev --rest-listen 127.0.0.1:0 --stop-wait 0s)

start() {
  : >log
  "$1" "${serve[@]}" >>log 2>&1 &
  local deadline=$((SECONDS + 300))
  until url=$(grep -om1 'http://[0-9.:]*' log) && "$1" health >/dev/null 2>&1; do
    kill -0 $!
    ((SECONDS < deadline))
    sleep 0.1
  done
}

stop() {
  kill "-$1" $!
  wait $! 2>/dev/null || [[ $1 == KILL ]]
}

call() { curl --silent --show-error --fail --noproxy '*' --json "$2" "$url/v1/$1"; }
list() { call queries '{"Last": 999}' | grep -o '\[.*\]'; }

write() {
  call commands "{\"Append\": $RANDOM}" >/dev/null
  call commands '"Squares"' >/dev/null
  list >expected
}

# Starts a program, which must have the last list, and adds to that.
continues() {
  start "$1"
  list | diff expected -
  write
}

start "$old"
write
# The release takes a changed `apply` only if no start replays the earlier commands.
"$old" backup before-the-change --snapshot
stop TERM
export NEMESIS_CHANGED_APPLY=1
start "$old"
write
for signal in KILL TERM; do
  for program in "$new" "$old"; do
    stop "$signal"
    continues "$program"
  done
done

# The release restores both forms of a backup.
"$old" backup snapshot --snapshot
stop TERM
continues "$new"
"$new" backup image --json | grep '"entries":0,'
"$new" backup with-log --with-log | grep 'the last snapshot and the log'
for backup in image with-log; do
  [[ $("$old" dump --backup "$backup") == "$("$new" dump)" ]]
done
stop TERM

# A build that takes the change back is refused, and the release goes on. So does the override.
continues "$old"
stop TERM
rm -f data/tables.redb
env -u NEMESIS_CHANGED_APPLY timeout 300 "$new" "${serve[@]}" >log 2>&1 && exit 1
override=$(grep -o 'RAFT_ACCEPT_CHANGED_REPLIES=T[0-9]*-I[0-9]*' log)
start "$old"
list | diff expected -
stop TERM
rm -f data/tables.redb
unset NEMESIS_CHANGED_APPLY
export "${override?}"
start "$new"
grep -q 'has changed acknowledged replies' log
stop TERM
echo "the fixed service passes"
