#!/usr/bin/env bash
# Runs a command of telegraph-manager for a Swarm stack, at a manager that has a leader.
#
#   deploy/manager.sh status                shows the cluster, and a rollout that is unfinished
#   deploy/manager.sh COMMAND...            any other command; `help` lists them
#   deploy/manager.sh roster renew          signs the present voters with the CA's key on this host
#   deploy/manager.sh certs renew | rotate  changes the certificates on this host, for deploy/up.sh
#
# These commands are for the stack itself:
#
#   settings                prints what deploy/up.sh remembers
#   save-images [TAG]       writes the images for `docker load`
#   container NAME          prints the container of a manager on this host
#   delete-data NAME...     deletes the volumes of managers that have ended on this host
#   wait-for-spare SERVICE  waits until the quorum can spare a manager of that service
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@"
set -uo pipefail
# shellcheck source=deploy/common.sh
source "$(dirname "$0")/common.sh"
is_typed=yes

# Sets `asked` to a manager that is ready, on any host, and names those of this host that see it otherwise.
choose_manager() {
  local container task unready=()
  for container in $(containers | tac); do
    if is_ready "$container"; then asked=${asked:-$container}; else unready+=("$(name_of "$container")"); fi
  done
  while [[ -z ${asked:-} ]] && read -r task; do
    [[ -n $(container_of "${task%% *}") ]] || ! beside_task "$task" health &>/dev/null </dev/null || asked=$task
  done < <(running_voters 2>/dev/null)

  [[ -z ${asked:-} || ${#unready[@]} == 0 ]] ||
    echo "The managers disagree: these are not ready, so one with a leader answers: ${unready[*]}" >&2
}

name_of() { docker inspect --format '{{.Config.Hostname}}' "$1"; }

warn_of_unfinished() {
  local command
  command=$(recall rollout 2>/dev/null) || return 0
  [[ -z $command ]] || echo "A rollout is unfinished. Unless it still runs, repeat it or roll back: $command" >&2
  check_no_restore || true
}

case ${1:--h} in
  -h | --help) sed -n '2,/^[^#]/s/^# \?//p' "$0"; exit ;;
esac
check_tools || exit

case "$1 ${2:-}" in
  'settings '*) settings ;;
  'save-images '*) save_images "${@:2}" ;;
  'container '?*) container_of "$2" | grep . || refuse "no manager $2 runs on this host" ;;
  'delete-data '?*) delete_data "${@:2}" ;;
  'wait-for-spare '?*) wait_for_spare "$2" ;;
  'certs renew' | 'certs rotate') certs "${@:2}" ;;
  'roster renew' | 'backups '* | 'doctor '*) manager "$@" ;;
  *)
    choose_manager
    manager "$@"
    code=$?
    [[ $1 != status ]] || warn_of_unfinished
    exit "$code"
    ;;
esac
