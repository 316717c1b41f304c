#!/usr/bin/env bash
# Failure drills with real containers in a Swarm of this machine. Prints a line for each, with its
# time, and removes everything at the end, also when it is interrupted.
#
#   deploy/test-swarm.sh [--all | --hosts] [--json] [--within SECONDS] [--programs DIR] [DRILL…]
#
# Without --all, only those that together take a quarter of an hour. --hosts cuts the network between
# three hosts, which it creates on this machine as root. --programs tests programs that exist already,
# instead of the images that `build-image.sh` has built. After --within, no further drill begins.
# With TELEGRAPH_OTHER_IMAGE set to the image of another version, rolling_update mixes the two.
# The drills `bucket` and `bad_hour` need minio, age-keygen, openssl and curl.
# The drill `upgrade` needs curl, and Rust to build the last release from git once.
set -euo pipefail
if ! docker info >/dev/null 2>&1; then
  echo "no Docker engine runs here, so nothing was tested" >&2
  exit 1
fi
export TELEGRAPH_STACK=telegraph-test TELEGRAPH_SUBNET=10.98.0.0/24
TELEGRAPH_CREATED=$(mktemp -d)
export TELEGRAPH_CREATED TELEGRAPH_CERTS=$TELEGRAPH_CREATED/certs
for argument in "$@"; do
  # Images of these programs do not replace others.
  [[ $argument != --programs ]] || export TELEGRAPH_TAG=test
done
source "$(dirname "$0")/common.sh"
source "$deploy/tests/drills.sh"
source "$deploy/tests/stack-drills.sh"
source "$deploy/tests/hosts.sh"
source "$deploy/tests/minio.sh"

kind=drill chosen=() is_json=''
quick='forms first_call rolling_update restart wiped_volume killed_leader no_names moved_client'
quick+=' former_volume dropped_data long_start busy_host scheduled_backup deaf_version guards bucket bad_hour'
while (($#)); do
  case $1 in
    --all) chosen=($(compgen -A function drill_ | sed 's/^drill_//')) ;;
    --hosts) kind=hosts quick='two_zones one_way three_zones bad_version deaf_version moved_client' ;;
    --json) is_json=yes ;;
    --within) within=$2; shift ;;
    --programs) programs=$2; shift ;;
    -*) sed -n '2,12s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
    *) chosen+=("$1") ;;
  esac
  shift
done
((${#chosen[@]})) || chosen=($quick)

clean_up() {
  set +e
  trap '' INT TERM
  if [[ $kind == hosts ]]; then
    stop_hosts
    unset DOCKER_HOST
  fi
  take_down
  [[ -z ${programs:-} ]] || remove_images "$image" "$client_image" "$relay_image"
  remove_images telegraph-manager:other
}
trap 'clean_up >/dev/null 2>&1' EXIT
trap 'exit 130' INT TERM
if [[ -n ${programs:-} ]]; then
  quietly "$deploy/build-image.sh" --quick --programs "$programs" --tag "$TELEGRAPH_TAG"
fi
(umask 022 && head -c 15 /dev/urandom | base64 >"$created/password")
if [[ $kind == hosts ]]; then
  certs init >/dev/null
  start_hosts
else
  prepare >/dev/null
fi

failed=0
for drill in "${chosen[@]}"; do
  if ((SECONDS > ${within:-100000})); then
    echo "SKIPPED: $drill, because the time is over" >&2
    continue
  fi
  began=$(date +%s%N)
  # In a shell of its own, so that the first command that fails ends the drill. Its last commands are
  # printed then.
  set +e
  said=$(exec 9>"$created/trace"; BASH_XTRACEFD=9; set -ex; "${kind}_$drill" 2>&1)
  code=$?
  set -e
  seconds=$(awk "BEGIN { printf \"%.1f\", ($(date +%s%N) - $began) / 1e9 }")
  result=passed
  ((code == 0)) || { result=FAILED; failed=1; }
  if [[ -n $is_json ]]; then
    printf '{"drill":"%s","result":"%s","seconds":%s}\n' "$drill" "$result" "$seconds"
  else
    printf '%-6s  %6s s  %-18s %s\n' "$result" "$seconds" "$drill" "$(tail -n 1 <<<"$said")"
  fi
  ((code == 0)) || { echo "$said"; tail -n 20 "$created/trace"; break; } >&2
done
exit "$failed"
