# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of common.sh.
# Part of common.sh: keeps voters with their data. A volume stays on its host, but Swarm may start a task on
# any host that its service allows. So each service of voters is *pinned* to its *home*: the one host of its
# zone with a label such as telegraph_manager-a=data. A placement that an operator has edited is left alone.

pin_of() { echo "node.labels.${stack}_$1 == data"; }
constraints_of() { template_of "$1" '{{with .Placement}}{{join .Constraints "\n"}}{{end}}'; }
is_pinned() { [[ $(constraints_of "$1" 2>/dev/null) == *"$(pin_of "$1")"* ]]; }

# Prints the constraint that a service has in our stack files.
zone_constraint() {
  if [[ $1 == manager ]]; then echo 'node.role == manager'; else echo "node.labels.telegraph.zone == ${1#*-}"; fi
}

# Prints the hosts of a service's zone, also those that are down. Takes options of `docker node ls` after it.
zone_of() { docker node ls --quiet --filter "$(zone_filter "$1")" "${@:2}" | sort; }

home_of() { zone_of "$1" --filter "node.label=${stack}_$1=data"; }

# Whether a service is of a zone that has no host in the Swarm.
is_vacant() {
  local zone
  [[ $1 == manager-[abc] ]] && zone=$(set -o pipefail && zone_of "$1") && [[ -z $zone ]]
}

# Prints the services of voters that have our placement in a stack file.
pinnable_in() {
  local service
  for service in $(services_in "$1" | grep '^manager'); do
    if grep --quiet -F "placement: {constraints: [$(zone_constraint "$service")]}" "$1"; then echo "$service"; fi
  done
}

# The same for a service that exists. A restore adds the constraint on the id for a moment.
is_pinnable() {
  [[ $(constraints_of "$1" | grep -vF -e "$(pin_of "$1")" -e node.id==) == "$(zone_constraint "$1")" &&
    $(template_of "$1" '{{.Placement.MaxReplicas}}') == 0 ]]
}

# Prints a stack file in which the services are pinned that were so before, or are in `homes`.
with_pins() {
  local service edits=''
  for service in $(pinnable_in "$1"); do
    grep --quiet "^$service " <<<"${homes:-}" || is_pinned "$service" || continue
    edits+="/^  $service:/,/^  [^ #]/s/\[\($(zone_constraint "$service")\)\]/[\1, $(pin_of "$service")]/;"
  done
  sed "$edits" "$1"
}

# Tasks that run at the home are not restarted by this.
pin() {
  is_pinned "$1" || quietly docker service update --detach --no-resolve-image --constraint-add "$(pin_of "$1")" "${stack}_$1"
}

# Gives the label of a service to one host, or to none: `set_home SERVICE [HOST]`.
set_home() {
  local labelled host
  labelled=$(docker node ls --quiet --filter "node.label=${stack}_$1=data") || return
  for host in $labelled; do
    [[ $host == "${2:-}" ]] || quietly docker node update --label-rm "${stack}_$1" "$host" || return
  done

  [[ $labelled != *"${2:-}"* ]] || return 0
  quietly docker node update --label-add "${stack}_$1=data" "$2" &&
    echo "The voters of ${stack}_$1 stay on $(host_name "$2"), which has the label ${stack}_$1=data."
}

# Prints a home for a service that has no data to stay with: the labelled host, this one, or any of its zone.
free_home() {
  local active
  active=$(hosts_of "$1") || return
  { home_of "$1"; this_host; echo "$active"; } | grep -xF "$active" | sed -n 1p
}

# Prints `SERVICE HOST` for the services of a stack file, and changes none: `find_homes FILE IMAGE`.
find_homes() {
  local service home
  for service in $(pinnable_in "$1"); do
    if home=$(find_home "$service" "$2"); then
      echo "$service $home"
    elif [[ -z ${is_forced:-} ]]; then
      refuse "Nothing was changed. The steps are in docs/server/swarm.md, under \"Voters and their data\"." || return
    fi
  done
}

find_home() {
  local home zone running
  home=$(home_of "$1") && zone=$(zone_of "$1") || return
  [[ $home != *$'\n'* ]] ||
    refuse "several hosts have the label of ${stack}_$1. Take it from those without its data:" \
      "docker node update --label-rm ${stack}_$1 HOST" || return

  # The label says nothing of a service that has been running without regard to it.
  if [[ -n $home ]] && { is_pinned "$1" || ! has_service "$1"; }; then
    echo "$home"
  elif [[ $1 == manager ]] && is_pinned "$1"; then
    refuse "no manager of the Swarm has the label ${stack}_$1=data, and the voters would begin empty. Give it to the" \
      "host with their data. If that is lost, run deploy/data.sh restore FILE"
  elif [[ $zone != *$'\n'* ]]; then
    echo "$zone"
  elif running=$(only_host_of "$1" 2>/dev/null); then
    check_one_cluster "$1" "$2" && echo "$running"
  else
    holder_of "$1" "$2"
  fi
}

# Prints the host of all tasks of a service, if there is one and the cluster misses no voter.
only_host_of() {
  local running
  running=$(running_in "$1" | cut -d ' ' -f 2 | sort -u)
  [[ -n $running && $running != *$'\n'* ]] && has_voters '*' && echo "$running"
}

# Describes the volumes of a service on all hosts of its zone: `volumes_of SERVICE IMAGE`.
volumes_of() {
  local tool=$2 only=$1 slots
  if has_service "$1" && [[ $(hosts_of "$1") != "$(zone_of "$1")" ]]; then
    refuse "these hosts may have data of ${stack}_$1, and cannot be asked: $(absent_hosts)" || return
  fi
  slots=$(highest_slot)
  in_parallel "$(hosts_of "$1")" on_volumes describe ||
    refuse "the volumes of ${stack}_$1 cannot be examined"
}

# A healthy cluster may have begun empty, while the real one lies on another host: `check_one_cluster SERVICE IMAGE`.
check_one_cluster() {
  local found
  found=$(volumes_of "$@") || return
  (($(grep -owE '[0-9a-f]{32}' <<<"$found" | sort -u | wc -l) > 1)) || return 0

  cut -d ' ' -f 2- <<<"$found" | sort >&2
  refuse "${stack}_$1 has volumes of several clusters, so the one that runs may have begun empty. If it has your" \
    "accounts, remove the others with deploy/manager.sh delete-data NAME on their hosts. Otherwise use deploy/data.sh recover."
}

# Prints the host that has data of a service, and fails if several may have: `holder_of SERVICE IMAGE`.
holder_of() {
  local found holders
  found=$(volumes_of "$@") || return

  holders=$(cut -d ' ' -f 1 <<<"$found" | sort -u)
  if [[ $holders == *$'\n'* ]]; then
    cut -d ' ' -f 2- <<<"$found" | sort >&2
    refuse "${stack}_$1 has data on several hosts, so a restart can part its voters from their data. Gather them on" \
      "one host: one at a time if all voters answer, and otherwise with deploy/data.sh recover." || return
  fi
  echo "${holders:-$(free_home "$1")}"
}

# Prints the highest number that a task is known to have had. Five is the size of a new stack.
highest_slot() {
  {
    echo "5 ${voters:-} ${TELEGRAPH_VOTERS:-} $(active_hosts | wc -l)"
    recall replicas
    docker stack ps --format '{{.Name}}' "$stack" 2>/dev/null || true
  } | tr ' .' '\n' | grep -xE '[0-9]{1,2}' | sort -n | tail -n 1
}

# Runs a command of `volume` on all data volumes that a host may have: `on_volumes ARGUMENT... HOST`. It uses
# the image `tool`, and the numbers up to `slots`, because Swarm cannot list volumes. `only` chooses a service.
on_volumes() {
  local host=${*: -1} service slot mounts=() paths=()
  for service in ${only:-$(voter_services) ${TELEGRAPH_PUBLIC_PORT:+public}}; do
    [[ $(hosts_of "$service") == *"$host"* ]] || continue
    for slot in $(seq "$slots"); do
      mounts+=(--mount "$(data_mount "$service-$slot" "/volumes/$service-$slot")")
      paths+=("/volumes/$service-$slot")
    done
  done
  job "$host" "${mounts[@]}" "$tool" volume "${@:1:$#-1}" "${paths[@]}" | sed "s/^/$host $(host_name "$host") /"
}
