# shellcheck shell=bash
# shellcheck disable=SC2154,SC2016 # The variables are those of test-hosts.sh, and of the manual's shell.
# Part of test-hosts.sh: the stack of "Without the scripts" in docs/server/swarm.md.

image_named() { echo "$(address_of home):5000/telegraph-manager:$1"; }

# Prints a block of commands of that section, for an image: `block_of NUMBER TAG`.
block_of() {
  sed -n '/^## Without the scripts/,/^## Images/p' docs/server/swarm.md |
    awk -v wanted="$1" '/^ *```/ { fences++; next } fences == 2 * wanted - 1' | sed "s|IMAGE|$(image_named "$2")|"
}

# Runs a line in the shell of step 5.
as_team() {
  manual a 'export TELEGRAPH_STACK=accounts TELEGRAPH_CERTS=$PWD/certs' "/certs=/certs; source deploy/common.sh; $1"
}

# Makes the changes of step 3, and deploys the file.
deploy_file() {
  local name
  {
    sed -e '/^secrets:/,$d' -e "s|^  image: .*|  image: $(image_named "$1")|" -e 's/name: ${TELEGRAPH_STACK.*/name: accounts/' \
      -e 's/${TELEGRAPH_REPLICAS_public:-0}/3/' -e 's/${TELEGRAPH_MAX_ROUND_TRIP:-150ms}/1s/' \
      -e "/^  environment: &environment/a\\    TELEGRAPH_CLIENT_ADDRESSES: ${addresses//,/:8000,}:8000" deploy/stack-three-zones.yml
    echo secrets:
    for name in ca:ca.pem certificate:manager.pem key:manager.key; do
      echo "  ${name%:*}: {name: accounts-${name#*:}-1, external: true}"
    done
  } >"$lab/a/accounts.yml"
  manual a 'docker stack deploy --with-registry-auth --compose-file accounts.yml accounts'
}

register_with_team() {
  docker run --rm --volume "$work/password:/password:ro" telegraph:old --password-file /password --timeout 30 \
    register "$1" --invitation "$(as_team 'manager account invite --link')"
}

accounts_of_team() { as_team 'manager account list' | awk 'NR > 1 { print $1 }'; }

step_file_install() {
  local tag
  echo "{version: 0.1, storage: {inmemory: {}}, http: {addr: '$(address_of home):5000'}}" >"$work/registry.yml"
  serve_at_home docker-registry serve "$work/registry.yml"
  for tag in first second; do
    derive "telegraph-manager:$tag" "LABEL version=$tag"
    docker tag "telegraph-manager:$tag" "$(image_named "$tag")"
    wait_until "the registry" docker push "$(image_named "$tag")"
  done

  on a "$(block_of 1 first)"
  deploy_file first
  wait_until "five voters" as_team 'has_voters 5 && has_public 3'
  as_team 'deploy/manager.sh roster renew'
  wait_until "a registration" register_with_team alice
  echo alice >"$work/acknowledged"
}

step_file_upgrade() {
  local writer before
  trap 'rm -f "$work/writing"' EXIT
  touch "$work/writing"
  keep_writing register_with_team &
  writer=$!
  as_team "$(block_of 2 second)"
  rm "$work/writing"
  wait "$writer"
  has_acknowledged 3
  [[ $(as_team 'running_in manager-{a,b,c} public' | grep -cF "$(image_named second)") == 8 ]]

  before=$(tasks_at a b c)
  deploy_file second
  wait_until "all accounts" has_all_writes accounts_of_team
  as_team "deploy/data.sh backup $work/team.backup" 2>"$work/warnings"
  [[ ! -s $work/warnings && $(tasks_at a b c) == "$before" ]]
}

step_file_restore() {
  wait_until "a registration" register_with_team undone
  as_team "deploy/data.sh restore --yes $work/team.backup"
  has_all_writes accounts_of_team
  [[ $(accounts_of_team) != *undone* && $(as_team 'image_of manager-b') == "$(image_named second)@"* ]]

  deploy_file second
  wait_until "a registration" register_with_team bob
  wait_until "five voters" as_team 'is_settled && has_voters 5 && has_public 3'
}
