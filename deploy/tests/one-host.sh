# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of test-hosts.sh.
# Part of test-hosts.sh: stack-single.yml in a Swarm with several managers. It has no pin, and knows its
# image by the id.

voters_on() { at "$1" ps --filter "name=^${stack}_manager\." --format '{{.Names}}' | awk -F . '{ print "manager-" $2 }'; }
has_voters_on() { [[ $(voters_on "$1" | wc -l) == "$2" ]]; }
set_availability() { manual a "docker node update --availability $1 HOST" "HOST=host-$2"; }

step_spread() {
  local host before
  new_swarm
  add_host c a
  for host in a c; do docker save telegraph-manager:old | at "$host" load; done
  # up.sh does not pin a placement that is written in another way.
  sed 's/\[\(node.role == manager\)\]/[ \1 ]/' deploy/stack-single.yml >"$lab/a/deploy/unpinned.yml"
  TELEGRAPH_TAG=old TELEGRAPH_MAX_ROUND_TRIP=1s on a \
    "deploy/up.sh --stack deploy/unpinned.yml --managers 3 --no-people --publish 8000 --address $addresses"
  [[ $(on a 'image_of manager') == sha256:* ]]
  serves_guest a guest1

  before=$(tasks_at a c)
  refuses "has data on several hosts" on a 'deploy/up.sh --no-people --stack deploy/stack-single.yml'
  [[ $(tasks_at a c) == "$before" ]]
}

step_gathering() {
  local name before
  set_availability pause c
  for name in $(voters_on c); do
    manual c "deploy/manager.sh member can-restart NAME && docker stop \$(deploy/manager.sh container NAME)" "NAME=$name"
    wait_until "$name to vote on host a" on a "docker exec \$(container_of $name) /telegraph-manager health && has_voters 3"
    manual a 'deploy/manager.sh roster renew'
  done
  set_availability active c

  before=$(tasks_at a c)
  on a 'deploy/up.sh --no-people --stack deploy/stack-single.yml; is_pinned manager'
  [[ $(tasks_at a c) == "$before" ]]
  serves_guest a guest2
}

# The voters' volumes are on two hosts, and no task shows which count. A host with the other image store joins too.
step_strays() {
  local host volume=data/volumes/${stack}_manager-2/_data
  manual a 'docker service scale --detach telegraph_manager=0'
  wait_until "the voters to end" has_voters_on a 0
  at a service update --detach --no-resolve-image --constraint-rm "$(pin_of manager)" "${stack}_manager"
  put_back "$lab/c/$volume" "$lab/a/$volume"
  find "$lab/a/$volume" -mindepth 1 -delete
  refuses "has data on several hosts" on a 'deploy/up.sh --no-people'

  add_host b a
  for host in b c; do on a save_images | at "$host" load; done
}

step_stray_recovery() {
  manual b 'deploy/data.sh recover --accept-loss'
  on a 'is_pinned manager; renew_roster --force'
  has_voters_on a 3
  serves_guest a guest3
}

step_pinned_power_cuts() { cut_managers_thrice; }
