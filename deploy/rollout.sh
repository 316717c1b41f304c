# shellcheck shell=bash
# shellcheck disable=SC2154,SC2030,SC2031 # The variables are those of common.sh, and stay in `deploy`.
# Part of common.sh: applies a stack file to one service after the other. Each step looks at the tasks
# that run, and not at what was asked for earlier, so that a rollout can be repeated at any point.

# The parts of a task that these scripts change.
essence='{{with .ContainerSpec}}{{.Image}} {{json .Env}} {{json .Secrets}} {{json .Mounts}}{{end}}'
essence+=' {{with .Resources}}{{json .Limits}}{{end}}'

# Creates the managers of a stack file, or gives them another image, settings or certificates:
# `deploy FILE [IMAGE]`. They keep their image unless TELEGRAPH_TAG names another, and their number if
# the service was scaled, unless `up.sh --managers` has set it.
deploy() (
  # A question that Swarm has not answered must not look as if nothing ran.
  set -o pipefail
  local pause='' only='' is_leaderless='' opens_voters=''
  recall_settings || exit
  if [[ -z ${is_checked:-} ]]; then
    if [[ -n ${2:-} ]]; then new=$(image_id "$2"); else new=$(current_image); fi || exit
    check_rollout "$1" "$new" || exit
  fi
  save_settings && remember authorities "$(authorities)" || exit
  choose_replicas "$1"
  choose_registration "$1"
  TELEGRAPH_TLS_VERSION=$(tls_version) || exit
  export TELEGRAPH_TLS_VERSION TELEGRAPH_MANAGER_IMAGE=$checked_image
  forget replicas
  running=$(running_voters) || exit
  while read -r service home; do
    [[ -n $home ]] || continue
    drop_pending "$service" && set_home "$service" "$home" || exit
  done <<<"$homes"
  if [[ -n ${is_forced:-} || -z $running ]]; then
    apply "$1"
    exit
  fi
  # After a failed update, a voter is away, and the homes could not be found again for the rollback.
  for service in $(services_in "$1"); do pin_if_settled "$service" || exit; done
  for service in $(in_order "$1"); do
    only_service "$1" "$service" >"$created/service.yml"
    if is_vacant "$service"; then
      apply "$1" "$created/service.yml" || exit
      continue
    fi
    echo "updating $service"
    undo_failed_update "$service"
    pin_if_settled "$service" || exit
    running=$(running_voters) is_leaderless=''
    wait_for_spare "$service" || exit
    ! needs_steps "$service" || update_in_steps "$1" "$service" || exit
    apply "$1" "$created/service.yml" && wait_for_update "$service" || exit
  done
)

# As an update of its own, the pin stays when the next one is taken back.
pin_if_settled() {
  if grep --quiet "^$1 " <<<"$homes" && has_settled "$1" 2>/dev/null; then pin "$1"; fi
}

# Swarm can forget the tasks that wait for a host while their service is updated. If a service has only such
# tasks, this removes them, and `apply` then creates new ones.
drop_pending() {
  local states
  states=$(docker service ps --filter desired-state=running --format '{{.CurrentState}}' "${stack}_$1" 2>/dev/null) || return 0
  [[ $(cut -d ' ' -f 1 <<<"$states" | sort -u) != Pending ]] || quietly docker service scale --detach "${stack}_$1=0"
}

# Whether there is a quorum, which would not survive the loss of a service with several managers.
needs_steps() {
  local own count
  [[ $1 == manager* ]] && own=$(grep "^$1-[0-9]" <<<"$running") || return
  count=$(wc -l <<<"$own")
  ((count > 1 && 2 * count >= $(wc -l <<<"$running"))) && [[ -z $is_leaderless ]]
}

# Replaces one manager at a time, the next only when the last has joined: `update_in_steps FILE SERVICE`.
# Swarm cannot ask the quorum. So it is told to pause for decades after a task, and each change of that
# pause makes it take one more. If this script ends, the update stands still.
update_in_steps() {
  local before new
  while before=$(running_in "$2") || return; do
    pause=$(date +%s)s apply "$1" "$created/service.yml" && wait_for_update "$2" "$before" || return
    ! has_settled "$2" || return 0
    new=$(running_in "$2" | grep -vxF "$before") &&
      wait_until "${new%% *} to join" in_parallel "$new" has_leader ||
      refuse "a new task of $2 does not join, and the rollout has stopped there. Correct the cause or name the" \
        "earlier TELEGRAPH_TAG, and repeat the command" || return
    echo "  ${new%% *} has joined again"
    wait_for_spare "$2" || return
  done
}

# Fails if a rollout must not begin: `check_rollout FILE IMAGE`. It sets `checked_image` and `homes` for `deploy`.
check_rollout() {
  check_version "$2" && check_running_versions && check_saved_settings && check_no_restore && check_backups "$2" || return
  if [[ -z ${is_forced:-} ]]; then
    check_authority && check_certificates && check_zones || return
    [[ -n $(services_in "$1") ]] || refuse "$1 has no services, or does not indent them by two spaces" || return
  fi

  [[ -z $(absent_hosts) ]] || echo "warning: these hosts need the image before they return: $(absent_hosts)" >&2
  checked_image=$(shared_name telegraph-manager "$2" "$(stack_hosts "$(services_in "$1")")") &&
    homes=$(find_homes "$1" "$checked_image") && check_new_homes "$1" "$checked_image"
}

# Fails if the cluster counts on voters that have no host to run on.
check_zones() {
  local service active
  for service in $(services | awk '/^manager(-[abc])? [1-9]/ { print $1 }'); do
    [[ -z $(running_in "$service") ]] || continue
    active=$(hosts_of "$service")
    if ! is_vacant "$service"; then
      [[ -n $active && $active == *"$(home_of "$service" | sed -n 1p)"* ]] ||
        refuse "nothing was changed, because the host of $service does not run: bring it back, or replace it" || return
    elif has_voters '*'; then
      echo "warning: zone ${service#*-} has no host. When it has one again, repeat this command" >&2
    else
      refuse "nothing was changed, because zone ${service#*-} has no host. Replace it, or go on without its voters" \
        "(docs/server/swarm.md, \"Two hosts\")" || return
    fi
  done
}

# Secrets cannot be changed, so that their names follow their contents.
tls_version() { cat "$TELEGRAPH_CERTS"/{ca.pem,manager.pem,manager.key} | sha256sum | cut -c 1-12; }

# Prints each certificate of ca.pem as one line.
authorities() { tr -d '\r\n' <"$TELEGRAPH_CERTS/ca.pem" | grep -o 'BEGIN CERTIFICATE-----[^-]*'; }

# Each step of a rotation keeps one CA. A stolen one is replaced while the managers are stopped.
check_authority() {
  local known
  known=$(recall authorities) || return
  [[ -z $known || $(authorities | grep -cxF "$known") != 0 || -z $(running_voters) ]] ||
    refuse "$TELEGRAPH_CERTS has another CA than the managers: replace it by your copy. To change the CA, stop them first"
}

# Fails if this host has certificates that the stack has since replaced.
check_certificates() {
  local secret
  secret=$stack-key-$(tls_version)
  has_stack && docker secret inspect "$secret" >/dev/null 2>&1 || return 0
  [[ $(docker service ls --quiet --filter "$of_stack" | xargs docker service inspect --format '{{json .Spec}}') == *"$secret"* ]] ||
    refuse "$TELEGRAPH_CERTS is an outdated copy: use the newest. To go back to it, first run: docker secret rm $secret"
}

# Some volumes may have the old cluster and some the new one, which must not both start.
check_no_restore() {
  local file
  file=$(recall restoring) || return
  [[ -z $file ]] ||
    refuse "a restore was interrupted. Finish it first: deploy/data.sh restore ${file@Q} $(recall restoring-options)"
}

choose_replicas() {
  local service count
  # This number holds for a service that does not exist, or was scaled to 0.
  [[ -z ${TELEGRAPH_VOTERS:-} ]] || spread "$1" "$TELEGRAPH_VOTERS"
  while read -r service count; do
    [[ $count == 0 && $service != public ]] || export "TELEGRAPH_REPLICAS_${service//-/_}=$count"
  done < <(services)
  # A further standby would wait forever for the port of a host.
  count=$(active_hosts | wc -l)
  ((count == 0 || ${TELEGRAPH_REPLICAS_public:-0} <= count)) || export TELEGRAPH_REPLICAS_public=$count
  [[ -z ${wanted_managers:-} ]] || spread "$1" "$wanted_managers"
}

# Gives a stack a mode of registration, unless it has one. If no port is published, it sets `opens_voters` instead.
# The standbys then keep the manager's default, so that scaling them by hand lets no stranger in.
choose_registration() {
  ! grep --quiet TELEGRAPH_REGISTRATION "$1" || return 0
  # A mode that was set with `docker service update` stays.
  [[ -z ${TELEGRAPH_REGISTRATION:=$(given_registration)} ]] || return 0

  if [[ -n ${will_publish:-} || ${TELEGRAPH_REPLICAS_public:-0} != 0 ]] || publishes_others "$1"; then
    echo "People need an invitation, because a port is published. To change that: deploy/up.sh --registration open" >&2
    TELEGRAPH_REGISTRATION=invite
  else
    opens_voters=yes
  fi
}

# Whether a stack file has ports outside its service `public`.
publishes_others() { [[ $(sed -E '/^ *#/d; /^  public:/,/^ {0,2}[a-z]/d' "$1") == *ports:* ]]; }

# Divides a number of managers among the zones of a stack file: `spread FILE NUMBER`.
spread() {
  local names index
  mapfile -t names < <(grep -o 'TELEGRAPH_REPLICAS_manager[a-z_]*' "$1")
  for index in "${!names[@]}"; do
    export "${names[index]}=$((($2 + ${#names[@]} - 1 - index) / ${#names[@]}))"
  done
}

# Fails unless a number of managers keeps all that exist: `check_growth FILE NUMBER`.
check_growth() (
  spread "$@"
  services | while read -r service present; do
    wanted=TELEGRAPH_REPLICAS_${service//-/_}
    if [[ $service != public ]] && ((${!wanted:-0} < present)); then
      refuse "with $1, --managers $2 leaves ${!wanted:-0} of the $present tasks of '$service', which risks the quorum." \
        "Give the whole stack file, and shrink the cluster first (docs/server/swarm.md)" || exit
    fi
  done
)

services_in() { sed -n '/^services:/,/^[a-z]/s/^  \([[:alnum:]_-]*\):.*/\1/p' "$1"; }

# Prints the services of a stack file. Zones with a manager that is missing or cut off come first.
in_order() {
  local service running all_answer='' later=()
  ! { has_voters '*' && manager health; } >/dev/null 2>&1 || all_answer=yes
  for service in $(services_in "$1"); do
    running=$(running_in "$service" 2>/dev/null) || true
    if [[ $service != manager* ]] ||
      { [[ -n $running ]] && has_settled "$service" && { [[ -n $all_answer ]] || in_parallel "$running" has_leader; }; }; then
      later+=("$service")
    else
      echo "$service"
    fi
  done
  echo "${later[@]}"
}

# Prints a stack file with one service, which leaves the others alone: `only_service FILE SERVICE`. They
# become extensions, because they may define anchors.
only_service() {
  awk -v keep="$2:" '/^[a-z]/ { is_inside = /^services:/; if (is_inside) next }
    is_inside && /^  [^ #]/ { print ($1 == keep ? "services:" : "x-omitted-" NR ":") } 1' "$1"
}

# Prints an addition to a stack file that gives lines to all its services: `for_each_service FILE LINE...`.
# `only` chooses them by the beginning of their names.
for_each_service() {
  local service
  grep '^version:' "$1" || true
  echo "services:"
  for service in $(services_in "$1"); do
    [[ $service == "${only:-}"* ]] || { echo "  $service: {}"; continue; }
    echo "  $service:"
    printf '    %s\n' "${@:2}"
  done
}

# Hands a stack file, or a part of it, to Swarm: `apply FILE [PART]`.
apply() (
  file=${2:-$1} additions=$(realpath "$created") parts=()
  if [[ -n ${TELEGRAPH_RELAY_ADDRESS:-} ]]; then
    naming_relay "$file" >"$additions/naming-relay.yml"
    parts+=(--compose-file "$additions/naming-relay.yml")
  fi
  if [[ -n ${TELEGRAPH_BACKUP_URL:-} ]]; then
    naming_bucket "$file" >"$additions/naming-bucket.yml"
    parts+=(--compose-file "$additions/naming-bucket.yml")
  fi
  # In the stack file, even an empty variable would restart the managers of an existing stack.
  for name in TELEGRAPH_{CLIENT_ADDRESSES,WAIT_FOR_RESTORE,REGISTRATION,BACKUP_RECIPIENTS}; do
    [[ -n ${!name:-} ]] || continue
    for_each_service "$file" "environment: {$name: '${!name}'}" >"$additions/$name.yml"
    parts+=(--compose-file "$additions/$name.yml")
  done
  if [[ -n ${opens_voters:-} ]]; then
    only=manager for_each_service "$file" "environment: {TELEGRAPH_REGISTRATION: open}" >"$additions/open.yml"
    parts+=(--compose-file "$additions/open.yml")
  fi
  if [[ -n ${TELEGRAPH_BACKUP_LOG_EVERY:-} ]]; then
    only=manager for_each_service "$file" "environment: {TELEGRAPH_BACKUP_LOG_EVERY: '$TELEGRAPH_BACKUP_LOG_EVERY'}" >"$additions/log.yml"
    parts+=(--compose-file "$additions/log.yml")
  fi
  if [[ -n ${pause:-} ]]; then
    for_each_service "$file" "deploy: {update_config: {delay: $pause}}" >"$additions/pause.yml"
    parts+=(--compose-file "$additions/pause.yml")
  fi
  # Docker would keep an image that `docker service update` has set, if the label names the wanted one.
  is_stale='{{ne (index .Spec.Labels "com.docker.stack.image") .Spec.TaskTemplate.ContainerSpec.Image}}'
  for service in $(services_in "$file"); do
    [[ $(service_field "$service" "$is_stale" 2>/dev/null) == true ]] || continue
    quietly docker service update --detach --no-resolve-image --image "$TELEGRAPH_MANAGER_IMAGE" "${stack}_$service" || exit
  done
  # Paths are relative to the first file.
  main=$(mktemp "$(dirname "$1")/.stack.XXXXXX" 2>/dev/null || mktemp) || exit
  trap 'rm "$main"' EXIT
  with_pins "$file" >"$main" || exit
  quietly docker stack deploy --resolve-image never --compose-file "$main" "${parts[@]}" "$stack"
)

# Prints the essence of each task that `running_in` has printed.
essences() { awk '{ print $4 }' | xargs --no-run-if-empty docker inspect --type task --format "{{with .Spec}}$essence{{end}}"; }
running_essences() { running_in "$1" | essences; }

# Whether all tasks of a service run as it is defined, and none is being replaced.
has_settled() {
  local found count state wanted
  found=$(service_field "$1" "{{with .Spec.Mode.Replicated}}{{.Replicas}}{{else}}0{{end}} \
    {{with .UpdateStatus}}{{.State}}{{else}}completed{{end}} {{with .Spec.TaskTemplate}}$essence{{end}}") || return
  read -r count state wanted <<<"$found"
  ((count == 0)) || [[ $state == *completed && $(running_essences "$1" | grep -cF "$wanted") == "$count" ]]
}

# Whether all tasks of a service run, and one of them is new: `has_stepped SERVICE EARLIER_TASKS`.
has_stepped() {
  local tasks
  tasks=$(running_in "$1") && grep --quiet -vxF "$2" <<<"$tasks" &&
    [[ $(grep -c . <<<"$tasks") == "$(service_field "$1" '{{.Spec.Mode.Replicated.Replicas}}')" ]]
}

is_settled() {
  local all service
  all=$(services | cut -d ' ' -f 1) || return
  for service in $all; do has_settled "$service" || is_vacant "$service" || return; done
}

# Takes back an update whose first task has not started or joined. That stops no working task, whereas
# another update might. An attempt therefore costs one task, however often it is repeated.
undo_failed_update() {
  local before tasks task
  before=$(service_field "$1" "{{with .PreviousSpec}}{{with .TaskTemplate}}$essence{{end}}{{end}}" 2>/dev/null) || return 0
  [[ -n $before && $before != "$(template_of "$1" "$essence")" && $(running_essences "$1") == *"$before"* ]] || return 0
  tasks=$(running_in "$1") || return 0
  while read -r task; do
    [[ $(essences <<<"$task") == "$before" ]] || { [[ $1 == manager* ]] && lacks_leader "$task"; } || return 0
  done <<<"$tasks"
  echo "taking back the unfinished update of $1" >&2
  # If the old version no longer starts, the next one may.
  { quietly docker service rollback --detach "${stack}_$1" && wait_for_update "$1"; } || true
}

# Waits until the quorum can spare each running manager of a service.
wait_for_spare() {
  local running names said had_leader='' began=$SECONDS
  running=$(running_in "$1" 2>&1) || { [[ $running == *'no such service'* ]] || refuse "$running"; return; }
  [[ -n $running ]] || return 0
  mapfile -t names < <(cut -d ' ' -f 1 <<<"$running")
  until said=$(manager member can-restart "${names[@]}" 2>&1); do
    if [[ -n $(catching_up) ]]; then
      wait_for_catch_up || return
      had_leader=yes began=$SECONDS
      continue
    fi
    [[ -n $had_leader ]] || in_parallel "$running" lacks_leader || had_leader=yes
    if ((SECONDS - began >= ${TELEGRAPH_PATIENCE:-120})); then
      # Managers that had no leader in all this time are part of no quorum, and the change may be the remedy.
      [[ -n $had_leader ]] || { is_leaderless=yes; return 0; }
      explain >&2
      refuse "$1 was left alone, because the quorum cannot spare a voter (${said#no: })." \
        "Bring the others back, or accept an outage with up.sh --force" || return
    fi
    sleep 1
  done
}

# Waits until no voter is catching up. By default, that may take the hour in which a manager may load its accounts.
wait_for_catch_up() {
  local names patience=$((30 * ${TELEGRAPH_PATIENCE:-120})) began=$SECONDS
  names=$(catching_up)
  [[ -z $names ]] || echo "waiting for $names to catch up" >&2
  while [[ -n $names ]]; do
    if ((SECONDS - began >= patience)); then
      explain >&2
      refuse "$names did not catch up within $patience s, and the rollout has stopped there. Check the disk and the" \
        "network, and repeat the command" || return
    fi
    sleep 1
    names=$(catching_up)
  done
}

# Waits until a service has settled, and fails as soon as it will not. Only time without progress counts.
# Given its earlier tasks too, it waits only for one step.
wait_for_update() {
  local earlier tasks last='' began=$SECONDS
  earlier=$(docker service ps --format '{{.ID}}' "${stack}_$1")
  # The first pause lets Swarm begin.
  while sleep 1; do
    ! has_settled "$1" || return 0
    [[ -z ${2:-} ]] || ! has_stepped "$@" || return 0
    tasks=$(docker service ps --format '{{.ID}} {{.CurrentState}}' "${stack}_$1" | cut -d ' ' -f 1,2) || true
    # A manager may take long to load its accounts. The health check limits that.
    [[ $tasks == "$last" && $tasks != *Starting* ]] || began=$SECONDS
    last=$tasks
    [[ $(service_field "$1" '{{with .UpdateStatus}}{{.State}}{{end}}') != *paused ]] || break
    (($(grep -vF "${earlier:-none}" <<<"$tasks" | grep -cE 'Failed|Rejected|Complete') < 3)) || break
    ((SECONDS - began < ${TELEGRAPH_PATIENCE:-120})) || break
    sleep 1
  done
  docker service ps --no-trunc --format '{{.Name}} on {{.Node}}: {{.CurrentState}} {{.Error}}' "${stack}_$1" >&2
  timeout 10 docker service logs --tail 3 "${stack}_$1" >&2 || true
  refuse "$1 does not start, and the rollout has stopped there. Correct the cause or name the earlier TELEGRAPH_TAG," \
    "and repeat the command"
}
