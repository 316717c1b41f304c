#!/usr/bin/env bash
# Sets up one server for friends: a manager with registration by invitation and daily backups, and a
# relay. Run it as root on a machine with systemd. Packages install it as telegraph-setup.
#
#   setup.sh HOST [--port PORT] [--relay-port PORT] [--programs DIR] [--restore FILE|DIR|URL [--identity FILE|-]]
#            [--backup-url s3://BUCKET/PREFIX|off] [--s3 FILE] [--backup-recipients AGE_KEY,...|none|off]
#            [--backup-log-every TIME|off] [--before MOMENT|--until MOMENT|--latest] [--past NUMBER]
#   setup.sh --uninstall
#
# HOST is the name or IP address by which people reach this machine. The ports are 8000 and 7443 unless
# given. --programs installs telegraph-manager and telegraph-relay from DIR.
# Running it again keeps keys, accounts and settings, and prints another invitation link.
# --restore starts from a backup, or from the newest state in a directory or bucket, on a machine that has your
# copy of /etc/telegraph and no accounts.
# --backup-url uploads the backups, with the AWS variables in the file of --s3.
# --backup-recipients encrypts them. A restore then needs --identity, the private key, which is not stored.
# An empty bucket needs that option, with `none` for plain backups.
# --backup-log-every archives the log too. With --before, --until or --latest, --restore goes on through it.
# --uninstall removes what this command has installed, and keeps keys, accounts, settings and backups.
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@"
set -euo pipefail
umask 022
PATH=$PATH:/usr/local/bin:/usr/sbin
etc=/etc/telegraph
config=$etc/manager.toml
authority=(--dir "$etc" --ca-key "$etc/authority/ca.key")
services=(telegraph-manager telegraph-relay)
units=$(dirname "$(realpath "$0")")/systemd
installed=/etc/systemd/system
data=/var/lib/telegraph
# The last line of an installed unit, before the checksum of the other lines.
mark='# The set-up command replaces this file, unless you edit it: '
# The services do not see this shell's settings, so the commands below must not either.
unset "${!TELEGRAPH_@}" "${!AWS_@}"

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
    if [[ ! $number =~ ^[1-9][0-9]{0,4}$ ]] || ((number > 65535)); then
      fail "'$number' is no port from 1 to 65535" 2
    fi
  done
  [[ -z $s3_file ]] || read_s3_file
  [[ -z $identity || -n $backup ]] || fail "--identity belongs to --restore" 2
  [[ ${#moment[@]} == 0 || -n $backup ]] || fail "--before, --until, --latest and --past belong to --restore" 2
}

# Sets `s3_lines`. This script is installed alone, so it cannot use bucket.sh.
read_s3_file() {
  local wrong
  [[ -f $s3_file ]] || fail "--s3: cannot read $s3_file" 2
  s3_lines=$(sed -E $'1s/^\xef\xbb\xbf//; s/^[[:space:]]+|[[:space:]]+$//g' "$s3_file")
  wrong=$(sed -nE "/^(#.*|AWS_[A-Z_0-9]+=[^[:space:]\"'\\]+)?$/!{=;q;}" <<<"$s3_lines")
  [[ -z $wrong ]] || fail "--s3 needs a file with lines such as AWS_REGION=eu-west-1, without quotes or spaces: see line $wrong" 2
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

is_taken() { grep -qsE "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$1") [0:]+ 0A " /proc/net/tcp{,6}; }

check_first_run() {
  local number
  ((${port:=8000} != ${relay_port:=7443})) ||
    fail "manager and relay can share port $port only with two addresses: see docs/server/deploy.md" 2
  for number in "$port" "$relay_port"; do
    ! is_taken "$number" || fail "another program listens at port $number"
  done
}

# Prints the first port from this one on that can be used on loopback.
free_port() {
  local number=$1
  while is_taken "$number" || ((number == port || number == relay_port)); do number=$((number + 1)); done
  echo "$number"
}

checksum() { sha256sum | cut -d ' ' -f 1; }

is_unedited() {
  [[ -f $1 ]] && [[ $(tail -n 1 "$1") == "$mark$(head -n -1 "$1" | checksum)" ]]
}

# Writes a file of a service, and has the service restarted if that is a change: `update SERVICE FILE TEXT`.
update() {
  [[ $(cat "$2" 2>/dev/null) != "$3" ]] || return 0
  touch "/run/$1.outdated"
  mkdir -p "${2%/*}"
  create "$2" <<<"$3"
}

install_unit() {
  local unit=$installed/$1.service new=$units/$1.service
  if [[ ! -e $unit ]]; then
    # A package or an archive has brought one.
    ! systemctl cat "$1" >/dev/null 2>&1 || return 0
  elif ! is_unedited "$unit"; then
    echo "$unit was edited, and is not updated. 'systemctl edit $1' keeps changes in a file of their own." >&2
    return
  elif [[ -e /lib/systemd/system/$1.service || -e /usr/local/lib/systemd/system/$1.service ]]; then
    # This one would hide theirs.
    touch "/run/$1.outdated"
    systemctl disable --quiet "$1"
    rm "$unit"
    return
  fi
  [[ -f $new || -e $unit ]] || fail "$new is missing"
  [[ ! -f $new ]] || update "$1" "$unit" "$(<"$new")"$'\n'"$mark$(checksum <"$new")"
}

# Lets a service listen at a port below 1024, if it has one: `allow_port SERVICE PORT`.
allow_port() {
  (($2 >= 1024)) || update "$1" "$installed/$1.service.d/low-port.conf" '[Service]
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
AmbientCapabilities=CAP_NET_BIND_SERVICE'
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
    install_unit "$name"
  done
  allow_port telegraph-manager "$port"
  allow_port telegraph-relay "$relay_port"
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
  local any=0.0.0.0 relay_operations
  relay_operations=$(free_port 7444)
  ((relay_operations == 7444)) || echo "TELEGRAPH_RELAY_OPERATIONS_LISTEN=127.0.0.1:$relay_operations" >>"$etc/relay.env"
  [[ ! -e /proc/net/if_inet6 ]] || any='[::]'
  echo "TELEGRAPH_RELAY_LISTEN=$any:$relay_port" >>"$etc/relay.env"
  create "$config" <<END
# The command "telegraph-manager config reference" describes all settings.
name = "manager-1"
data-dir = "$data"
backup-dir = "/var/lib/telegraph-backups"
ca = "$etc/ca.pem"
cert = "$etc/manager.pem"
key = "$etc/manager.key"
registration = "invite"
client-addresses = ["$host:$port"]
relays = ["$host:$relay_port"]
rest-listen = "$any:$port"
operations-listen = "127.0.0.1:$(free_port 9000)"
discovery-listen = "off"

# These three change when you add managers.
bootstrap-expect = 1
advertise = "127.0.0.1"
raft-listen = "127.0.0.1:$(free_port 7000)"
END
}

# Copies settings from input to output, and changes one if its option was given: `with_setting KEY OPTION VALUE`.
with_setting() {
  case $2 in
    '') cat ;;
    off) sed "/^$1 *=/d" ;;
    *) line="$1 = $3" awk "/^$1 *=/"' { $0 = ENVIRON["line"]; found = 1 } 1; END { if (!found) print ENVIRON["line"] }' ;;
  esac
}

configure_backups() {
  if [[ -n $url$recipients$log_every ]]; then
    with_setting backup-url "$url" "\"$url\"" <"$config" |
      with_setting backup-log-every "$log_every" "\"$log_every\"" |
      with_setting backup-recipients "$recipients" "[\"${recipients//,/\", \"}\"]" >"$scratch/manager.toml"
    telegraph-manager config print --config "$scratch/manager.toml" >/dev/null || fail "the settings were not changed" 2
    update telegraph-manager "$config" "$(<"$scratch/manager.toml")"
  fi
  [[ -z $s3_file ]] || (umask 077 && update telegraph-manager "$etc/s3.env" "$s3_lines")
  [[ ! -e $etc/s3.env ]] || chmod 600 "$etc/s3.env"
}

# Runs a command with the service's AWS variables.
with_s3() (
  while read -r line; do export "${line?}"; done < <(grep -s ^AWS_ "$etc/s3.env")
  "$@"
)

# A manager that has backups but no data forms no cluster, however long this script waits.
check_for_lost_data() {
  [[ $(telegraph-manager status --json --config "$config" 2>/dev/null) != *'"[-]new-cluster '* ]] ||
    fail "the manager has backups but no data, and waits for a restore: run this command again with '--restore DIRECTORY'"
}

# Fails with the program's refusal if a restore would drop archived writes: `compare FILE FLAG...`.
compare() {
  local refusal
  refusal=$(with_s3 telegraph-manager volume compare "$@" --named "$named" \
    --typed "$0 $host${identity:+ --identity ${identity@Q}} --restore")
  [[ -z $refusal || -n $is_chosen ]] || fail "$refusal"
}

# Accounts that exist are never replaced, so that a repeated command does not undo later changes.
restore() {
  local staged=restored-$$ named=$backup is_chosen=''
  [[ -z $(telegraph-manager volume describe "$data") ]] || fail "nothing was restored, because $data has data. To keep it, leave out
--restore. To give it up, run 'systemctl stop telegraph-manager', and move its contents away"
  [[ ! ${moment[*]} =~ --(before|until|past) ]] || is_chosen=yes
  if [[ ! -f $backup || -n $identity${moment[*]} ]]; then
    # Only the name of the original shows its history and its archived log.
    is_chosen=${moment[*]} compare "$backup"
    with_s3 telegraph-manager volume fetch "$backup" "$scratch/fetched.backup" ${identity:+"--identity=$identity"} "${moment[@]}"
    backup=$scratch/fetched.backup
  fi
  telegraph-manager volume check "$backup"
  [[ -n $is_chosen ]] || compare "$backup" --config "$config" --yes
  systemctl stop telegraph-manager
  install -d -m 700 -o telegraph -g telegraph "$data" "$data/$staged"
  with_s3 telegraph-manager restore "$backup" --config "$config" --data-dir "$data/$staged" ${is_chosen:+--chosen} | sed -n 1p ||
    fail "if that names another backup or moment, give it to this command"
  telegraph-manager volume reset --restored "$staged" "$data"
}

uninstall() {
  local name
  for name in "${services[@]}"; do
    ! systemctl cat "$name" >/dev/null 2>&1 || systemctl disable --quiet --now "$name"
    ! is_unedited "$installed/$name.service" || rm "$installed/$name.service"
    rm -f "/usr/local/bin/$name" "$installed/$name.service.d/low-port.conf"
    rmdir "$installed/$name.service.d" 2>/dev/null || true
    [[ ! -e $installed/$name.service ]] || echo "$installed/$name.service was edited, and stays."
    [[ ! -e /usr/bin/$name ]] || echo "$name belongs to a package: remove it with your package manager."
  done
  systemctl daemon-reload
  echo "Telegraph is stopped and uninstalled. The user 'telegraph' stays, and so do the keys, accounts and backups in
$etc, $data and $data-backups. Setting it up again continues with them."
}

start_services() {
  local name end=$((SECONDS + 120))
  systemctl enable --quiet "${services[@]}"
  for name in "${services[@]}"; do
    # A service whose program or unit was replaced still runs the old one.
    if [[ -e /run/$name.outdated ||
      $(readlink "/proc/$(systemctl show --property MainPID --value "$name")/exe") == *' (deleted)' ]]; then
      systemctl stop "$name"
    fi
    rm -f "/run/$name.outdated"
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

host='' port='' relay_port='' programs='' backup='' uninstalls='' identity='' url='' recipients='' s3_file=''
log_every='' moment=()
while (($#)); do
  case $1 in
    --port) port=${2:?--port needs a number}; shift ;;
    --relay-port) relay_port=${2:?--relay-port needs a number}; shift ;;
    --programs) programs=${2:?--programs needs a directory}; shift ;;
    --restore) backup=${2:?--restore needs a file or an s3:// URL}; shift ;;
    --identity) identity=${2:?--identity needs the file with your age key}; shift ;;
    --backup-url) url=${2:?--backup-url needs s3://BUCKET/PREFIX or off}; shift ;;
    --backup-recipients) recipients=${2:?--backup-recipients needs age keys, none or off}; shift ;;
    --backup-log-every) log_every=${2:?--backup-log-every needs a time such as 10s, or off}; shift ;;
    --past) moment+=("$1=${2:?--past needs a number}"); shift ;;
    --before | --until) moment+=("$1=${2:?$1 needs a position, or a time with its zone}"); shift ;;
    --before=* | --until=* | --past=* | --latest) moment+=("$1") ;;
    --s3) s3_file=${2:?--s3 needs a file}; shift ;;
    --uninstall) uninstalls=yes ;;
    -h | --help) usage; exit ;;
    *) [[ -z $host && $1 != -* ]] || { usage >&2; exit 2; }; host=${1,,} ;;
  esac
  shift
done
[[ -z $uninstalls || -z $host$port$relay_port$programs$backup$identity$url$recipients$s3_file$log_every${moment[*]} ]] ||
  fail "--uninstall takes no other argument" 2
[[ -n $uninstalls ]] || check_arguments
((EUID == 0)) || fail "run this as root"
[[ -d /run/systemd/system ]] || fail "this machine does not run systemd; docs/server/deploy.md has other ways"
[[ -z $uninstalls ]] || { uninstall; exit; }
if [[ -n $backup && $backup != s3://* ]]; then
  backup=$(realpath -m -- "$backup")
  [[ -f $backup || -d $backup ]] || fail "$backup is neither a file nor a directory" 2
fi
[[ -z $backup || -e $config ]] || fail "first put your copy of $etc in its place: people trust only the keys in it"
if [[ -e $config ]]; then check_earlier_run; else check_first_run; fi

scratch=$(mktemp -d)
trap 'rm -r "$scratch"' EXIT
install_services
[[ -e $config ]] || { create_keys; create_settings; }
configure_backups
grant_access
[[ -z $backup ]] || restore
start_services
telegraph-manager roster renew --config "$config" "${authority[@]}" --unattended --wait 1m >/dev/null ||
  echo "The roster was not renewed. 'telegraph-manager status --config $config' says if it needs to be." >&2
[[ -z $url$recipients ]] || telegraph-manager backup --scheduled --config "$config" >/dev/null ||
  echo "warning: the manager serves, but these backups fail until you correct that." >&2
link=$(telegraph-manager account invite --config "$config" --link --reason set-up)
url=$(sed -n 's/^backup-url *= *"\(.*\)".*/\1/p' "$config")
copied="them and $etc"
[[ -z $url ]] || copied=$etc

cat <<END
Telegraph runs on this machine, and starts with it.

Daily backups go to /var/lib/telegraph-backups${url:+ and $url}. Copy $copied to another machine.
For each further person, run: telegraph-manager account invite --link --config $config

Open these TCP ports in your firewall: $port and $relay_port.
The first person installs the client and runs this line, which works once within seven days:

telegraph web $link
END
