#!/usr/bin/env bash
# Runs `restore` or `recover` on the volume of one pod of a stopped StatefulSet, in kubectl's current
# namespace. It needs jq, passes its standard input on, and deletes no volume.
#
#   revive.sh POD restore s3://BUCKET/OBJECT --identity - <KEY
#   revive.sh POD recover --accept-loss
#   revive.sh POD recover    only shows where its log ends; run it before you delete other volumes
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@"
set -euo pipefail
if [[ ${1:-} != ?*-[0-9]* || ! ${2:-} =~ ^(restore|recover)$ ]]; then
  sed -n '2,7s/^# \{0,1\}//p' "$0" >&2
  exit 2
fi
member=$1 name=${1%-*} claim=data-$1
shift

refuse() {
  echo "Nothing was changed, because $*" >&2
  exit 1
}

for tool in kubectl jq; do command -v "$tool" >/dev/null || refuse "$tool is missing. Install it."; done
statefulset=$(kubectl get statefulset "$name" --output json)
extract() { jq --raw-output --arg claim "$claim" "$@" <<<"$statefulset"; }

selector=$(extract '.spec.selector.matchLabels | to_entries | map("\(.key)=\(.value)") | join(",")')
pods=$(kubectl get pods --selector "$selector" --output name)
[[ $(extract .spec.replicas) == 0 && -z $pods ]] ||
  refuse "$name is running. Scale it to 0 replicas, and wait until its pods are gone."
others=$(kubectl get pvc --selector "$selector" --field-selector "metadata.name!=$claim" --output name)
[[ -z $others || $* == recover ]] ||
  refuse "these volumes could bring the old cluster back beside the new one: ${others//$'\n'/ }." \
    "Before you delete one, see what it holds: $0 POD recover"

# The claim may be left from a failed attempt. `restore` refuses it if it has data.
if [[ -z $(kubectl get pvc "$claim" --ignore-not-found --output name) ]]; then
  [[ $1 == restore ]] || refuse "$member has no volume."
  # shellcheck disable=SC2016 # The variables are jq's.
  extract '.spec | .volumeClaimTemplates[0] * {
    apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: {name: $claim, labels: .selector.matchLabels}
  }' | kubectl create --filename -
fi

# The pod has the name and settings of the member, which therefore cannot start meanwhile.
# It lacks the labels, so that neither the StatefulSet nor a service takes it for that member.
# shellcheck disable=SC2016
pod=$(extract --args '{spec: (.spec.template.spec
  | .restartPolicy = "Never"
  | .volumes += [{name: "data", persistentVolumeClaim: {claimName: $claim}}]
  | .containers |= [first | del(.startupProbe, .livenessProbe, .readinessProbe, .lifecycle)
    + {args: $ARGS.positional, stdin: true, stdinOnce: true}])}' -- "$@")
kubectl run "$member" --image "$(extract '.spec.template.spec.containers[0].image')" --overrides "$pod" \
  --restart Never --stdin --rm --quiet --pod-running-timeout 10m
