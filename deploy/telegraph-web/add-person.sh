#!/usr/bin/env bash
# Gives a person a client of their own beside that of compose.yml, and prints their link.
#
#   add-person.sh NAME INVITATION [HOST]
#
# NAME has 2 to 32 of a-z, 0-9 and "-". INVITATION is a link from `telegraph invite`, or from the
# server's operator. HOST is a DNS name that leads to this machine; the default is NAME in front of
# TELEGRAPH_WEB_HOST. Until the person has an account, running it again replaces their link.
#
#   add-person.sh --apply
#
# Brings the containers in line with people.txt and .env, after you have edited either.
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@"
set -euo pipefail
script=$(realpath "$0")
cd "${script%/*}"
mark='# Written by add-person.sh from people.txt. Changes here are lost.'

fail() { echo "${0##*/}: $1" >&2; exit "${2:-1}"; }
usage() { sed -n '2,/^[^#]/s/^# \?//p' "$script"; }

tool=(docker compose)
docker compose version >/dev/null 2>&1 || tool=(docker-compose)
command -v "${tool[0]}" >/dev/null || fail "this needs Docker with Compose: install both"
compose() { "${tool[@]}" "$@" </dev/null; }

# Prints a variable of the environment, or else of .env, which may begin with a byte order mark.
setting() {
  printenv "$1" || [[ ! -f .env ]] || sed $'1s/^\xef\xbb\xbf//' .env |
    sed -En "s/^\s*(export\s+)?$1\s*=\s*[\"']?([^\"'#[:space:]]*).*/\2/p" | tail -n 1
}

# The same for a value that this script uses itself. Only Compose replaces the variables in one.
literal() {
  local value
  value=$(setting "$1")
  [[ $value != *'$'* ]] || fail "write $1 in .env without a variable, which this script cannot replace" 2
  echo "$value"
}

# Prints a line of name, host and peer port for each person.
people() { [[ ! -f people.txt ]] || awk '{ sub(/\r$/, "") } NF && !/^#/ { print $1, $2, $3 }' people.txt; }

# Checks such lines, whose words go into the settings of Compose and Caddy as they are.
check() {
  local name host port label='[a-z0-9]([a-z0-9-]*[a-z0-9])?' taken=" $own_host :$own_port "
  while read -r name host port; do
    [[ $name =~ ^$label$ && $name =~ ^.{2,32}$ ]] || fail "the name \"$name\" must have 2 to 32 of a-z, 0-9 and \"-\"" 2
    [[ $host =~ ^($label\.)+[a-z]$label$ ]] || fail "\"$host\" is not a DNS name; give one as HOST" 2
    [[ $port =~ ^[1-9][0-9]{3,4}$ ]] || fail "\"$port\" in people.txt is not a port" 2
    [[ $taken != *" $host "* && $taken != *" :$port "* ]] || fail "$host or the port $port is somebody else's" 2
    taken+="$host :$port "
  done
}

service() {
  local name=$1 host=$2 port=$3 advertise
  advertise=$(setting TELEGRAPH_ADVERTISE | sed -E 's/^([^:]*|\[.*\]):[0-9]+$/\1/')
  [[ -z $advertise ]] || advertise="'$advertise:$port'"
  cat <<YAML
  person-$name:
    image: telegraph:\${TELEGRAPH_TAG:-latest}
    hostname: telegraph-web
    command: [web, --no-open]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    logging: {driver: json-file, options: {max-size: 10m, max-file: "3"}}
    environment:
      TELEGRAPH_REMOTE_URL: https://$host:\${TELEGRAPH_WEB_PORT:-443}
      TELEGRAPH_REMOTE_LISTEN: 0.0.0.0:8200
      TELEGRAPH_BEHIND_PROXY: "on"
      TELEGRAPH_LISTEN: 0.0.0.0:$port
      TELEGRAPH_ADVERTISE: $advertise
      TELEGRAPH_LANGUAGE:
      TELEGRAPH_PUSH_SERVICES:
      SSL_CERT_DIR: /etc/ssl/certs:/host-certs
    ports: ["$port:$port"]
    volumes: ["profile-$name:/profile", "/etc/ssl/certs:/host-certs:ro"]
YAML
}

site() { printf 'https://%s:%s {\n\treverse_proxy %s:8200\n}\n' "$1" "${web_port:-443}" "$2"; }

write_settings() {
  local name host port
  {
    printf '%s\n{\n\tadmin off\n}\n' "$mark"
    site "$own_host" client
    people | while read -r name host port; do site "$host" "person-$name"; done
  } >people.caddy
  # Caddy has no capability to read the private files of others.
  chmod 644 people.caddy
  cat >compose.override.yml <<YAML
$mark
services:
$(people | while read -r name host port; do service "$name" "$host" "$port"; done)
  caddy:
    command: caddy run --config /people.caddy --adapter caddyfile
    volumes: ["./people.caddy:/people.caddy:ro"]
    # Compose replaces the container when this changes.
    labels: {telegraph.sites: "$(cksum <people.caddy)"}
volumes:
  profile:
$(people | awk '{ print "  profile-" $1 ":" }')
YAML
}

add() {
  local name=${1,,} invitation=$2 host=${3:-} before port line advice
  [[ $name$host != *[[:space:]]* && -n $name ]] || fail "NAME and HOST must be one word each" 2
  before=$([[ ! -f people.txt ]] || cat people.txt)
  line=$(people | awk -v name="$name" '$1 == name')
  local remedy="they get a link from: ${tool[*]} exec person-$name /telegraph browsers pair phone"
  if [[ -z $line ]]; then
    host=${host:-$name.$own_host}
    port=$(people | awk -v last="$own_port" '$3 > last { last = $3 } END { print last + 1 }')
    while [[ -n $(ss -Hltn "sport = :$port" 2>/dev/null) ]]; do ((port++)); done
    line="$name ${host,,} $port"
    remedy="add the line \"$line\" to people.txt and use --apply, or delete the volume profile-$name"
    { people; echo "$line"; } | check
    { [[ -z $before ]] || echo "$before"; echo "$line"; } >people.txt
  elif [[ -n $host && $line != *" ${host,,} "* ]]; then
    fail "$name has another host in people.txt; to change it, edit that file and use --apply" 2
  fi
  write_settings
  if ! advice=$(compose run --rm -T "person-$name" browsers invite "$name" --invitation="$invitation"); then
    echo "$before" >people.txt
    write_settings
    fail "nobody was added. If $name has an account here, $remedy"
  fi
  # The others' clients keep running, because a restart would take them offline.
  compose up --detach "person-$name" caddy >&2
  read -r name host port <<<"$line"
  echo "$host must lead to this machine. Open the TCP port $port, unless your server has a relay." >&2
  echo "$advice"
}

[[ ${1:-} != --help && ${1:-} != -h ]] || { usage; exit; }
[[ $* == --apply || $# == [23] ]] || { usage >&2; exit 2; }
exec 9<.
flock 9
own_host=$(literal TELEGRAPH_WEB_HOST)
web_port=$(literal TELEGRAPH_WEB_PORT)
own_port=$(literal TELEGRAPH_PEER_PORT)
own_port=${own_port:-7100}
[[ -n $own_host ]] || fail "set TELEGRAPH_WEB_HOST in .env first" 2
for file in {docker-,}compose.override.y{a,}ml; do
  [[ ! -s $file || $(head -n 1 "$file") == "$mark" ]] || fail "$file is your own; move its settings into compose.yml first" 2
done
people | check

if [[ $1 == --apply ]]; then
  write_settings
  compose up --detach --remove-orphans
else
  add "$@"
fi
