#!/usr/bin/env bash
# Follows docs/messenger/remote-web-ui.md with compose.yml: registration, pairing, a message, restarts, revocation,
# further people and a backup. It needs no registry: Caddy's image is made from this machine's `caddy`.
#
#   deploy/telegraph-web/test.sh PROGRAMS
set -euo pipefail
programs=$(realpath "$1")
cd "$(dirname "$0")"
name=telegraph-web-test-$$ scratch=$(mktemp -d)
export COMPOSE_PROJECT_NAME=$name TELEGRAPH_TAG=$name TELEGRAPH_CADDY_IMAGE=telegraph-caddy:$name
export TELEGRAPH_WEB_HOST=localhost TELEGRAPH_WEB_PORT=9443 TELEGRAPH_HTTP_PORT=9080 TELEGRAPH_PEER_PORT=9101
export TELEGRAPH_PASSWORD_FILE=$scratch/password
url=https://localhost:$TELEGRAPH_WEB_PORT secrets=''
# The test's own manager stands in for a push service, so that no real one is called.
export TELEGRAPH_PUSH_SERVICES=manager:8000

# A copy has none of this machine's own settings and people.
deploy=$(realpath ..)
cp compose.yml add-person.sh "$scratch"
cd "$scratch"
# These are the host's roots as a container sees them on Fedora.
mkdir -m 755 roots
ln -s /etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem roots/ca-certificates.crt
sed -Ei "s|(- \"?)/etc/ssl/certs:|\1$scratch/roots:|" compose.yml
tool=(docker compose)
docker compose version >/dev/null 2>&1 || tool=(docker-compose)
compose() { "${tool[@]}" "$@"; }
client() { compose exec -T client /telegraph --json "$@"; }

clean_up() {
  (($1 == 0)) || { compose logs --tail 20; head -c 500 "$scratch/answer"; } || true
  docker rm --force --volumes "$name" || true
  compose down --volumes --remove-orphans || true
  docker image rm telegraph{,-manager,-relay,-caddy}:"$name" >/dev/null || true
  rm -rf "$scratch"
}
trap 'clean_up $?' EXIT

eventually() {
  local end=$((SECONDS + 90))
  until "$@"; do
    ((SECONDS < end)) || { echo "never: $*" >&2; exit 1; }
    sleep 0.5
  done
}

# Takes the expected status, a route, and perhaps a body. Leaves the answer in a file.
answers() {
  [[ $(curl --silent --noproxy '*' --cacert "$scratch/root.crt" --output "$scratch/answer" --write-out '%{http_code}' \
    --header "origin: $url" --header "authorization: Bearer $secrets" ${3:+--json "$3"} "$url/api/$2") == "$1" ]]
}

# Takes the username, if the link creates an account.
unlock() {
  answers 200 unlock "$(jq --null-input --arg name "${1:-}" '{password: "a test password", username: $name}')"
  secrets=$(jq --raw-output --arg key "${secrets%.*}" '(.key // $key) + "." + .credential' "$scratch/answer")
}

"$deploy/build-image.sh" --programs "$programs" --tag "$name" --quick
install -D "$(command -v caddy)" "$scratch/caddy/usr/bin/caddy"
for library in $(ldd "$(command -v caddy)" | grep -o '/[^ ]*'); do install -D "$library" "$scratch/caddy$library"; done
tar -C "$scratch/caddy" -c . |
  docker import --change 'ENV XDG_DATA_HOME=/data XDG_CONFIG_HOME=/config' - "$TELEGRAPH_CADDY_IMAGE"

echo 'a test password' >"$scratch/password"
"$programs/telegraph-manager" certs init --dir "$scratch/certs" --host manager
chmod -R a+rX "$scratch"/{certs,password}
compose up --no-start
docker run --detach --name "$name" --hostname manager --network "${name}_default" --network-alias manager \
  --volume "$scratch/certs:/certs:ro" "telegraph-manager:$name" serve --bootstrap-expect 1 --registration open \
  --ca /certs/ca.pem --cert /certs/manager.pem --key /certs/manager.key
compose run --rm -T --volume "$scratch/certs/ca.pem:/ca.pem:ro" client \
  register alice --manager manager --ca /ca.pem --timeout 90 >/dev/null

compose up --detach
eventually docker cp "$(compose ps -q caddy):/data/caddy/pki/authorities/local/root.crt" "$scratch/"
eventually answers 401 root
secrets=$(client browsers pair phone | jq --raw-output '.link | split("=")[1]')
unlock
answers 200 request '{"command": "send", "to": "alice", "text": "pineapple"}'
[[ $(compose logs client) != *token=* && $(docker port "$(compose ps -q client)") != *8200* ]]

# Only a client that has roots gets as far as an unknown issuer. A root of the host counts, too.
push_fails_with() { [[ $(client browsers) == *"$1"* ]]; }
answers 200 subscribe '{"endpoint": "https://manager:8000/phone", "keys": {"auth": "BTBZMqHH6r4Tts7J_aSIgg",
  "p256dh": "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"}}'
eventually push_fails_with UnknownIssuer
cp --preserve=mode certs/ca.pem roots/
eventually push_fails_with 'HTTP 4'

compose restart client
eventually answers 200 root
grep -q 'Messages still arrive' "$scratch/answer"

unset TELEGRAPH_PASSWORD_FILE
compose up --detach
eventually answers 200 root
grep -q 'offline until you unlock' "$scratch/answer"
unlock
answers 200 list
grep -q pineapple "$scratch/answer"
client browsers revoke phone
answers 401 list

invitation=$(client invite | jq --raw-output .link)
refuses() { ! ./add-person.sh "$@"; }
refuses 'b:{' "$invitation"
refuses bob telegraph:invite/damaged
[[ $(compose config --services) != *person* ]]
for person in bob carol; do
  link=$(./add-person.sh $person "$invitation" | tail -n 1)
  url=${link%/#*} secrets=${link#*=}
  [[ $url == "https://$person.localhost:$TELEGRAPH_WEB_PORT" ]]
  eventually answers 200 link
  unlock $person
done
refuses dave "$invitation" bob.localhost
refuses bob "$invitation"
# Nobody's client was restarted, so all are online. A browser has access only to its own.
answers 200 request '{"command": "send", "to": "bob", "text": "hello", "wait": "delivered"}'
compose exec -T person-bob /telegraph send alice hello
url=${url/carol/bob} answers 401 list
sed -i /^bob/d people.txt
./add-person.sh --apply
[[ $(docker ps --filter "name=$name" --format '{{.Names}}') != *person-bob* ]]
eventually answers 200 list
docker volume rm "${name}_profile-bob"

# Runs the manual's block of commands that has a word, for carol.
follow_manual() {
  awk -v RS='```' -v word="$1" 'NR % 2 == 0 && index($0, word)' "$deploy/../docs/messenger/remote-web-ui.md" |
    sed "1d; s/NAME/carol/g; s/docker compose/${tool[*]}/g" >commands
  grep -q "$1" commands
  bash -e commands
}

# --apply may have restarted the owner's client, which then waits for its password.
export TELEGRAPH_PASSWORD_FILE=$scratch/password
compose up --detach client
url=${url/carol./} eventually answers 401 root
follow_manual unpause
answers 200 request '{"command": "send", "to": "alice", "text": "after the backup", "wait": "delivered"}'
follow_manual 'volume rm'
compose up --detach person-carol
eventually answers 200 root
unlock
answers 200 list
[[ $(<answer) == *hello* && $(<answer) != *'after the backup'* ]]
answers 200 request '{"command": "send", "to": "alice", "text": "after the restore", "wait": "delivered"}'
has_arrived() { [[ $(client read carol) == *'after the restore'* ]]; }
eventually has_arrived
echo "the remote web UI works with Compose"
