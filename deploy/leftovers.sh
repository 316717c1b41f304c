# shellcheck shell=bash
# shellcheck disable=SC2154,SC2034 # The variables are shared with the other parts.
# Part of common.sh: data that a host brings back after the cluster has gone on without it. Its voters may be a
# quorum of the old cluster, which would then take writes beside the new one.

# Describes the volumes of some services and of the standbys, on all their hosts: `all_volumes IMAGE SERVICES`.
all_volumes() {
  local tool=$1 only slots
  only="$(grep '^manager' <<<"$2") public"
  slots=$(highest_slot)
  in_parallel "$(stack_hosts "$2")" on_volumes describe --members
}

# Reads such lines, and prints `VERDICT MANAGER REASON` for those of a host that do not belong to the cluster on
# the other hosts: `judge_host IMAGE HOST`. The verdict is `abandoned`, `foreign` or `unknown`.
judge_host() { docker run --rm --interactive --network none "$1" volume judge "$2"; }

# Prints the hosts of `homes` on which a new label would start voters.
new_homes() {
  local service home
  while read -r service home; do
    [[ -z $home || $home == "$(home_of "$service")" || -n $(running_in "$service" 2>/dev/null) ]] || echo "$home"
  done <<<"$homes" | sort -u
}

# Fails if one of them has data that the cluster has given up: `check_new_homes FILE IMAGE`.
check_new_homes() {
  local new found home name findings code=0
  new=$(new_homes)
  [[ -n $new ]] || return 0

  # A host that joins can cause an election, and a cluster without a leader proves nothing.
  [[ -z $(running_voters) ]] || TELEGRAPH_PATIENCE=30 wait_until "a leader" manager health 2>/dev/null || true
  # Once a host has its label, it is never examined again.
  found=$(all_volumes "$2" "$(services_in "$1")") || [[ -n ${is_forced:-} ]] ||
    refuse "Nothing was changed, because the volumes of the hosts were not examined. Repeat this command." || return

  for home in $new; do
    name=$(host_name "$home")
    findings=$(judge_host "$2" "$home" <<<"$found") || return
    [[ -n $findings ]] || continue
    cut -d ' ' -f 2- <<<"$findings" | while read -r line; do echo "warning: on $name, $line" >&2; done
    [[ -z ${is_forced:-} && $'\n'$findings == *$'\n'abandoned* ]] || continue
    refuse "Nothing was changed, because the managers of $name would start with abandoned data. Set it aside, which" \
      "deletes nothing, and repeat this command: ${TELEGRAPH_TAG:+TELEGRAPH_TAG=$TELEGRAPH_TAG }deploy/data.sh set-aside $name" ||
      code=1
  done
  return "$code"
}

# Fails if the stack runs managers of two clusters. Voters do not look for standbys, so those are asked too.
check_no_rival() {
  local sees=(members_where 'fails("rival")')
  [[ -n $("${sees[@]}"; in_parallel "$(running_in public 2>/dev/null)" "${sees[@]}") ]] || return 0
  refuse "The stack runs two clusters, and both may take writes. \`deploy/data.sh recover\` shows the data of each host," \
    "and changes nothing. For the host of the unwanted cluster, run deploy/data.sh set-aside HOST. Then repeat this command."
}

# Whether Swarm runs a manager on a host, or keeps starting it there: `is_placed_at MANAGER HOST`.
is_placed_at() {
  docker service ps --filter "node=$2" --format '{{.Name}} {{.DesiredState}}' "${stack}_${1%-*}" |
    grep -E "\.${1##*-} (Running|Ready)$" >/dev/null
}

# Whether a service has a manager on a host that serves, and is not among some: `has_other_member SERVICE HOST MANAGER...`.
# `found` has the lines of `all_volumes`.
has_other_member() {
  awk -v service="$1" -v host="$2" -v given=" ${*:3} " '
    $1 == host && $3 ~ "^" service "-[0-9]+$" && / serving / && !index(given, " " $3 " ") { has = 1 } END { exit !has }' <<<"$found"
}

# Stops these managers on a host, and moves their data into subfolders: `set_aside_at IMAGE HOST MANAGER...`.
set_aside_at() {
  local name code=0 has_standby='' mounts=() paths=()
  local update=(docker service update --detach --no-resolve-image "${stack}_public")
  for name in "${@:3}"; do
    mounts+=(--mount "$(data_mount "$name" "/volumes/$name")")
    paths+=("/volumes/$name")
    is_placed_at "$name" "$2" || continue
    # All voters leave a host that loses their label, and the next `up.sh` gives it back. Members must stay, so beside
    # them only a manager that keeps ending is set aside, between two of its starts.
    if [[ $name == public-* ]]; then
      has_standby=yes
    elif ! has_other_member "${name%-*}" "${@:2}"; then
      set_home "${name%-*}" || return
    fi
  done

  [[ -z $has_standby ]] || quietly "${update[@]}" --constraint-add "node.id!=$2" || return
  wait_until "these managers to stop" job "$2" "${mounts[@]}" "$1" volume reset "${paths[@]}" || code=1
  [[ -z $has_standby ]] || quietly "${update[@]}" --constraint-rm "node.id!=$2" || return
  return "$code"
}
