# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of common.sh.
# Part of common.sh: the stack's settings. The Swarm keeps them, so that they outlive any one host.

setting_names=(
  TELEGRAPH_{MAX_ROUND_TRIP,DEAD_AFTER,MEMORY,BACKUPS,BACKUP_EVERY,BACKUP_LOG_EVERY,WAIT_FOR_RESTORE,PUBLIC_PORT}
  TELEGRAPH_{RELAY_ADDRESS,VOTERS,CLIENT_ADDRESSES,REGISTRATION,STACK_FILE,BACKUP_URL,BACKUP_RECIPIENTS,S3}
)

# Prints the versions of a record, the newest last. A config of Swarm cannot be changed.
versions_of() { docker config ls --filter "label=org.telegraph.record=$stack-$1" --format '{{.Name}}' | sort -V; }

# Prints a record, or nothing if there is none.
recall() {
  local versions
  versions=$(set -o pipefail && versions_of "$1") || return
  [[ -z $versions ]] || docker config inspect --format '{{printf "%s" .Spec.Data}}' "${versions##*$'\n'}"
}

# Keeps a public text in the Swarm until the stack is removed: `remember RECORD TEXT`.
remember() {
  local old
  [[ $(recall "$1") != "$2" ]] || return 0
  old=$(versions_of "$1")
  docker config create --label "${of_stack#label=}" --label "org.telegraph.record=$stack-$1" \
    "$stack-$1-$((${old##*-} + 1))" - <<<"$2" >/dev/null &&
    xargs --no-run-if-empty docker config rm <<<"$old" >/dev/null
}

forget() { versions_of "$1" | xargs --no-run-if-empty docker config rm >/dev/null; }

# Prints what `up.sh` has saved as NAME=VALUE. The files serve once the Swarm or the stack is gone.
saved_settings() {
  local kept='' file
  if manages_swarm; then kept=$(recall settings) || return; fi
  if [[ -n $kept ]]; then
    echo "$kept"
  elif compgen -G "$created/settings/*" >/dev/null; then
    for file in "$created"/settings/*; do echo "${file##*/}=$(<"$file")"; done
  fi
}

# Prints the stack's settings as NAME=VALUE.
settings() {
  local kept
  kept=$(saved_settings) || return
  if [[ -n $kept ]]; then
    echo "$kept"
  elif has_stack; then
    settings_of_services
  fi
}

# Reads what backups and restores must know of a stack that an operator has deployed from a file.
settings_of_services() {
  variables_of "$(voter_services | sed -n 1p)" | sed 's/_BOOTSTRAP_EXPECT=/_VOTERS=/' |
    grep -Ff <(printf '%s=\n' "${setting_names[@]}")
  backups_mount | sed -n 's/^type=bind,"source=\(.*\)".*/TELEGRAPH_BACKUPS=\1/p'
  if services | grep '^public [1-9]' >/dev/null; then
    service_field public '{{range .Spec.EndpointSpec.Ports}}TELEGRAPH_PUBLIC_PORT={{.PublishedPort}}{{end}}'
  fi
}

# Fails if a rollout would reset the settings of a stack, because none are saved.
check_saved_settings() {
  local kept
  kept=$(saved_settings) || return
  [[ -n $kept ]] || ! has_stack ||
    refuse "Nothing was changed, because the stack '$stack' has no saved settings, and would get the defaults. If you" \
      "deploy it from your own file, go on with that (docs/server/swarm.md, \"Without the scripts\"). Otherwise" \
      "upgrade it with the scripts of 0.1.4, which save them, and then with those of 0.2.0."
}

# Gives each variable of the stack files that is not set its last value. An upgrade would otherwise
# undo it. An empty one stands for the default.
recall_settings() {
  local kept name value
  kept=$(settings) || return
  while IFS='=' read -r name value; do
    [[ " ${setting_names[*]} " == *" $name "* && ! -v $name ]] || continue
    # A mode that was tightened by hand stays. The strictest is the first in the alphabet.
    [[ $name != TELEGRAPH_REGISTRATION || -z $value ]] || value=$({ registrations; echo "$value"; } | sort | sed -n 1p)
    export "$name=$value"
  done <<<"$kept"
  if value=$(docker network inspect --format '{{(index .IPAM.Config 0).Subnet}}' "$stack" 2>/dev/null); then
    export TELEGRAPH_SUBNET=$value
  fi
}

save_settings() {
  local name all=()
  mkdir -p "$created/settings"
  for name in "${setting_names[@]}"; do
    [[ -v $name ]] || continue
    echo "${!name}" >"$created/settings/$name"
    all+=("$name=${!name}")
  done
  remember settings "$(printf '%s\n' "${all[@]}")"
}

# Prints the stack file of the last `up.sh`, or else the one that has the stack's services.
last_stack_file() {
  case ${TELEGRAPH_STACK_FILE:-}:$(voter_services 2>/dev/null) in
    /*) echo "$TELEGRAPH_STACK_FILE" ;;
    :*manager-c*) echo "$deploy/stack-three-zones.yml" ;;
    :*manager-b*) echo "$deploy/stack.yml" ;;
    *) echo "$deploy/${TELEGRAPH_STACK_FILE:-stack-single.yml}" ;;
  esac
}

# Prints the mode of registration of each service that was given one: `registrations [manager | public]`.
registrations() {
  local service
  for service in $(services 2>/dev/null | awk "/^(${1:-manager|public})/"' { print $1 }'); do variables_of "$service"; done |
    sed -n 's/^TELEGRAPH_REGISTRATION=//p'
}

# Prints the mode that the stack keeps. The published standbys come last, and count most. Open voters show no
# choice, because a stack without a published port has them by default.
given_registration() { { registrations manager | sed '/^open$/d'; registrations public; } | tail -n 1; }
