#!/usr/bin/env bash
# Runs the README's counter on three nodes, kills the leader, and draws the commands with their output.
# It needs curl, jq, and the ports 7001 to 7003 and 8001 to 8003.
#
#   docs/pictures/failover.sh COUNTER [PICTURE]     failover.svg beside this script by default
#
# COUNTER is the program. raft-core/test-registry.sh leaves one in target/registry/debug.
set -euo pipefail
[[ ${1:--} != -* && $# -le 2 ]] || { sed -n '2,/^[^#]/s/^# \?//p' "$0" >&2; exit 2; }
program=$(realpath -e "$1") picture=$(realpath -m "${2:-$(dirname "$0")/failover.svg}")
scratch=$(mktemp -d)
trap '{ jobs -pr | xargs --no-run-if-empty kill -9; wait; } 2>/dev/null; rm -rf "$scratch"' EXIT
cd "$scratch"
ln -s "$program" counter
export PATH=$scratch:$PATH CURL_CA_BUNDLE=certs/ca.pem no_proxy=localhost

fail() { tail -n 15 transcript node?.log >&2; echo "$*" >&2; exit 1; }

# Runs a command, and adds it to the transcript with its output.
show() {
  echo "\$ $1" >>transcript
  eval "$1" >output 2>&1 || fail "'$1' failed: $(<output)"
  awk 1 output >>transcript
}

# Waits until the status at a node meets a condition, and prints the number of the leader.
leader_when() {
  local deadline=$((SECONDS + 60))
  until counter status --json --data-dir "data$1" 2>/dev/null | jq --exit-status --raw-output \
    "select(.ready and $2) | .members[] | select(.role == \"leader\") | .name[-1:]" | grep .; do
    ((SECONDS < deadline)) || fail "node$1 has no leader with $2"
    sleep 0.1
  done
}

add_five() {
  show "curl -s https://localhost:800$1/v1/commands --json '{\"Add\": 5}'"
  [[ $(jq .value.Total output) == "$2" ]] || fail "the total is not $2"
}

# Turns the transcript into a terminal. A character is about 8.4 wide, and a line 20 high.
draw() {
  awk '{ lines[NR] = $0; if (length > columns) columns = length }
  END {
    width = int(columns * 8.5) + 40; height = NR * 20 + 32
    size = "width=\"" width "\" height=\"" height "\""
    print "<svg xmlns=\"http://www.w3.org/2000/svg\" " size " viewBox=\"0 0 " width " " height "\">"
    print "<rect " size " rx=\"8\" fill=\"#161b22\"/>"
    print "<g font-family=\"Menlo, Consolas, DejaVu Sans Mono, monospace\" font-size=\"14\">"
    for (row = 1; row <= NR; row++) {
      text = lines[row]
      colour = text ~ /^\$ kill/ ? "#ff7b72" : text ~ /^\$/ ? "#79c0ff" : text ~ /^node. +leader/ ? "#56d364" : "#e6edf3"
      gsub(/&/, "\\&amp;", text); gsub(/</, "\\&lt;", text); gsub(/>/, "\\&gt;", text)
      printf "<text x=\"20\" y=\"%d\" fill=\"%s\" xml:space=\"preserve\">%s</text>\n", row * 20 + 10, colour, text
    }
    print "</g></svg>"
  }' transcript
}

counter certs init >/dev/null
for n in 1 2 3; do
  cat >"node$n.toml" <<TOML
name = "node$n"
data-dir = "data$n"
raft-listen = "127.0.0.1:700$n"
rest-listen = "127.0.0.1:800$n"
advertise = "127.0.0.1"
discovery-host = ["127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"]
bootstrap-expect = 3
no-auth = true
TOML
done

# shellcheck disable=SC2016 # `show` expands it.
show 'for n in 1 2 3; do counter serve --config node$n.toml &>node$n.log & done'
for n in 1 2 3; do first=$(leader_when "$n" '.voters.answering == 3'); done
survivor=$((first % 3 + 1))
add_five "$survivor" 5
show "counter status --data-dir data$survivor"

echo >>transcript
process=$(jobs -p "%$first")
# Otherwise, the shell would report its end amid the output of a later command.
disown "%$first"
show "kill -9 $process  # node$first, the leader"
second=$(leader_when "$survivor" '.voters.answering == 2')
[[ $second != "$first" ]] || fail "node$first still leads"
add_five "$survivor" 10
show "counter status --data-dir data$survivor"
grep -q "^node$second  *leader" output || fail "the status does not show the new leader"

! grep -F "$scratch" transcript || fail "the output names a path of this machine"
draw >"$picture"
