#!/usr/bin/env bash
# Lets real managers fail before a real Prometheus with alerts.yml. Only the days that BackupMissing waits
# are shortened. It needs root, curl, jq and iproute2.
#
#   deploy/monitoring/test-live.sh PROGRAMS PROMETHEUS
# shellcheck disable=SC2317 # `eventually` calls these functions.
set -euo pipefail
if [[ ! -x ${1:-}/telegraph-manager || ! -x ${2:-} ]]; then
  sed -n '2,5s/^# \?//p' "$0" >&2
  exit 2
fi
# All processes, ports and disks end with these namespaces.
if (($$ != 1)); then
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  unshare --net --pid --kill-child --mount-proc "$0" "$(realpath "$1")" "$(realpath "$2")" "$work"
  exit
fi
trap 'exit 130' INT TERM
PATH=$1:$PATH prometheus=$2 rules=$(realpath "$(dirname "$0")/alerts.yml")
cd "$3"
unset "${!TELEGRAPH_@}"
ip link set lo up
voters=(manager-1 manager-2 manager-3) standbys=(public-4 public-5)
declare -A process

# Prometheus follows the files `*.target.json` as it does Docker's DNS, which names only running tasks.
start() {
  local name address never
  for name; do
    address=127.0.0.${name#*-} never=false
    [[ $name != public-* ]] || never=true
    telegraph-manager serve --name "$name" --bootstrap-expect 3 --never-votes "$never" --data-dir "$name/data" \
      --advertise "$address" --raft-listen "$address:7000" --rest-listen "$address:8000" --discovery-listen off \
      --operations-listen "$address:9000" --discovery-host=127.0.0.{1,2,3} --max-round-trip 1s \
      --backup-dir "backups/$name" --backup-every 1m \
      --ca certs/ca.pem --cert certs/manager.pem --key certs/manager.key 2>>"$name.log" &
    process[$name]=$!
    disown
    echo "[{\"targets\": [\"$address:9000\"]}]" >"$name.target.json"
  done
}

crash() {
  local name
  for name; do kill -KILL "${process[$name]}" && rm "$name.target.json"; done
}

query() { curl --silent --fail --noproxy '*' --max-time 20 127.0.0.1:9090/api/v1/query --data-urlencode "query=$1"; }
holds() { [[ $(query "$1" | jq '.data.result | length') -gt 0 ]]; }

eventually() {
  local end=$((SECONDS + 300))
  until holds "$1"; do
    ((SECONDS < end)) || { echo "FAILED: waited in vain for $1"; query ALERTS; tail -n 3 ./*.log; exit 1; }
    sleep 2
  done
  printf 'passed  %4s s  %s\n' "$SECONDS" "$1"
}

fires() { eventually "ALERTS{alertname='$1', alertstate='firing'${2:+, $2}}"; }
ends() { eventually "absent(ALERTS{alertname=~'$1'})"; }

telegraph-manager certs init --dir certs >/dev/null
mkdir backups "${voters[@]}" "${standbys[@]}"
mount -t tmpfs -o ro tmpfs backups
for name in "${voters[@]}"; do mount -t tmpfs -o size=600m tmpfs "$name"; done
sed 's/> 2 \* 86400$/> 90/; s/for: 1d$/for: 20s/' "$rules" >alerts.yml
cat >prometheus.yml <<END
global: {scrape_interval: 3s, evaluation_interval: 3s}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: telegraph
    scheme: https
    tls_config: {ca_file: certs/ca.pem, server_name: telegraph-manager}
    file_sd_configs: [{files: ['*.target.json'], refresh_interval: 3s}]
END
"$prometheus" --config.file prometheus.yml --storage.tsdb.path series --web.listen-address 127.0.0.1:9090 2>prometheus.log &
start "${voters[@]}" "${standbys[@]}"
eventually 'sum(raft_has_leader) == 5'

echo "The disk for backups has never taken one."
fires BackupMissing "backups='none'"
mount -o remount,rw backups
ends 'BackupMissing|NoLeader|NoPublishedPort|LowDisk|ChangesRefused'

echo "That disk fails again, the voters' disks fill, and the published standbys crash."
mount -t tmpfs -o ro tmpfs backups
for name in "${voters[@]}"; do fallocate --length $(($(df --output=avail "$name" | tail -n 1) - 20000))K "$name/filler"; done
crash "${standbys[@]}"
fires ChangesRefused
fires LowDisk
fires NoPublishedPort
fires BackupMissing "backups=''"
umount backups
rm ./*/filler
start "${standbys[@]}"
ends 'BackupMissing|NoLeader|NoPublishedPort|LowDisk|ChangesRefused'
eventually 'sum(raft_has_leader) == 5'

echo "Both followers crash. The leader and the standbys stay."
mapfile -t followers < <(telegraph-manager status --data-dir manager-1/data | awk '$2 == "follower" { print $1 }')
crash "${followers[@]}"
fires NoLeader
start "${followers[@]}"
ends NoLeader

echo "The port is closed on purpose."
crash "${standbys[@]}"
eventually "ALERTS{alertname='NoPublishedPort'}"
for name in "${standbys[@]}"; do telegraph-manager member remove "$name" --data-dir manager-1/data >/dev/null; done
ends NoPublishedPort
