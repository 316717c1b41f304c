#!/usr/bin/env bash
# Follows docs/operating/kubernetes.md on a real Kubernetes node. `.ci/run kubernetes` installs what it needs.
#
#   deploy/kubernetes/tests/kubernetes.sh PROGRAMS CNI_PLUGINS [-]
#
# With `-`, it starts the node and then runs each line of its input: a step of steps.sh, or any other
# command. A failure does not end it then, and each line sees the present steps.sh and page.
# shellcheck source-path=SCRIPTDIR
set -euo pipefail
if [[ ! -x ${1:-}/examples/seats || ! -x ${2:-}/bridge ]]; then
  sed -n '2,7s/^# \?//p' "$0" >&2
  exit 2
fi
tests=$(realpath "$(dirname "$0")")
page=$tests/../../../docs/operating/kubernetes.md
source "$tests/common.sh"
source "$tests/node.sh"
umask 022
if (($$ != 1)); then
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  isolated env -i "PATH=$(realpath "$1")/examples:$PATH" "HOME=$work" "$0" "$(realpath "$1")" "$(realpath "$2")" "${3:-}"
  exit
fi
trap 'exit 130' INT TERM
cd
cp -r "$tests"/../{base,monitoring,revive.sh,upgrade.sh} .
prepare_network
create_store "$node_address"

# The variables that the reader of the manual sets.
export image=drill.test/seats-$RANDOM tag=1 backups=s3://backups/seats endpoint=$AWS_ENDPOINT_URL region=$AWS_REGION every=1m

# Runs the blocks of the manual that have these names, in one shell.
manual() {
  local name commands=''
  for name; do
    commands+=$(sed -n "/^\`\`\`sh $name\$/,/^\`\`\`\$/p" "$page" | grep -v '^```')$'\n' ||
      fail "the manual has no block $name"
  done
  bash -euo pipefail -c "$commands"
}

build_images() (
  trap 'docker rmi "$image":{pause,2,1} >/dev/null' EXIT
  # The pods have no AWS_CA_BUNDLE, so they must find the roots that the manual puts into the image.
  mount --bind store-ca.crt /etc/ssl/certs/ca-certificates.crt
  manual image
  printf 'FROM %s\nLABEL release=2\n' "$image:1" | docker build --quiet --tag "$image:2" -
  { echo /bin/sleep; ldd /bin/sleep | grep -o '/[^ ]*'; } | cut -c 2- | tar -C / --dereference -c --files-from - |
    docker import --change 'ENTRYPOINT ["/bin/sleep", "infinity"]' - "$image:pause"
  docker save --output images.tar "$image":{pause,2,1}
)

explain() {
  tail -n 3 ./*.log
  kubectl get pods,pvc
  kubectl events | tail -n 20
  kubectl logs --selector app.kubernetes.io/name=seats --prefix --tail 30
}

# Sets `status`. A command within `if` or before `||` would not end at its first failure.
attempt() {
  set +e
  (set -e; source "$tests/steps.sh"; eval "$1") </dev/null
  status=$?
  set -e
  if ((status == 0)); then echo "passed  $SECONDS s  $1"; else echo "FAILED  $SECONDS s  $1"; fi
}

trap '(($? == 0)) || explain || true' EXIT
build_images >/dev/null
start_node "$2" "$image:pause" >/dev/null
ctr --namespace k8s.io images import images.tar >/dev/null
if [[ $3 == - ]]; then
  while read -r line; do attempt "$line"; done
else
  mapfile -t steps < <(grep -o '^step_\w*' "$tests/steps.sh")
  for step in "${steps[@]}"; do
    attempt "$step"
    ((status == 0))
  done
fi
