# shellcheck shell=bash
# Part of common.sh: what the managers say of their cluster. Decisions rest on the fields of `status --json` and on
# the names of checks, which no release changes.

# Prints `NAME VOTES ROLE BEHIND UNMET_CHECK...` for each member, and fails like `status`: `members [TASK]`.
# The hosts need no jq. The first command puts each key, value and bracket on a line.
members() {
  local json code=0
  json=$(asked=${1:-} manager status --json </dev/null) || code=$?
  { grep -oE '"([^"\\]|\\.)*":?|[][{}]|[^][{}",]+' || true; } <<<"$json" | tr -d '"' | awk '
    $0 == "{" || $0 == "[" { if (++depth == 3) { split("", it); unmet = "" }; next }
    $0 == "}" && depth == 3 && key[1] == "members:" { print it["name:"], it["votes:"], it["role:"], it["behind:"] + 0 unmet }
    $0 == "}" || $0 == "]" { depth--; next }
    /^[a-z_]+:$/ { key[depth] = $0; next }
    depth == 3 { it[key[3]] = $0 }
    depth == 5 && /^\[-\]/ { unmet = unmet " " substr($1, 4) }'
  return "$code"
}

# Prints the names of the members for which a condition of awk holds: `members_where CONDITION [TASK]`.
members_where() {
  { members "${2:-}" 2>/dev/null || true; } | awk '
    function fails(check, nth) { for (nth = 5; nth <= NF; nth++) if ($nth == check) return 1 }
    { votes = $2 == "true"; role = $3; behind = $4 } '"$1"' { print $1 }'
}

# Whether there is a leader, and this many voters, which all answer: `has_voters 5`, `has_voters '*'`.
has_voters() {
  local all
  all=$(members) && [[ $all != *' true away '* && ($1 == '*' || $(grep -c ' true ' <<<"$all") == "$1") ]]
}

has_public() { (($(members_where '/^public-/ && role != "away" && !behind' | wc -l) >= $1)); }

# A restored cluster is healthy before it takes writes.
takes_writes() { manager health >/dev/null && [[ -z $(members_where 'fails("restore")') ]]; }

waits_for_restore() { [[ -n $(members_where 'fails("new-cluster")') ]]; }
has_formed_or_waits() { has_voters '*' || waits_for_restore; }

# Prints the voters that are catching up.
catching_up() { members_where 'role == "follower" && fails("applied") && !fails("leader") && !fails("fence")' | xargs; }

# Both fail for a task that cannot be asked.
has_leader() { [[ $(beside_task "$1" health --json 2>&1) == *'[+]leader '* ]]; }
lacks_leader() { [[ $(beside_task "$1" health --json 2>&1) == *'[-]leader '* ]]; }

# Prints one line about a cluster that serves.
summarise() {
  { members || true; } | awk '
    { voters += $2 == "true" } $3 == "leader" { leader = $1 } $3 == "away" || NF > 4 { flagged = flagged " " $1 }
    END {
      print voters " of " NR " managers vote, and " (leader ? leader " leads." : "they are electing a leader.")
      if (flagged) print "deploy/manager.sh status has notes on:" flagged
    }'
}
