#!/usr/bin/env bash
# Operates Swarms of several Docker engines with the commands of docs/server/swarm.md. It needs root,
# Docker, iproute2, curl and jq.
#
#   deploy/test-hosts.sh PROGRAMS [PART | STEP]...
#
#   three_zones  a partition, power cuts, failed upgrades, lost hosts and restores, while people behind NAT talk (the default)
#   two_hosts    five managers on two hosts, each of which is lost and returns; it needs minio
#   from_file    a stack from a registry and a file, without up.sh; it needs docker-registry
#   one_host     the stack for one host in a larger Swarm, whose voters have spread over it
#   tutorial     the stack of docs/library/tutorial.md, with the program that TELEGRAPH_SEATS names
#
# PROGRAMS is the directory of the built programs. If TELEGRAPH_NEW_ENGINE names an unpacked Docker Engine 26 or
# later, one host has containerd's image store. If TELEGRAPH_LAB names a directory, the hosts stay there until
# the step `end`, so that a later call can go on with further steps.
# shellcheck disable=SC2317 # The steps are called by their names.
set -euo pipefail
if [[ ! -x ${1:-}/telegraph ]]; then
  sed -n '/^# shellcheck/q; 2,$s/^# \?//p' "$0" >&2
  exit 2
fi
programs=$(realpath "$1") steps=()
seats=$(realpath -m "${TELEGRAPH_SEATS:-$programs/examples/seats}")
new_engine=${TELEGRAPH_NEW_ENGINE:+$(realpath "$TELEGRAPH_NEW_ENGINE")}
shift
for name in "${@:-three_zones}"; do
  case $name in
    three_zones)
      steps+=(hosts install partition power_cuts missing_image failed_upgrade rollback upgrade lost_host replacement
        backup restore stopped lost_quorum recovery) ;;
    two_hosts) steps+=(pair moved_tag cut_off without_a return_a rival three_and_two without_b return_b) ;;
    from_file) steps+=(hosts file_install file_upgrade file_restore) ;;
    one_host) steps+=(spread gathering strays stray_recovery pinned_power_cuts) ;;
    tutorial)
      steps+=(hosts seats_install seats_secrets seats_spread seats_spread_secrets seats_new_image seats_power_cuts seats_replacement) ;;
    *) steps+=("$name") ;;
  esac
done
work=${TELEGRAPH_LAB:-$(mktemp -d)} is_kept=${TELEGRAPH_LAB:+yes}
unset "${!TELEGRAPH_@}"
export TELEGRAPH_CREATED=$work TELEGRAPH_PATIENCE=240
cd "$(dirname "$0")/.."
source deploy/common.sh
source deploy/tests/drills.sh
source deploy/tests/stack-drills.sh
source deploy/tests/hosts.sh
source deploy/tests/power-cuts.sh
source deploy/tests/two-hosts.sh
source deploy/tests/from-file.sh
source deploy/tests/one-host.sh
source deploy/tests/tutorial.sh
# The fourth engine is outside the Swarm, and has the people.
export DOCKER_HOST=unix://$lab/home/docker.sock
addresses=$(address_of a),$(address_of b),$(address_of c)

# Runs a line in a new shell on a host, which has only its own files: `on HOST LINE`.
on() {
  (cd "$lab/$1" && env -u TELEGRAPH_CREATED -u TELEGRAPH_CERTS "DOCKER_HOST=unix://$lab/$1/docker.sock" \
    bash -ec "source deploy/common.sh; $2")
}

# Runs a line that the manual must have, with values for its placeholders: `manual HOST LINE [WORD=VALUE]...`.
# `page` names another manual.
manual() {
  local line=$2 pair
  grep --quiet --fixed-strings -- "$line" "${page:-docs/server/swarm.md}" docs/server/swarm-tasks.md || refuse "the manual lacks: $line" || return
  for pair in "${@:3}"; do line=${line//"${pair%%=*}"/"${pair#*=}"}; done
  on "$1" "$line"
}

# Whether a command fails with these words.
refuses() {
  local said
  ! said=$("${@:2}" 2>&1) && [[ $said == *"$1"* ]]
}

clone_to() { mkdir -p "$lab/$1/deploy" && cp deploy/*.{sh,yml} "$lab/$1/deploy"; }
give_certificates() { manual "$1" 'mkdir -p deploy/created/telegraph && cp -rT COPY deploy/created/telegraph/certs' "COPY=$work/copy"; }
upgrade_to() { manual "$1" 'TELEGRAPH_TAG=NEW deploy/up.sh --no-people' "NEW=$2"; }
derive() { printf 'FROM %s:old\n%s\n' "${1%:*}" "$2" | quietly docker build --tag "$1" -; }

copy_images() {
  local host
  save_images "$1" >"$work/images"
  for host in "${@:2}"; do at "$host" load --input "$work/images"; done
}

# Prints the containers of managers and relays on hosts.
tasks_at() {
  local host
  for host; do at "$host" ps --quiet --filter label=com.docker.stack.namespace; done | sort
}

all_run() {
  [[ $(on b 'running_in manager-{a,b,c} public; for_relays running_in' |
    grep -cF "$(for name in telegraph-{manager,relay}; do lasting_name "$name" "$name:$1"; done)") == 9 ]]
}

# Registers a person behind a NAT of their own, and keeps them online: `welcome NAME LINK DOCKER_OPTION...`.
welcome() {
  local device=(--network "$1" --volume "$1:/profile" --volume "$work/password:/password:ro"
    --env TELEGRAPH_PASSWORD_FILE=/password --env TELEGRAPH_TIMEOUT=120 "${@:3}" telegraph:old)
  docker network create "$1"
  docker run --rm "${device[@]}" register "$1" --invitation "$2"
  docker run --detach --name "$stack-$1" "${device[@]}" run
  wait_until "$1 to be online" says "is online" docker logs "$stack-$1"
}

writes() {
  telegraph "$1" send --wait pending "$2" "$3"
  wait_until "'$3'" has_received "$2" "$3"
}

# A first contact needs the managers, a strict roster that fits them, and a relay: `meets_alice HOST NAME`.
meets_alice() {
  welcome "$2" "$(on "$1" 'manager account invite --link')"
  wait_until "alice to find $2" telegraph alice accept "$2"
  writes "$2" alice "I am $2"
  says '"path":"relayed"' telegraph "$2" contacts --json
}

# Checks on each host that there is one whole cluster, with these accounts apart from guests.
has_accounts() {
  local host
  for host in a b c; do
    wait_until "all to confirm" says "3 of its 3 managers confirm" on "$host" 'manager status'
    [[ $(on "$host" 'manager account list' | awk 'NR > 1 && !/^guest/ { print $1 }' | xargs) == "$*" ]]
  done
  wait_until "the published ports" on b 'has_public 3'
  [[ $(on b 'manager status') != *rival* ]]
  says "strict    on" on b 'manager roster show'
}

# Joins a new machine, which has the images of one version only: `add_host HOST SWARM_MANAGER [TAG]`.
add_host() {
  start_host "$1"
  clone_to "$1"
  [[ -z ${3:-} ]] || copy_images "$3" "$1"
  [[ $1 != b || -z $new_engine ]] || says io.containerd.snapshotter at b info
  join_host "$1" "$2"
}

join_host() {
  # Docker waits for only 20 s, and then goes on joining in the background.
  on "$1" "$(manual "$2" 'docker swarm join-token manager' | grep 'docker swarm join')" ||
    wait_until "host $1 to join" manual "$1" 'docker node ls'
  # The Swarm may take no change until its new manager has caught up.
  wait_until "the zone" manual "$2" 'docker node update --label-add telegraph.zone=ZONE HOST' "ZONE=$1" "HOST=host-$1"
  # After an election among Swarm's managers, a host counts as unknown until it reports again.
  wait_until "host $1 to be ready" says "host-$1 Ready" at "$2" node ls --format '{{.Hostname}} {{.Status}}'
}

remove_host() { wait_until "the removal" manual "$2" 'docker node rm --force HOST' "HOST=host-$1"; }

# Runs a server of this machine at the address of `home`, until the next part: `serve_at_home NAME=VALUE... PROGRAM ARGUMENT...`.
serve_at_home() {
  local options=()
  while [[ $1 == *=* ]]; do options+=(--env "$1"); shift; done
  docker run --detach --name "$stack-$1" --network host --user 0 --no-healthcheck --volume={/usr:/usr,/lib:/lib,"$work:$work"}:ro \
    --volume "$(realpath "$(command -v "$1")"):/server:ro" --entrypoint /server "${options[@]}" telegraph-manager:old "${@:2}"
}

at_home() { ip netns exec telegraph-home env -i "PATH=$PATH" "$@"; }

build_images() {
  start_switch
  start_host home
  deploy/build-image.sh --quick --programs "$programs" --tag old
  # This version starts only on a host that has a certain file.
  derive telegraph-manager:picky 'ENV TELEGRAPH_CONFIG=/backups/picky.toml'
  docker tag telegraph-relay:{old,picky}
  derive telegraph-manager:new 'LABEL new=yes'
  derive telegraph-relay:new 'LABEL new=yes'
  (umask 022 && echo "a password for this drill" >"$work/password")
}

# Removes what an earlier part has left, and makes a Swarm of host a.
new_swarm() {
  local host
  [[ -e $lab/home/pid ]] || build_images
  for host in a b c; do [[ ! -e $lab/$host/pid ]] || lose_host "$host"; done
  remove container "name=^$stack-" --all
  remove volume dangling=true
  docker network prune --force
  rm -rf "$work"/{copy,acknowledged,*.backup}

  start_host a
  clone_to a
  manual a 'docker swarm init --advertise-addr ADDRESS' "ADDRESS=$(address_of a)"
  at a node update --label-add telegraph.zone=a host-a
}

step_hosts() {
  new_swarm
  copy_images old a
  add_host b a old
  add_host c a old
}

step_install() {
  local said
  said=$(TELEGRAPH_TAG=old TELEGRAPH_VOTERS=3 TELEGRAPH_MAX_ROUND_TRIP=1s manual a \
    'deploy/up.sh --stack deploy/stack-three-zones.yml --no-people --publish 8000 --relay NAMES' \
    "NAMES=$addresses" 2>&1)
  [[ $said == *'People need an invitation'* && $said != *anybody* ]]
  cp -r "$lab/a/deploy/created/telegraph/certs" "$work/copy"
  # The copy does not know of this.
  on a 'deploy/manager.sh roster renew --strict on'
  manual a 'deploy/manager.sh settings' >"$work/settings"
  welcome alice "$(grep -o 'telegraph:invite/.*' <<<"$said")"
  refuses invitation telegraph alice --profile /profile/other register mallory --invitation "$(grep -o 'telegraph:invite/.*' <<<"$said")"
  meets_alice b bob
  # The certificate has the names of --relay.
  at_home curl --silent --fail --cacert "$work/copy/ca.pem" "https://$(address_of b):8000/openapi.json"
}

# Drops all packets between a host and the other two, or lets them pass again: `separate -I|-D HOST`.
separate() {
  local other
  for other in a b c; do
    [[ $other != "$2" ]] || continue
    ip netns exec "telegraph-$2" iptables "$1" INPUT -s "$(address_of "$other")" -j DROP
    ip netns exec "telegraph-$other" iptables "$1" INPUT -s "$(address_of "$2")" -j DROP
  done
}

is_online_at() { [[ $(on "$1" "deploy/manager.sh account show $2 --json") == *'"state":"online"'* ]]; }

# People still reach all three hosts. The guest is idle, and begins at the host that is then cut off.
step_partition() {
  local managers
  managers=$(address_of c):8000,$(address_of a):8000,$(address_of b):8000
  welcome guest-idle "$(on a 'manager account invite --link')" --env "TELEGRAPH_MANAGER=$managers"
  wait_until "the guest to be online" is_online_at a guest-idle
  separate -I c
  wait_until "host c to miss the others" says "deploy/data.sh recover" on c 'deploy/manager.sh status'
  wait_until "a leader" serves a

  # Three leases pass, and a new leader grants one.
  local end=$((SECONDS + 45))
  while ((SECONDS < end)); do is_online_at a guest-idle; done
  wait_until "the guest to find alice" telegraph guest-idle accept alice
  writes alice guest-idle "during the partition"
  docker rm --force "$stack-guest-idle"
  separate -D c
  has_accounts alice bob
  wait_until "Swarm to settle" on a '! absent_hosts | grep . && is_settled'
}

step_power_cuts() {
  cut_managers_thrice
  has_accounts alice bob
  writes alice bob "after the power cuts"
}

step_missing_image() {
  local before
  before=$(tasks_at a b c)
  refuses "load that image" upgrade_to a unknown
  copy_images picky a b
  refuses "host-c cannot run the container" upgrade_to a picky
  [[ $(tasks_at a b c) == "$before" ]]
}

step_failed_upgrade() {
  local before
  copy_images picky c
  install -m 644 /dev/null "$(at a volume inspect --format '{{.Mountpoint}}' telegraph_backups)/picky.toml"
  refuses "manager-b does not start" upgrade_to a picky
  before=$(tasks_at a c)
  refuses "manager-b does not start" upgrade_to a picky
  only_service deploy/stack-three-zones.yml manager-c >"$work/zone.yml"
  refuses "cannot spare a voter" on a "TELEGRAPH_PATIENCE=20 deploy $work/zone.yml telegraph-manager:picky"
  [[ $(tasks_at a c) == "$before" ]]
  meets_alice c carol
}

step_rollback() {
  local before
  before=$(tasks_at c)
  manual a 'TELEGRAPH_TAG=OLD deploy/up.sh --no-people' OLD=old
  all_run old
  [[ $(tasks_at c) == "$before" ]]
}

# The command is killed while a zone restarts, and repeated on another host.
step_upgrade() {
  copy_images new a b c
  set -m
  upgrade_to a new &
  set +m
  # The three relays come first.
  TELEGRAPH_PATIENCE=600 wait_until "zone a to restart" says "$(lasting_name telegraph-manager telegraph-manager:new)" on a 'image_of manager-a'
  kill -KILL -- -$!
  says "A rollout is unfinished" manual b 'deploy/manager.sh status'
  refuses "lacks the stack's certificates" upgrade_to c new
  give_certificates c
  upgrade_to c new
  all_run new
  [[ $(on b 'deploy/manager.sh status' 2>&1) != *unfinished* ]]
  writes bob alice "after the upgrade"
}

step_lost_host() {
  tasks_at b c >"$work/survivors"
  lose_host a
  writes alice bob "without the first host"
  wait_until "a leader" serves b
  meets_alice b dave
  wait_until "Swarm to miss it" says host-a on b absent_hosts
  refuses "could return with the old cluster" on b 'deploy/data.sh recover --accept-loss'
  manual b 'docker node demote HOST' HOST=host-a
  remove_host a b
}

step_replacement() {
  add_host a b new
  manual a 'deploy/manager.sh settings' | diff - "$work/settings"
  give_certificates a
  manual a 'deploy/up.sh --no-people'
  tasks_at b c | diff - "$work/survivors"
  all_run new
  has_accounts alice bob carol dave
}

# Host b has never had the certificates.
step_backup() {
  manual b 'deploy/data.sh backup FILE' "FILE=$work/four.backup"
  welcome undone "$(on b 'manager account invite --link')"
  docker rm --force "$stack-undone"
  refuses "has a leader" on b 'deploy/data.sh recover --accept-loss'
}

step_restore() {
  local before listed
  before=$(tasks_at a b c)
  listed=$(manual c 'deploy/data.sh list')
  refuses EMPTY on c "deploy/data.sh restore --yes $(awk '/EMPTY.*host-b:/ { print $NF; exit }' <<<"$listed")"
  head -c -1 "$work/four.backup" >"$work/cut.backup"
  refuses cut.backup on c "deploy/data.sh restore --yes $work/cut.backup"
  [[ $(tasks_at a b c) == "$before" ]]
  manual c 'deploy/data.sh restore FILE' "FILE=$work/four.backup --yes"
  has_accounts alice bob carol dave
  meets_alice a erin
}

# A backup and a restore while nothing runs. That restore is killed while it replaces the volumes.
step_stopped() {
  on a 'docker service scale --detach telegraph_{manager-{a,b,c},public}=0'
  for host in a b c; do wait_until "host $host to stop" on "$host" "is_empty container $of_stack"; done
  manual b 'deploy/data.sh backup FILE' "FILE=$work/five.backup"
  set -m
  on a "deploy/data.sh restore --yes $work/five.backup" &
  set +m
  wait_until "the volumes' turn" says five.backup on a 'recall restoring'
  kill -KILL -- -$!
  refuses "a restore was interrupted" on a 'deploy/up.sh --no-people'
  manual a 'deploy/data.sh restore FILE' "FILE=$work/five.backup --yes"
  on a 'deploy/up.sh --no-people --publish 8000'
  has_accounts alice bob carol dave erin
}

step_lost_quorum() {
  lose_host a
  lose_host b
  manual c 'docker swarm init --force-new-cluster --advertise-addr ADDRESS' "ADDRESS=$(address_of c)"
  for host in a b; do remove_host "$host" c; done
  for host in a b; do add_host "$host" c new; done
  give_certificates b
}

# The command runs on one host, the data is on a second, and the new cluster begins on the third.
step_recovery() {
  refuses "on host-c" manual b 'deploy/data.sh recover'
  manual b 'deploy/data.sh recover --accept-loss'
  meets_alice a frank
  has_accounts alice bob carol dave erin frank
  writes alice bob "after all that"
}

clean_up() {
  [[ -z $is_kept ]] || return 0
  stop_hosts
  rm -rf "$work"
}

mkdir -p "$lab"
trap clean_up EXIT
for name in "${steps[@]}"; do
  [[ $name == end ]] || declare -F "step_$name" >/dev/null || refuse "there is no part or step '$name'" || exit 2
done
[[ -n $new_engine ]] || echo "Without TELEGRAPH_NEW_ENGINE, all hosts have the same image store." >&2
trap 'exit 130' INT TERM
for name in "${steps[@]}"; do
  [[ $name != end ]] || { is_kept=''; break; }
  began=$SECONDS
  for host in a b c; do clone_to "$host"; done
  set +e
  # The trace must not get into the output that a step examines.
  (BASH_XTRACEFD=9; set -ex; "step_$name") </dev/null >"$work/$name.log" 2>&1 9>&1
  code=$? result=passed
  set -e
  ((code == 0)) || { result=FAILED; tail -n 60 "$work/$name.log" >&2; }
  printf '%-6s  %4s s  %s\n' "$result" $((SECONDS - began)) "$name"
  ((code == 0))
done
