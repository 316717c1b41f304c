# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of test-hosts.sh.
# Part of test-hosts.sh: five managers on two hosts. Each is lost in turn, and the other serves alone.

# `take_over HOST LOST_HOST`
take_over() {
  lose_host "$2"
  manual "$1" 'docker swarm init --force-new-cluster --advertise-addr ADDRESS' "ADDRESS=$(address_of "$1")"
  remove_host "$2" "$1"
}

away_at() { on "$1" 'manager status' | awk '$2 == "away" { print $1 }'; }

# Registers one more person, and looks for all so far: `serves_guest HOST NAME`.
serves_guest() {
  inviter=$1 register_guest "$2"
  echo "$2" >>"$work/acknowledged"
  wait_until "all accounts" has_all_writes accounts_at "$1"
}

step_pair() {
  new_swarm
  copy_images old a
  add_host b a old
  TELEGRAPH_TAG=old TELEGRAPH_MAX_ROUND_TRIP=1s on a \
    "deploy/up.sh --stack deploy/stack.yml --no-people --registration invite --publish 8000 --address ${addresses%,*}"
  cp -r "$lab/a/deploy/created/telegraph/certs" "$work/copy"
  give_certificates b
  serves_guest b guest1
}

# A new build takes the tag of the image that runs.
step_moved_tag() {
  local before
  copy_images new b
  at b tag telegraph-manager:{new,old}
  before=$(on b 'running_in manager-b')
  on b "docker kill \$(container_of manager-b-1)"
  wait_until "the manager to return" on b "has_stepped manager-b '$before' && has_voters 5"
}

step_without_a() {
  take_over b a
  wait_until "the leader to be missed" refuses "add --accept-loss" on b 'deploy/data.sh recover'
  manual b 'deploy/data.sh recover --accept-loss'
  serves_guest b guest2
  manual b 'deploy/up.sh --no-people'
  on b 'has_voters 3'
}

# The images go from containerd's store to the classic one.
step_second_host() {
  add_host a b
  manual b 'save_images | ssh HOST docker load' "ssh HOST docker=docker --host unix://$lab/a/docker.sock"
  give_certificates a
}

step_three_and_two() {
  local name
  manual a 'deploy/up.sh --no-people --publish PORT' PORT=8000
  on a 'has_voters 5'

  manual b 'docker service scale --detach telegraph_manager-b=2'
  wait_until "one to end" says manager-b away_at a
  name=$(away_at a | grep manager-b)
  wait_until "its removal" manual a 'manager member remove NAME' "NAME=$name"
  wait_until "its volume to go" manual b 'delete_data NAME' "NAME=$name"
  wait_until "five voters" on a 'has_voters 5'
  manual a renew_roster
  serves_guest a guest3
}

step_without_b() {
  local name
  take_over a b
  wait_until "three to go on" says "5, 3 answer" serves a
  refuses "zone b has no host" on a 'deploy/up.sh --no-people'
  for name in $(away_at a); do manual a 'manager member remove NAME' "NAME=$name"; done
  manual a 'deploy/up.sh --no-people'
  on a 'has_voters 3'
  serves_guest a guest4
}
