#!/usr/bin/env bash
# Sets up one server for friends: a manager with registration by invitation and daily backups, and a
# relay. Run it as root on a machine with systemd. Packages install it as telegraph-setup.
#
#   setup.sh HOST [--port PORT] [--relay-port PORT] [--programs DIR]
#
# HOST is the name or IP address by which people reach this machine. The ports are 8000 and 7443 unless
# given. --programs installs telegraph-manager and telegraph-relay from DIR.
# Running it again keeps keys, accounts and settings, and prints another invitation link.
set -euo pipefail
umask 022
PATH=$PATH:/usr/local/bin:/usr/sbin
etc=/etc/telegraph
config=$etc/manager.toml
authority=(--dir "$etc" --ca-key "$etc/authority/ca.key")
services=(telegraph-manager telegraph-relay)
units=$(dirname "$(realpath "$0")")/systemd
# The services do not see this shell's settings, so the commands below must not either.
unset "${!TELEGRAPH_@}"

fail() { echo "${0##*/}: $1" >&2; exit "${2:-1}"; }
usage() { sed -n '2,/^[^#]/s/^# \?//p' "$0"; }

# Prints the first address of a list in the manager's settings.
configured() { sed -n "s/^$1 *= *\[ *\"\([^\"]*\)\".*/\1/p" "$config"; }

# Creates a file from the standard input, whole or not at all.
create() { cat >"$1.new" && sync "$1.new" && mv "$1.new" "$1"; }

check_arguments() {
  local number byte='(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])'
  [[ $host != *:*:* || $host == \[* ]] || host=[$host]
  if [[ $host == 0.0.0.0 || $host == '[::]' ]] ||
    [[ ! $host =~ ^([0-9._-]*[a-z][a-z0-9._-]*|($byte\.){3}$byte|\[[0-9a-f:]+\])$ ]]; then
    fail "give the name or address by which people reach this machine, such as chat.example.org, without a port" 2
  fi
  for number in "${port:-8000}" "${relay_port:-7443}"; do
    if [[ ! $number =~ ^[1-9][0-9]{3,4}$ ]] || ((number < 1024 || number > 65535)); then
      fail "'$number' is no port from 1024 to 65535" 2
    fi
  done
}

# Takes the ports from the settings of an earlier run, and refuses to contradict them.
check_earlier_run() {
  local address relay
  address=$(configured client-addresses) relay=$(configured relays)
  [[ -n $address && -n $relay ]] || fail "$config was not written by this command, and is left alone"
  : "${port:=${address##*:}}" "${relay_port:=${relay##*:}}"
  [[ $address == "$host:$port" && $relay == *":$relay_port" ]] ||
    fail "this server is set up as $address, with a relay at $relay. To change that, edit the files in $etc" 2
}

check_first_run() {
  local number taken=' '
  for number in 7000 7444 9000 "${port:=8000}" "${relay_port:=7443}"; do
    [[ $taken != *" $number "* ]] || fail "Telegraph uses port $number for something else: choose another" 2
    ! grep -qsE "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$number") [0:]+ 0A " /proc/net/tcp{,6} ||
      fail "another program listens at port $number"
    taken+="$number "
  done
}

install_services() {
  local name
  for name in "${services[@]}"; do
    if [[ -n $programs ]]; then
      [[ -x $programs/$name ]] || fail "$programs has no $name"
      [[ ! -e /usr/bin/$name ]] || fail "$name is installed as a package: leave out --programs"
      cmp --silent "$programs/$name" "/usr/local/bin/$name" || install "$programs/$name" /usr/local/bin/
    fi
    [[ -x /usr/bin/$name || -x /usr/local/bin/$name ]] || fail "$name is missing: install it, or give --programs DIR"
    systemctl cat "$name" >/dev/null 2>&1 || install -m 644 "$units/$name.service" /etc/systemd/system/
  done
  systemctl daemon-reload
  id telegraph >/dev/null 2>&1 || useradd --system --user-group --no-create-home --shell /usr/sbin/nologin telegraph
}

create_keys() {
  mkdir -p "$etc"
  install -d -m 700 "$etc/authority"
  telegraph-manager certs init --if-missing "${authority[@]}" >/dev/null
}

# Files that were copied back from another machine have lost their group.
grant_access() {
  local files=("$etc" "$config" "$etc"/{ca.pem,manager.pem,manager.key,relay.key})
  chgrp telegraph "${files[@]}"
  chmod g+rX "${files[@]}"
}

create_settings() {
  local any=0.0.0.0
  [[ ! -e /proc/net/if_inet6 ]] || any='[::]'
  echo "TELEGRAPH_RELAY_LISTEN=$any:$relay_port" >>"$etc/relay.env"
  create "$config" <<END
# The command "telegraph-manager config reference" describes all settings.
name = "manager-1"
data-dir = "/var/lib/telegraph"
backup-dir = "/var/lib/telegraph-backups"
wait-for-restore = true
ca = "$etc/ca.pem"
cert = "$etc/manager.pem"
key = "$etc/manager.key"
registration = "invite"
client-addresses = ["$host:$port"]
relays = ["$host:$relay_port"]
rest-listen = "$any:$port"
operations-listen = "127.0.0.1:9000"
discovery-listen = "off"

# These three change when you add managers.
bootstrap-expect = 1
advertise = "127.0.0.1"
raft-listen = "127.0.0.1:7000"
END
}

# A manager that has backups but no data forms no cluster, however long this script waits.
check_for_lost_data() {
  local health
  health=$(telegraph-manager health --config "$config" 2>&1) || true
  [[ $health != *'holds backups'* ]] || fail "the manager has backups but no data, and waits for a restore:
$health
Stop it with 'systemctl stop telegraph-manager', empty its data directory, restore with '--config $config',
and run this command again"
}

start_services() {
  local name end=$((SECONDS + 120))
  systemctl enable --quiet "${services[@]}"
  for name in "${services[@]}"; do
    # A service whose program was replaced still runs the old one.
    [[ $(readlink "/proc/$(systemctl show --property MainPID --value "$name")/exe") != *' (deleted)' ]] ||
      systemctl stop "$name"
  done
  systemctl reset-failed "${services[@]}" 2>/dev/null || true
  systemctl start --no-block "${services[@]}"
  for name in "${services[@]}"; do
    until systemctl is-active --quiet "$name"; do
      if systemctl is-failed --quiet "$name" || ((SECONDS > end)); then
        journalctl --no-pager --lines 10 --unit "$name" >&2
        fail "$name does not start. Correct the cause above, and run this command again"
      fi
      check_for_lost_data
      sleep 0.5
    done
  done
}

host='' port='' relay_port='' programs=''
while (($#)); do
  case $1 in
    --port) port=${2:?--port needs a number}; shift ;;
    --relay-port) relay_port=${2:?--relay-port needs a number}; shift ;;
    --programs) programs=${2:?--programs needs a directory}; shift ;;
    -h | --help) usage; exit ;;
    *) [[ -z $host && $1 != -* ]] || { usage >&2; exit 2; }; host=${1,,} ;;
  esac
  shift
done
check_arguments
((EUID == 0)) || fail "run this as root"
[[ -d /run/systemd/system ]] || fail "this machine does not run systemd; docs/operating/deploy.md has other ways"
if [[ -e $config ]]; then check_earlier_run; else check_first_run; fi

install_services
[[ -e $config ]] || { create_keys; create_settings; }
grant_access
start_services
telegraph-manager roster renew --config "$config" "${authority[@]}" --unattended --wait 1m >/dev/null ||
  echo "The roster was not renewed. 'telegraph-manager status --config $config' says if it needs to be." >&2
link=$(telegraph-manager account invite --config "$config" --link --reason set-up)

cat <<END
Telegraph runs on this machine, and starts with it.

Daily backups go to /var/lib/telegraph-backups. Copy them and $etc to another machine.
For each further person, run: telegraph-manager account invite --link --config $config

Open these TCP ports in your firewall: $port and $relay_port.
The first person installs the client and runs this line, which works once within seven days:

telegraph web $link
END
