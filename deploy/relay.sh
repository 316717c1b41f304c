# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of common.sh.
# Part of common.sh: the relay at TELEGRAPH_RELAY_ADDRESS, which is HOST:PORT or empty.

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

relay_key_version() { sha256sum <"$TELEGRAPH_CERTS/relay.key" | cut -c 1-12; }

# Creates, updates or removes the relay on this host. Like managers, it keeps its image unless
# TELEGRAPH_TAG names another.
deploy_relay() (
  recall_settings
  if [[ -z ${TELEGRAPH_RELAY_ADDRESS:-} ]]; then
    is_empty service "$of_relay" || wait_until "the relay to go" remove_relay
    return
  fi
  step "a relay at $TELEGRAPH_RELAY_ADDRESS"
  if [[ -z ${TELEGRAPH_TAG:-} ]] && ! is_empty service "$of_relay"; then
    id=$(docker service inspect --format '{{.Spec.TaskTemplate.ContainerSpec.Image}}' "$stack-relay_relay")
  elif ! id=$(docker image inspect --format '{{.Id}}' "$relay_image"); then
    echo "these images have no relay: run deploy/build-image.sh and upgrade, or give --relay off" >&2
    return 1
  fi
  [[ -e $TELEGRAPH_CERTS/relay.key ]] || quietly certs init --if-missing
  TELEGRAPH_RELAY_IMAGE=$id TELEGRAPH_RELAY_PORT=${TELEGRAPH_RELAY_ADDRESS##*:} \
    TELEGRAPH_RELAY_VERSION=$(relay_key_version) TELEGRAPH_RELAY_NODE=$(docker info --format '{{.Swarm.NodeID}}') \
    quietly docker stack deploy --resolve-image never --compose-file "$deploy/stack-relay.yml" "$stack-relay"
  wait_until "the relay; see \`docker stack ps --no-trunc $stack-relay\`" relay health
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
