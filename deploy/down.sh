#!/usr/bin/env bash
# Removes everything that up.sh has created on this host, with all accounts and messages. Images
# stay, and so do backups in a directory of the host. --yes does not ask.
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@"
set -euo pipefail
# shellcheck source=deploy/common.sh
source "$(dirname "$0")/common.sh"

check_tools
if [[ -n $(strangers) ]]; then
  echo "nothing was removed: first remove these containers, which use the network: $(strangers | xargs)" >&2
  exit 1
fi
[[ ${1:-} == --yes ]] || confirm "This deletes all accounts, messages, backups and certificates of the stack."
take_down
