# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of object-store.sh.
# Part of object-store.sh: the cases with an archived log.

numbers() { "${NUMBERS:?}" "$@"; }

# Sets `flags` to the settings of a node of the service on tables. Takes its number.
numbers_settings() {
  flags=(--name "node-$1" --data-dir "node-$1" --advertise "127.0.0.$1" --raft-listen "127.0.0.$1:7000"
    --rest-listen "127.0.0.1:800$1" --max-round-trip 500ms --no-auth)
}

start_numbers() {
  local number
  for number; do
    numbers_settings "$number"
    launch "node-$number" "$NUMBERS" serve "${flags[@]}" --bootstrap-expect 3 --discovery-host=127.0.0.{1..3} \
      --backup-url "$url" --backup-recipients "$recipient" --backup-every 360d --backup-log-every 10s
  done
  for number; do eventually ask "$number" readyz; done
}

ask() { curl --silent --show-error --fail --max-time 15 --cacert certs/ca.pem "https://localhost:800$1/$2" "${@:3}"; }
rows_at() { ask "$1" v1/queries --json '{"Last": 1000000}' | jq --raw-output '.value[] | "\(.[0]) \(.[1])"'; }
has_written() { (($(wc -l <written) >= $1)); }

note_leader() {
  numbers status --json --data-dir node-1 | jq --exit-status --raw-output '.members[] | select(.role == "leader") | .name[5:]' >leader
}

# Appends one number at a time, so the first lines of `written` are the whole state at a position. Each has
# the place, the number, the position and the time of the acknowledgement.
keep_writing() {
  local place=0 number said
  while ((++place)); do
    number=$RANDOM
    until said=$(ask $((RANDOM % 3 + 1)) v1/commands --header "Idempotency-Key: $place" --json "{\"Append\": $number}"); do
      sleep 0.2
    done
    [[ $said =~ T[0-9]+-I[0-9]+ ]]
    echo "$place $number ${BASH_REMATCH[0]} $EPOCHREALTIME" >>written
  done
}

# Restores a moment, starts a node on it, and writes its rows to `restored`.
return_to() {
  numbers_settings 4
  numbers restore "$@" --identity backup.key "${flags[@]}" --bootstrap-expect 1
  launch node-4 "$NUMBERS" serve "${flags[@]}" --bootstrap-expect 1
  eventually ask 4 readyz
  rows_at 4 >restored
  crash node-4
  rm -r node-4
}

has_first_writes() { head -n "$1" written | cut -d ' ' -f 1,2 | diff - restored; }

case_any_position() {
  local round first count lost place position process
  echo "SEED=$SEED"
  RANDOM=$SEED
  numbers certs init
  start_numbers 1 2 3
  eventually backup_with numbers "$url" 0
  first=$(backup_with numbers "$url" 0)
  touch written
  launch writer keep_writing

  echo "The leader is killed four times, and once loses its disk. A snapshot follows every 50 entries."
  for round in 1 2 3 4; do
    eventually has_written $(($(wc -l <written) + 120))
    eventually note_leader
    crash "node-$(<leader)"
    ((round != 3)) || rm -r "node-$(<leader)"
    eventually has_written $(($(wc -l <written) + 10))
    start_numbers "$(<leader)"
    ((round != 2)) || eventually numbers backup --scheduled --data-dir node-1
  done
  says '^raft_snapshot_index [0-9]{3}' ask 1 metrics

  echo "All volumes are lost, late in a period."
  eventually note_leader
  eventually says 'unarchived_seconds.* [78]$' ask "$(<leader)" metrics
  cat writer.pid node-{1,2,3}.pid >all
  xargs kill -KILL <all
  while read -r process; do eventually test ! -e "/proc/$process"; done <all
  rm -r node-{1,2,3}
  says '^1$' grep -c 'any moment' <(numbers backups "$url")
  numbers backups "$url" --try-restore --identity backup.key
  return_to "$first" --latest
  count=$(wc -l <restored)
  ((count <= $(wc -l <written))) || sed -i "$((count--))d" restored
  has_first_writes "$count"
  lost=$(awk -v count="$count" 'NR == count { kept = $4 } END { printf "%.1f", $4 - kept }' written)
  echo "measured: the loss of all volumes has cost $lost s of writes, and kept $count of $(wc -l <written)"
  ((${lost%.*} < 20))

  for round in {1..20}; do
    place=$((RANDOM % count + 1))
    position=$(awk -v place="$place" 'NR == place { print $3 }' written)
    if ((round % 2)); then
      return_to "$url" --until "$position"
    else
      return_to "$url" --before "$position"
      place=$((place - 1))
    fi
    has_first_writes "$place"
  done

  echo "A build with another apply is refused, by the replies that several leaders have archived."
  { cat "$NUMBERS"; echo; } >changed
  chmod +x changed
  ./changed backups "$first" --try-restore --latest --identity backup.key
  NEMESIS_CHANGED_APPLY=1 refuses "$(awk 'NR == 1 { print $3 }' written)" \
    ./changed backups "$first" --try-restore --latest --identity backup.key
}

has_passed() { ((SECONDS > $1)); }

case_deleted_account() {
  local number name leader moment registered
  export TELEGRAPH_BACKUP_LOG_EVERY=2s TELEGRAPH_SNAPSHOT_AFTER=3
  telegraph-manager certs init --dir certs
  (umask 077; openssl rand -hex 16 >password)
  start_managers 1 2 3
  eventually backup_with telegraph-manager "$url" 0
  for name in alice bob; do
    for number in 1 2 3; do eventually manager "$number" health; done
    person "$name" register "$name" >/dev/null
    registered=$SECONDS
    leader=$(manager 1 status | awk '$2 == "leader" { print $1 }')
    crash "$leader"
    start_managers "${leader#*-}"
  done
  for number in 1 2 3; do eventually manager "$number" health; done

  eventually has_passed $((registered + 3))
  manager 1 account delete bob --yes --reason mistake
  for name in carol dave; do person "$name" register "$name" >/dev/null; done
  eventually says ' 3 accounts' telegraph-manager backups "$url" --try-restore --identity backup.key
  # Log time can differ a little from the clock of the audit log.
  moment=$(jq --raw-output --slurp 'map(select(.reason == "mistake"))[0].time' manager-1/audit.log)
  moment=$(date --date "$moment - 1 second" --iso-8601=seconds)
  crash manager-{1,2,3}
  rm -r manager-{1,2,3}

  echo "The managers return to $moment, and upload nothing during the hold."
  settings_of 1
  telegraph-manager restore "$url" --before "$moment" --identity backup.key "${flags[@]}"
  start_managers 1
  eventually manager 1 health
  refuses 'no writes yet' manager 1 backup --scheduled
  start_managers 2 3
  eventually says 'voters +3' manager 1 status
  person bob login
  for number in 1 2 3; do eventually says '^alice bob$' accounts "$number"; done
  eventually says ' 2 accounts' telegraph-manager backups "$url" --try-restore --identity backup.key
}

archived() { seats dump --backup "$url" --latest; }

case_locked_bucket_with_outage() {
  local rule first
  url=s3://locked/service
  rule='<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>
    <Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>'
  s3 locked --request PUT --header x-amz-bucket-object-lock-enabled:true
  s3 'locked?object-lock=' --request PUT --data-binary "$rule" --header Content-Type:text/xml
  serve_with_uploads --backup-keep 2 --backup-log-every 1s
  eventually backup_with seats "$url" 0
  buy alice
  eventually says '\["alice"\]' archived
  eventually says '\.piece' s3 locked
  first=s3://locked/$(s3 locked | grep -oP '<Key>\K[^<]*\.piece' | sed -n 1p)

  end_store
  buy bob --max-time 5
  eventually says '^1$' metric 'raft_task_failing{task="upload-log"}'
  eventually says '^[1-9][0-9]' metric 'host_unarchived_seconds{location="bucket"}'
  call readyz
  start_store
  eventually says '^0$' metric 'host_unarchived_seconds{location="bucket"}'
  says '\["alice","bob"\]' archived

  echo "Retention removes the first segment, and the oldest backup that it keeps still reaches the end."
  eventually says 'error: 404' s3 "$first" --head
  buy carol
  first=$(seats backups "$url" --json | jq --slurp --raw-output 'first.file')
  eventually says '\["alice","bob","carol"\]' seats dump --backup "$first" --latest
}

case_new_build() {
  local plan=(--backup-url "$url" --backup-recipients none --backup-every 360d --backup-log-every 1s) first index
  serve "${plan[@]}"
  eventually says 'made a backup' cat seats.log
  first=$(backup_with seats "$url" 0)
  index=$(buy alice)
  crash seats

  echo "Another executable makes a full backup at once, and leaves no gap before it."
  { cat "$(command -v seats)"; echo; } >changed
  chmod +x changed
  launch seats ./changed serve --no-auth "${plan[@]}"
  eventually backup_with seats "$url" "$index"
  buy bob
  eventually says '\["alice","bob"\]' seats dump --backup "$first" --latest
}

case_full_directory() {
  mkdir small
  mount -t tmpfs -o size=20m none small
  serve --backup-dir small --backup-every 1m --backup-log-every 1s
  eventually seats backups small
  head -c 19M /dev/zero >small/ballast
  buy alice
  eventually says 'backup-log: .* must keep' seats status
  rm small/ballast
  eventually says '^0$' metric 'raft_task_failing{task="backup-log"}'
  says '\["alice"\]' seats dump --backup small --latest
}

case_few_inodes() {
  mkdir small
  mount -t tmpfs -o size=1g,nr_inodes=10000 none small
  local plan=(--data-dir small/data --backup-dir small/backups --backup-every 1m --backup-log-every 1s)
  serve "${plan[@]}"
  eventually seats backups small/backups
  mount -o "remount,nr_inodes=$(($(df --output=iused small | tail -n 1) + 40))" small
  buy alice
  eventually says 'backup-log: .* inodes free' seats status --data-dir small/data
  seats backup --scheduled --data-dir small/data
  crash seats
  serve "${plan[@]}"
  says '\["alice"\]' seats dump --backup small/backups --latest
}
