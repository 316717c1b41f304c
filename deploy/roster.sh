# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of common.sh.
# Part of common.sh: the roster (docs/operating/roster.md). It is no secret of Swarm, so no manager restarts.

# Signs and sets a roster of the present voters. Takes options of `roster sign`, such as --force. Each
# manager on this host gives a draft, and so vouches for its own key.
renew_roster() (
  drafts=() why="no manager runs on this host"
  folder=$(mktemp -d "$TELEGRAPH_CERTS/drafts.XXXXXX") || exit
  trap 'rm -r "$folder"' EXIT
  for container in $(containers); do
    if why=$(ask_roster "$container" draft 2>&1 >"$folder/$container"); then
      drafts+=("/certs/${folder##*/}/$container") asked=$container
    fi
  done
  ((${#drafts[@]})) || { echo "${why%%$'\n'*}" >&2; exit 1; }
  # Without a last roster, only Docker's count keeps one manager from claiming to be all.
  if [[ " $* " == *" --unattended "* && ! -e $TELEGRAPH_CERTS/ca.key.roster ]]; then
    all=$(docker service ls --filter "$of_stack" --format '{{.Name}} {{.Replicas}}' |
      awk '{ split($2, counts, "/"); sum += counts[2] } END { print sum + 0 }')
    ((2 * ${#drafts[@]} > all && all > 0)) || { echo "only ${#drafts[@]} of $all managers gave a draft" >&2; exit 1; }
  fi
  signed=$(docker run --rm --network none --user "$(id -u):$(id -g)" --volume "$TELEGRAPH_CERTS:/certs" \
    "$(current_image)" roster sign --dir /certs --clients-ca /certs/clients-ca.pem "$@" "${drafts[@]}") &&
    ask_roster "$asked" set "$signed"
)

# Runs a command of `roster`, and repeats it during an election: `ask_roster CONTAINER COMMAND [INPUT]`.
ask_roster() {
  local said
  for _ in 1 2 3 4 5; do
    said=$(docker exec --interactive "$1" /telegraph-manager roster "$2" 2>&1 <<<"${3:-}") && { echo "$said"; return; }
    [[ $said == *"no leader"* || $said == *"no answer in time"* ]] || break
    sleep 1
  done
  echo "$said" >&2
  return 1
}

# Prints the path of the certificates that new clients are given: with the roster, if there is one.
clients_ca() {
  local copy=$TELEGRAPH_CERTS/clients-ca.pem
  if [[ -f $copy ]]; then echo "$copy"; else echo "$TELEGRAPH_CERTS/ca.pem"; fi
}
