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
      empty) echo 'telegraph-manager: no backup was found: check the path' >&2 ;;
      broken) echo 'cannot run the container' >&2 ;;
    esac
    return 1
  }
  export -f mock_job
  at_a=intact at_b=empty ends 0 'b has no backup.*a:/backups/one.backup$' "$work/data.sh" list
  at_a=intact at_b=damaged ends 1 'UNUSABLE b:.*a:/backups/one.backup$' "$work/data.sh" list
  at_a=intact at_b=broken ends 1 'b: cannot run' "$work/data.sh" list
  at_a=empty at_b=empty ends 1 'No backup was found' "$work/data.sh" list
}

test_a_backup_with_only_the_time_of_its_file_is_listed_in_order() {
  mock_job() {
    case $1 in
      a) echo 'stored   (time unknown, file changed 2027-01-02T00:00:00Z)  /backups/new.backup.age' ;;
      b) echo 'intact   2027-01-01T00:00:00Z  /backups/old.backup' ;;
    esac
  }
  export -f mock_job
  ends 0 'old.backup.*new.backup.age$' "$work/data.sh" list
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

test_data_that_could_bring_the_quorum_back_is_not_deleted() {
  # shellcheck source=/dev/null
  source "$work/common.sh"
  local running=manager-1 voters='3, 1 answer, too few: no quorum'
  running_voters() { echo "$running"; }
  manager() { printf '%s\n' {manager-2,public-1}'  away  -' "voters    $voters"; return 3; }
  ends 1 'manager-2 could bring it back' delete_data manager-9 manager-2
  [[ ! -e $work/volume-calls ]]
  ends 0 '^$' delete_data manager-9 public-1
  running='' ends 0 '^$' delete_data manager-2
  voters='3, 2 answer, none of them may fail' ends 0 '^$' delete_data manager-2
  [[ $(grep -c '^volume rm' "$work/volume-calls") == 3 ]]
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

for name in $(compgen -A function test_); do
  ("$name")
  echo "ok  $name"
done
