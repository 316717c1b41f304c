# shellcheck shell=bash
# shellcheck disable=SC2154,SC2016 # The variables are those of test-hosts.sh, and of the tutorial's lines.
# Part of test-hosts.sh: the stack of the host's tutorial on three machines. Host a has the project.

tutorial=raft-core/host/TUTORIAL.md
export SEATS_IMAGE=127.0.0.1:0/seats:1

# Runs a line that the tutorial must have, like `manual`.
taught() { page=$tutorial manual "$@"; }

# Prints the tutorial's lines from one pattern to another.
passage() { sed -n "/$1/,/$2/p" "$tutorial"; }

# Runs a command of `seats` in a node of a host.
seats_at() { at "$1" exec "$(at "$1" ps --quiet --latest --filter name=seats_ --filter health=healthy)" /seats "${@:2}"; }
has_no_seats() { [[ -z $(at "$1" ps --all --quiet --filter name=seats_) ]]; }
all_seats_vote() { seats_at "$1" health && says '"answering":3' seats_at "$1" status --json; }

# Calls a node from its host, since no port is published: `call_seats HOST ROUTE JSON`.
call_seats() {
  local address
  address=$(at "$1" network inspect docker_gwbridge |
    jq --raw-output --exit-status 'first(.[0].Containers | del(."ingress-sbox")[]).IPv4Address') || return
  ip netns exec "telegraph-$1" curl --silent --show-error --fail --max-time 20 --noproxy '*' --cacert "$lab/a/certs/ca.pem" \
    --resolve "seats:8000:${address%/*}" --oauth2-bearer "$(<"$work/token")" "https://seats:8000/v1/$2" --json "$3"
}

buy_seat() { call_seats "${2:-a}" commands "{\"Buy\": {\"name\": \"$1\"}}" | grep '"Seat"'; }
seat_holders() { call_seats "$1" queries '{"Holders": {"from": 0}}' | jq --raw-output '.value[]'; }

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

# Runs the stack of 0.1.2, with all tasks on one host.
deploy_old_seats() {
  {
    sed '/^services:/q' "$lab/a/stack.yml"
    cat <<END
  seats:
    <<: *node
    hostname: node{{.Task.Slot}}
    environment: {<<: *settings, SEATS_BACKUP_DIR: "/backups/node{{.Task.Slot}}"}
    volumes: ["data:/data", "backups:/backups"]
    deploy: {replicas: 3, endpoint_mode: dnsrr, placement: {constraints: [node.hostname == host-$1]}}
volumes: {data: {name: "seats_data{{.Task.Slot}}"}, backups: {}}
END
    sed -n '/^volumes:/d; /^networks:/,$p' "$lab/a/stack.yml"
  } >"$lab/a/old.yml"
  on a 'docker stack deploy --resolve-image never -c old.yml seats'
  wait_until "a cluster on host $1" all_seats_vote "$1"
}

# The old stack has begun empty on host b. The tutorial's steps bring back the cluster of host a.
step_seats_strays() {
  local host number
  install -D --strip "$seats" "$lab/a/target/debug/seats"
  on a "target/debug/seats certs init; target/debug/seats token add shop --allow commands,queries --tokens tokens >$work/token"
  on a "$(passage '^mkdir -p image' '^docker build'; passage '^cat >stack.yml' ^END)"
  for host in b c; do copy_seats "$host"; done
  for host in a b; do
    deploy_old_seats "$host"
    wait_until "a sale" buy_seat "guest-of-$host" "$host"
    taught a 'docker service rm seats_seats'
    wait_until "the old containers to go" has_no_seats "$host"
  done

  for host in a b; do
    taught "$host" 'docker run --rm -v seats_dataN:/data -v seats_backups:/backups $SEATS_IMAGE backup /backups/dataN.backup --json' \
      dataN=data1 | tee "$work/volume-$host"
    says "guest-of-$host" taught "$host" \
      'docker run --rm --tmpfs /tmp -v seats_backups:/backups $SEATS_IMAGE dump --backup /backups/dataN.backup' dataN=data1
  done
  [[ $(jq .cluster_id "$work/volume-a") != "$(jq .cluster_id "$work/volume-b")" ]]
  for number in 1 2 3; do label_seats "$number" a; done
  taught a 'docker stack deploy --resolve-image never -c stack.yml seats'
  echo guest-of-a >"$work/acknowledged"
  wait_until "the first cluster" all_seats_vote a
  wait_until "its seat" has_all_writes seat_holders a
}

step_seats_spread() {
  unlabel_seats 2 a
  taught b 'docker volume rm seats_dataN' dataN=data2
  label_seats 2 b
  wait_until "node2 to vote" seats_at b health
  unlabel_seats 3 a
  label_seats 3 c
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
  copy_seats c
  label_seats 3 c
  seats_are_back
}
