# shellcheck shell=bash
# shellcheck disable=SC2154 # The variables are those of common.sh.
# Drills of test-swarm.sh for what the stack files promise: volumes, starts, backups and relays.

# Prints the directory of one of the stack's volumes on this host.
volume_of() { docker volume inspect --format '{{.Mountpoint}}' "${stack}_$1"; }

reaches_volumes() {
  [[ -w $(volume_of backups) ]] || { echo "this drill needs root, to change the volumes"; return 1; }
}

# Ends the manager that Swarm chooses, and prints its name.
end_one() {
  scale 4
  wait_until "one to end" has_containers 4
  wait_until "the others to miss it" serves_with 4
  manager status | awk '$2 == "away" { print $1 }'
}

# Runs a command of telegraph-manager beside the manager of this name.
beside() { docker exec "$(container_of "$1")" /telegraph-manager "${@:2}"; }

# Whether a command prints these words, even if it fails.
says() { [[ $("${@:2}" 2>&1) == *"$1"* ]]; }

# Ends a manager, and runs a command before Swarm can start it again.
while_down() {
  local container
  container=$(container_of "$1")
  docker kill --signal STOP "$container" >/dev/null
  "${@:2}"
  docker kill "$container" >/dev/null
}

# Gives the directory $1 the content of $2.
put_back() {
  find "$1" -mindepth 1 -delete
  cp --archive "$2/." "$1"
}

drill_former_volume() {
  up
  reaches_volumes
  local before moved volume
  before=$(cluster_id) moved=$(end_one)
  # On another host, the task finds an empty volume of the same name.
  cp --archive "$(volume_of "$moved")" "$created/former"
  delete_data "$moved"
  scale 5
  wait_until "five voters" has_voters 5
  volume=$(volume_of "$moved")
  while_down "$moved" put_back "$volume" "$created/former"
  wait_until "the outdated data to be set aside" compgen -G "$volume/replaced-*/identity"
  wait_until "five voters" has_voters 5
  [[ $(cluster_id) == "$before" ]]
  is_empty container "$of_stack" --all --filter exited=4
  mend_roster 5
  echo "$moved came back to its former volume, and has its vote again"
}

# The steps that the messages of a stack give for a manager that must lose its data.
drill_dropped_data() {
  up
  "$deploy/manager.sh" member remove manager-2
  wait_until "the advice" says "deploy/data.sh set-aside" docker service logs "${stack}_manager"
  wait_until "its data to be set aside" says replaced-TIME "$deploy/data.sh" set-aside "$(host_name "$(this_host)")"
  wait_until "five voters" has_voters 5
  mend_roster 5
  echo "a manager was removed, and came back without its data"
}

drill_first_call() {
  up
  local call
  call=$(sed -n '/^## A stack/,$p' "$deploy/../docs/messenger/rest-api.md" | grep -o 'curl .*')
  docker run --rm --network "$stack" --user 0 --no-healthcheck --volume={/usr:/usr,/lib:/lib}:ro --entrypoint /usr/bin/dash \
    --volume "$TELEGRAPH_CERTS/ca.pem:/ca.pem:ro" "$image" -c "$call" | grep -o /heartbeat
  echo "curl reaches a new stack by the name identity-manager"
}

drill_long_start() {
  up
  reaches_volumes
  local slow view container
  slow=$(end_one)
  view=$(volume_of "$slow")/view
  # A pipe in place of a file holds the manager while it opens its view.
  mv "$view/view/current" "$created/current"
  mkfifo --mode 666 "$view/view/current"
  scale 5
  wait_until "the start" says "is starting" beside "$slow" status
  container=$(container_of "$slow")
  # None of the checks that fail meanwhile may count.
  sleep 30
  [[ $(docker inspect --format '{{.State.Health.Status}}' "$container") == starting ]]
  if has_failed_checks "$container" 1; then return 1; fi
  docker stop "$container" >/dev/null
  [[ $(docker inspect --format '{{.State.ExitCode}}' "$container") == 0 ]]
  wait_until "the next start" says "is starting" beside "$slow" status
  while_down "$slow" mv "$created/current" "$view/view/current"
  wait_until "five voters" has_voters 5
  [[ ! -e $view/view.corrupt-1 ]]
  echo "$slow was left to start for 30 s; a stop and a kill meanwhile cost no rebuild"
}

drill_scheduled_backup() {
  up
  reaches_volumes
  says "limited to 1536 MB" manager doctor --all
  register_witness
  local volume own=${stack}_manager-1 saved
  volume=$(volume_of backups)
  wait_until "the first backup" compgen -G "$volume/$own/*.backup"
  # Without a backup, the next one is due at once.
  while_down manager-1 rm -r "${volume:?}/$own"
  wait_until "the next backup" compgen -G "$volume/$own/*.backup"
  stop_and_wipe 1 2 3 4 5
  scale 5
  wait_until "the managers to wait for a restore" says "deploy/data.sh restore" "$deploy/manager.sh" status
  wait_until "all five to start" says 5/5 docker service ls --filter "name=${stack}_manager"
  stop_and_wipe 1 2 3 4 5
  saved=$(backups "/backups/$own")
  stopped_manager manager-1 restore "${saved##* }"
  scale 5
  wait_until "five voters" has_voters 5
  mend_roster 5
  find_witness
  echo "all data volumes were lost, and a scheduled backup brought the accounts back"
}

drill_busy_host() {
  up
  local before
  mapfile -t before < <(containers)
  docker kill --signal STOP "${before[@]}" >/dev/null
  wait_until "six failed health checks" has_failed_checks "${before[0]}" 6
  docker kill --signal CONT "${before[@]}" >/dev/null
  wait_until "five voters" has_voters 5
  [[ $(containers | xargs) == "${before[*]}" ]]
  echo "all managers stood still for six health checks, and none was restarted"
}

has_failed_checks() { (($(docker inspect --format '{{.State.Health.FailingStreak}}' "$1") >= $2)); }

# Prints this host's address in one of Docker's networks.
gateway_of() { docker network inspect --format '{{(index .IPAM.Config 0).Gateway}}' "$1"; }

drill_relay() {
  local address
  address=$(gateway_of docker_gwbridge):17443
  "$deploy/up.sh" --no-people --relay "$address"
  # A call without the option keeps the relay.
  "$deploy/up.sh" --no-people
  wait_until "the managers to name it" says "$address accepts" manager doctor --all
  wait_until "the roster" says "5 of its 5 managers confirm" manager status
  bring_online "relayed-$RANDOM"
  wait_until "a line" has_line
  "$deploy/up.sh" --no-people --relay off
  is_empty service "$of_relay"
  echo "one option starts a relay, at which a new person can be called, and removes it"
}

has_line() { [[ $(relay metrics) == *$'\n'"telegraph_relay_lines "[1-9]* ]]; }

drill_compose_relay() {
  compose version >/dev/null 2>&1 || { echo "not tested: there is no Docker Compose here"; return 1; }
  local file=(--file "$deploy/compose-relay.yml")
  TELEGRAPH_RELAYS=$(gateway_of docker_gwbridge):17444
  export TELEGRAPH_RELAYS TELEGRAPH_RELAY_PORT=17444
  trap 'quietly compose --file "$deploy/compose-relay.yml" down --volumes --timeout 0' EXIT
  compose "${file[@]}" up --detach
  wait_until "the relay" says "17444 accepts" compose "${file[@]}" exec -T manager-1 /telegraph-manager doctor --all
  compose_has_roster
  echo "a second file adds a relay that accepts the managers' passes"
}

# One service has all voters, and gets a version that starts, but hears no other manager.
drill_deaf_version() {
  up
  local before working other=telegraph-manager:deaf
  working=$(image_of manager)
  trap 'remove_images telegraph-manager:deaf >/dev/null 2>&1 || true' EXIT
  printf 'FROM %s\nENV TELEGRAPH_RAFT_LISTEN=127.0.0.1:7000\n' "$image" | quietly docker build --tag "$other" -
  for _ in 1 2; do
    TELEGRAPH_PATIENCE=30 says "does not join" deploy "$single" "$other"
    wait_until "four of five to go on" serves_with 4
  done
  before=$(running_in manager | grep -F "$working")
  deploy "$single" "$working"
  wait_until "five voters" has_voters 5
  [[ $(running_in manager | grep -cxF "$before") == 4 ]]
  [[ $(service_field manager '{{.Spec.UpdateConfig.Delay}}') == 5s ]]
  echo "a version that starts but does not join was tried twice by one manager, and rolled back"
}

# Gives the rest of a drill a stack of its own, with this name.
own_stack() {
  export TELEGRAPH_STACK=$stack-$1 TELEGRAPH_SUBNET=10.93.0.0/24 TELEGRAPH_PUBLIC_PORT=18444
  export TELEGRAPH_CREATED=$created/$1 TELEGRAPH_CERTS=$created/$1/certs
  # shellcheck source=/dev/null
  source "$deploy/common.sh"
  trap 'stop_minio; quietly take_down' EXIT
}

# Prints the newest entry of `data.sh list` that matches.
listed() { { "$deploy/data.sh" list || true; } | awk '{ print $NF }' | grep "$1" | tail -n 1; }

drill_bucket() {
  own_stack bucket
  local before options object key=$created/minio/identity
  "$deploy/up.sh" --no-people --managers 1
  bring_online alice
  remove container "$people" --all
  start_minio "$created/minio" https "$(gateway_of docker_gwbridge)"
  options=(--no-people --backup-url "$bucket" --s3 "$created/minio/s3.env" --backup-recipients "$recipient")
  says "nothing was changed" "$deploy/up.sh" --no-people --backup-recipients age1wrong
  "$deploy/up.sh" "${options[@]}"
  before=$(containers)
  "$deploy/up.sh" --no-people
  [[ $(containers) == "$before" && $(settings; variables_of manager) != *"$bucket_key"* ]]
  [[ $(variables_of public) == *"$recipient"* && $(template_of public '{{json .}}') != *-s3-* ]]
  wait_until "an upload" listed '^s3://.*age$'

  "$deploy/data.sh" backup "$created/saved"
  says --identity "$deploy/data.sh" restore --yes "$created/saved"
  # A restore asks only when it has opened the backup.
  says "Confirm with --yes" "$deploy/data.sh" restore "$created/saved" --identity - <"$key"
  manager backup /backups/now.backup.age
  says "Confirm with --yes" "$deploy/data.sh" restore "$(listed ':/backups/.*age$')" --identity "$key" </dev/null

  wait_until "the stack to go" remove_stack
  remove volume "$of_stack"
  says "wait for a restore" "$deploy/up.sh" "${options[@]}"
  object=$(listed ^s3://)
  "$deploy/data.sh" restore --yes "$object" --identity "$key"
  manager account show alice

  scale 0
  wait_until "the manager to end" is_empty container "$of_stack"
  "$deploy/data.sh" recover --accept-loss
  manager account show alice
  [[ $(backups) != *intact* ]]
  echo "the stack and all volumes were lost, and an encrypted backup in MinIO brought the accounts back"
}

# Makes a scheduled backup, and prints its path below /backups.
back_up_now() { manager backup --scheduled | sed -n 's|^Wrote /backups/||p' | grep .; }

drill_bad_hour() {
  own_stack bad-hour
  local position place earlier newest key=(--identity "$created/archive/identity")
  "$deploy/up.sh" --no-people --managers 1
  place=$(host_name "$(this_host)"):/backups
  back_up_now
  says "restores, but has no data" "$deploy/data.sh" try-restore "$place"

  start_minio "$created/archive" http "$(gateway_of docker_gwbridge)"
  "$deploy/up.sh" --no-people --backup-url "$bucket" --s3 "$created/archive/s3.env" --backup-recipients "$recipient" \
    --backup-log-every 1s
  earlier=$(back_up_now)
  bring_online alice
  remove container "$people" --all
  position=$(manager backup /backups/mark.backup.age | grep -oE 'T[0-9]+-I[0-9]+')
  manager account delete alice --yes --reason mistake

  wait_until "the deletion to be archived" says "no accounts" "$deploy/data.sh" try-restore "$bucket" "${key[@]}"
  says "The key opens" "$deploy/data.sh" list "${key[@]}"
  says " 1 account" "$deploy/data.sh" try-restore "$place" --until "$position" "${key[@]}"

  # Only the newest backup and the log have bob, and this host's copy of that backup is damaged.
  bring_online bob
  remove container "$people" --all
  newest=$(back_up_now)
  reaches_volumes
  truncate --size -1 "$(volume_of backups)/$newest"
  says damaged "$deploy/data.sh" try-restore "$place" "${key[@]}"
  wait_until "a restore from the earlier backup" \
    "$deploy/data.sh" try-restore "$place/$earlier" --latest --max-age 1h "${key[@]}"
  says "outside --max-age" "$deploy/data.sh" try-restore "$bucket" --max-age 1s "${key[@]}"

  "$deploy/data.sh" restore --yes "$bucket" --until "$position" "${key[@]}"
  says alice manager account list
  echo "an account was deleted, and the archived log in MinIO brought it back"
}

# What a second host or a change by hand could undo.
drill_guards() {
  own_stack guards
  "$deploy/up.sh" --no-people --managers 1 --registration open
  TELEGRAPH_CERTS=$created/foreign certs init
  TELEGRAPH_CERTS=$created/foreign says "has another CA" "$deploy/up.sh" --no-people
  remember restoring some.backup
  says "was interrupted" "$deploy/up.sh" --no-people --force
  forget restoring

  cp -r "$TELEGRAPH_CERTS" "$created/copy"
  manager roster draft | docker run --rm --interactive --user "$(id -u)" --volume "$TELEGRAPH_CERTS:/certs" "$image" \
    roster sign --dir /certs --strict on
  docker service update --detach --no-resolve-image --replicas 2 --env-add TELEGRAPH_REGISTRATION=closed "${stack}_public"
  "$deploy/up.sh" --no-people
  [[ $(registrations | xargs) == 'closed closed' ]]
  TELEGRAPH_CERTS=$created/copy renew_roster
  says "strict    on" manager roster show
  echo "a foreign CA, an old copy, a standby without a host and changes by hand did no harm"
}

# Runs the client of a person behind a NAT of their own: `outside NAME DOCKER_OPTION IMAGE ARGUMENT...`.
outside() {
  docker network inspect "$stack-$1" >/dev/null 2>&1 || docker network create --label "${people#label=}" "$stack-$1"
  docker volume create --label "${people#label=}" "$stack-$1"
  docker run "$2" --name "$stack-$1" --label "${people#label=}" --network "$stack-$1" --volume "$stack-$1:/profile" \
    --volume "$created/password:/password:ro" --env TELEGRAPH_PASSWORD_FILE=/password --env TELEGRAPH_TIMEOUT=120 "${@:3}"
}

# Registers such a person by an invitation, and keeps them online: `invite_outsider NAME IMAGE`.
invite_outsider() {
  outside "$1" --rm "$2" register "$1" --invitation "$(manager account invite --link)"
  outside "$1" --detach "$2" run
  wait_until "$1 to be online" says "is online" docker logs "$stack-$1"
}

# Sends a message, and waits until it is read: `tells NAME OTHER TEXT`.
tells() {
  telegraph "$1" send --wait pending "$2" "$3" >/dev/null
  wait_until "'$3'" has_received "$2" "$3"
  telegraph "$2" read "$1" >/dev/null
}

# Lets alice and bob answer each other until the file is gone, and prints how long that went on.
keep_talking() {
  local count=0 longest=0 began
  while [[ -e $1 ]]; do
    count=$((count + 1))
    began=$SECONDS
    tells alice bob "question $count."
    tells bob alice "answer $count."
    longest=$((SECONDS - began > longest ? SECONDS - began : longest))
    # The managers need the processors more.
    sleep 2
  done
  echo "$count exchanges of at most $longest s"
}

# Fails unless the managers have metrics wherever the shipped configuration of Prometheus asks for them.
feeds_prometheus() {
  local targets target
  targets=$(sed -n 's/.*names: \[\(.*-manager\)\].* port: \([0-9]*\).*/\1:\2/p' "$deploy/monitoring/prometheus.yml" | grep .)
  for target in $targets; do
    wait_until "metrics at $target" says raft_has_leader docker run --rm --network "$stack" --user 0 \
      --volume={/usr:/usr,/lib:/lib}:ro --entrypoint /usr/bin/curl "$image" --noproxy '*' --insecure --silent "https://$target/metrics"
  done
}

end_upgrade() {
  set +e
  rm -f "$created/talking"
  quietly take_down
  docker network ls --quiet --filter "$people" | xargs --no-run-if-empty docker network rm >/dev/null
  remove_images telegraph{,-manager,-relay}:test-previous >/dev/null 2>&1
}

# The scripts and programs of the last release publish a stack. It is upgraded as the changelog says, while two
# people with the clients of that release write to each other through its relay.
drill_upgrade() {
  local compatibility=$deploy/../tests/compatibility release host talker fingerprint
  release=$("$compatibility/build-release.sh" "$(tail -n 1 "$compatibility/releases/order.txt")")
  own_stack upgrade
  trap end_upgrade EXIT
  export TELEGRAPH_PATIENCE=240
  quietly "$deploy/build-image.sh" --quick --programs "$release/programs" --tag test-previous
  wait_until "Swarm's gateway" gateway_of docker_gwbridge
  host=$(gateway_of docker_gwbridge)
  TELEGRAPH_TAG=test-previous TELEGRAPH_MAX_ROUND_TRIP=1s "$release/source/deploy/up.sh" --no-people --managers 3 \
    --publish "$TELEGRAPH_PUBLIC_PORT" --relay "$host:17445"

  (umask 022 && echo "a password for this drill" >"$created/password")
  invite_outsider alice telegraph:test-previous
  invite_outsider bob telegraph:test-previous
  wait_until "bob to find alice" telegraph bob accept alice
  tells alice bob "before the upgrade"

  touch "$created/talking"
  keep_talking "$created/talking" >"$created/talked" &
  talker=$!
  TELEGRAPH_TAG=test-previous "$deploy/data.sh" backup "$created/before.backup"
  TELEGRAPH_TAG=${TELEGRAPH_TAG:-latest} "$deploy/up.sh" --no-people
  rm "$created/talking"
  wait "$talker"
  [[ $(running_in manager public | grep -cF "$(lasting_name telegraph-manager "$image")") == 4 ]]
  tells bob alice "after the upgrade"

  wait_until "the published port" has_public 1
  invite_outsider carol "$client_image"
  wait_until "alice to find carol" telegraph alice accept carol
  tells carol alice "I am new"

  fingerprint=$(manager certs fingerprint /run/secrets/ca.pem)
  says invitation outside mallory --rm "$client_image" --manager "$host:$TELEGRAPH_PUBLIC_PORT" --ca-fingerprint "$fingerprint" \
    register mallory
  [[ $(manager account list | awk 'NR > 1 { print $1 }' | sort | xargs) == 'alice bob carol' ]]
  says operations-listen curl --noproxy '*' --insecure --silent "https://$host:$TELEGRAPH_PUBLIC_PORT/metrics"
  feeds_prometheus
  echo "a published stack of the last release was upgraded during $(<"$created/talked"), and asks strangers for an invitation"
}
