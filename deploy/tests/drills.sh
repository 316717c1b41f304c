# shellcheck shell=bash
# Drills of test-swarm.sh. Each is a function that brings up what it needs, and fails if one of its
# commands does. The last line that it prints is its result.

single=$deploy/stack-single.yml

# Deploys a new stack, and saves the name of its file as up.sh does. A rollout refuses a stack without settings.
install_stack() { TELEGRAPH_STACK_FILE=${1##*/} deploy "$1"; }

# Brings up five managers, unless they are there.
up() {
  has_voters 5 2>/dev/null || install_stack "$single"
  wait_until "five voters" has_voters 5
  [[ -e $TELEGRAPH_CERTS/ca.key.roster ]] || mend_roster 5
}

try_roster() { renew_roster --unattended 2>>"$created/renewals"; }

# Renews the roster as up.sh does, and waits until all its managers confirm keys.
mend_roster() {
  wait_until "a roster" try_roster
  ! grep panicked "$created/renewals" || return
  wait_until "$1 managers to confirm" says "$1 of its $1 managers confirm" manager status
}

# Removes the tags of test images, and the lasting names of those that have no other tag.
remove_images() {
  local name tags
  for name; do
    tags=$(docker image inspect --format '{{range .RepoTags}}{{println .}}{{end}}' "$name") || continue
    [[ $(grep -cvF "$no_registry/" <<<"$tags") == 1 ]] || tags=$name
    xargs docker image rm --force <<<"$tags"
  done
}

scale() { quietly docker service scale --detach "${stack}_manager=$1"; }

cluster_id() { manager status | awk '$1 == "cluster" { print $2 }'; }

leader() { manager status | awk '$2 == "leader" { print $1 }'; }

# Ends all managers, and deletes the data of those whose numbers are given.
stop_and_wipe() {
  scale 0
  wait_until "all managers to end" is_empty container "$of_stack"
  delete_data "${@/#/manager-}"
}

# Ends all managers and deletes everything, people included: new managers do not know them.
start_over() {
  stop_and_wipe 1 2 3 4 5
  # Beside the old backups, the managers would wait for a restore.
  docker volume rm "${stack}_backups" >/dev/null
  remove container "$people" --all
  remove volume "$people"
}

# Runs a command of `telegraph` with a profile of its own, in the container of alice. A login to her
# account would end her session.
with_profile() { telegraph alice --profile "/profile/$1" "${@:2}"; }

# Registers a person who can be looked for later.
register_witness() {
  bring_online alice
  witness=witness-$RANDOM
  with_profile "$witness" register "$witness" >/dev/null
}

# Logs in as that person on another device.
find_witness() { with_profile "$witness-$RANDOM" login "$witness" >/dev/null; }

# Logs in again and again, until the file is gone.
keep_logging_in() {
  local count=0
  while [[ -e $1 ]]; do
    with_profile load login >/dev/null || { echo "a login failed"; return 1; }
    count=$((count + 1))
  done
  echo "$count logins, none failed"
}

# Runs a command while a client logs in again and again.
under_load() {
  local running=$created/load load
  bring_online alice
  with_profile load whoami >/dev/null 2>&1 || with_profile load register load >/dev/null
  touch "$running"
  # Also if the command fails, which ends this shell.
  trap 'rm -f "$created/load"' EXIT
  keep_logging_in "$running" &
  load=$!
  "$@"
  rm "$running"
  wait "$load"
}

drill_forms() {
  # Names lead to a manager only when it is healthy, so this is also the test of the health check.
  up
  echo "one cluster of five: $(cluster_id)"
}

drill_forms_often() {
  up
  local seen=() round
  for round in {1..20}; do
    echo "round $round"
    start_over
    scale 5
    wait_until "five voters" has_voters 5
    seen+=("$(cluster_id)")
  done
  [[ $(printf '%s\n' "${seen[@]}" | sort -u | wc -l) == 20 ]]
  mend_roster 5
  echo "20 times one new cluster"
}

drill_waits_for_all() {
  up
  start_over
  scale 4
  wait_until "four to wait" sees_four
  if has_voters 4; then echo "four of five formed a cluster"; return 1; fi
  scale 5
  wait_until "five voters" has_voters 5
  mend_roster 5
  echo "four wait, and say so; with the fifth there is a cluster"
}

sees_four() { docker logs "$(containers | head -n 1)" 2>&1 | grep '4/5 nodes seen'; }

drill_restart() {
  up
  local before began
  before=$(cluster_id)
  docker kill $(containers) >/dev/null
  began=$SECONDS
  wait_until "five voters" has_voters 5
  [[ $(cluster_id) == "$before" ]]
  echo "all five killed, and back with new addresses after $((SECONDS - began)) s"
}

drill_wiped_volume() {
  up
  local before gone
  before=$(cluster_id)
  scale 4
  wait_until "one to end" has_containers 4
  gone=$(manager status | awk '$2 == "away" { print $1 }')
  delete_data "$gone"
  scale 5
  wait_until "five voters" has_voters 5
  [[ $(cluster_id) == "$before" ]]
  wait_until "the request for a roster" says "roster renew" manager status
  mend_roster 5
  echo "$gone lost its volume, and has its place again, also on the roster"
}

has_containers() { [[ $(docker ps --quiet --filter "$of_stack" | wc -l) == "$1" ]]; }

drill_lost_majority() {
  up
  register_witness
  stop_and_wipe 3 4 5
  scale 5
  wait_until "two to miss the others" misses_three
  if with_profile "late$RANDOM" --timeout 5 register "late$RANDOM" 2>/dev/null; then
    echo "a minority accepted a registration"
    return 1
  fi
  stop_and_wipe 2 3 4 5
  stopped_manager manager-1 recover --accept-loss
  scale 5
  wait_until "five voters" has_voters 5
  mend_roster 5
  find_witness
  echo "two of five decided nothing; one of them was recovered, with its accounts"
}

misses_three() { [[ $(docker exec "$(container_of manager-1)" /telegraph-manager status) == *"too few"* ]]; }

drill_grows_and_shrinks() {
  up
  scale 7
  local name
  for name in manager-6 manager-7; do
    wait_until "$name to stand by" stands_by "$name"
    manager member promote "$name"
  done
  has_voters 7
  local before
  before=$(containers)
  "$deploy/up.sh" --no-people
  wait_until "seven to confirm" says "7 of its 7 managers confirm" manager status
  [[ $(containers) == "$before" ]]
  # Swarm chooses which two end.
  scale 5
  wait_until "two to end" has_containers 5
  for name in $(manager status | awk '$2 == "away" { print $1 }'); do manager member remove "$name"; done
  wait_until "five voters" has_voters 5
  mend_roster 5
  echo "five, seven, five"
}

stands_by() { manager status | grep "^$1 *standby"; }

drill_rolling_update() {
  up
  under_load update
}

# Replaces all managers, one after the other, by those of another image.
update() {
  local other=telegraph-manager:other before
  before=$(containers)
  printf 'FROM %s\nLABEL other=%s\n' "$image" "$RANDOM" | quietly docker build --tag "$other" -
  deploy "$single" "${TELEGRAPH_OTHER_IMAGE:-$other}"
  wait_until "the update" is_settled
  wait_until "five voters" has_voters 5
  # Each ended by itself, within its grace period.
  [[ $(docker inspect --format '{{.State.ExitCode}}' $before | sort -u) == 0 ]]
}

drill_new_certificate() {
  up
  cp -r "$TELEGRAPH_CERTS" "$created/outdated"
  under_load replace_certificate
  TELEGRAPH_CERTS=$created/outdated says "is an outdated copy" deploy "$single"
}

replace_certificate() {
  certs renew >/dev/null
  deploy "$single"
  wait_until "five voters" has_voters 5
}

drill_killed_leader() {
  up
  bring_online alice
  local number name killed other registered=()
  for number in 1 2 3 4 5 6; do
    name=user$number-$RANDOM
    with_profile "$name" register "$name" >/dev/null
    registered+=("$name")
    if [[ $number == 3 ]]; then
      killed=$(leader)
      other=$(manager status | awk '$2 == "follower" { print $1; exit }')
      docker kill "$(container_of "$killed")" "$(container_of "$other")" >/dev/null
    fi
  done
  for name in "${registered[@]}"; do with_profile "$name" login >/dev/null; done
  wait_until "five voters" has_voters 5
  echo "$killed, the leader, and $other were killed among six registrations, and all six are known"
}

drill_no_names() {
  up
  bring_online alice
  local log
  # A name server that never answers.
  log=$(docker run --rm --network "$stack" --dns 192.0.2.1 --volume "$TELEGRAPH_CERTS/ca.pem:/ca.pem:ro" \
    --volume "$created/alice.password:/password:ro" "$client_image" --ca /ca.pem --password-file /password \
    --log raft_core_net::discovery=debug --dns managers.invalid --sweep "$TELEGRAPH_SUBNET" \
    register "nameless-$RANDOM" 2>&1)
  grep --quiet 'UDP sweep found=[1-9]' <<<"$log"
  local times
  times=($(awk '/discovery stage done/ { print $1 }' <<<"$log"))
  echo "a new client without names found managers after $((($(date -d "${times[-1]}" +%s%N) -
    $(date -d "${times[0]}" +%s%N)) / 1000000)) ms"
}

drill_moved_client() {
  up
  bring_online alice
  bring_online bob
  telegraph bob accept alice >/dev/null
  telegraph alice send --wait pending bob "before" >/dev/null
  wait_until "the first message" has_received bob "before"
  local before
  before=$(ip_of "$stack-bob")
  docker stop "$stack-bob" >/dev/null
  telegraph alice send --wait pending bob "while away" >/dev/null
  # Takes the address that bob had.
  docker run --detach --network "$stack" --label "${people#label=}" --name "$stack-other" "$image" \
    serve --dev >/dev/null
  docker start "$stack-bob" >/dev/null
  wait_until "the message" has_received bob "while away"
  [[ $(ip_of "$stack-bob") != "$before" ]]
  docker rm --force --volumes "$stack-other" >/dev/null
  echo "bob came back at another address, and got what waited for him"
}

ip_of() { docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$1"; }

has_received() { telegraph "$1" read --peek | grep --fixed-strings "$2"; }

drill_compose() {
  compose version >/dev/null 2>&1 || { echo "not tested: there is no Docker Compose here"; return 1; }
  trap 'quietly compose down --volumes --timeout 0' EXIT
  # The second call changes nothing, and has to succeed.
  compose up --detach
  compose up --detach
  wait_until "five voters" compose_has_voters
  compose_has_roster
  local fingerprint
  fingerprint=$(compose logs --no-color certificates | grep --only-matching --extended-regexp '[0-9a-f]{64}' | tail -n 1)
  docker run --rm --network "$stack-compose" --volume "$created/password:/password:ro" "$client_image" \
    --dns identity-manager --ca-fingerprint "$fingerprint" --password-file /password register "composed"
  swap_addresses
  wait_until "five voters" compose_has_voters
  compose run --rm certificates certs renew --dir /certs --ca-key /data/ca.key
  compose up --detach --no-deps --force-recreate manager-3
  wait_until "five voters" compose_has_voters
  compose run --rm --no-deps -T roster --wait 1m --strict on
  compose rm --stop --force manager-5
  docker volume rm "${stack}_data-5"
  compose up --detach
  compose_has_roster
  wait_until "the roster to stay strict" says "strict    on" compose exec -T manager-1 /telegraph-manager roster show
  echo "five managers without Swarm, on a roster that follows a lost volume; two have swapped their addresses"
}

# Gives each of the first two managers the address that the other one had.
swap_addresses() {
  local one other address_of_one address_of_other
  one=$(compose ps --quiet manager-1) other=$(compose ps --quiet manager-2)
  address_of_one=$(ip_of "$one") address_of_other=$(ip_of "$other")
  docker stop "$one" "$other"
  docker network disconnect "$stack-compose" "$one"
  docker network disconnect "$stack-compose" "$other"
  docker network connect --ip "$address_of_other" --alias identity-manager --alias manager-1 "$stack-compose" "$one"
  docker network connect --ip "$address_of_one" --alias identity-manager --alias manager-2 "$stack-compose" "$other"
  docker start "$one" "$other"
  [[ $(ip_of "$one") == "$address_of_other" && $(ip_of "$other") == "$address_of_one" ]]
}

compose() {
  local command=(docker compose)
  "${command[@]}" version >/dev/null 2>&1 || command=(docker-compose)
  TELEGRAPH_SUBNET=10.97.0.0/24 "${command[@]}" --project-name "$stack" --file "$deploy/compose.yml" "$@"
}

compose_has_roster() {
  wait_until "five to confirm" says "5 of its 5 managers confirm" compose exec -T manager-1 /telegraph-manager status
}

compose_has_voters() {
  compose exec -T manager-1 /telegraph-manager status | grep 'voters    5, all answer'
}
