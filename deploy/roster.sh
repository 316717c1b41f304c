# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of common.sh.
# Part of common.sh: the roster (docs/server/roster.md). It is no secret of Swarm, so no manager restarts.

# Signs and sets a roster of the present voters. Takes options of `roster sign`, such as --force. Each
# manager gives a draft on its own host, and so vouches for its own key.
renew_roster() (
  [[ -e $TELEGRAPH_CERTS/ca.key ]] ||
    refuse "this host lacks the CA's key: put your copy of the certificates into $TELEGRAPH_CERTS" || exit
  check_swarm || exit
  folder=$(mktemp -d "$TELEGRAPH_CERTS/drafts.XXXXXX") || exit
  trap 'rm -r "$folder"' EXIT
  running=$(running_voters)
  why=$(in_parallel "$running" save_draft "$folder" 2>&1) || true
  mapfile -t drafts < <(find "$folder" -type f -printf "/certs/${folder##*/}/%f\n")
  ((${#drafts[@]})) || refuse "${why:-no manager runs}" || exit
  # The operator's copy may be older than the last roster, and would then undo --strict. A file that the
  # Swarm has never seen was signed by other means, and stays.
  record=roster-$(sha256sum <"$TELEGRAPH_CERTS/ca.pem" | cut -c 1-12)
  last=$(recall "$record") && seen=$(recall seen-rosters) || exit
  own=$(roster_checksum)
  [[ -z $last || $seen != *"$own"* ]] || echo "$last" >"$TELEGRAPH_CERTS/ca.key.roster"
  # Without a last roster, only Docker's count keeps one manager from claiming to be all.
  if [[ " $* " == *" --unattended "* && ! -e $TELEGRAPH_CERTS/ca.key.roster ]]; then
    all=$(services | awk '/^manager/ { sum += $2 } END { print sum + 0 }')
    ((2 * ${#drafts[@]} > all && all > 0)) || refuse "only ${#drafts[@]} of $all managers gave a draft" || exit
  fi
  signed=$(docker run --rm --network none --user "$(id -u):$(id -g)" --volume "$TELEGRAPH_CERTS:/certs" \
    "$(current_image)" roster sign --dir /certs --clients-ca /certs/clients-ca.pem "$@" "${drafts[@]}") &&
    remember "$record" "$signed" &&
    remember seen-rosters "$(printf '%s\n' "$seen" "$own" "$(roster_checksum)" | sort -u)" &&
    ask_roster "$(grep "^${drafts[0]##*/} " <<<"$running")" set "$record"
)

roster_checksum() {
  [[ ! -e $TELEGRAPH_CERTS/ca.key.roster ]] || tr -d '\r\n' <"$TELEGRAPH_CERTS/ca.key.roster" | sha256sum | cut -c 1-12
}

# Renews the roster if that needs no decision, and otherwise says how to.
offer_roster() {
  step "the roster of their keys"
  quietly renew_roster --unattended ||
    echo "The roster is unchanged. To renew it (docs/server/roster.md): deploy/manager.sh roster renew" >&2
}

# `save_draft FOLDER TASK`
save_draft() { ask_roster "$2" draft >"$1/${2%% *}" || rm "$1/${2%% *}"; }

# Runs a command of `roster` beside a task that `running_in` has printed, and repeats it, because an
# election may be under way: `ask_roster TASK COMMAND [RECORD]`. The record is its input.
ask_roster() {
  local name host id container said input=()
  read -r name host id _ <<<"$1"
  container=$(container_of "$name")
  [[ -z ${3:-} ]] || input=(--config "source=$(versions_of "$3" | tail -n 1),target=/roster")
  for _ in 1 2 3 4 5; do
    if [[ -n $container ]]; then
      said=$(docker exec --interactive "$container" /telegraph-manager roster "$2" 2>&1 <<<"${3:+$(recall "$3")}")
    else
      said=$(job "$host" --mount "$(data_mount "$name")" "${input[@]}" "$id" roster "$2" ${3:+/roster} 2>&1)
    fi && { echo "$said"; return; }
    sleep 1
  done
  refuse "$name: ${said%%$'\n'*}"
}

# Prints the path of the certificates that new clients are given: with the roster, if there is one.
clients_ca() {
  local copy=$TELEGRAPH_CERTS/clients-ca.pem
  if [[ -f $copy ]]; then echo "$copy"; else echo "$TELEGRAPH_CERTS/ca.pem"; fi
}
