#!/usr/bin/env bash
# Takes people through one journey on each documented layout: an invitation, a first contact under a
# strict roster, messages and files, a lost laptop, a restore of the managers, and messages again.
#
#   deploy/test-journey.sh PROGRAMS [server] [compose] [swarm] [published]
#
# PROGRAMS is the directory of the built programs. It needs Docker, Compose and jq. The layout `server`
# also needs root, systemd-nspawn, the programs of tests/minio.sh, and in TELEGRAPH_DEBIAN a tree of Debian
# with systemd and iproute2.
# shellcheck disable=SC2317 # wait_until and the traps call these functions.
set -euo pipefail
if [[ ! -x ${1:-}/telegraph ]]; then
  sed -n '2,/^[^#]/s/^# \?//p' "$0" >&2
  exit 2
fi
programs=$(realpath "$1") layouts=("${@:2}")
((${#layouts[@]})) || layouts=(server compose swarm published)
TELEGRAPH_CREATED=$(mktemp -d)
export TELEGRAPH_CREATED TELEGRAPH_CERTS=$TELEGRAPH_CREATED/certs
export TELEGRAPH_STACK=telegraph-journey TELEGRAPH_SUBNET=10.95.0.0/24 TELEGRAPH_TAG=journey
cd "$(dirname "$0")/.."
source deploy/common.sh
source deploy/tests/drills.sh
source deploy/tests/stack-drills.sh
source deploy/tests/layouts.sh
source deploy/tests/minio.sh

# Runs `telegraph` in a new container with a device's profile: `on DEVICE DOCKER_OPTION ARGUMENT...`.
on() {
  docker run "$2" --name "$stack-$1" --label "${people#label=}" --network "${network:-$stack-$1}" \
    --volume "$stack-$1:/profile" --volume "$created/files:/files" \
    --env "TELEGRAPH_PASSWORD_FILE=/files/$1" --env TELEGRAPH_TIMEOUT=60 "$client_image" "${@:3}"
}

# Gives a new device its account by a command, and keeps it online: `new_device DEVICE ARGUMENT...`.
# Unless the layout names a network, each device is alone behind a NAT of its own.
new_device() {
  echo "the password of $1" >"$created/files/$1"
  docker volume create --label "${people#label=}" "$stack-$1"
  [[ -n $network ]] || docker network create --label "${people#label=}" "$stack-$1"
  on "$1" --rm --json "${@:2}" >"$created/$1.json"
  on "$1" --detach run
  wait_until "$1 to be online" says "is online" docker logs "$stack-$1"
}

# `writes DEVICE NAME OTHER_DEVICE TEXT`
writes() {
  telegraph "$1" send --wait pending "$2" "$4"
  wait_until "'$4'" has_received "$3" "$4"
}

sends_file() {
  local number
  head -c 300000 /dev/urandom >"$created/files/$1.bin"
  telegraph "$1" files send "$2" "/files/$1.bin" &
  wait_until "the offer" says "$1.bin" telegraph "$2" files
  number=$(telegraph "$2" files --json | jq '[.. | .number? // empty] | max')
  telegraph "$2" files accept "$number"
  wait_until "the file" telegraph "$2" files save "$number" "/profile/$1.bin"
  wait $!
  docker cp "$stack-$2:/profile/$1.bin" - | tar -xO | cmp - "$created/files/$1.bin"
}

# Whether a device has one contact, with a confirmed key, for whom a condition of jq holds.
has_one_contact() {
  telegraph "$1" contacts --json |
    jq --exit-status "[.contacts[] | select(.standing != \"you\")] | length == 1 and (.[0] | (.unconfirmed | not) and $2)"
}

meet() {
  local invitation
  [[ $(operate roster show) == *"strict    on"* ]]
  new_device alice register alice --invitation "$link"
  invitation=$(telegraph alice invite --json --invitation "$(operate account invite)")
  [[ -n $network || $(jq --raw-output '.managers[]' <<<"$invitation") == "$address" ]]
  new_device bob register bob --invitation "$(jq --raw-output .link <<<"$invitation")"
  telegraph bob send alice "may I?"
  wait_until "the request" telegraph alice accept bob
  writes alice bob bob "hello, Bob"
  writes bob alice alice "hello, Alice"
  has_one_contact alice '.username == "bob"'
  has_one_contact bob '.username == "alice"'
  [[ -n $network ]] || has_one_contact bob '.path == "relayed"'
  sends_file alice bob
  sends_file bob alice
}

# Alice has only what she was told to keep at her registration.
lose_laptop() {
  local kept
  jq --raw-output .recovery_code "$created/alice.json" >"$created/files/code"
  read -ra kept < <(jq --raw-output .recovery_command "$created/alice.json" | xargs)
  new_device replacement "${kept[@]:1}" --code-file /files/code --new-password-file /files/replacement
  wait_until "bob to learn of the new key" has_one_contact bob .new_key_since_unix_ms
  wait_until "the lost laptop to go offline" is_empty container "name=^$stack-alice$"
  writes replacement bob bob "from my new laptop"
  writes bob alice replacement "welcome back"
  has_one_contact bob '.username == "alice"'
}

journey() {
  "${layout}_up"
  meet
  lose_laptop
  "${layout}_restore"
  [[ $(operate roster show) == *"strict    on"* ]]
  writes replacement bob bob "after the restore"
  writes bob alice replacement "still here"
  new_device carol register carol --invitation "$(operate account invite --link)"
  wait_until "bob to find carol" telegraph bob accept carol
  writes carol bob bob "I am new"
  has_one_contact carol '.username == "bob"'
}

operate() { "${layout}_manager" "$@"; }

end_layout() {
  set +ex
  for device in $(docker ps --all --quiet --filter "$people"); do docker logs --tail 5 "$device"; done
  remove container "$people" --all
  docker network ls --quiet --filter "$people" | xargs --no-run-if-empty docker network rm
  "${layout}_down"
  remove volume "$people"
  rm -rf "$created"
}

for layout in "${layouts[@]}"; do
  declare -F "${layout}_up" >/dev/null || { echo "there is no layout '$layout'" >&2; exit 2; }
done
log=$(mktemp) failed=0
trap 'remove_images "$image" "$client_image" "$relay_image" >/dev/null; rm -rf "$log" "$created"' EXIT
quietly deploy/build-image.sh --quick --programs "$programs" --tag "$TELEGRAPH_TAG"
set +e
for layout in "${layouts[@]}"; do
  began=$SECONDS
  (
    trap end_layout EXIT
    set -ex
    umask 022
    install -d -m 700 "$created"
    mkdir "$created/files"
    journey
  ) </dev/null >"$log" 2>&1
  code=$? result=passed
  ((code == 0)) || { result=FAILED failed=1; tail -n 100 "$log" >&2; }
  printf '%-6s  %4s s  %s\n' "$result" $((SECONDS - began)) "$layout"
done
exit "$failed"
