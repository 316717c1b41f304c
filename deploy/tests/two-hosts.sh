# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of test-hosts.sh.
# Part of test-hosts.sh: five managers on two hosts. Each is lost in turn, the other serves alone, and
# the lost one returns with its disk.

# `take_over HOST LOST_HOST`
take_over() {
  power_off "$2"
  heal_host "$1"
  manual "$1" 'docker swarm init --force-new-cluster --advertise-addr ADDRESS' "ADDRESS=$(address_of "$1")"
  remove_host "$2" "$1"
}

# `bring_back HOST OTHER_HOST`
bring_back() {
  start_host "$1"
  wait_until "host $1 to leave" manual "$1" 'docker swarm leave --force'
  join_host "$1" "$2"
}

away_at() { on "$1" 'manager status' | awk '$2 == "away" { print $1 }'; }

# Registers one more person, and looks for all so far: `serves_guest HOST NAME`.
serves_guest() {
  inviter=$1 register_guest "$2"
  echo "$2" >>"$work/acknowledged"
  wait_until "all accounts" has_all_writes accounts_at "$1"
}

start_bucket() {
  local endpoint
  endpoint=$(address_of home):19100
  printf '%s\n' "AWS_ENDPOINT_URL=http://$endpoint" AWS_{REGION=us-east-1,ACCESS_KEY_ID=tester,SECRET_ACCESS_KEY=only-for-this-drill} \
    >"$work/s3.env"
  serve_at_home MINIO_{UPDATE=off,BROWSER=off,ROOT_USER=tester,ROOT_PASSWORD=only-for-this-drill} \
    minio server /data/store --address "$endpoint"
  wait_until "the bucket" at_home curl --fail --request PUT --aws-sigv4 aws:amz:us-east-1:s3 --user tester:only-for-this-drill \
    --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "http://$endpoint/backups"
}

try_bucket() {
  local variables
  mapfile -t variables <"$work/s3.env"
  at_home "${variables[@]}" "$programs/telegraph-manager" backups s3://backups/pair --try-restore
}

# Checks that each host serves the same five voters, with all accounts and an open port.
is_whole_pair() {
  local host
  wait_until "five voters" on a 'has_voters 5 && has_public 2'
  [[ $(on a 'manager member list' | awk '$2 == "yes" { print substr($1, 9, 1) }' | xargs) == 'a a a b b' ]]
  for host in a b; do
    wait_until "all accounts at $host" has_all_writes accounts_at "$host"
    on "$host" check_no_rival
  done
}

step_pair() {
  new_swarm
  start_bucket
  copy_images old a
  add_host b a old
  TELEGRAPH_TAG=old TELEGRAPH_MAX_ROUND_TRIP=1s on a \
    "deploy/up.sh --stack deploy/stack.yml --no-people --publish 8000 --address ${addresses%,*} \
    --backup-url s3://backups/pair --s3 $work/s3.env --backup-recipients none --backup-log-every 2s"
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

# Host a takes a write that only the bucket gets too.
step_cut_off() {
  cut_host b
  wait_until "a write without host b" register_guest late
  wait_until "its upload" says '2 accounts' try_bucket
}

step_without_a() {
  local said before
  take_over b a
  wait_until "the leader to be missed" refuses "bucket has later writes" on b 'deploy/data.sh recover'
  docker pause "$stack-minio"
  refuses "bucket was not compared" on b 'deploy/data.sh recover'
  docker unpause "$stack-minio"

  before=$(tasks_at b)
  said=$(! manual b 'deploy/data.sh recover --accept-loss' 2>&1)
  [[ $(tasks_at b) == "$before" ]]
  says '2 accounts' on b "$(sed -n 's/^  \(deploy.data.sh \)restore/\1try-restore/p' <<<"$said")"
  on b "$(grep '^  deploy/data.sh recover' <<<"$said")"

  serves_guest b guest2
  manual b 'deploy/up.sh --no-people'
  on b 'has_voters 3'
}

# The images go from containerd's store to the classic one, which has lost its own.
step_return_a() {
  bring_back a b
  at a container prune --force
  at a image prune --all --force
  manual b 'deploy/manager.sh save-images | ssh HOST docker load' "ssh HOST docker=docker --host unix://$lab/a/docker.sock"

  refuses 'deploy/data.sh set-aside host-a' manual a 'deploy/up.sh --no-people --publish PORT' PORT=8000
  [[ -z $(tasks_at a) ]]
  says 'up to 2 accounts' manual b 'deploy/data.sh backup FILE --from HOST' "FILE=$work/lost.backup" HOST=host-a
}

rivals_in_metrics() {
  at b run --rm --network "$stack" --user 0 --volume={/usr:/usr,/lib:/lib}:ro --entrypoint /usr/bin/curl telegraph-manager:old \
    --insecure --silent https://manager-b-1:9000/metrics | grep -x 'raft_rival_nodes [1-9]'
}

# The operator overrides the refusal, and the old cluster runs again with its standby.
step_rival() {
  local before
  before=$(tasks_at b)
  refuses 'runs two clusters' on b 'deploy/up.sh --no-people --force'
  on b 'docker service scale --detach telegraph_public=2'
  wait_until "the old standby" on a 'container_of public-1 | grep . || container_of public-2 | grep .'
  wait_until "the metric" rivals_in_metrics
  refuses 'Confirm with --yes' on a 'deploy/data.sh set-aside host-b'

  manual b 'deploy/data.sh set-aside HOST' HOST=host-a
  [[ $(tasks_at b) == "$before" ]]
  compgen -G "$(at a volume inspect --format '{{.Mountpoint}}' telegraph_manager-a-1)/replaced-*/identity"
}

step_three_and_two() {
  local name
  manual a 'deploy/up.sh --no-people --publish PORT' PORT=8000
  on a 'has_voters 5'

  manual b 'docker service scale --detach telegraph_manager-b=2'
  wait_until "one to end" says manager-b away_at a
  name=$(away_at a | grep manager-b)
  wait_until "its removal" manual a 'deploy/manager.sh member remove NAME' "NAME=$name"
  wait_until "its volume to go" manual b 'deploy/manager.sh delete-data NAME' "NAME=$name"
  wait_until "five voters" on a 'has_voters 5'
  manual a 'deploy/manager.sh roster renew'
  serves_guest a guest3
  is_whole_pair
}

# Docker may restart the managers of host a at any time after the takeover, so this can be repeated.
# Its own standby is then away too, and must stay a member: `remove_zone_b STANDBY_OF_B`.
remove_zone_b() {
  local name
  for name in $(away_at a); do
    [[ $name != manager-b-* && $name != "$1" ]] || manual a 'deploy/manager.sh member remove NAME' "NAME=$name" || return
  done
  on a 'has_voters 3'
}

step_without_b() {
  local standby
  # shellcheck disable=SC2016 # The host expands it.
  standby=$(on b 'running_in public | grep -F "$(this_host)"')
  take_over a b
  wait_until "three to go on" says "5, 3 answer" serves a
  refuses "zone b has no host" on a 'deploy/up.sh --no-people'
  wait_until "zone b to be removed" remove_zone_b "${standby%% *}"
  manual a 'deploy/up.sh --no-people'
  on a 'has_voters 3'
  serves_guest a guest4
}

step_return_b() {
  bring_back b a
  refuses 'manager-b-1 was removed' manual a 'deploy/up.sh --no-people --publish PORT' PORT=8000
  manual a 'deploy/data.sh set-aside HOST' HOST=host-b
  manual a 'deploy/up.sh --no-people --publish PORT' PORT=8000
  wait_until "five voters" on a 'has_voters 5'
  manual a 'deploy/manager.sh roster renew'
  serves_guest b guest5
  is_whole_pair
}
