# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of common.sh.
# Part of common.sh: the relays of TELEGRAPH_RELAY_ADDRESS, which is HOST:PORT,... or empty. With one
# address, one host runs a relay; with several, every host does.

relay_image=telegraph-relay:${TELEGRAPH_TAG:-latest}
of_relay=$of_stack-relay

# Runs a command of telegraph-relay beside the relay, such as `relay metrics`.
relay() { docker exec "$(docker ps --quiet --filter "$of_relay")" /telegraph-relay "$@"; }

# Prints HOST[:PORT] with its port. Refuses it here rather than in managers that then do not start.
# For another option than --relay: `relay_address TEXT OPTION DEFAULT_PORT`.
relay_address() {
  local host=$1 port=${3:-7443} byte='(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])'
  [[ ! $1 =~ ^(.*):([1-9][0-9]{0,4})$ ]] || host=${BASH_REMATCH[1]} port=${BASH_REMATCH[2]}
  if ((port > 65535)) || [[ $host == -* || $host == 0.0.0.0 || $host == '[::]' ]] ||
    [[ ! $host =~ ^([0-9._-]*[A-Za-z][A-Za-z0-9._-]*|($byte\.){3}$byte|\[[0-9A-Fa-f:]+\])$ ]]; then
    echo "${2:---relay} needs the name by which people reach this host, such as chat.example:${3:-7443}, or off" >&2
    return 1
  fi
  echo "$host:$port"
}

# Prints a list of up to eight addresses with their ports, or nothing for `off`. Takes the same arguments.
address_list() {
  local listed address all=''
  IFS=, read -ra listed <<<"${1:-,}"
  [[ $1 != off ]] || return 0
  ((${#listed[@]} <= 8)) || refuse "$2 takes at most eight addresses" || return
  for address in "${listed[@]}"; do all+=,$(relay_address "$address" "${@:2}") || return; done
  echo "${all#,}"
}

relay_key_version() { sha256sum <"$TELEGRAPH_CERTS/relay.key" | cut -c 1-12; }

# Runs a function of swarm.sh or rollout.sh on the relays' service.
for_relays() { stack=$stack-relay "$1" relay "${@:2}"; }

# Like managers, relays keep their image unless TELEGRAPH_TAG names another.
current_relay_image() {
  if [[ -z ${TELEGRAPH_TAG:-} ]] && ! is_empty service "$of_relay"; then
    for_relays running_in | awk 'NR == 1 { print $3 }' | grep . || for_relays image_of
  else
    image_id "$relay_image" ||
      refuse "load or build the image of the relay and name it in TELEGRAPH_TAG, or give --relay off"
  fi
}

# Prints the hosts of the relays. A single one moves to this host only if it gets another name, or if
# its host has left the Swarm.
relay_hosts() {
  local host
  [[ $TELEGRAPH_RELAY_ADDRESS != *,* ]] || { active_hosts; return; }
  host=$(for_relays template_of '{{index .Placement.Constraints 0}}' 2>/dev/null) || true
  if [[ $(settings) == *"_RELAY_ADDRESS=${TELEGRAPH_RELAY_ADDRESS%:*}:"* ]] && host_name "${host#node.id == }" >/dev/null 2>&1; then
    echo "${host#node.id == }"
  else
    this_host
  fi
}

# Sets `checked_relay_image` to a name by which the relays' hosts can run their image.
check_relays() {
  local current
  [[ -n ${TELEGRAPH_RELAY_ADDRESS:-} ]] || return 0
  current=$(current_relay_image) &&
    checked_relay_image=$(shared_name telegraph-relay "$current" "$(relay_hosts | grep -Fx "$(active_hosts)")")
}

# Creates, updates or removes the relays.
deploy_relay() (
  recall_settings
  if [[ -z ${TELEGRAPH_RELAY_ADDRESS:-} ]]; then
    is_empty service "$of_relay" || wait_until "the relay to go" remove_relay
    return
  fi
  step "a relay at $TELEGRAPH_RELAY_ADDRESS"
  [[ -n ${is_checked:-} ]] || check_relays || exit
  places=$(relay_hosts)
  [[ $TELEGRAPH_RELAY_ADDRESS != *,* ]] || export TELEGRAPH_RELAY_CHOICE='!=' TELEGRAPH_RELAY_NODE=none
  [[ -e $TELEGRAPH_CERTS/relay.key ]] || quietly certs init --if-missing
  for_relays undo_failed_update
  TELEGRAPH_RELAY_IMAGE=$checked_relay_image TELEGRAPH_RELAY_PORT=${TELEGRAPH_RELAY_ADDRESS##*:} \
    TELEGRAPH_RELAY_VERSION=$(relay_key_version) \
    TELEGRAPH_RELAY_NODE=${TELEGRAPH_RELAY_NODE:-$places} TELEGRAPH_RELAY_REPLICAS=$(wc -l <<<"$places") \
    quietly docker stack deploy --resolve-image never --compose-file "$deploy/stack-relay.yml" "$stack-relay" || exit
  [[ -n ${is_forced:-} ]] || for_relays wait_for_update
)

# Prints an addition to a stack file, with which all its managers name the relay.
naming_relay() {
  for_each_service "$1" "environment: {TELEGRAPH_RELAYS: '$TELEGRAPH_RELAY_ADDRESS'}" \
    'secrets: [{source: relay, target: relay.key, uid: "65532", mode: 0400}]'
  echo "secrets: {relay: {name: $stack-passes-$(relay_key_version), file: \"\${TELEGRAPH_CERTS}/relay.key\"}}"
}

# Fails while something of the relay is left.
remove_relay() {
  docker stack rm "$stack-relay" || true
  # A container such as Prometheus would keep the network.
  docker ps --quiet --filter "network=$stack-relay" --filter is-task=false |
    xargs --no-run-if-empty --max-args 1 docker network disconnect "$stack-relay"
  is_empty container "$of_relay" --all && is_empty network "$of_relay"
}
