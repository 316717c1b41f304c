# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of test-hosts.sh.
# Part of test-hosts.sh: cuts the power of all hosts during writes.

# Calls `WRITE NAME` with new names until it is told to stop, and notes those that were acknowledged.
keep_writing() {
  local name
  while [[ -e $work/writing ]]; do
    name=guest$RANDOM$RANDOM
    if "$1" "$name"; then echo "$name" >>"$work/acknowledged"; else sleep 1; fi
  done
}

has_acknowledged() { (($(wc -l <"$work/acknowledged") >= $1)); }

# Fails unless a command prints all acknowledged names, one on each line.
has_all_writes() {
  local found
  found=$("$@") && [[ -s $work/acknowledged ]] && ! grep -vxF "$found" "$work/acknowledged"
}

# `cut_thrice WRITE CHECK`. The hosts return in another order each time, which invites Swarm to move tasks.
cut_thrice() {
  local order host writer
  trap 'rm -f "$work/writing"' EXIT
  for order in 'c b a' 'b c a' 'a c b'; do
    touch "$work"/{writing,acknowledged}
    keep_writing "$1" &
    writer=$!
    wait_until "two more writes" has_acknowledged $(($(wc -l <"$work/acknowledged") + 2))
    power_off a b c
    rm "$work/writing"

    for host in $order; do start_host "$host"; done
    wait "$writer"
    "$2"
  done
  wait_until "a write after the last cut" "$1" "guest$RANDOM"
}

# Registers a person through the published port, by an invitation from host a, or from `inviter`.
register_guest() {
  local link
  link=$(on "${inviter:-a}" 'manager account invite --link') &&
    docker run --rm --volume "$work/password:/password:ro" telegraph:old --password-file /password --timeout 30 \
      register "$1" --invitation "$link"
}

accounts_at() { on "$1" 'manager account list' | awk 'NR > 1 { print $1 }'; }
places_of_voters() { on a running_voters | cut -d ' ' -f 1,2 | sort; }
note_places() { places=$(places_of_voters) && (($(wc -l <<<"$places") >= 3)); }
have_places() { [[ $(places_of_voters) == "$1" ]]; }

# A voter that had lost its volume would have another key, and would not confirm.
managers_are_back() {
  wait_until "the same three voters" says "3 of its 3 managers confirm" on a 'has_voters 3 && manager status'
  wait_until "the voters at their places" have_places "$places"
  wait_until "all accounts" has_all_writes accounts_at a
}

cut_managers_thrice() {
  local places
  # After a partition, the Swarm may be electing its own leader.
  wait_until "the places of the voters" note_places
  cut_thrice register_guest managers_are_back
}
