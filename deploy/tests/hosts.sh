# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of common.sh.
# Three Docker hosts on this machine, each with an engine and a network of its own, joined by a switch.
# Needs root. To be sourced after common.sh, by test-swarm.sh and test-hosts.sh. If `new_engine` names
# an unpacked Docker Engine of version 26 or later, host b runs that, with containerd's image store.

hosts=(a b c)
lab=$created/lab

# Runs docker at a host.
at() { docker --host "unix://$lab/$1/docker.sock" "${@:2}"; }

address_of() { case $1 in a) echo 10.97.0.1 ;; b) echo 10.97.0.2 ;; c) echo 10.97.0.3 ;; home) echo 10.97.0.4 ;; esac }

start_switch() {
  ip netns add telegraph-switch
  touch "$lab/switch"
  ip -n telegraph-switch link add switch type bridge
  ip -n telegraph-switch link set switch up
}

start_host() {
  power_on "$1"
  wait_until "the engine of host $1" at "$1" info
}

power_on() {
  local other
  # A replacement has the address of a lost host, whose network card the others still remember.
  for other in "${hosts[@]}" home; do
    [[ ! -e $lab/$other/pid ]] || ip -n "telegraph-$other" neighbour flush to "$(address_of "$1")"
  done
  ip netns add "telegraph-$1"
  ip -n "telegraph-$1" link add eth0 type veth peer name "plug-$1" netns telegraph-switch
  ip -n telegraph-switch link set "plug-$1" master switch up
  ip -n "telegraph-$1" addr add "$(address_of "$1")/24" dev eth0
  ip -n "telegraph-$1" link set eth0 up
  ip -n "telegraph-$1" link set lo up
  start_engine "$1"
}

start_hosts() {
  local host
  mkdir -p "$lab"
  start_switch
  for host in "${hosts[@]}"; do start_host "$host"; done
  export DOCKER_HOST=unix://$lab/a/docker.sock
  at a swarm init --advertise-addr "$(address_of a)" --listen-addr "$(address_of a):2377" >/dev/null
  local token
  token=$(at a swarm join-token --quiet worker)
  for host in b c; do
    at "$host" swarm join --advertise-addr "$(address_of "$host")" --token "$token" "$(address_of a):2377" >/dev/null
  done
  for host in "${hosts[@]}"; do
    at a node update --label-add "telegraph.zone=$host" "host-$host" >/dev/null
    DOCKER_HOST='' docker save "$image" "$client_image" | at "$host" load >/dev/null
  done
}

# Starts an engine that sees its own network, processes, /run and data.
start_engine() {
  local own=$lab/$1 path=$PATH registry
  registry="\"insecure-registries\": [\"$(address_of home):5000\"]"
  mkdir -p "$own"/{data,cgroup}
  # Not the settings of this machine's engine.
  echo "{$registry}" >"$own/daemon.json"
  if [[ $1 == b && -n ${new_engine:-} ]]; then
    echo "{$registry,"' "features": {"containerd-snapshotter": true}}' >"$own/daemon.json"
    path=$new_engine/usr/sbin:$new_engine/usr/bin:$PATH
  fi
  PATH=$path nsenter --net="/run/netns/telegraph-$1" unshare --mount-proc --pid --kill-child --uts --propagation private bash -c "
    hostname host-$1
    mount --rbind /sys/fs/cgroup $own/cgroup
    mount -t sysfs sysfs /sys
    mount --rbind $own/cgroup /sys/fs/cgroup
    mount -t tmpfs tmpfs /run
    dockerd --config-file $own/daemon.json --host unix://$own/docker.sock --data-root $own/data --exec-root /run/docker \
      --pidfile /run/docker.pid --cgroup-parent /telegraph-$1 --exec-opt native.cgroupdriver=cgroupfs &
    wait
  " >>"$own/log" 2>&1 &
  echo $! >"$own/pid"
  disown
}

# Ends all processes of these hosts at once. Their files stay, also those that were not synced.
power_off() {
  local host
  for host; do kill -KILL "$(<"$lab/$host/pid")" || true; done
  for host; do
    ip -n telegraph-switch link delete "plug-$host"
    wait_until "host $host to end" has_ended "$host"
    ip netns delete "telegraph-$host"
    rm "$lab/$host/pid"
    find /sys/fs/cgroup/{,*/}"telegraph-$host" -depth -type d -delete 2>/dev/null || true
  done
}

# Ends a host without warning, with all its processes and files.
lose_host() {
  power_off "$1"
  wait_until "its files to go" rm -rf "${lab:?}/$1"
}

has_ended() { [[ -z $(ip netns pids "telegraph-$1") ]]; }

stop_hosts() {
  local host
  for host in "${hosts[@]}" home; do [[ ! -e $lab/$host/pid ]] || lose_host "$host"; done
  [[ ! -e $lab/switch ]] || ip netns delete telegraph-switch
}

# Pulls the plug of a host, and puts it back.
cut_host() { ip -n telegraph-switch link set "plug-$1" down; }
heal_host() { ip -n telegraph-switch link set "plug-$1" up; }

# Whether the managers at a host see a leader and a majority.
serves() { DOCKER_HOST=unix://$lab/$1/docker.sock manager status; }
misses_majority() { ! serves "$1"; }

# Registers a person from a container at a host.
register_at() {
  local name=visitor-$RANDOM
  at "$1" run --rm --network "$stack" --volume "$TELEGRAPH_CERTS/ca.pem:/ca.pem:ro" \
    --volume "$created/password:/password:ro" "$client_image" --ca /ca.pem --password-file /password \
    --timeout 60 --dns identity-manager --sweep "$TELEGRAPH_SUBNET" register "$name"
}

# Brings up five managers, unless they are there.
up_in_zones() {
  has_voters 5 2>/dev/null || install_stack "$deploy/stack.yml"
  wait_until "five voters" has_voters 5
}

hosts_two_zones() {
  up_in_zones
  # A host that is cut off gives no new container a network.
  DOCKER_HOST=unix://$lab/b/docker.sock bring_online carol
  cut_host b
  register_at a >/dev/null
  wait_until "two to miss the others" misses_majority b
  if at b exec "$stack-carol" /telegraph --profile /profile/late --timeout 5 register late 2>/dev/null; then
    echo "a minority accepted a registration"
    return 1
  fi
  heal_host b
  wait_until "five voters again" has_voters 5
  echo "zone a goes on alone, zone b decides nothing, and both are one cluster again"
}

term() { manager status --json | grep -o '"term":[0-9]*' | sort -u; }

hosts_one_way() {
  up_in_zones
  manager transfer manager-a-1
  local before
  before=$(term)
  # Host b sends, and hears nothing from the others.
  local rule=(-i eth0 -s "$(address_of a)" -j DROP)
  ip netns exec telegraph-b iptables -I INPUT "${rule[@]}"
  register_at a >/dev/null
  wait_until "two to miss the others" misses_majority b
  ip netns exec telegraph-b iptables -D INPUT "${rule[@]}"
  wait_until "five voters again" has_voters 5
  # Nobody had to vote again.
  [[ $(term) == "$before" ]]
  echo "a host that hears nothing disturbs none of the others"
}

# Brings up two, two and one managers, unless they are there.
up_in_three_zones() {
  local host
  ! docker service inspect "${stack}_manager-c" >/dev/null 2>&1 || return 0
  for host in "${hosts[@]}"; do
    DOCKER_HOST=unix://$lab/$host/docker.sock remove container "$people" --all
  done
  wait_until "the managers and their network to go" remove_stack
  for host in "${hosts[@]}"; do
    wait_until "the containers of host $host to end" has_none "$host"
    DOCKER_HOST=unix://$lab/$host/docker.sock remove volume "$of_stack"
  done
  install_stack "$deploy/stack-three-zones.yml"
  wait_until "five voters" has_voters 5
}

hosts_three_zones() {
  local host other
  up_in_three_zones
  # Without host a, which alone manages the Swarm, no new container gets a network.
  for host in a b; do DOCKER_HOST=unix://$lab/$host/docker.sock bring_online "person-$host"; done
  # Host a first: when it is back, Docker replaces the managers of hosts that it has missed, one by one.
  for host in a b c; do
    [[ $host == a ]] && other=b || other=a
    cut_host "$host"
    wait_until "the others to go on without zone $host" serves "$other"
    at "$other" exec "$stack-person-$other" /telegraph --profile "/profile/$host" --timeout 60 \
      register "without-$host" >/dev/null
    heal_host "$host"
    wait_until "five voters with zone $host" has_voters 5
  done
  echo "each of the three zones was lost, and the others went on"
}

hosts_bad_version() {
  up_in_three_zones
  local host other=telegraph-manager:other
  printf 'FROM %s\nCMD ["serve", "--of-another-version"]\n' "$image" | quietly docker build --tag "$other" -
  for host in b c; do docker save "$other" | at "$host" load >/dev/null; done
  wait_until "all tasks" is_settled
  for _ in 1 2; do
    says "does not start" deploy "$deploy/stack-three-zones.yml" "$other"
    wait_until "four of five to go on" serves_with 4
  done
  register_at b >/dev/null
  # Without a tag, the version that runs, and not the one that was tried.
  TELEGRAPH_TAG='' deploy "$deploy/stack-three-zones.yml"
  wait_until "five voters" has_voters 5
  echo "a version that does not start was tried twice by one manager, and the others went on"
}

# The managers beside the command are the first to get a version that starts, but hears no other.
hosts_deaf_version() {
  up_in_three_zones
  local host before other=telegraph-manager:other
  printf 'FROM %s\nENV TELEGRAPH_RAFT_LISTEN=127.0.0.1:7000\n' "$image" | quietly docker build --tag "$other" -
  for host in b c; do docker save "$other" | at "$host" load >/dev/null; done
  before=$(running_in manager-b manager-c)
  TELEGRAPH_PATIENCE=40 says "cannot spare a voter" deploy "$deploy/stack-three-zones.yml" "$other"
  TELEGRAPH_PATIENCE=40 deploy "$deploy/stack-three-zones.yml" "$image"
  wait_until "five voters" has_voters 5
  [[ $(running_in manager-b manager-c) == "$before" ]]
  echo "a version that starts but does not join reached one zone, and was rolled back"
}

serves_with() { manager status | grep "voters    5, $1 answer"; }

has_none() { [[ -z $(at "$1" ps --all --quiet --filter "$of_stack") ]]; }

# Prints the directory with bob's profile at a host.
volume_at() { at "$1" volume inspect --format '{{.Mountpoint}}' "$stack-bob"; }

# The messages and the key of a person are in one volume, which moves with them.
hosts_moved_client() {
  up_in_zones
  bring_online alice
  DOCKER_HOST=unix://$lab/b/docker.sock bring_online bob
  DOCKER_HOST=unix://$lab/b/docker.sock telegraph bob accept alice >/dev/null
  telegraph alice send --wait pending bob "before" >/dev/null
  DOCKER_HOST=unix://$lab/b/docker.sock wait_until "the first message" has_received bob "before"
  at b stop "$stack-bob" >/dev/null
  telegraph alice send --wait pending bob "while away" >/dev/null
  at c volume create --label "${people#label=}" "$stack-bob" >/dev/null
  cp --archive "$(volume_at b)/." "$(volume_at c)"
  at b rm "$stack-bob" >/dev/null
  DOCKER_HOST=unix://$lab/c/docker.sock bring_online bob
  DOCKER_HOST=unix://$lab/c/docker.sock wait_until "the message" has_received bob "while away"
  echo "bob moved to another host with his volume, and got what waited for him"
}
