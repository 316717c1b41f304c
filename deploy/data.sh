#!/usr/bin/env bash
# Backs up, restores and recovers the managers of a Swarm stack. Run it on any manager of the Swarm,
# whether Telegraph's managers run or not.
#
#   deploy/data.sh backup FILE           writes the newest data to a file on this machine
#   deploy/data.sh list                  lists the backups of all hosts and of the bucket, the newest last
#   deploy/data.sh restore FILE [--yes]  goes back to a file on this machine, to an entry of the list, or
#                                        to the newest state in the bucket's URL or in HOST:/backups
#   deploy/data.sh try-restore FILE      loads the same on this machine, and changes nothing; with
#                                        --max-age TIME, fails if the full backup is older
#   deploy/data.sh recover               shows what is left after the loss of the quorum; with
#                                        --accept-loss, makes a new cluster from the newest data
#   deploy/data.sh set-aside HOST [--yes]  stops the managers of a host that do not belong to the cluster
#                                        that serves, and moves their data into subfolders
#
# With --from WORD, backup and recover use only the data of that host, manager or cluster. A recovery then
# goes on although the backups have later writes, or cannot be read.
# With --before MOMENT, --until MOMENT or --latest, a restore goes on through the archived log. MOMENT is a
# position, or a time with its zone. --past NUMBER chooses among the pasts of one folder.
# If the backup that this chooses is damaged, name an earlier entry of the list.
# An encrypted backup needs --identity FILE (- is the standard input). That key stays on this machine.
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@"
set -euo pipefail
# shellcheck source=deploy/common.sh
source "$(dirname "$0")/common.sh"
shopt -s inherit_errexit extglob

now=$(date -u +%Y%m%dT%H%M%SZ)
as_caller=(--user "$(id -u):$(id -g)")

usage() { sed -n '2,/^[^#]/s/^# \?//p' "$0"; }

# Prints the host that has a name.
host_named() {
  local host
  for host in $hosts; do [[ $(host_name "$host") != "$1" ]] || { echo "$host"; return; }; done
  refuse "no running host of the stack is named $1"
}

# Prints the value of --mount that shows the directory of a file on this machine as /files.
files_mount() {
  local directory
  directory=$(dirname "$1")
  echo "type=bind,\"source=${directory//\"/\"\"}\",target=/files"
}

# Shows the data of all hosts, and sets `holder`, `survivor` and `cluster` to the host, name and cluster of the newest.
choose_survivor() {
  local found
  found=$(in_parallel "$hosts" on_volumes describe | sort -k 2)
  cut -d ' ' -f 2- <<<"$found"
  found=$(docker run --rm --interactive --network none "$tool" volume choose ${from:+"--from=$from"} "$@" <<<"$found")
  read -r holder _ survivor _ <<<"$found"
  cluster=${found##* }
  echo "The newest data is that of $survivor on $(host_name "$holder")."
}

# `back_up_survivor FILE [RECIPIENTS]`
back_up_survivor() {
  job "$holder" --mount "$(data_mount "$survivor")" --mount "$(backups_mount)" "$tool" backup "$1" ${2:+"--backup-recipients=$2"}
}

# Copies a backup from the job that `sender` describes to that of `receiver`: `carry FROM TO [--remove]`.
carry() {
  local name=$stack-sender-$RANDOM
  job_name=$name managers_job "${sender[@]}" "$tool" volume send "$1" 0.0.0.0:7001 "${@:3}" &
  managers_job "${receiver[@]}" "$tool" volume receive "$2" "$name:7001" ||
    { docker service rm "$name" >/dev/null 2>&1 || true; return 1; }
  wait $!
}

back_up() {
  local leader copy=/backups/$now-$RANDOM.outgoing
  file=$(realpath "$file")
  [[ ! -e $file ]] || refuse "$file exists already; choose another name"
  [[ -w $(dirname "$file") ]] || refuse "you cannot write to $(dirname "$file")"
  if [[ -z $from ]] && manager health &>/dev/null && leader=$(running_voters | grep "^$(members_where 'role == "leader"') "); then
    read -r survivor holder _ <<<"$leader"
  else
    [[ -z $absent ]] || echo "warning: these hosts cannot be asked, and may have newer data: $absent" >&2
    choose_survivor
  fi
  # The copy is named so that no list takes it for a backup. The warning about that would confuse.
  back_up_survivor "$copy" "${TELEGRAPH_BACKUP_RECIPIENTS:-}" 2>&1 >/dev/null | sed '/finds only names that end in/d' >&2
  sender=("$holder")
  receiver=("$(this_host)" "${as_caller[@]}" --mount "$(files_mount "$file")")
  carry "$copy" "/files/${file##*/}" --remove
  docker run --rm --network none "${receiver[@]:1}" --workdir /files "$tool" backups -- "${file##*/}"
}

# Lists the backups of a host or of the bucket. With none, the program ends with code 66, or in 0.2.0 with 1 and no line.
list_at() {
  local name found code=0
  [[ $1 != s3://* ]] || { managers_job "$(this_host)" "$tool" backups "$1" || (($? == 66)); return; }
  name=$(host_name "$1")
  found=$(job "$1" --user 0 --mount "$(backups_mount)" "$tool" backups /backups 2>"$scratch/$1") || code=$?
  sed "s|^|$name: |" "$scratch/$1" >&2
  [[ -z $found ]] || sed --unbuffered "s| /backups/| $name:/backups/|" <<<"$found"
  [[ $code$found == @(1|66) ]] || return "$code"
}

# Passes a sorted list on. A host warns only if its own backups are in doubt, so this compares those of all.
warn_of_undated() {
  LC_ALL=C awk '{ rows[NR] = $0; last = $2 } $5 == "changed" && $1 == "stored" { changed = $6; file = $NF }
    END {
      if (last ~ /^[0-9]/ && changed > last) print "warning: " file " may be newer than the last backup of all hosts" >"/dev/stderr"
      for (row = 1; row <= NR; row++) print rows[row]
    }'
}

list() {
  [[ -z $absent ]] || echo "warning: these hosts cannot be asked: $absent" >&2
  in_parallel "$hosts"$'\n'"${TELEGRAPH_BACKUP_URL:-}" list_at |
    sed -E 's/^(intact|stored) +(.*)/~\2\t&/' | LC_ALL=C sort | cut -f 2- | warn_of_undated |
    { grep --text . || refuse "No backup was found. To make one, run: deploy/data.sh backup FILE"; }
}

# A key that opens nothing must not pass. Scripts read the last line, so only the list goes to the output.
list_and_open() {
  list </dev/null | tee "$scratch/list"
  file=$(awk 'END { print $NF }' "$scratch/list")
  locate >&2
  echo "The key opens $file." >&2
}

# Prints each service with the number of tasks that it gets afterwards.
planned_replicas() {
  services | awk -v voters="$voters" -v zones="$(voter_services | wc -l)" '
    /^manager/ { zone++; print $1, ($2 ? $2 : int((voters + zones - zone) / zones)) } $1 == "public"'
}

# Prints the lines of `replicas` whose voters have a host.
hosted_replicas() {
  local service count
  while read -r service count; do
    [[ $service == public || -z $(hosts_of "$service") ]] || echo "$service $count"
  done <<<"$replicas"
}

hosted_voters() { hosted_replicas | awk '{ sum += $2 } END { print sum + 0 }'; }

# The new cluster takes no writes until a majority of the expected managers vote. If zones have lost their
# hosts, the others run the managers that are missing for that.
plan_majority() {
  local smallest
  while (($(hosted_voters) <= voters / 2)); do
    smallest=$(hosted_replicas | sort -k 2n | awk 'NR == 1 { print $1 }')
    replicas=$(awk -v service="${smallest:?no host has a zone}" '{ print $1, $2 + ($1 == service) }' <<<"$replicas")
    echo "${stack}_$smallest gets a further manager, because writes need a majority of $voters."
  done
}

scale_to() { sed "s/^/${stack}_/; s/ /=/" | quietly xargs docker service scale --detach; }

has_stopped() {
  local tasks
  tasks=$(awk -v stack="$stack" '{ print stack "_" $1 }' <<<"$replicas" |
    xargs docker service ps --no-resolve --format '{{.Node}} {{.CurrentState}}') || return
  ! grep -F "$hosts" <<<"$tasks" | grep -E ' (Running|Starting|Preparing) '
}

stop_managers() {
  [[ -z ${replicas:-} ]] || return 0
  step "stopping all managers"
  before=$(services | grep -E '^(manager|public )')
  replicas=$(recall replicas)
  [[ -n $replicas ]] || replicas=$(planned_replicas)
  plan_majority
  remember replicas "$replicas"
  trap give_up EXIT
  awk '{ print $1, 0 }' <<<"$replicas" | scale_to
  wait_until "all managers to stop" has_stopped
}

give_up() {
  check_no_restore || return
  echo "No data was changed, and the managers return to their former state." >&2
  scale_to <<<"$before"
  forget replicas
}

# Prints the image of a service, by the name that all hosts know if it is that of `tool`.
runnable_image() {
  local own
  own=$(image_of "$1")
  if is_same_image telegraph-manager "$own" "$tool"; then echo "$tool"; else echo "$own"; fi
}

# While nothing runs and no old data is left, the services can get their homes and their image's name.
settle_services() {
  local service name
  for service in $(voter_services); do
    is_pinnable "$service" || continue
    set_home "$service" "$(free_home "$service")"
    pin "$service"
  done

  while read -r service _; do
    name=$(runnable_image "$service")
    [[ $name == "$(image_of "$service")" ]] ||
      quietly docker service update --detach --no-resolve-image --image "$name" "${stack}_$service"
  done <<<"$replicas"
}

wait_for_writes() {
  wait_until "the cluster to take writes" takes_writes ||
    refuse "The data is restored, but the cluster takes no writes until $((voters / 2 + 1)) managers vote. Do not restore again." \
      "\`docker stack ps --no-trunc $stack\` shows why managers do not run. Correct that, or start more where" \
      "they can: docker service scale ${stack}_$first=$((voters / 2 + 1)). Then renew the roster: deploy/manager.sh roster renew"
}

# Swarm knows nothing of volumes, so the first manager is tied to the restored one until it runs.
start_managers() {
  local expected update=(docker service update --detach --no-resolve-image "${stack}_$first")
  step "starting the managers"
  quietly "${update[@]}" --constraint-add "node.id==$target" --replicas 1
  wait_for_update "$first"
  quietly "${update[@]}" --constraint-rm "node.id==$target"
  scale_to <<<"$replicas"
  trap - EXIT
  forget restoring
  forget restoring-options
  forget replicas
  wait_for_writes
  expected=$(hosted_voters)
  wait_until "all voters" has_voters $((expected < voters ? expected : voters))
  offer_roster
  summarise
  [[ -z ${TELEGRAPH_PUBLIC_PORT:-} || $replicas != *'public 0' ]] ||
    echo "No port is open for people outside. To open it: deploy/up.sh --no-people --publish $TELEGRAPH_PUBLIC_PORT"
}

# Replaces the cluster by one from the backup that `sender` has at a path.
replace_cluster() {
  # A state that the operator has chosen is not compared with the stack's archived log again. An empty flag
  # would not hide the bucket, because it leaves the variable in force.
  local unseen=()
  [[ -z $goes_back ]] || unseen=(--env TELEGRAPH_BACKUP_URL= --env TELEGRAPH_BACKUP_DIR=/nowhere)
  for first in $(voter_services); do
    target=$(free_home "$first")
    [[ -z $target ]] || break
  done
  receiver=("${target:?no host has a zone}" --mount "$(data_mount "$first-1")")
  carry "$1" "/data/$now.incoming"
  stop_managers
  step "restoring $first-1 on $(host_name "$target")"
  managers_job "${receiver[@]}" "${unseen[@]}" --hostname "$first-1" "$(runnable_image "$first")" \
    restore "/data/$now.incoming" --data-dir "/data/restored-$now" >/dev/null ||
    refuse "If that names a folder in /backups, give it to deploy/data.sh restore as $(host_name "$target"):FOLDER." \
      "To do without later writes, repeat a restore with the --until that it names, or a recovery with --from."
  remember restoring-options "${moment[*]@Q}${past:+ $past}${identity:+ --identity ${identity@Q}} "
  remember restoring "$file"
  in_parallel "$hosts" on_volumes reset --restored "restored-$now"
  settle_services
  start_managers
}

check_all_hosts() {
  [[ -z $absent ]] || refuse "nothing was changed, because these hosts could return with the old cluster: $absent." \
    "Bring them back, or remove them from the Swarm (docs/server/swarm.md)"
  [[ -n $shared ]] || tool=$(shared_name telegraph-manager "$tool" "$hosts")
}

# Makes a file of this machine the backup that `sender` has at `path`.
send_from_here() {
  path=/files/${1##*/}
  sender=("$(this_host)" "${as_caller[@]}" --mount "$(files_mount "$1"),readonly")
}

# Runs a command that reads `path` up to `moment`, with `scratch` as /tmp. The key reaches only this
# container, which has no network.
open_here() (
  [[ $identity == - ]] || exec <"${identity:-/dev/null}"
  docker run --rm --interactive --network none "${sender[@]:1}" --volume "$scratch:/tmp" "$tool" \
    "$@" ${identity:+--identity -} "${moment[@]}" ${past:+"$past"}
)

# Succeeds if the program has to choose the files, for a moment or for the newest state of a place.
needs_choice() { ((${#moment[@]})) || [[ -n $wants_newest ]]; }

# Runs `volume compare`, and fails with its refusal if a restore would drop archived writes unasked:
# `compare JOB HOST ARGUMENT...`. The refusal has the paths of the job, which become those of the operator.
compare() {
  local refusal
  refusal=$("${@:1:2}" --env "RESTORE_COMMAND=deploy/data.sh restore${identity:+ --identity ${identity@Q}}" \
    --env RESTORE_SOURCE=/source "${@:3}")
  [[ -n $refusal && ${words[0]} == restore && -z $goes_back ]] || return 0
  refusal=${refusal// \/files*([! ])/" ${file@Q}"}
  refusal=${refusal// \/backups/" $(host_name "$2"):/backups"}
  refuse "${refusal// \/source/" $(printf %q "$file")"}"
}

# Compares the backup that `sender` has at `path` with that host's backups, and for a restore with the bucket.
compare_history() {
  local run=(job "${sender[@]}" --mount "$(backups_mount)")
  # The bucket comes with the managers' variables.
  [[ ${words[0]} != restore || -n $goes_back ]] || run=(managers_job "${sender[@]}")
  compare "${run[@]}" --user 0 "$tool" volume compare "$path" --backup-dir /backups
}

locate_here() {
  file=$(realpath "$file")
  if [[ -f $file ]] && ((${#moment[@]})); then
    # The name of the folder shows the history, and the segments lie within it.
    send_from_here "$(dirname "$file")"
    path+=/${file##*/}
  else
    send_from_here "$file"
    # The decrypted copy will have lost its folder.
    [[ -z $identity || ${words[0]} != restore ]] || compare_history
  fi
}

locate_in_bucket() {
  [[ -n ${TELEGRAPH_BACKUP_URL:-} ]] || refuse "the stack has no bucket: give deploy/up.sh --backup-url and --s3 first"
  if needs_choice; then
    managers_job "${receiver[@]}" "$tool" volume pack "$file" /files/fetched "${moment[@]}"
  else
    compare managers_job "$(this_host)" "$tool" volume compare "$file"
    managers_job "${receiver[@]}" "$tool" volume fetch "$file" /files/fetched >/dev/null
  fi
  send_from_here "$scratch/fetched"
}

locate_at_host() {
  local bundle=/backups/$now-$RANDOM.outgoing
  [[ $file/ == *:/backups/* ]] || refuse "$file is neither a file here, nor a HOST:FILE of \`deploy/data.sh list\`"
  path=${file#*:}
  holder=$(host_named "${file%%:*}")
  sender=("$holder" --user 0)

  if needs_choice; then
    job "${sender[@]}" --mount "$(backups_mount)" "$tool" volume pack "$path" "$bundle" "${moment[@]}"
    carry "$bundle" /files/fetched --remove
  elif [[ -n $identity || ${words[0]} == try-restore ]]; then
    job "${sender[@]}" --mount "$(backups_mount)" "$tool" backups "$path" >/dev/null
    compare_history
    carry "$path" /files/fetched
  else
    return 0
  fi
  send_from_here "$scratch/fetched"
}

# Lets `sender` have at `path` what `file` and `moment` need. It may be encrypted, or a bundle.
gather() {
  [[ -f $file || $file == *.backup || $file == *.backup.age ]] || ((${#moment[@]})) || wants_newest=yes
  receiver=("$(this_host)" "${as_caller[@]}" --mount "$(files_mount "$scratch/fetched")")
  if [[ -f $file ]] || { [[ -d $file ]] && needs_choice; }; then
    locate_here
  elif [[ $file == s3://* ]]; then
    locate_in_bucket
  else
    locate_at_host
  fi
  [[ -z $wants_newest || -z $(base_of_bundle) ]] || moment=(--latest)
}

# Makes `file`, up to `moment`, a plain backup that `sender` has at `path`.
locate() {
  gather
  if [[ -n $identity ]] || needs_choice; then
    open_here volume fetch "$path" /tmp/plain.backup
    send_from_here "$scratch/plain.backup"
  fi
}

# Prints HISTORY/NAME of the full backup, if a bundle was fetched. Its second line has that name.
base_of_bundle() {
  [[ ! -e $scratch/fetched ]] || head -c 256 "$scratch/fetched" |
    LC_ALL=C sed -nE '2s|^[0-9]+ ([0-9a-f]+/[0-9TZI-]+\.backup)(\.age)?$|\1|p'
}

try_restore() {
  local base
  gather
  base=$(base_of_bundle)
  if [[ -n $base ]]; then
    # The joined file has the time of its last command. --max-age needs that of the full backup's name.
    mkdir "$scratch/${base%/*}"
    open_here volume fetch "$path" "/tmp/$base"
    path=/tmp/$base identity='' moment=() past=''
  fi
  open_here backups "$path" --try-restore ${max_age:+"$max_age"}
}

restore() {
  local reading
  locate
  reading=(job "${sender[@]}" --mount "$(backups_mount)" "$tool")
  "${reading[@]}" volume check "$path"
  compare_history
  check_all_hosts
  if [[ -z $is_confirmed ]]; then
    "${reading[@]}" backups "$path"
    confirm "This stops all managers, and undoes all changes since this backup."
  fi
  replace_cluster "$path"
}

# Fails if a place has writes that the survivor lacks, or may have them, unless the operator has chosen with --from:
# `check_archive NAME PLACE`.
check_archive() {
  local better
  if ! better=$(managers_job "$holder" --mount "$(data_mount "$survivor")" "$tool" volume newer /data "$2"); then
    echo "The $1 was not compared with this data, and may have later writes. Try again when it can be read." >&2
  elif [[ -n $better ]]; then
    echo "The $1 has later writes of this cluster, which a recovery loses. This keeps them:" >&2
    echo "  deploy/data.sh restore ${better/#\/backups/$(host_name "$holder"):/backups}" >&2
  else
    return 0
  fi
  [[ -n $from ]] || refuse "Nothing was changed. To recover without them:"$'\n'"  deploy/data.sh recover --accept-loss --from $cluster"
}

recover() {
  local copy=/backups/recovery-$now.backup
  check_no_restore
  check_all_hosts
  choose_survivor --for-recovery
  [[ -z ${TELEGRAPH_BACKUP_URL:-} ]] || check_archive bucket "$TELEGRAPH_BACKUP_URL"
  check_archive "backup directory" /backups
  goes_back=$from
  [[ -n $accepts_loss ]] || refuse "Nothing was changed. If a majority is lost for good, add --accept-loss:" \
    "all later writes are then lost."
  stop_managers
  # Only now can the logs be read to their ends.
  choose_survivor --for-recovery
  back_up_survivor "$copy" none
  file=$(host_name "$holder"):$copy
  sender=("$holder")
  replace_cluster "$copy"
  echo "This new cluster has replaced $cluster."
  # This copy could not be encrypted, because no host could have opened it.
  [[ ${TELEGRAPH_BACKUP_RECIPIENTS:-none} == none ]] || job "$holder" --mount "$(backups_mount)" "$tool" volume discard "$copy"
}

set_aside() {
  local host found findings names
  host=$(host_named "$1")
  found=$(all_volumes "$tool" "$(voter_services)")
  findings=$(judge_host "$tool" "$host" <<<"$found")
  [[ -n $findings ]] || { echo "$1 has no data to set aside."; return; }

  cut -d ' ' -f 2- <<<"$findings"
  [[ $findings != unknown* ]] || refuse "Nothing was changed, because this may be the only data. See deploy/data.sh recover."
  if [[ -z $is_confirmed && $'\n'$findings == *$'\n'foreign* ]]; then
    confirm "Nothing proves that this data is outdated, and the cluster on the other hosts may lack its writes."
  fi

  mapfile -t names < <(cut -d ' ' -f 2 <<<"$findings")
  set_aside_at "$tool" "$host" "${names[@]}"
  echo "That data is now in folders replaced-TIME of its volumes. To start the managers of $1: deploy/up.sh --no-people"
}

words=() moment=() past='' goes_back='' wants_newest='' from='' identity='' max_age=''
is_confirmed='' accepts_loss='' replicas='' only=''
while (($#)); do
  case $1 in
    --from) from=${2:?--from needs a host, a manager or a cluster}; shift ;;
    --identity) identity=${2:?--identity needs the file with your age key}; shift ;;
    --before | --until) moment+=("$1=${2:?$1 needs a position, or a time with its zone}"); shift ;;
    --before=* | --until=* | --latest) moment+=("$1") ;;
    --past) past=$1=${2:?--past needs a number}; shift ;;
    --past=*) past=$1 ;;
    --max-age) max_age=$1=${2:?--max-age needs a time such as 26h}; shift ;;
    --max-age=*) max_age=$1 ;;
    --yes) is_confirmed=yes ;;
    --accept-loss) accepts_loss=yes ;;
    -h | --help) usage; exit ;;
    -*) usage >&2; exit 2 ;;
    *) words+=("$1") ;;
  esac
  shift
done
[[ ${words[0]:-}/${#words[@]} =~ ^((backup|restore|try-restore|set-aside)/2|(list|recover)/1)$ ]] || { usage >&2; exit 2; }
file=${words[1]:-}
[[ ! ${moment[*]}$past =~ --(before|until|past) ]] || goes_back=yes
[[ -z $past ]] || ((${#moment[@]})) || moment=(--latest)
[[ ${#moment[@]}/${words[0]} =~ ^(0/.*|1/.*restore)$ ]] ||
  refuse "only restore and try-restore take --past, and --before, --until or --latest, and only one of them" || exit 2
[[ -z $max_age || ${words[0]} == try-restore ]] || refuse "only try-restore takes --max-age" || exit 2
[[ ${identity:--} == - || -r $identity ]] || refuse "cannot read $identity" || exit 2

check_tools
check_swarm
has_stack || refuse "this Swarm has no stack '$stack': create it with deploy/up.sh first"
recall_settings
# The service may have been scaled up by hand.
[[ $({ services; recall replicas; }) != *'public '[1-9]* ]] || : "${TELEGRAPH_PUBLIC_PORT:=8000}"
tool=$(current_image)
check_version "$tool"
hosts=$(stack_hosts "$(voter_services)")
absent=$(absent_hosts)
# A backup or a list can do without a host that lacks the image.
shared=$(shared_name telegraph-manager "$tool" "$hosts" 2>/dev/null) || true
tool=${shared:-$(names_of telegraph-manager "$tool" | sed -n 1p)}
voters=$(variables_of "$(voter_services | sed -n 1p)" | sed -n 's/^TELEGRAPH_BOOTSTRAP_EXPECT=//p')
slots=$(highest_slot)
scratch=$(mktemp -d)
trap 'rm -r "$scratch"' EXIT
# A restore and a recovery have traps of their own.
case ${words[0]} in
  backup) back_up ;;
  list) if [[ -n $identity ]]; then list_and_open; else list; fi ;;
  restore) (restore) ;;
  try-restore) try_restore ;;
  recover) (recover) ;;
  set-aside) set_aside "$file" ;;
esac
