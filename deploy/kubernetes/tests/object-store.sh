#!/usr/bin/env bash
# Backups of plain processes in a real MinIO. `.ci/run object-store` installs what it needs.
#
#   deploy/kubernetes/tests/object-store.sh PROGRAMS [CASE...]
#
# The cases mostly wait for the next minute, so they run at once, each with its own network and store.
# The case `any_position` needs NUMBERS, the program that tests/system/tests/numbers.rs builds.
# shellcheck source-path=SCRIPTDIR disable=SC2317 # The functions are called by their names.
set -euo pipefail
if [[ ! -x ${1:-}/examples/seats ]]; then
  sed -n '2,7s/^# \?//p' "$0" >&2
  exit 2
fi
source "$(dirname "$0")/common.sh"
source "$(dirname "$0")/archived-log.sh"
url=s3://backups/service

# Starts a cluster of one node. Its certificate is in the default place.
serve() {
  [[ -d certs ]] || seats certs init
  launch seats seats serve --no-auth "$@"
  eventually call readyz
}

serve_with_uploads() { serve --backup-url "$url" --backup-recipients none --backup-every 1m "$@"; }
call() { curl --silent --show-error --fail-with-body --max-time 30 --cacert certs/ca.pem "https://localhost:8000/$1" "${@:2}"; }
holders() { call v1/queries --json '{"Holders": {"from": 0}}' | jq --raw-output '.value | join(" ")'; }
metric() { call metrics | awk -v name="$1" '$1 == name { print $2 }'; }
objects() { s3 backups | { grep -oP '<Key>\K[^<]*\.backup[^<]*' || true; }; }
upload_problem() { seats status --json | jq --raw-output '.members[].observations[]' | grep -F '[-]upload'; }

# Prints the index of the purchase. Takes a name, and options of curl.
buy() { call v1/commands --json @- "${@:2}" <<<"{\"Buy\": {\"name\": \"$1\"}}" | grep -oP -- '-I\K\d+'; }

large_piece() { s3 backups | sed 's/<Key>/\n/g' | grep -E '<Size>[0-9]{8}' | cut -d '<' -f 1; }

case_large_backup() {
  local object plan
  age-keygen -o second.key
  plan=(--backup-url "$url" --backup-every 360d --backup-log-every 1h --backup-recipients "$recipient,$(age-keygen -y second.key)")
  serve
  buy alice
  crash seats
  serve "${plan[@]}"
  eventually says 'made a backup' cat seats.log
  object=$(backup_with seats "$url" 0)
  crash seats
  serve
  # These names are too long for a seat, but they stay in the log.
  for _ in {1..17}; do buy "$(openssl rand -hex 450000)" >/dev/null; done
  buy bob
  crash seats

  echo "The network stalls within the upload, and the node is killed."
  nft 'add table ip stall; add chain ip stall in { type filter hook input priority 0; }
    add rule ip stall in tcp dport 9100 quota over 10 mbytes counter drop'
  serve "${plan[@]}"
  eventually says 'packets [1-9]' nft list table ip stall
  crash seats
  nft delete table ip stall
  says '<UploadId>' s3 'backups?uploads='
  says '^$' large_piece

  echo "The next upload outlasts six refused connections within its second part."
  nft 'add table ip outage; add chain ip outage in { type filter hook input priority 0; }; add chain ip outage refuse
    add rule ip outage in tcp dport 9100 quota over 10 mbytes goto refuse
    add rule ip outage refuse tcp flags syn counter
    add rule ip outage refuse meta l4proto tcp reject with tcp reset'
  serve "${plan[@]}"
  eventually says 'packets ([6-9]|[0-9]{2})' nft list table ip outage
  nft delete table ip outage
  eventually large_piece
  crash seats
  says '^0$' grep -c 'failed to archive' seats.log

  echo "It has two parts, and the age program opens it with either key."
  says '"[0-9a-f]{32}-2"' s3 "backups/$(large_piece)" --output piece --dump-header -
  age --decrypt --identity second.key --output plain.piece piece
  (($(stat --format %s plain.piece) > 15000000))
  s3 "$object" --output object
  says '^0$' grep -c alice object
  age --decrypt --identity second.key --output plain.backup object
  says '"alice"' seats dump --backup plain.backup

  echo "A restore needs the key and the store's CA, and no temporary directory."
  rm -r data
  refuses identity seats restore "$object"
  refuses '[Cc]ertificate' env -u AWS_CA_BUNDLE seats restore "$object" --identity backup.key
  refuses 'archived log goes on' seats restore "$object" --identity backup.key
  TMPDIR=/nonexistent seats restore "$url" --identity backup.key
  serve
  says '^alice bob$' holders
}

# A write that waited for the store would take at least as long as a call of the store may.
write_and_look() {
  buy during --max-time 5 >last-index || touch write-failed
  says '^1$' metric host_upload_failing && says "$1" upload_problem
}

# Takes the commands that break and repair the store, and the reason that `status` must give.
outage() {
  local before
  serve_with_uploads
  eventually says '^[1-9]' metric host_last_upload_timestamp_seconds
  eventually says '^0$' metric host_upload_failing
  "$1"
  eventually write_and_look "$3"
  [[ ! -e write-failed ]] || fail "a write was delayed or refused"
  upload_problem
  call readyz
  before=$(metric host_last_upload_timestamp_seconds)
  "$2"
  eventually backup_with seats "$url" "$(<last-index)"
  eventually says '^0$' metric host_upload_failing
  eventually says '^$' upload_problem
  [[ $(metric host_last_upload_timestamp_seconds) > $before ]]
  says '^0$' grep -c "$AWS_SECRET_ACCESS_KEY" seats.log
}

freeze_store() { kill -STOP "$(<minio.pid)"; }
thaw_store() { kill -CONT "$(<minio.pid)"; }
end_store() { crash minio; }
restart_store() { end_store; start_store; }
change_password() { AWS_SECRET_ACCESS_KEY=another-password restart_store; }

case_stopped_store() { outage freeze_store thaw_store .; }
case_absent_store() { outage end_store start_store '[Cc]onnect'; }
case_refusing_store() { outage change_password restart_store '403|Signature'; }

case_retention() {
  local old first
  serve_with_uploads --backup-keep 1
  eventually backup_with seats "$url" "$(buy alice)"
  crash seats
  old=$(backup_with seats "$url" 0)

  echo "An empty installation with the same settings deletes only its own backups."
  rm -r data
  serve_with_uploads --backup-keep 1 --wait-for-restore false
  eventually says '^[1-9]' metric host_last_upload_timestamp_seconds
  first=s3://backups/$(objects | grep -vF "$(basename "${old%/*}")" | sed -n 1p)
  eventually backup_with seats "$url" "$(buy bob)"
  eventually says 'error: 404' s3 "$first" --head
  says "$(basename "${first%/*}")" objects
  s3 "$old" --output old.backup
  says '\["alice"\]' seats dump --backup old.backup
}

# Sets `flags` to the settings of the manager that has this number.
settings_of() {
  flags=(--name "manager-$1" --data-dir "manager-$1" --bootstrap-expect 3 --max-round-trip 1s --advertise "127.0.0.$1"
    --raft-listen "127.0.0.$1:7000" --rest-listen "127.0.0.$1:8000" --discovery-listen off --discovery-host=127.0.0.{1..3}
    --ca certs/ca.pem --cert certs/manager.pem --key certs/manager.key --bcrypt-cost 10 --registration open
    --backup-url "$url" --backup-recipients "$recipient" --backup-every 1m)
}

manager() { telegraph-manager "${@:2}" --data-dir "manager-$1"; }
person() { telegraph --profile "$1" --manager=127.0.0.{1,2,3} --ca certs/ca.pem --password-file password --timeout 120 "${@:2}"; }
accounts() { manager "$1" account list | awk 'NR > 1 { print $1 }' | xargs; }

start_managers() {
  local number
  for number; do
    settings_of "$number"
    launch "manager-$number" telegraph-manager serve "${flags[@]}"
  done
}

case_managers() {
  local number name index object
  telegraph-manager certs init --dir certs
  (umask 077; openssl rand -hex 16 >password)
  start_managers 1 2 3
  for number in 1 2 3; do eventually manager "$number" health; done
  for name in alice bob; do person "$name" register "$name" >/dev/null; done
  index=$(manager 1 status --json | jq '[.. | .applied_index? // .applied? | numbers] | max')
  ((index > 0))
  eventually backup_with telegraph-manager "$url" "$index"

  echo "All managers lose their data, and wait."
  crash manager-{1,2,3}
  rm -r manager-{1,2,3}
  start_managers 1 2 3
  for number in 1 2 3; do eventually says 'holds backups' manager "$number" health; done

  echo "One is restored, and the others join it."
  crash manager-1
  rm -r manager-1
  object=$(telegraph-manager backups "$url" | awk 'END { print $NF }')
  settings_of 1
  refuses identity telegraph-manager restore "$object" "${flags[@]}"
  telegraph-manager restore "$object" --identity backup.key "${flags[@]}"
  start_managers 1
  eventually says 'voters +3' manager 1 status
  for name in alice bob; do person "$name" login; done
  person carol register carol >/dev/null
  for number in 1 2 3; do eventually says '^alice bob carol$' accounts "$number"; done
}

# One case is the first process of its namespaces. All others end with it.
if (($$ == 1)); then
  cd
  trap 'exit 130' INT TERM
  trap '(($? == 0)) || { echo "The last command was: $BASH_COMMAND"; rm -f openssl.log; tail -n 12 ./*.log; }' EXIT
  export SEATS_BOOTSTRAP_EXPECT=1 SEATS_NAME=node SEATS_ADVERTISE=127.0.0.1
  ip link set lo up
  create_store 127.0.0.1
  age-keygen -o backup.key
  recipient=$(age-keygen -y backup.key)
  "case_$2"
  exit
fi

programs=$(realpath "$1") cases=("${@:2}") work=$(mktemp -d) status=0
trap 'jobs -pr | xargs --no-run-if-empty kill -KILL; wait; rm -rf "$work"' EXIT
if ((${#cases[@]} == 0)); then
  # This case keeps the processors busy, and the managers of the others hash passwords at a low priority.
  "$0" "$programs" any_position || status=1
  mapfile -t cases < <(compgen -A function case_ | cut -d _ -f 2- | grep -vx any_position)
fi
declare -A process
for name in "${cases[@]}"; do
  mkdir "$work/$name"
  # The examples come last, because one of them is called `echo`.
  env -i "PATH=$programs:$PATH:$programs/examples" "HOME=$work/$name" "NUMBERS=${NUMBERS:-}" "SEED=${SEED:-$RANDOM}" \
    unshare --net --pid --kill-child --mount-proc "$0" "$programs" "$name" &>"$work/$name.log" &
  process[$name]=$!
done
for name in "${cases[@]}"; do
  if wait "${process[$name]}"; then
    sed -n 's/^measured: /        /p' "$work/$name.log"
    echo "passed  $SECONDS s  $name"
  else
    cat "$work/$name.log"
    echo "FAILED  $SECONDS s  $name"
    status=1
  fi
done
exit "$status"
