#!/usr/bin/env bash
# Tries guards of the deploy scripts against mocks. It needs no Docker, and reaches no host.
# shellcheck disable=SC2317 # The scripts call the mocks.
set -euo pipefail
scripts=$(realpath "$(dirname "$0")")
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
unset "${!TELEGRAPH_@}"
cp "$scripts"/*.sh "$work"

# A Swarm with the hosts a and b. Each test says what its jobs do.
cat >>"$work/common.sh" <<'END'
docker() { [[ $1 != volume ]] || echo "$*" >>"$deploy/volume-calls"; }
has_stack() { true; }
recall_settings() { true; }
current_image() { echo image; }
stack_hosts() { printf '%s\n' a b; }
host_name() { echo "$1"; }
remove_ended() { true; }
job() { mock_job "$@"; }
END

# Prints a refusal of `volume compare`, from the variables among the job's arguments: `refusal BETTER ARGUMENT...`.
refusal() {
  local word
  for word; do [[ $word != RESTORE_* ]] || local "$word"; done
  echo "nothing was restored:$RESTORE_COMMAND $1 or $RESTORE_COMMAND $RESTORE_SOURCE --until T1-I5"
}

# Prints `status --json` for members that are given as `NAME VOTES ROLE [UNMET_CHECK]`.
status_of() {
  local member name votes role check all=''
  for member; do
    read -r name votes role check <<<"$member"
    all+=",{\"name\":\"$name\",\"role\":\"$role\",\"status\":{\"checks\":[\"[+]running x\""
    all+="${check:+,\"[-]$check a \\\"quoted\\\" text, with: \{brackets]\"}]},\"votes\":$votes}"
  done
  echo "{\"managers\":[${all#,}],\"members\":[${all#,}],\"ready\":true}"
}
export -f refusal status_of

# Checks the exit code and the output of a command: `ends CODE PATTERN COMMAND...`.
ends() {
  local said code=0
  said=$("${@:3}" 2>&1 </dev/null) || code=$?
  [[ $code != "$1" || ! $said =~ $2 ]] || return 0
  echo "expected $1 and '$2' from ${*:3}, but got $code: $said" >&2
  return 1
}

test_a_host_without_backups_does_not_fail_the_list() {
  mock_job() {
    local state=at_$1
    case ${!state} in
      intact) echo 'intact   2027-01-01T00:00:00Z  /backups/one.backup'; return ;;
      damaged) echo 'UNUSABLE /backups/cut.backup' ;;
      empty) echo 'telegraph-manager: no backup was found: check the path' >&2; return 66 ;;
      broken) echo 'cannot run the container' >&2; return 125 ;;
    esac
    return 1
  }
  export -f mock_job
  at_a=intact at_b=empty ends 0 '^b: .*no backup was found.*a:/backups/one.backup$' "$work/data.sh" list
  at_a=intact at_b=damaged ends 1 'UNUSABLE b:.*a:/backups/one.backup$' "$work/data.sh" list
  at_a=intact at_b=broken ends 1 'b: cannot run' "$work/data.sh" list
  at_a=empty at_b=empty ends 1 'No backup was found' "$work/data.sh" list
}

test_a_backup_with_only_the_time_of_its_file_is_never_the_newest() {
  mock_job() {
    case $1 in
      a) echo 'stored   (time unknown, file changed 2027-01-02T00:00:00Z)  /backups/copied.backup.age' ;;
      b) echo "intact   ${day_of_b:?}T00:00:00Z  /backups/old.backup" ;;
    esac
  }
  export -f mock_job
  day_of_b=2027-01-03 ends 0 '^stored .*copied.backup.age.*old.backup$' "$work/data.sh" list
  day_of_b=2027-01-01 ends 0 '^warning: a:/backups/copied.backup.age may be newer.*copied.backup.age.*old.backup$' \
    "$work/data.sh" list
}

test_the_variables_of_a_bucket_may_be_saved_on_windows() {
  # shellcheck source=/dev/null
  source "$work/common.sh"
  printf '\xef\xbb\xbf AWS_REGION=here \r\n  \r\n# A comment\r\n' >"$work/s3.env"
  ends 0 '^AWS_REGION=here$' import_s3 "$work/s3.env"
  echo 'AWS_PROFILE="quoted"' >>"$work/s3.env"
  ends 1 'line 4' import_s3 "$work/s3.env"
}

test_a_restore_warns_of_another_history_before_it_asks() {
  mock_job() { [[ $* != *'volume compare '*wrong* ]] || echo 'ANOTHER HISTORY' >&2; }
  export -f mock_job
  export TELEGRAPH_BACKUP_URL=s3://bucket
  local file warned='ANOTHER HISTORY.*Confirm with --yes'
  touch "$work/wrong.backup"
  for file in {"$work",b:/backups,s3://bucket}/wrong.backup; do
    ends 2 "$warned" "$work/data.sh" restore "$file"
  done
  ends 2 "$warned" "$work/data.sh" restore b:/backups/wrong.backup.age --identity -
  ends 2 '^This stops all managers' "$work/data.sh" restore b:/backups/right.backup
}

test_a_restore_of_one_file_stops_nothing_while_the_archived_log_goes_beyond_it() {
  mock_job() { [[ $* != *'volume compare '*early* ]] || refusal '/files/aa --latest' "$@"; }
  export -f mock_job
  export TELEGRAPH_BACKUP_URL=s3://bucket
  local file both='early.backup. --latest.*early.backup --until T1-I5'
  touch "$work/early.backup"
  for file in {"$work",b:/backups,s3://bucket}/early.backup; do
    ends 1 "$both" "$work/data.sh" restore "$file" --yes
    ends 1 "$both" "$work/data.sh" restore "$file" --yes --identity -
    ends 2 'Confirm with --yes' "$work/data.sh" restore "$file" --until T1-I5
    ends 0 '^$' "$work/data.sh" try-restore "$file"
  done
}

# Copies the scripts to a folder. They end with code 9 at the program's `restore`, and print its job.
mock_restore() {
  mkdir "$work/$1"
  cp "$work"/*.sh "$work/$1"
  cat >>"$work/$1/common.sh" <<'END'
docker() { [[ $* != *'volume choose'* ]] || echo 'b b manager-b-1 running T1-I5 c1'; }
services() { echo 'manager 1'; }
hosts_of() { echo b; }
managers_job() { job "$1" --variables "${@:2}"; }
variables_of() { echo TELEGRAPH_BOOTSTRAP_EXPECT=1; }
xargs() { cat >/dev/null; }
mock_job() {
  case $* in
    *--variables*'volume compare '*) [[ -z ${beyond:-} ]] || refusal "$beyond" "$@" ;;
    *'volume newer /data /backups') echo -n "${beyond:-}" ;;
    *' restore /data/'*) echo "$*" >&2; trap - EXIT; exit 9 ;;
  esac
}
END
}

test_only_a_chosen_moment_is_not_compared_with_the_bucket_and_the_backup_directory() {
  mock_restore compared
  export TELEGRAPH_BACKUP_URL=s3://bucket
  local source data=$work/compared/data.sh seen='--mount [^ ]* --hostname .*restored-[0-9TZ]+$'
  local unseen='TELEGRAPH_BACKUP_URL= --env TELEGRAPH_BACKUP_DIR=/nowhere --hostname'
  touch "$work/own.backup"
  for source in "$work/own.backup" b:/backups 'b:/backups --latest' s3://bucket; do
    read -ra source <<<"$source"
    beyond='s3://bucket/aa --latest' ends 1 '^nothing was.*data.sh restore s3://bucket/aa --latest.*--until T1-I5$' \
      "$data" restore "${source[@]}" --yes
    ends 9 "$seen" "$data" restore "${source[@]}" --yes
  done
  beyond='/backups/m/aa --latest' ends 1 'restore b:/backups/m/aa --latest' "$data" restore b:/backups/own.backup
  beyond=T1-I5 ends 9 "$unseen" "$data" restore b:/backups --until T1-I5 --yes
  beyond=T1-I5 ends 9 "$unseen" "$data" restore b:/backups --past 2 --yes

  beyond='/backups/m/aa --latest' ends 1 'restore b:/backups/m/aa --latest.*--from c1$' "$data" recover --accept-loss
  beyond='/backups/m/aa --latest' ends 9 "$unseen" "$data" recover --accept-loss --from c1
  ends 9 "$seen" "$data" recover --accept-loss
}

test_the_set_up_stops_nothing_while_the_archived_log_goes_beyond_the_state() {
  # The script itself needs root and systemd.
  # shellcheck source=/dev/null
  source <(sed -n '/^fail()/p; /^compare()/,/^}/p; /^restore()/,/^}/p' "$scripts/setup.sh")
  with_s3() { "$@"; }
  systemctl() { echo stopped; }
  install() { true; }
  telegraph-manager() {
    case $* in
      'volume compare '*) [[ $* != *--config* ]] || echo "nothing was restored: ${*: -3}" ;;
      restore*) echo "$*" ;;
    esac
  }
  # shellcheck disable=SC2034 # The functions of the script read them.
  restores() { local backup=$1 moment=("${@:2}") identity='' host=chat config=settings data=data scratch=$work; restore; }

  local refusal="nothing was restored: ${work}[a-z./]* --typed .* chat --restore$"
  touch "$work/own.backup"
  ends 1 "$refusal" restores "$work/own.backup"
  ends 1 "$refusal" restores "$work"
  ends 1 "$refusal" restores "$work" --latest
  ends 0 'stopped.restore .* --chosen$' restores "$work" --before=T1-I6
}

test_data_that_could_bring_the_quorum_back_is_not_deleted() {
  # shellcheck source=/dev/null
  source "$work/common.sh"
  local running=manager-1 third=away
  running_voters() { echo "$running"; }
  manager() { status_of 'manager-1 true follower' 'manager-2 true away' "manager-3 true $third" 'public-1 false away'; return 3; }
  ends 1 'manager-2 could bring it back' delete_data manager-9 manager-2
  [[ ! -e $work/volume-calls ]]
  ends 0 '^$' delete_data manager-9 public-1
  running='' ends 0 '^$' delete_data manager-2
  third=leader ends 0 '^$' delete_data manager-2
  [[ $(grep -c '^volume rm' "$work/volume-calls") == 3 ]]
}

# A zone of the hosts a and b. `labelled`, `data_on`, `tasks_on` and `down` are lists of them.
mock_zone() {
  # shellcheck source=/dev/null
  source "$work/common.sh"
  zone_of() { printf '%s\n' a b; }
  hosts_of() { zone_of | grep -vx "${down:-}"; }
  this_host() { echo a; }
  home_of() { xargs -n 1 <<<"${labelled:-}"; }
  is_pinned() { [[ -n ${pinned:-} ]]; }
  running_in() { xargs -rn 1 echo manager-1 <<<"${tasks_on:-}"; }
  has_voters() { [[ -z ${no_quorum:-} ]]; }
  mock_job() { [[ ${data_on:-} != *"$1"* ]] || printf 'manager-1 stopped T1-I9 %032x\n' "0x0${rivals:+$1}"; }
}

test_voters_are_pinned_where_their_data_is() {
  mock_zone
  local find=(find_homes "$scripts/stack-single.yml" image)
  ends 0 '^manager a$' "${find[@]}"
  labelled=b ends 0 '^manager b$' "${find[@]}"
  labelled=a data_on=b ends 0 '^manager b$' "${find[@]}"
  tasks_on=a no_quorum=yes data_on=b ends 0 '^manager b$' "${find[@]}"
  tasks_on=b data_on='a b' ends 0 '^manager b$' "${find[@]}"
  pinned=yes labelled=b data_on='a b' ends 0 '^manager b$' "${find[@]}"
}

test_no_host_is_guessed_for_voters() {
  mock_zone
  local find=(find_homes "$scripts/stack-single.yml" image)
  labelled=a tasks_on='a b' data_on='a b' ends 1 'b manager-1 stopped.*several hosts.*Voters and their data' "${find[@]}"
  rivals=yes tasks_on=b data_on='a b' ends 1 'may have begun empty' "${find[@]}"
  down=a tasks_on=b ends 1 'cannot be asked' "${find[@]}"
  down=b data_on=a ends 1 'cannot be asked' "${find[@]}"
  pinned=yes labelled='a b' ends 1 'label-rm' "${find[@]}"
  pinned=yes ends 1 'would begin empty' "${find[@]}"
  data_on='a b' ends 1 'manager-a has data on several hosts' find_homes "$scripts/stack.yml" image
}

test_a_forced_rollout_takes_the_name_that_most_hosts_have() {
  # shellcheck source=/dev/null
  source "$work/common.sh"
  names_of() { printf '%s\n' lasting sha256:id; }
  runs_image() { [[ $2 == a || $* == 'sha256:id b' ]]; }
  ends 1 'Copy the images' shared_name any any $'a\nb\nc'
  is_forced=yes ends 0 '^sha256:id$' shared_name any any $'a\nb\nc'
  is_forced=yes ends 0 '^lasting$' shared_name any any $'a\nc'
}

test_each_layout_pins_all_its_voters() {
  mock_zone
  local file
  for file in "$scripts"/stack{,-single,-three-zones}.yml; do
    homes=$(find_homes "$file" image) with_pins "$file" | sed -n 's/.*, node.labels.telegraph_\(.*\) == data]}$/\1/p' |
      diff - <(services_in "$file" | grep -v public)
  done
}

test_a_moment_that_cannot_be_reached_stops_no_manager() {
  mock_job() { [[ $* != *'volume pack '*'--before=2027-01-02 14:05:00Z' ]] || { echo 'a segment is missing' >&2; return 1; }; }
  export -f mock_job
  export TELEGRAPH_BACKUP_URL=s3://bucket
  local place
  for place in b:/backups s3://bucket; do
    ends 1 '^a segment is missing$' "$work/data.sh" restore "$place" --before '2027-01-02 14:05:00Z' --yes
  done
  ends 2 'only one of them' "$work/data.sh" restore b:/backups --latest --until T1-I2
  ends 2 'only restore' "$work/data.sh" recover --before T1-I2
}

test_a_trial_checks_the_age_of_the_full_backup() {
  mkdir "$work/trial"
  cp "$work"/*.sh "$work/trial"
  cat >>"$work/trial/common.sh" <<'END'
docker() { [[ $* != 'run --rm --interactive'* ]] || echo "$* <$(cat)>"; }
mock_job() { [[ $* != *'volume pack'* ]] || printf 'raft-backup-chain1\n1 %s.age\n\0\n' "$packed" >"$scratch/fetched"; }
END
  export TELEGRAPH_BACKUP_URL=s3://bucket packed=00000000000000aa/20270101T000000Z-T1-I5.backup
  local try=("$work/trial/data.sh" try-restore --max-age 26h --identity "$work/key")
  echo key >"$work/key"
  ends 0 "/tmp/$packed --identity - --latest <key>.*backups /tmp/$packed --try-restore --max-age=26h <>$" "${try[@]}" s3://bucket
  ends 0 'backups /files/trial --try-restore --max-age=26h --identity - <key>$' "${try[@]}" "$work/trial"
  ends 2 '/tmp/plain.backup --latest <>.*Confirm with --yes' "$work/trial/data.sh" restore s3://bucket
  ends 2 '/tmp/plain.backup --latest --past=2 <>' "$work/trial/data.sh" restore s3://bucket --past 2
  ends 2 'only try-restore' "$work/data.sh" restore s3://bucket --latest --max-age=26h
}

test_a_restore_starts_a_majority_and_fails_while_writes_are_held() {
  mkdir "$work/held"
  cp "$work"/*.sh "$work/held"
  cat >>"$work/held/common.sh" <<'END'
services() { printf '%s\n' 'manager-a 3' 'manager-b 2'; }
hosts_of() { [[ $1 == manager-a ]] || echo b; }
variables_of() { echo TELEGRAPH_BOOTSTRAP_EXPECT=5; }
xargs() { cat >>"$deploy/arguments"; }
mock_job() { echo "$*" >>"$deploy/arguments"; }
wait_for_update() { true; }
offer_roster() { true; }
manager() { status_of "manager-b-1 true leader $note" manager-b-{2,3}' true follower'; }
END
  local restore=("$work/held/data.sh" restore --yes b:/backups/one.backup)
  export TELEGRAPH_PATIENCE=0
  note='' ends 0 'manager-b gets a further manager' "${restore[@]}"
  grep --quiet -x telegraph_manager-b=3 "$work/held/arguments"
  note=restore ends 1 'until 3 managers vote.*scale telegraph_manager-b=3' "${restore[@]}"
  [[ $(<"$work/held/arguments") != *--no-hold* ]]
}

test_a_volume_on_kubernetes_is_examined_while_the_others_exist() {
  jq() { cat >/dev/null; echo 0; }
  kubectl() {
    case $* in
      'get pvc'*) echo data-seats-0 ;;
      run*) echo 'The log of this node ends at T5-I41'; return 1 ;;
    esac
  }
  export -f jq kubectl
  ends 1 'ends at T5-I41' "$scripts/kubernetes/revive.sh" seats-1 recover
  ends 1 'old cluster.*POD recover$' "$scripts/kubernetes/revive.sh" seats-1 recover --accept-loss
  ends 1 'old cluster' "$scripts/kubernetes/revive.sh" seats-1 restore -
}

# A cluster whose third voter is in the state `third` for the next `looks` calls of `status`, and then ready.
mock_third_voter() {
  # shellcheck source=/dev/null
  source "$work/common.sh"
  running_in() { echo manager-a-1; }
  explain() { true; }
  # The zone's own managers know no leader, which would let the rollout go on after its patience.
  in_parallel() { true; }
  sleep() { SECONDS=$((SECONDS + 10)); }
  manager() {
    local left
    left=$(<"$work/looks")
    if [[ $1 == member ]]; then
      ((left <= 0)) || { echo 'no: 1 of 3 voters would be ready'; return 3; }
    else
      echo $((left - 1)) >"$work/looks"
      ((left > 0)) || local third='true follower'
      status_of 'manager-a-1 true leader' 'public-1 false standby applied' "manager-c-1 $third"
    fi
  }
}

test_a_rollout_waits_beyond_its_patience_for_a_voter_that_catches_up() {
  mock_third_voter
  local third='true follower applied'
  echo 100 >"$work/looks"
  ends 0 '^waiting for manager-c-1 to catch up$' wait_for_spare manager-a
  (($(<"$work/looks") <= 0))
  echo 1000 >"$work/looks"
  ends 1 'manager-c-1 did not catch up within 3600 s' wait_for_spare manager-a

  third='true away'
  in_parallel() { false; }
  echo 100 >"$work/looks"
  ends 1 '^manager-a was left alone' wait_for_spare manager-a
}

test_the_operator_gets_a_manager_with_a_leader_and_hears_of_an_unfinished_rollout() {
  mkdir "$work/operator"
  cp "$work"/*.sh "$work/operator"
  cat >>"$work/operator/common.sh" <<'END'
containers() { printf '%s\n' newer older; }
container_of() { true; }
running_voters() { echo 'manager-b-1 b image task'; }
recall() { [[ $1 != rollout ]] || echo -n "${unfinished:-}"; }
beside_task() { [[ $ready == *far* ]] && echo "far answers $2"; }
docker() {
  case $1/${4:-} in
    exec/health) [[ $ready == *$2* ]] ;;
    exec/*) echo "$2 answers $4" ;;
    inspect/*) echo "$4" ;;
  esac
}
END
  local status=("$work/operator/manager.sh" status)
  ready='older newer' ends 0 '^older answers status$' "${status[@]}"
  ready=newer ends 0 '^The managers disagree.*: older.newer answers status$' "${status[@]}"
  ready=far ends 0 '^The managers disagree.*: older newer.far answers status$' "${status[@]}"
  ready='' ends 0 '^older answers status$' "${status[@]}"
  ready=older unfinished='deploy/up.sh' ends 0 'A rollout is unfinished.*: deploy/up.sh$' "${status[@]}"
}

test_no_probe_that_restarts_a_node_asks_for_its_readiness() {
  local file
  for file in "$scripts/Dockerfile" "$scripts/../docs/library/tutorial.md"; do
    ends 0 '^"health", "--live"]$' grep --only-matching --max-count 1 '"health".*' "$file"
  done
  # Stacks and Compose keep the check of the image.
  ends 1 '^$' grep --perl-regexp 'healthcheck:(?! \{disable: true\})' "$scripts"/{compose,stack*}.yml
  ends 0 '^/livez./livez$' sed -En '/(startup|liveness)Probe:/{n; s/.*path: (.*)\}/\1/p}' "$scripts/kubernetes/base/statefulset.yaml"
  ends 0 '^TimeoutStartSec=infinity$' grep -E '^(Timeout(Start)?|Watchdog|RuntimeMax)Sec' "$scripts/systemd/telegraph-manager.service"
}

# Host a returns to zone a. `verdict` is what the program says of its volume.
mock_return() {
  mock_zone
  export homes='manager-a a'
  mock_job() { [[ -z ${is_busy:-} ]]; }
  judge_host() { [[ -z $verdict ]] || echo "$verdict manager-a-1 has old data"; }
}

test_only_a_proof_keeps_a_returning_host_from_its_label() {
  mock_return
  set -o pipefail
  local check=(check_new_homes "$scripts/stack.yml" image) warned='^warning: on a, manager-a-1 has old data$'
  verdict=abandoned ends 1 'Nothing was changed.*data.sh set-aside a$' "${check[@]}"
  verdict=abandoned is_forced=yes ends 0 "$warned" "${check[@]}"
  verdict=foreign ends 0 "$warned" "${check[@]}"
  verdict=unknown ends 0 "$warned" "${check[@]}"
  verdict='' ends 0 '^$' "${check[@]}"
  verdict=abandoned labelled=a ends 0 '^$' "${check[@]}"
  verdict=abandoned tasks_on=a ends 0 '^$' "${check[@]}"
  verdict='' is_busy=yes ends 1 'were not examined. Repeat' "${check[@]}"
}

test_no_member_is_stopped_with_the_manager_beside_it() {
  mock_return
  is_placed_at() { true; }
  set_home() { echo "$1 leaves"; }
  export found=$'a a manager-a-1 members=x serving T1-I9 c1\na a manager-a-2 stopped T1-I5 c1'
  ends 0 '^$' set_aside_at image a manager-a-2
  ends 0 'manager-a leaves' set_aside_at image a manager-a-{1,2}
}

test_data_is_set_aside_without_a_question_only_with_a_proof() {
  mkdir "$work/aside"
  cp "$work"/*.sh "$work/aside"
  cat >>"$work/aside/common.sh" <<'END'
all_volumes() { true; }
judge_host() { echo "$verdict manager-a-1 has old data"; }
mock_job() { [[ $* != *'volume reset'* ]] || echo "$*" >>"$deploy/resets"; }
END
  local command=("$work/aside/data.sh" set-aside a)
  verdict=unknown ends 1 'may be the only data' "${command[@]}" --yes
  verdict=foreign ends 2 'Confirm with --yes' "${command[@]}"
  [[ ! -e $work/aside/resets ]]
  verdict=foreign ends 0 replaced-TIME "${command[@]}" --yes
  verdict=abandoned ends 0 replaced-TIME "${command[@]}"
  [[ $(grep -c '^a .*volume reset /volumes/manager-a-1$' "$work/aside/resets") == 2 ]]
}

test_a_recovery_stops_nothing_while_the_bucket_has_later_writes() {
  mkdir "$work/recovery"
  cp "$work"/*.sh "$work/recovery"
  cat >>"$work/recovery/common.sh" <<'END'
docker() { [[ $* != *'volume choose'* ]] || echo 'b b manager-b-1 running T1-I5 c1'; }
mock_job() { [[ $* != *'volume newer /data s3:'* ]] || { [[ $newer != away ]] && echo -n "$newer"; }; }
step() { echo "$1"; exit 9; }
END
  export TELEGRAPH_BACKUP_URL=s3://bucket
  local recover=("$work/recovery/data.sh" recover --accept-loss) better='s3://bucket/aa --latest'
  newer=$better ends 1 "data.sh restore $better.*data.sh recover --accept-loss --from c1$" "${recover[@]}"
  newer=$better ends 9 "data.sh restore $better.stopping" "${recover[@]}" --from c1
  newer=away ends 1 'bucket was not compared.*data.sh recover --accept-loss --from c1$' "${recover[@]}"
  newer=away ends 9 'bucket was not compared.*stopping' "${recover[@]}" --from c1
  newer='' ends 9 'on b..stopping' "${recover[@]}"
}

# Copies the scripts to a folder, with a stack whose images are named after their versions. `wanted` is the image to
# deploy, `runs` has those of the managers, and this host lacks `elsewhere`. A rollout that may begin ends with code 9.
mock_versions() {
  mkdir "$work/$1"
  cp "$work"/*.sh "$scripts/stack-single.yml" "$work/$1"
  cat >>"$work/$1/common.sh" <<'END'
docker() {
  [[ $* == run*--version ]] || return 0
  [[ ${*: -2:1} != "${elsewhere:-}" ]] && echo "telegraph-manager ${*: -2:1}"
}
mock_job() { [[ $* == *--version && -z ${is_silent:-} ]] && echo "telegraph-manager ${*: -2:1}"; }
current_image() { echo "${wanted:-0.3.0}"; }
services() { echo 'manager 3'; }
running_in() { xargs -rn 1 <<<"${runs-0.2.0}" | awk '{ print "manager-" NR, "b", $1, "task" }'; }
manages_swarm() { true; }
recall() { [[ $1 != settings ]] || echo "${saved-TELEGRAPH_VOTERS=3}"; }
settings_of_services() { echo TELEGRAPH_VOTERS=3; }
has_stack() { [[ -z ${is_first:-} ]]; }
prepare() { true; }
check_backups() { exit 9; }
END
}

test_a_release_before_0_2_0_is_neither_deployed_nor_upgraded() {
  mock_versions versions
  local up=$work/versions/up.sh way='Upgrade a stack to 0.2.0 first, with the scripts of that release' version
  for version in 0.1.0 0.1.4+3a017b9; do
    wanted=$version ends 1 "^Nothing was changed, because the image has telegraph-manager 0.1.*$way" "$up"
    wanted=$version ends 1 "$way" "$up" --force
    wanted=$version ends 1 "$way" "$work/versions/data.sh" recover
    runs="0.2.0 $version" ends 1 "^Nothing was changed, because manager-2 runs telegraph-manager 0.1.*$way" "$up"
  done
  runs=0.1.4 elsewhere=0.1.4 ends 1 "$way" "$up"
  runs=0.2.0 elsewhere=0.2.0 is_silent=yes ends 9 '^$' "$up"
  runs='' ends 9 '^$' "$up"
  for version in 0.2.0+fc74c71 0.10.0 0.3.0+1a2b3c4.dirty 10.1.0; do
    wanted=$version runs='0.2.0 0.3.0' ends 9 '^$' "$up"
  done
}

test_a_stack_without_saved_settings_is_not_reset() {
  mock_versions unsaved
  local up=$work/unsaved/up.sh files=$work/unsaved/created/telegraph/settings
  saved='' ends 1 '^Nothing was changed.*no saved settings.*scripts of 0.1.4' "$up"
  saved='' ends 1 'no saved settings' "$up" --force
  saved='' is_first=yes runs='' ends 9 '^$' "$up"
  # A stack from an operator's own file can still be backed up and restored.
  saved='' ends 0 '^TELEGRAPH_VOTERS=3$' bash -c "source ${work@Q}/unsaved/common.sh; settings"
  mkdir -p "$files"
  echo 3 >"$files/TELEGRAPH_VOTERS"
  saved='' ends 9 '^$' "$up"
}

# Prints the mode that a rollout gives all services, or `voters` if it opens only those. `voters_have` and
# `public_has` are the present modes.
registration_for() (
  # shellcheck source=/dev/null
  source "$work/common.sh"
  services() { printf '%s\n' 'manager 3' "public ${standbys:-0}"; }
  variables_of() {
    local mode=${voters_have:-}
    [[ $1 != public ]] || mode=${public_has:-}
    echo "${mode:+TELEGRAPH_REGISTRATION=$mode}"
  }
  active_hosts() { echo a; }
  choose_replicas "$1"
  choose_registration "$1" 2>/dev/null
  echo "${TELEGRAPH_REGISTRATION:-}${opens_voters:+voters}"
)

test_a_published_stack_needs_invitations_unless_its_operator_has_chosen() {
  local file
  for file in "$scripts"/stack{,-single,-three-zones}.yml; do
    ends 0 '^voters$' registration_for "$file"
    voters_have=open ends 0 '^voters$' registration_for "$file"
    voters_have=open will_publish=yes ends 0 '^invite$' registration_for "$file"
    standbys=1 ends 0 '^invite$' registration_for "$file"
  done
  standbys=1 TELEGRAPH_REGISTRATION=open ends 0 '^open$' registration_for "$file"
  standbys=1 public_has=open ends 0 '^open$' registration_for "$file"
  voters_have=closed ends 0 '^closed$' registration_for "$file"
  sed '/^  manager-a:/a\    ports: ["8001:8000"]' "$file" >"$work/own.yml"
  ends 0 '^invite$' registration_for "$work/own.yml"
}

# Runs a script with the programs of this machine apart from some, and a Docker that has nothing: `without PATTERN SCRIPT`.
without() {
  local programs
  programs=$(mktemp -d "$work/programs.XXXXXX")
  cat >"$programs/docker" <<'END'
#!/bin/sh
case $1 in version) echo "${engine:-20.10.24}" ;; info) echo inactive ;; image | network | service) exit 1 ;; ps) ;; *) echo "CHANGED $*" >&2 ;; esac
END
  chmod +x "$programs/docker"
  ln -s /usr/bin/* "$programs" 2>/dev/null || true
  find "$programs" -regextype egrep -regex ".*/($1)" -delete
  PATH=$programs TELEGRAPH_CREATED=$programs/created "${@:2}" || [[ -e $programs/created ]]
}

test_a_script_names_what_is_missing_before_it_changes_anything() {
  local script
  ends 1 '^[^C]*images[^C]*Nothing was changed.*cargo rustc.*install Rust.*--in-docker needs neither.$' \
    without 'cargo|rustc' env -u SUDO_USER sh "$scripts/up.sh"
  SUDO_USER=me ends 1 'sudo hides the Rust of me' without 'cargo|rustc' "$scripts/up.sh"
  for script in up.sh down.sh build-image.sh; do
    ends 1 '^Nothing was changed.*docker. Install Docker' without docker "$scripts/$script"
  done
  ends 1 '^Nothing was changed.*realpath. Install GNU' without realpath "$scripts/data.sh" list
  engine=19.03.15 ends 1 '^Nothing was changed.*Install 20.10' without none "$scripts/up.sh"
  ends 1 '^Nothing was changed, because (kubectl|jq) is missing' without jq "$scripts/kubernetes/revive.sh" seats-1 recover
  ends 1 '^The deploy scripts need bash 4.4[^:]*$' dash -c ". ${scripts@Q}/common.sh"
}

test_no_stack_file_offers_to_deploy_it_over_the_settings_of_up() {
  ends 1 '^$' grep 'docker stack deploy' "$scripts"/stack*.yml
}

test_add_person_gives_caddy_the_port_that_compose_reads_or_refuses() {
  local web=$work/web
  mkdir -p "$web/tools"
  cp "$scripts/telegraph-web/add-person.sh" "$web"
  printf '#!/bin/sh\n' >"$web/tools/docker"
  chmod +x "$web/tools/docker"

  printf '\xef\xbb\xbfTELEGRAPH_WEB_PORT=8443\r\nTELEGRAPH_WEB_HOST=chat.example.org\r\n' >"$web/.env"
  ends 0 '^$' env "PATH=$web/tools:$PATH" "$web/add-person.sh" --apply
  ends 0 '^https://chat.example.org:8443 ' grep https "$web/people.caddy"

  echo "TELEGRAPH_WEB_PORT=\${HTTPS}" >>"$web/.env"
  ends 2 'TELEGRAPH_WEB_PORT in .env without a variable' env "PATH=$web/tools:$PATH" "$web/add-person.sh" --apply
}

for name in $(compgen -A function test_); do
  ("$name")
  echo "ok  $name"
done
