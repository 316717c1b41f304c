# shellcheck shell=bash
# Functions for the managers of a Swarm stack, and for people in containers. The scripts of this folder source it.

# Any shell must be able to read this far.
case ${BASH_VERSION:-} in
  '' | [0-3].* | 4.[0-3].*)
    echo "The deploy scripts need bash 4.4 or newer. Install it if necessary, start it with 'bash', and repeat this there." >&2
    return 1
    ;;
esac

deploy=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# Name of the stack and its network, and beginning of the names of everything else.
export TELEGRAPH_STACK=${TELEGRAPH_STACK:-telegraph}
export TELEGRAPH_SUBNET=${TELEGRAPH_SUBNET:-10.99.0.0/24}
# Files that `up.sh` creates and `down.sh` removes.
created=${TELEGRAPH_CREATED:-$deploy/created/$TELEGRAPH_STACK}
export TELEGRAPH_CERTS=${TELEGRAPH_CERTS:-$created/certs}
# Images that `build-image.sh` has built.
image=telegraph-manager:${TELEGRAPH_TAG:-latest} client_image=telegraph:${TELEGRAPH_TAG:-latest}
stack=$TELEGRAPH_STACK
of_stack="label=com.docker.stack.namespace=$stack"
people="label=org.telegraph.people=$stack"
# shellcheck source=deploy/bucket.sh
source "$deploy/bucket.sh"
# shellcheck source=deploy/images.sh
source "$deploy/images.sh"
# shellcheck source=deploy/leftovers.sh
source "$deploy/leftovers.sh"
# shellcheck source=deploy/members.sh
source "$deploy/members.sh"
# shellcheck source=deploy/placement.sh
source "$deploy/placement.sh"
# shellcheck source=deploy/relay.sh
source "$deploy/relay.sh"
# shellcheck source=deploy/requirements.sh
source "$deploy/requirements.sh"
# shellcheck source=deploy/roster.sh
source "$deploy/roster.sh"
# shellcheck source=deploy/rollout.sh
source "$deploy/rollout.sh"
# shellcheck source=deploy/settings.sh
source "$deploy/settings.sh"
# shellcheck source=deploy/swarm.sh
source "$deploy/swarm.sh"

step() { printf '\e[1m── %s\e[0m\n' "$1"; }

refuse() { echo "$*" >&2; return 1; }

# Asks before a step that cannot be undone.
confirm() {
  local answer
  [[ -t 0 ]] || refuse "$1 Confirm with --yes." || return 2
  read -r -p "$1 Go on? [y/N] " answer && [[ $answer == [yY]* ]]
}

# Runs a command, and prints its output only if it fails.
quietly() {
  local output
  output=$("$@" 2>&1) || { echo "$output" >&2; return 1; }
}

# Repeats a command until it succeeds, for at most TELEGRAPH_PATIENCE seconds. The default is several
# times what five managers with few accounts take to restart in turn.
wait_until() {
  local what=$1 patience=${TELEGRAPH_PATIENCE:-120} began=$SECONDS
  shift
  until "$@" >/dev/null 2>&1; do
    if ((SECONDS - began >= patience)); then
      echo "waited in vain for $what, for $patience s (TELEGRAPH_PATIENCE)" >&2
      explain >&2
      return 1
    fi
    # Each look costs a busy host time.
    if ((SECONDS - began < 3)); then sleep 0.2; else sleep 1; fi
  done
}

# Prints why managers do not run: what Swarm says, and the last words of one that ended.
explain() {
  docker stack ps "$stack" --format '{{.Name}}: {{.CurrentState}} {{.Error}}' 2>/dev/null | sort -u | sed -n 1,10p
  docker service ls --quiet --filter "$of_stack" | xargs --no-run-if-empty docker service inspect --format '{{.Spec.Name}}: {{with .UpdateStatus}}{{.State}}, {{.Message}}{{end}}'
  manager status 2>&1 || true
  local ended
  ended=$(docker ps --all --quiet --latest --filter "$of_stack" --filter status=exited)
  [[ -z $ended ]] || docker logs --tail 5 "$ended"
}

# Creates or changes the managers' certificates: `certs init`, `certs renew`.
certs() {
  mkdir -p "$TELEGRAPH_CERTS"
  docker run --rm --user "$(id -u):$(id -g)" --volume "$TELEGRAPH_CERTS:/certs" --env TELEGRAPH_DEPLOYMENT=swarm \
    "$(current_image)" certs "$@" --dir /certs
}

# Starts a manager for people outside on each host. These never get a vote.
publish() {
  local hosts
  hosts=$(active_hosts | wc -l)
  quietly docker service scale --detach "${stack}_public=$hosts"
  wait_until "a manager for people outside on each host" has_public "$hosts"
}

# Prints the containers on this host in which a manager answers.
containers() { docker ps --quiet --filter "$of_stack" --filter health=healthy; }

# Prints the container of a manager, such as manager-a-1.
container_of() { docker ps --quiet --filter "name=^${stack}_${1%-*}\.${1##*-}\."; }

# Whether the manager in a container has a leader, has caught up, and is not fenced.
is_ready() { docker exec "$1" /telegraph-manager health &>/dev/null; }

# Prints the container that has run longest, if possible of those that are ready.
best_container() {
  local container
  for container in $(containers | tac); do
    ! is_ready "$container" || { echo "$container"; return; }
  done
  containers | tail -n 1
}

# Whether a person has typed the command at a terminal.
is_attended() { [[ ($- == *i* || -n ${is_typed:-}) && -t 0 && -t 1 && -t 2 ]]; }

# Runs a command of telegraph-manager beside a manager: that of the container or task `asked`, or else if possible
# one on this host.
manager() {
  local target terminal=()
  [[ "${1:-} ${2:-}" != 'roster renew' ]] || { renew_roster "${@:3}"; return; }
  [[ ${1:-} != backups ]] || { backups "${@:2}"; return; }

  target=${asked:-$(best_container)}
  [[ -n $target ]] || read -r target < <(running_voters 2>/dev/null) || true
  ! is_attended || terminal=(--interactive --tty)
  case $target in
    *' '*) beside_task "$target" "$@" ;;
    ?*) docker exec "${terminal[@]}" "$target" /telegraph-manager "$@" ;;
    *)
      echo "no manager runs on this host: \`docker stack ps $stack\` shows why, and \`deploy/data.sh list\` lists the backups" >&2
      return 69
      ;;
  esac
}

# Verifies and lists the backups of this host, also while nothing runs: `backups [FILE] [--json]`.
backups() (
  recall_settings
  [[ -n ${TELEGRAPH_BACKUPS:-} ]] || docker volume inspect "${stack}_backups" >/dev/null || exit
  docker run --rm --user 0 --network none --volume "${TELEGRAPH_BACKUPS:-${stack}_backups}:/backups:ro" \
    --volume "$PWD:/files:ro" --workdir /files --env TELEGRAPH_BACKUP_DIR=/backups "$(current_image)" backups "$@"
)

# Deletes the data of managers that have ended on this host: `delete_data manager-4 manager-5`. Docker
# keeps ended containers, which hold their volumes.
delete_data() {
  check_unneeded "$@" || return
  wait_until "the ended containers to go" remove_ended
  docker volume rm "${@/#/${stack}_}" >/dev/null ||
    refuse "a volume that is missing here may be on another host, with its data. deploy/data.sh restores on all hosts"
}

# Fails if running managers lack their quorum, and miss one of these members. Those that are being
# stopped do not count, because a restore or a recovery begins like that.
check_unneeded() {
  local name all
  [[ -n $(running_voters 2>/dev/null) ]] || return 0
  all=$(members 2>/dev/null) || true
  ((2 * $(grep -c ' true away ' <<<"$all") >= $(grep -c ' true ' <<<"$all"))) || return 0
  for name; do
    [[ $name != manager* ]] || ! grep --quiet "^$name [a-z]* away " <<<"$all" ||
      refuse "Nothing was deleted, because the cluster has no quorum, and $name could bring it" \
        "back. Scale the managers up again. To restore or recover instead, first scale them" \
        "all to 0." || return
  done
}

# Fails while Swarm is removing one of them itself.
remove_ended() {
  docker ps --all --quiet --filter "$of_stack" --filter status=exited --filter status=removing |
    xargs --no-run-if-empty docker rm --force
}

# Runs a command of telegraph-manager with the settings and the volume of a manager that was stopped,
# for example `stopped_manager manager-1 restore FILE`. It can use files below the working directory,
# and the scheduled backups of this host in /backups.
stopped_manager() {
  local name=$1 file attempt code
  local service=${stack}_${name%-*} volume=${stack}_$name settings=()
  shift
  check_swarm || return
  if [[ ${1:-} =~ ^(restore|recover)$ ]] && (($(active_hosts | wc -l) > 1)); then
    echo "warning: old volumes on other hosts would form a second cluster. deploy/data.sh $1 handles all hosts" >&2
  fi
  while read -r setting; do
    # The bucket's keys are secrets, which only services get.
    [[ -z $setting || $setting =~ ^(AWS_|TELEGRAPH_BACKUP_URL) ]] || settings+=(--env "$setting")
  done < <(docker service inspect --format '{{range .Spec.TaskTemplate.ContainerSpec.Env}}{{println .}}{{end}}' "$service")
  for file in ca.pem manager.pem manager.key relay.key; do
    [[ ! -e $TELEGRAPH_CERTS/$file ]] || settings+=(--volume "$TELEGRAPH_CERTS/$file:/run/secrets/$file:ro")
  done
  settings+=(--volume "$(docker service inspect --format \
    '{{range .Spec.TaskTemplate.ContainerSpec.Mounts}}{{if eq .Target "/backups"}}{{.Source}}:{{end}}{{end}}' "$service")/backups")
  ! is_attended || settings+=(--interactive --tty)
  # With the label, down.sh finds a new one.
  docker volume create --label "${of_stack#label=}" "$volume" >/dev/null
  # After the last manager of a host has stopped, Docker takes the network off that host, and cannot
  # attach to it meanwhile. Its code 125 means that the command has not been started.
  for attempt in 1 2 3; do
    docker run --rm --user 0 --network "$stack" --hostname "$name" --volume "$volume:/data" \
      --volume "$PWD:/files" --workdir /files "${settings[@]}" \
      "$(current_image)" "$@" && return 0
    code=$?
    ((code == 125 && attempt < 3)) || return "$code"
    echo "Docker could not start the container; retrying" >&2
    sleep 3
  done
}

# Runs a command of telegraph for a person who is online.
telegraph() { docker exec --interactive "$stack-$1" /telegraph "${@:2}"; }

# Registers a person with a random password, and keeps them online in a container.
bring_online() {
  local name=$stack-$1 password=$created/$1.password invitation=()
  docker container inspect "$name" >/dev/null 2>&1 && return
  [[ -e $password ]] || (umask 022 && head -c 15 /dev/urandom | base64 >"$password")
  docker volume create --label "${people#label=}" "$name" >/dev/null
  local settings=(
    --pull never --network "$stack" --read-only --cap-drop ALL --label "${people#label=}" --volume "$name:/profile"
    --volume "$(clients_ca):/ca.pem:ro" --env TELEGRAPH_CA=/ca.pem
    --volume "$password:/password:ro" --env TELEGRAPH_PASSWORD_FILE=/password
    --env TELEGRAPH_DNS=identity-manager --env "TELEGRAPH_SWEEP=$TELEGRAPH_SUBNET"
  )
  # With the volume of a person who exists already, they come online again.
  docker run --rm "${settings[@]}" "$client_image" whoami >/dev/null 2>&1 || {
    [[ $(registrations 2>/dev/null | sort -u) == open ]] || invitation=(--invitation "$(manager account invite)")
    docker run --rm "${settings[@]}" "$client_image" register "$1" "${invitation[@]}" >/dev/null
  }
  docker run --detach --name "$name" --restart unless-stopped "${settings[@]}" \
    "$client_image" run >/dev/null
}

# Creates what the managers need: a Swarm, images and certificates, unless they exist.
prepare() {
  local state
  state=$(docker info --format '{{.Swarm.LocalNodeState}}') || return
  [[ $state == inactive ]] || check_swarm || return
  if has_stack; then
    # A new CA would shut everybody out, and today's sources may not be the version that a tag means.
    [[ -e $TELEGRAPH_CERTS/manager.key ]] ||
      refuse "this host lacks the stack's certificates: put your copy of them into $TELEGRAPH_CERTS" || return
    current_image >/dev/null || refuse "load that image, or build it: deploy/build-image.sh --tag ${TELEGRAPH_TAG:-}" || return
  elif ! docker image inspect "$image" >/dev/null 2>&1; then
    step "images"
    "$deploy/build-image.sh" --quick ${TELEGRAPH_TAG:+--tag "$TELEGRAPH_TAG"} || return
  fi

  # Only now, so that a build that fails leaves the machine as it was.
  mkdir -p "$created"
  if [[ $state == inactive ]]; then
    step "a Swarm of this host alone"
    docker swarm init --advertise-addr "${TELEGRAPH_ADVERTISE_ADDR:-127.0.0.1}" >/dev/null || return
    touch "$created/swarm"
  fi
  if [[ ! -e $TELEGRAPH_CERTS/manager.key ]]; then
    step "a certificate authority, and the managers' certificate"
    # curl checks the names by which people call the published port.
    certs init ${TELEGRAPH_CLIENT_ADDRESSES:+"--host=$(sed -E 's/:[0-9]+(,|$)/\1/g; s/[][]//g' <<<"$TELEGRAPH_CLIENT_ADDRESSES")"}
  fi
}

# Prints the containers of others that use the network.
strangers() {
  docker ps --all --filter "network=$stack" --format '{{.Names}} {{.Labels}}' |
    awk '!/com.docker.stack.namespace|org.telegraph.people/ { print $1 }'
}

# Removes people and managers with their data, and what `prepare` has created. Images stay.
take_down() {
  local service
  remove container "$people" --all
  remove volume "$people"
  docker service ls --quiet --filter "$of_jobs" 2>/dev/null | xargs --no-run-if-empty docker service rm >/dev/null || true
  wait_until "the relay to go" remove_relay
  wait_until "the managers and their network to go" remove_stack
  remove volume "$of_stack"
  for service in manager{,-a,-b,-c}; do set_home "$service" 2>/dev/null || true; done
  # Others may use the Swarm by now.
  if [[ -e $created/swarm && -z $(docker service ls --quiet) ]]; then
    docker swarm leave --force >/dev/null
    docker network rm docker_gwbridge >/dev/null
  fi
  rm -rf "$created"
}

# Fails while something is left. The network cannot be removed until the last manager has ended.
remove_stack() {
  docker stack rm "$stack" || true
  is_empty container "$of_stack" --all && is_empty network "$of_stack"
}

is_empty() { [[ -z $(docker "$1" ls --quiet --filter "${@:2}") ]]; }

remove() {
  local found options=(--force)
  found=$(docker "$1" ls --quiet --filter "${@:2}")
  # Containers are removed with the nameless volumes that only they have.
  [[ $1 != container ]] || options+=(--volumes)
  xargs --no-run-if-empty docker "$1" rm "${options[@]}" <<<"$found" >/dev/null
}
