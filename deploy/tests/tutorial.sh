# shellcheck shell=bash
# shellcheck disable=SC2154,SC2016 # The variables are those of test-hosts.sh, and of the tutorial's lines.
# Part of test-hosts.sh: the stack of the host's tutorial on three machines. Host a has the project.

tutorial=docs/library/tutorial.md
export SEATS_IMAGE=127.0.0.1:0/seats:1

# Runs a line that the tutorial must have, like `manual`.
taught() { page=$tutorial manual "$@"; }

# Prints the tutorial's lines from one pattern to another, or to the end of their block.
passage() { sed -n "/$1/,/${2:-^\`\`\`}/p" "$tutorial" | grep -v '^```'; }

# Runs lines on host a, in a shell that has the tutorial's program and functions.
follow() {
  local lines
  lines=$(grep '^inside()' "$tutorial" && passage '^roll()' && echo "$1")
  on a "PATH=\$PWD/target/debug:\$PATH timeout 600 bash -ec ${lines@Q}"
}

deploy_seats() { on a "$(grep '^SUM=.* docker stack deploy' "$tutorial" || echo false)"; }

# Runs a command of `seats` in a node of a host.
seats_at() { at "$1" exec "$(at "$1" ps --quiet --latest --filter name=seats_ --filter health=healthy)" /seats "${@:2}"; }
all_seats_vote() { seats_at "$1" health && says '"answering":3' seats_at "$1" status --json; }

# Calls a node from its host, which needs no published port: `call_seats HOST ROUTE JSON`.
call_seats() {
  local address
  address=$(at "$1" network inspect docker_gwbridge |
    jq --raw-output --exit-status 'first(.[0].Containers | del(."ingress-sbox")[]).IPv4Address') || return
  ip netns exec "telegraph-$1" curl --silent --show-error --fail --max-time 20 --noproxy '*' --cacert "$lab/a/certs/ca.pem" \
    --resolve "seats:8000:${address%/*}" --oauth2-bearer "$(<"$work/token")" "https://seats:8000/v1/$2" --json "$3"
}

buy_seat() { call_seats "${2:-a}" commands "{\"Buy\": {\"name\": \"$1\"}}" | grep '"Seat"'; }

# A query returns at most 1,000 holders.
seat_holders() {
  local from=0 names
  while true; do
    names=$(set -o pipefail && call_seats "$1" queries "{\"Holders\": {\"from\": $from}}" | jq --raw-output '.value[]') || return
    [[ -n $names ]] || return 0
    echo "$names"
    from=$((from + $(wc -l <<<"$names")))
  done
}

seats_are_back() {
  local host
  for host in a b c; do
    wait_until "the node of host $host" all_seats_vote "$host"
    wait_until "all seats" has_all_writes seat_holders "$host"
  done
}

copy_seats() { taught a 'docker save $SEATS_IMAGE | ssh MACHINE docker load' "ssh MACHINE docker=docker --host unix://$lab/$1/docker.sock"; }
label_seats() { taught a 'docker node update --label-add seats_nodeN=data MACHINE' "nodeN=node$1" "MACHINE=host-$2"; }
unlabel_seats() { taught a 'docker node update --label-rm seats_nodeN MACHINE' "nodeN=node$1" "MACHINE=host-$2"; }

# All three nodes begin on host a.
step_seats_install() {
  local host number
  install -D --strip "$seats" "$lab/a/target/debug/seats"
  on a "target/debug/seats certs init; target/debug/seats token add shop --allow commands,queries --tokens tokens >$work/token"
  on a "$(passage '^mkdir -p image' '^docker build'; passage '^cat >stack.yml' ^END)"
  for host in b c; do copy_seats "$host"; done
  for number in 1 2 3; do label_seats "$number" a; done
  deploy_seats
  wait_until "a cluster" all_seats_vote a
  wait_until "a sale" buy_seat guest
  echo guest >"$work/acknowledged"
}

step_seats_spread() {
  unlabel_seats 2 a
  label_seats 2 b
  wait_until "node2 to vote" seats_at b health
  # Only host a has outdated data of a node.
  taught a 'docker container prune --force --filter label=com.docker.swarm.service.name=seats_nodeN' nodeN=node2
  taught a 'docker volume rm seats_dataN' dataN=data2
  unlabel_seats 3 a
  label_seats 3 c
  seats_are_back
}

# Prints a node's name for each start or end of its containers after a moment, in the order of time.
seats_events() {
  local host
  for host in a b c; do
    at "$host" ps --all --quiet --filter name=seats_node |
      xargs --no-run-if-empty docker --host "unix://$lab/$host/docker.sock" inspect \
        --format '{{.State.StartedAt}} {{.Config.Hostname}}{{println}}{{.State.FinishedAt}} {{.Config.Hostname}}'
  done | LC_ALL=C sort | LC_ALL=C awk -v "since=$1" '$1 > since { print $2 }' | xargs
}

moment() { date --utc +%FT%T.%N; }

# Runs a line on the machine outside the Swarm, which has only `ca.pem`: `as_caller NODE TOKEN LINE`.
as_caller() {
  install -D "$lab/a/certs/ca.pem" "$lab/home/certs/ca.pem"
  ip netns exec telegraph-home env --chdir "$lab/home" 'no_proxy=*' "machine=$(address_of "${homes[$1]}")" "token=$2" \
    timeout 20 bash -c "$3"
}

# The tutorial's call, at a node: `buy_outside NODE TOKEN [NAME]`.
buy_outside() {
  as_caller "$1" "$2" "$(grep '^curl .*$machine:8001' "$tutorial" | sed "s/:8001/:800$1/; s/carol/${3:-carol}/")"
}

buy_anywhere() { buy_outside $((RANDOM % 3 + 1)) "$(<"$work/token")" "$1" | grep '"Seat"'; }

# Runs a command while seats are sold. It must restart each node once, and never two at a time.
in_turn() {
  local began writer
  trap 'rm -f "$work/writing"' EXIT
  touch "$work/writing"
  keep_writing buy_anywhere &
  writer=$! began=$(moment)
  "$@"
  [[ $(seats_events "$began") == 'node1 node1 node2 node2 node3 node3' ]]
  wait_until "two more sales" has_acknowledged $(($(wc -l <"$work/acknowledged") + 2))
  rm "$work/writing"
  wait "$writer"
  wait_until "all seats" has_all_writes seat_holders a
}

serves_new_certificate() {
  says "$(<"$lab/a/certs/node.pem")" as_caller "$1" '' "curl --cacert certs/ca.pem --write-out '%{certs}' https://\$machine:800$1/livez"
}

# Renews the certificate, and replaces one caller's token by another's: `change_secrets OLD NEW`.
change_secrets() {
  local number old new before lines
  old=$(<"$work/token") before=$(<"$lab/a/certs/node.pem")
  lines=$(passage '^machine=' ^roll | sed "s/ till / $2 /")
  # The writer must go on with the old token until all nodes know the new one.
  in_turn follow "$lines; echo \$token >$work/new-token"
  new=$(<"$work/new-token")
  [[ $(<"$lab/a/certs/node.pem") != "$before" ]]
  for number in 1 2 3; do
    serves_new_certificate "$number"
    wait_until "node$number to take the old token" says '"Seat"' buy_outside "$number" "$old"
  done

  echo "$new" >"$work/token"
  in_turn follow "$(passage '^seats token revoke' | sed "s/ shop / $1 /")"
  for number in 1 2 3; do
    wait_until "node$number to take the new token" says '"Seat"' buy_outside "$number" "$new"
    says '"status":401' buy_outside "$number" "$old"
  done
}

# All nodes are on host a, whose address the certificate does not have yet.
step_seats_secrets() {
  local homes=([1]=a a a)
  refuses "no alternative certificate subject name" buy_outside 1 "$(<"$work/token")"
  change_secrets shop till
}

# The same on three machines, of which the certificate names only the first.
step_seats_spread_secrets() {
  local homes=([1]=a b c)
  follow "seats certs renew --host $(address_of b) --host $(address_of c)"
  change_secrets till kiosk
}

# Host b lacks the new image at first, and later node3 is down.
step_seats_new_image() {
  local next=127.0.0.1:0/seats:2 began rolling host
  began=$(moment)
  refuses paused follow "$(passage "^export SEATS_IMAGE=.*:2")"
  [[ $(seats_events "$began") == 'node1 node1 node2' ]]
  taught a 'docker service rollback seats_nodeN' nodeN=node2
  seats_are_back

  for host in b c; do SEATS_IMAGE=$next copy_seats "$host"; done
  at a service scale seats_node3=0
  wait_until "node3 to be missed" says '"answering":2' seats_at a status --json
  began=$(moment)
  SEATS_IMAGE=$next follow roll >"$work/rolling" &
  rolling=$!
  wait_until "roll to wait" awk '/2 are needed/ { refusals++ } END { exit refusals < 3 }' "$work/rolling"
  [[ -z $(seats_events "$began") ]]
  at a service scale seats_node3=1
  wait "$rolling"
  [[ $(at a service ls --filter name=seats_ --format '{{.Image}}' | sort -u) == "$next" ]]
  seats_are_back
}

seats_volumes() { for host in a b c; do at "$host" volume ls --quiet --filter name=seats_data; done; }

step_seats_power_cuts() {
  local before
  before=$(seats_volumes)
  cut_thrice buy_seat seats_are_back
  [[ $(seats_volumes) == "$before" ]]
}

step_seats_replacement() {
  lose_host c
  wait_until "the Swarm to go on" unlabel_seats 3 c
  manual a 'docker node demote HOST' HOST=host-c
  remove_host c a
  add_host c a
  SEATS_IMAGE=$(at a service ls --filter name=seats_node3 --format '{{.Image}}') copy_seats c
  label_seats 3 c
  seats_are_back
}
