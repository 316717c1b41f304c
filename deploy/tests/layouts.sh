# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # The variables are shared with test-journey.sh and common.sh.
# The layouts of test-journey.sh, operated as docs/server says. Each has four functions:
#
#   NAME_up       starts it with a strict roster. It sets `link` to the first invitation, and either
#                 `network` to the Docker network of its people or `address` to the one that they dial
#   NAME_manager  runs a command of telegraph-manager
#   NAME_restore  makes a backup, deletes the data of all managers, and restores it
#   NAME_down     removes it

network=''

link_in() { grep -o 'telegraph:invite/.*'; }

# Prints the file of the newest backup in the output of `backups`.
newest_in() { awk 'END { print $NF }'; }

# The server is a container that boots systemd, with a cable to this machine.
server_up() {
  local before
  address=10.94.0.2:443
  cp --archive "${TELEGRAPH_DEBIAN:?name a tree of Debian}" "$created/server"
  systemd-nspawn --quiet --boot --register=no --keep-unit --console=passive --directory "$created/server" \
    --network-veth-extra=tg-journey:eth0 --bind-ro "$deploy:/deploy" --bind-ro "$programs:/programs" >/dev/null &
  server=$!
  wait_until "the server to boot" in_server systemctl is-active multi-user.target
  ip address add 10.94.0.1/29 dev tg-journey
  ip link set tg-journey up
  in_server sh -ec 'ip address add 10.94.0.2/29 dev eth0; ip link set eth0 up; ip route add default via 10.94.0.1'
  # Another program has a port that the manager would like.
  in_server systemd-run --unit other --socket-property ListenStream=127.0.0.1:9000 true
  link=$(set_up_server --port 443 | link_in)
  server_manager roster renew --dir /etc/telegraph --ca-key /etc/telegraph/authority/ca.key --strict on
  before=$(server_state)
  set_up_server
  [[ $(server_state) == "$before" ]]
  [[ $(in_server ss -Hlntu | awk '$5 !~ /^127\./ { sub(/.*:/, "", $5); print $5 }' | sort | xargs) == '443 7443' ]]
  server_updates_units
  server_moves_relay
  says "invitation" in_server /programs/telegraph --profile /root/uninvited --manager "$address" \
    --ca /etc/telegraph/ca.pem --password-file /etc/machine-id register uninvited
  wait_until "the first scheduled backup" in_server telegraph-manager backups /var/lib/telegraph-backups
}

in_server() { nsenter --all --target "$(pgrep --parent "$server" --exact systemd)" env -i PATH=/usr/local/bin:/usr/bin "$@"; }

set_up_server() { in_server /deploy/setup.sh "${address%:*}" --programs /programs "$@"; }

# A later release has other units. The operator has edited that of the relay.
server_updates_units() {
  in_server sh -ec 'mkdir /later; cp -r /deploy/setup.sh /deploy/systemd /later; sed -i s/=65536/=4096/ /later/systemd/*.service
    sed -i 1i#edited /etc/systemd/system/telegraph-relay.service'
  says "telegraph-relay.service was edited" in_server /later/setup.sh "${address%:*}"
  in_server grep 'open files *4096 ' "/proc/$(in_server systemctl show --property MainPID --value telegraph-manager)/limits"
  in_server grep =65536 /etc/systemd/system/telegraph-relay.service
  in_server sed -i 1d /etc/systemd/system/telegraph-relay.service
}

# The relay gets port 443 too, at a second address.
server_moves_relay() {
  in_server ip address add 10.94.0.3/29 dev eth0
  in_server sed -i 's/^rest-listen.*/rest-listen = "10.94.0.2:443"/; s/^relays.*/relays = ["10.94.0.3:443"]/' /etc/telegraph/manager.toml
  in_server sed -i 's/RELAY_LISTEN=.*/RELAY_LISTEN=10.94.0.3:443/' /etc/telegraph/relay.env
  in_server systemctl stop telegraph-manager telegraph-relay
  set_up_server
}

server_state() {
  in_server find /etc/telegraph -type f -exec sha256sum {} + | sort
  in_server systemctl show --property MainPID telegraph-manager telegraph-relay
}

server_manager() { in_server telegraph-manager "$@" --config /etc/telegraph/manager.toml; }

server_restore() {
  server_manager backup /root/now.backup
  says "has data" set_up_server --restore /root/now.backup
  in_server /deploy/setup.sh --uninstall
  [[ -z $(in_server find /etc/systemd /usr/local -name 'telegraph*')$(in_server ss -Hlnt 'sport = 443') ]]
  set_up_server
  server_manager account show alice

  # The data is lost, and the backups are not.
  in_server systemctl stop telegraph-manager
  in_server find /var/lib/telegraph -mindepth 1 -delete
  says "waits for a restore" set_up_server
  set_up_server --restore /root/now.backup
  server_manager account show alice

  # A new machine has only copies of the settings and of one backup.
  in_server /deploy/setup.sh --uninstall
  in_server sh -ec 'rm -r /var/lib/telegraph*; /usr/sbin/userdel telegraph; chown -R root:root /etc/telegraph; mv /etc/telegraph /root/copy'
  says "your copy of /etc/telegraph" set_up_server --restore /root/now.backup
  in_server mv /root/copy /etc/telegraph
  set_up_server --restore /root/now.backup
  wait_until "the first backup" in_server telegraph-manager backups /var/lib/telegraph-backups
  [[ $(in_server telegraph-manager backups /var/lib/telegraph-backups) != *EMPTY* ]]
  server_returns_from_bucket
}

# Only the settings and an encrypted backup in MinIO are left. The server never stores the key.
server_returns_from_bucket() {
  local before object options
  start_minio "$created/minio" http 10.94.0.1
  cp "$created/minio/s3.env" "$created/server/root/"
  options=(--backup-url "$bucket" --s3 /root/s3.env --backup-recipients "$recipient")
  set_up_server "${options[@]}"
  before=$(server_state)
  says "were not changed" set_up_server --backup-recipients age1wrong
  set_up_server "${options[@]}"
  set_up_server
  [[ $(server_state) == "$before" && $(in_server stat --format %U:%a /etc/telegraph/s3.env) == root:600 ]]
  wait_until "an upload" says .backup.age server_lists_bucket
  object=$(server_lists_bucket | newest_in)
  in_server systemctl stop telegraph-manager
  in_server sh -ec 'rm -r /var/lib/telegraph*'
  says "waits for a restore" set_up_server
  says --identity set_up_server --restore "$object"
  set_up_server --restore "$object" --identity - <"$created/minio/identity"
  server_manager account show alice
  set_up_server --backup-url off --backup-recipients off
  [[ $(in_server grep -c ^backup- /etc/telegraph/manager.toml) == 1 ]]
}

server_lists_bucket() { in_server sh -ac ". /etc/telegraph/s3.env; telegraph-manager backups $bucket"; }

server_down() { stop_minio; [[ -z ${server:-} ]] || { kill "$server"; wait "$server"; }; }

compose_up() {
  network=$stack-compose
  compose up --detach
  compose_has_roster
  compose run --rm --no-deps -T roster --wait 1m --strict on
  link=$(compose_manager account invite --link)
}

compose_manager() { compose exec -T manager-1 /telegraph-manager "$@"; }

compose_restore() {
  local saved
  compose_manager backup /backups/now.backup
  compose rm --stop --force manager-{1..5}
  docker volume rm "${stack}_data-"{1..5}
  saved=$(compose run --rm --no-deps -T manager-1 backups | newest_in)
  compose run --rm --no-deps -T manager-1 restore "$saved"
  compose up --detach manager-1
  wait_until "the restored manager" compose_manager health
  compose up --detach
  compose_has_roster
}

compose_down() { compose down --volumes --timeout 0; }

swarm_up() {
  network=$stack
  deploy/up.sh --no-people --managers 3
  says "risks the quorum" deploy/up.sh --no-people --managers 1
  has_voters 3
  manager roster renew --strict on
  link=$(manager account invite --link)
}

swarm_manager() { manager "$@"; }

swarm_restore() {
  manager backup /backups/now.backup
  stop_and_wipe 1 2 3
  says "no manager runs on this host" manager status
  stopped_manager manager-1 restore "$(backups | newest_in)"
  scale 3
  wait_until "three voters" has_voters 3
  mend_roster 3
}

swarm_down() { take_down; }

published_up() {
  local host
  prepare
  wait_until "Swarm's gateway" gateway_of docker_gwbridge
  host=$(gateway_of docker_gwbridge)
  address=$host:18443
  link=$(deploy/up.sh --no-people --managers 3 --publish 18443 --relay "$host:17443" | link_in)
  [[ $(registrations | xargs) == 'invite invite' ]]
  # A mode that was set by hand stays, and so does all else, even on a host without the files of the last call.
  docker service update --detach --no-resolve-image --env-add TELEGRAPH_REGISTRATION=open "${stack}_public"
  rm -r "$created/settings"
  deploy/up.sh --no-people
  [[ $(registrations | xargs) == 'open open' ]]
  has_voters 3
  says "is set never to vote" manager member promote public-1
  renew_roster --strict on
}

published_manager() { manager "$@"; }

published_restore() {
  manager backup /backups/now.backup
  deploy/data.sh restore --yes "$(deploy/data.sh list | newest_in)"
  wait_until "the published port" has_public 1
}

published_down() { take_down; }
