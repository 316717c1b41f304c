#!/usr/bin/env bash
# Installs the archives and the .deb files of a release, and runs the manual's chat on each, and on the
# programs in the directory INSTALLED. Needs root on Debian. Namespaces keep the machine as it is.
#
#   bins/release/test-programs.sh RELEASE [INSTALLED]
set -euo pipefail
if (($# > 2)) || [[ ! -f ${1:-}/SHA256SUMS ]]; then
  sed -n '2,/^[^#]/s/^# \?//p' "$0" >&2
  exit 2
fi
# All that runs within has ports of its own, and ends with it.
isolated=(timeout --signal KILL 600 unshare --net --pid --mount-proc --kill-child)
if [[ $$ != 1 || -z ${RELEASE_TEST_SCRATCH:-} ]]; then
  scratch=$(mktemp -d)
  trap 'rmdir "$scratch"' EXIT
  "${isolated[@]}" env --ignore-environment "RELEASE_TEST_SCRATCH=$scratch" "HOME=$scratch" \
    PATH=/usr/sbin:/usr/bin:/sbin:/bin "$0" "$@"
  exit
fi
scratch=$RELEASE_TEST_SCRATCH release=$(realpath "$1") installed=${2:+$(realpath "$2")}
cd "$(dirname "$0")/../.."
source bins/release/programs.sh
trap 'echo "failed: $BASH_COMMAND" >&2' ERR
set -E

chat() {
  local commands
  # shellcheck disable=SC2016 # The backticks are Markdown's.
  commands=$(sed -n '/^telegraph-manager certs init/,${/^```/q; p}' docs/messenger/one-machine.md)
  deliver "$1" directly "$commands"
  # Nobody listens at the address that Bob announces.
  deliver "$1" 'through the relay' "$(head -n 1 <<<"$commands")
    telegraph-relay serve --key certs/relay.key 2>relay.log &
    export TELEGRAPH_RELAYS=127.0.0.1 TELEGRAPH_ADVERTISE=127.0.0.1:9
    $(tail -n +2 <<<"$commands")
    telegraph-relay metrics | grep '^telegraph_relay_circuits_total [1-9]' >/dev/null"
}

deliver() {
  local said
  said=$(cd "$(mktemp -d -p "$scratch")" && PATH=$1:$PATH "${isolated[@]}" bash -ec "ip link set lo up; $3")
  [[ $(tail -n 1 <<<"$said") == *'Hello, Bob'* ]] || fail "no message arrived $2 with the programs in $1: $said"
  echo "a message arrived $2 with the programs in $1"
}

check_files() {
  local prefix=$1 name file
  for name in "${!programs[@]}"; do
    "$prefix/bin/$name" --version
    zgrep -qi '^\.TH' "$prefix/share/man/man1/$name.1.gz"
    zgrep -c 'Tokio Contributors' "$prefix/share/doc/$name/THIRD-PARTY.gz" >/dev/null
    zgrep -c "Rust's standard library" "$prefix/share/doc/$name/THIRD-PARTY.gz" >/dev/null
    bash -ec "source $prefix/share/bash-completion/completions/$name; complete -p $name" >/dev/null
    for file in "$prefix"/share/{zsh/*/"_$name",fish/*/"$name.fish","doc/$name"/LICENSE-{APACHE,MIT}}; do
      [[ -s $file ]] || fail "$file is missing"
    done
    [[ ! -f deploy/systemd/$name.service ]] || systemd-analyze verify --man=no "$name.service"
  done
  "$prefix/bin/telegraph-setup" --help >/dev/null
  zgrep -c 'Copyright (c) 2019 gRPC authors' "$prefix/share/doc/telegraph/THIRD-PARTY.gz" >/dev/null
  zgrep -c 'Unicode CLDR' "$prefix/share/doc/telegraph/THIRD-PARTY.gz" >/dev/null
}

# The entry must open a page without printing its link: first its own, then the one that runs.
check_desktop() {
  local prefix=$1 entry=$1/share/applications/telegraph.desktop home remarks
  home=$(mktemp -d -p "$scratch")
  remarks=$(desktop-file-validate "$entry" &&
    XDG_RUNTIME_DIR=$home systemd-analyze --user verify --man=no telegraph.service 2>&1) || fail "$remarks"
  [[ $remarks != *telegraph* ]] || fail "$remarks"
  grep -qx StandardOutput=null "$prefix"/*/systemd/user/telegraph.service
  grep -q '<svg' "$prefix/share/icons/hicolor/scalable/apps/$(sed -n 's/^Icon=//p' "$entry").svg"
  install /dev/stdin "$home/browser" <<'BROWSER'
#!/bin/sh
grep -o 'http://127.0.0.1:[0-9]*' "$1" >>~/opened
BROWSER
  touch "$home/opened"
  HOME=$home BROWSER=$home/browser PATH=$prefix/bin:$PATH "${isolated[@]}" bash -ec "ip link set lo up
    for times in 1 2; do
      gio launch $entry >>~/log 2>&1
      until [[ \$(wc -l <~/opened) == \$times ]]; do ((SECONDS < 60)); sleep 0.2; done
    done" || fail "the desktop entry has opened no page: $(<"$home/log")"
  [[ $(uniq "$home/opened" | wc -l) == 1 ]] || fail "the desktop entry has served a second page"
  [[ -s $home/log && $(<"$home/log") != *http://* ]] || fail "the desktop's log is empty, or has a link"
  echo "the desktop entry in $prefix opens the page"
}

# Runs the unit's command as its user, with the packaged settings, for a cluster of one.
serve_as_the_unit_does() {
  local unit=/lib/systemd/system/telegraph-manager.service command user
  read -ra command < <(sed -n 's/^ExecStart=//p' $unit)
  user=$(sed -n 's/^User=//p' $unit)
  telegraph-manager certs init --dir "$scratch/certs" --host 127.0.0.1 >/dev/null
  install -D -m 640 -g "$user" -t /etc/telegraph /usr/share/telegraph-manager/manager.toml \
    "$scratch"/certs/{ca.pem,manager.pem,manager.key}
  install -d -m 700 -o "$user" /var/lib/telegraph{,-backups}
  ip link set lo up
  setpriv --reuid "$user" --regid "$user" --clear-groups "${command[@]}" --bootstrap-expect 1 \
    --advertise 127.0.0.1 --discovery-host 127.0.0.1 2>"$scratch/log" &
  until telegraph-manager health --data-dir /var/lib/telegraph >/dev/null 2>&1; do
    kill -0 $! || fail "the manager has ended: $(<"$scratch/log")"
    sleep 0.2
  done
  kill $!
  wait $!
}

(cd "$release" && sha256sum --check --quiet SHA256SUMS)
for folder in "$scratch" /run; do mount -t tmpfs none "$folder"; done
for folder in /etc /usr /var; do
  mkdir -p "$scratch$folder"/{upper,temporary}
  mount -t overlay none -o "lowerdir=$folder,upperdir=$scratch$folder/upper,workdir=$scratch$folder/temporary" $folder
done
[[ -z $installed ]] || chat "$installed"

# Small systems tell dpkg to leave manuals out.
dpkg --install --no-triggers --path-include '*' "$release"/*.deb >/dev/null
check_files /usr
check_desktop /usr
[[ -z $(find /etc/systemd -type l -name 'telegraph*') ]] || fail "a service is enabled before it has settings"
chat /usr/bin
serve_as_the_unit_does
dpkg --install --no-triggers "$release"/*.deb >/dev/null
dpkg --purge --no-triggers "${!programs[@]}" >/dev/null
[[ -s /var/lib/telegraph/identity && -s /etc/telegraph/manager.key ]] || fail "dpkg has removed data or keys"

for archive in "$release"/*.tar.gz; do
  tar -xf "$archive" --strip-components 1 --no-overwrite-dir -C /usr/local
done
check_files /usr/local
check_desktop /usr/local
chat /usr/local/bin
