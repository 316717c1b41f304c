# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of common.sh.
# Part of common.sh: the stack's services and hosts, and commands on other hosts. A host is given by
# the id of its node, and a service by its name in the stack file.

of_jobs="label=org.telegraph.job=$stack"

manages_swarm() { [[ $(docker info --format '{{.Swarm.ControlAvailable}}') == true ]]; }
this_host() { docker info --format '{{.Swarm.NodeID}}'; }
host_name() { docker node inspect --format '{{.Description.Hostname}}' "$1"; }
has_stack() { ! is_empty service "$of_stack" 2>/dev/null; }

# Fails with the reason if the Swarm cannot be asked. Otherwise a stack would seem to be missing.
check_swarm() {
  docker node ls >/dev/null ||
    refuse "run this on a manager of the Swarm, while most of those run. If they are lost for good, follow \"Two hosts\" or" \
      "\"Replace a host\" in docs/server/swarm.md"
}

# Prints each service with the number of tasks that it should have.
services() {
  docker service ls --filter "$of_stack" --format '{{.Name}} {{.Replicas}}' |
    sed -E "s|^${stack}_([^ ]*) [0-9]+/([0-9]+).*|\1 \2|" | sort
}

voter_services() { services | awk '/^manager/ { print $1 }'; }
service_field() { docker service inspect --format "$2" "${stack}_$1"; }
has_service() { service_field "$1" '{{.ID}}' >/dev/null 2>&1; }
template_of() { service_field "$1" "{{with .Spec.TaskTemplate}}$2{{end}}"; }
image_of() { template_of "$1" '{{.ContainerSpec.Image}}'; }
variables_of() { template_of "$1" '{{join .ContainerSpec.Env "\n"}}'; }

# Prints the running tasks of services as `MANAGER HOST IMAGE TASK`.
running_in() {
  local service
  for service; do
    docker service ps --no-resolve --no-trunc --filter desired-state=running "${stack}_$service" \
      --format '{{.Name}} {{.Node}} {{.Image}} {{.ID}} {{.CurrentState}}' |
      sed -n "s/^[^.]*\.\(.*\) Running .*/$service-\1/p" || return
  done
}

running_voters() {
  local all
  # shellcheck disable=SC2086 # Each service is a word.
  all=$(voter_services) && running_in $all
}

# Runs a command of telegraph-manager beside such a task, on any host: `beside_task TASK ARGUMENT...`.
beside_task() {
  local name host id container
  read -r name host id _ <<<"$1"
  container=$(container_of "$name")
  if [[ -n $container ]]; then
    docker exec "$container" /telegraph-manager "${@:2}"
  else
    job "$host" --mount "$(data_mount "$name")" --mount "$(backups_mount)" "$id" "${@:2}"
  fi
}

# Prints the hosts that take tasks. Takes options of `docker node ls`.
active_hosts() {
  docker node ls "$@" --format '{{.ID}} {{.Status}} {{.Availability}}' | sed -n 's/ Ready Active$//p' | sort
}

zone_filter() { if [[ $1 == manager ]]; then echo role=manager; else echo "node.label=telegraph.zone=${1#*-}"; fi; }

# Prints those on which a service may run, or may have run before it was pinned.
hosts_of() {
  case $1 in
    manager | manager-*) active_hosts --filter "$(zone_filter "$1")" ;;
    *) active_hosts ;;
  esac
}

# Prints those that these services of voters may use, or the published standbys.
stack_hosts() {
  local service
  for service in $(grep '^manager' <<<"$1") ${TELEGRAPH_PUBLIC_PORT:+public}; do
    hosts_of "$service"
  done | sort -u
}

# Prints the names of the hosts that may have volumes, but are down or drained. A drained host without
# voters does not count, because a Swarm may keep its own managers so for good.
absent_hosts() {
  local of_voters=node.label=telegraph.zone list=(docker node ls --format '{{.Hostname}} {{.Status}} {{.Availability}}')
  [[ $(voter_services) != manager ]] || of_voters=role=manager
  {
    "${list[@]}" --filter "$of_voters" | awk '$2 $3 != "ReadyActive" { print $1 }'
    [[ -z ${TELEGRAPH_PUBLIC_PORT:-} ]] || "${list[@]}" | awk '$2 != "Ready" { print $1 }'
  } | sort -u | xargs
}

# Runs a container once on a host, as a service, and passes on its output and exit code:
# `job HOST OPTION... IMAGE ARGUMENT...`. `job_name` chooses its name in the network.
job() (
  name=${job_name:-$stack-job-$RANDOM$RANDOM}
  trap 'docker service rm "$name" >/dev/null 2>&1' EXIT
  trap 'exit 130' INT TERM HUP
  # Docker cannot attach to a network while it takes that off a host, after its last container.
  for _ in 1 2 3; do
    quietly docker service create --detach --name "$name" --label "${of_jobs#label=}" --constraint "node.id==$1" \
      --restart-condition none --no-healthcheck --no-resolve-image --endpoint-mode dnsrr --read-only \
      --log-driver json-file "${@:2}" </dev/null || exit 125
    state=$(end_of_job "$name")
    if [[ $state =~ \ Complete\ |non-zero\ exit\ \(([0-9]+) ]]; then
      timeout "${TELEGRAPH_PATIENCE:-120}" docker service logs --raw "$name" </dev/null || exit 125
      exit "${BASH_REMATCH[1]:-0}"
    fi
    [[ $state =~ Rejected|Failed && $state != *'No such image'* ]] || break
    docker service rm "$name" >/dev/null
    sleep 2
  done
  echo "$(host_name "$1") cannot run the container: ${state#* }" >&2
  exit 125
)

# Waits for the end of a job, and prints its state. One that runs may take any time.
end_of_job() {
  local state began=$SECONDS
  while ((SECONDS - began < ${TELEGRAPH_PATIENCE:-120})); do
    sleep 1
    state=$(docker service ps --no-trunc --format '{{.DesiredState}} {{.CurrentState}} {{.Error}}' "$1" 2>&1) || true
    [[ ! $state =~ Complete|Failed|Rejected|no\ such\ service ]] || break
    [[ $state != 'Running Running '* ]] || began=$SECONDS
  done
  echo "$state"
}

# Runs a job with the network, settings and certificates of the managers, and its host's backups.
managers_job() {
  local service options
  service=$(voter_services | sed -n 1p)
  mapfile -t options < <(template_of "$service" '{{range .ContainerSpec.Env}}--env={{println .}}{{end -}}
    {{range .ContainerSpec.Secrets}}--secret=source={{.SecretName}},target={{println .File.Name}}{{end}}--network='"$stack")
  job "$1" "${options[@]}" --mount "$(backups_mount)" "${@:2}"
}

# Prints the value of --mount for a manager's volume: `data_mount MANAGER [PATH]`. With the label,
# down.sh finds a volume that this creates.
data_mount() { echo "source=${stack}_$1,target=${2:-/data},volume-label=${of_stack#label=}"; }

backups_mount() {
  template_of "$(voter_services | sed -n 1p)" '{{range .ContainerSpec.Mounts}}{{if eq .Target "/backups" -}}
    type={{.Type}},"source={{.Source}}",target=/backups{{if eq .Type "volume"}},volume-label='"${of_stack#label=}"'{{end}}{{end}}{{end}}'
}

# Runs `COMMAND ARGUMENT... ITEM` for all lines of ITEMS at once, and fails if one does:
# `in_parallel ITEMS COMMAND ARGUMENT...`.
in_parallel() (
  code=0 started=()
  while read -r item; do
    [[ -n $item ]] || continue
    "${@:2}" "$item" </dev/null &
    started+=($!)
  done <<<"$1"
  for process in "${started[@]}"; do wait "$process" || code=1; done
  exit "$code"
)
