#!/usr/bin/env bash
# Applies an overlay, and replaces the pods of its StatefulSet one by one. Pods that are down go first,
# and a ready pod stops only while all the others are ready. It needs jq, and is safe to repeat.
#
#   upgrade.sh OVERLAY [SECONDS]    waits this long for each pod; 600 by default
# shellcheck disable=SC2016 # The variables in single quotes are jq's.
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@"
set -euo pipefail
patience=${2:-600}
if [[ ! -d ${1:-} || ! $patience =~ ^[1-9][0-9]*$ || $# -gt 2 ]]; then
  sed -n '2,5s/^# \{0,1\}//p' "$0" >&2
  exit 2
fi

fail() {
  echo "$*" >&2
  exit 1
}

for tool in kubectl jq; do command -v "$tool" >/dev/null || fail "Nothing was changed, because $tool is missing. Install it."; done

# The overlay is read only once, so that an edit during the upgrade is not applied at its end.
manifests=$(kubectl create --kustomize "$1" --dry-run=client --output json)
wanted=$(jq 'select(.kind == "StatefulSet")' <<<"$manifests")
[[ $(jq --slurp length <<<"$wanted") == 1 ]] || fail "Nothing was changed, because $1 must have exactly one StatefulSet."
name=$(jq --raw-output .metadata.name <<<"$wanted")
namespace=$(jq --raw-output .metadata.namespace <<<"$wanted")
selector=$(jq --raw-output '.spec.selector.matchLabels | to_entries | map("\(.key)=\(.value)") | join(",")' <<<"$wanted")

kube() { kubectl --namespace "$namespace" "$@"; }

# Sets `pods` to a list with the state of each pod that should exist, from the highest number down.
look() {
  local statefulset
  statefulset=$(kube get statefulset "$name" --output json)
  [[ $(jq .metadata.generation <<<"$statefulset") == "$generation" ]] ||
    fail "Something else has changed $name, so this upgrade has stopped."

  pods=$(kube get pods --selector "$selector" --output json | jq --argjson set "$statefulset" '
    INDEX(.items[] | select(.metadata.deletionTimestamp == null); .metadata.name) as $present
    | [range($set.spec.replicas) | "\($set.metadata.name)-\(.)" as $name | $present[$name] | {
        name: $name,
        ready: any(.status.conditions[]?; .type == "Ready" and .status == "True"),
        running: any(.status.containerStatuses[]?; .state.running),
        old: (. != null and .metadata.labels["controller-revision-hash"] != $set.status.updateRevision)
      }] | reverse')
}

# Prints the names of the pods that meet a condition, in which `$all` is the whole list.
those() { jq --raw-output '. as $all | map(select('"$1"').name) | join(" ")' <<<"$pods"; }

# Unlike a deletion, an eviction asks the disruption budget, and so cannot coincide with a drain.
evict() {
  jq --null-input --arg name "$1" '{apiVersion: "policy/v1", kind: "Eviction", metadata: {name: $name}}' |
    kubectl create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" --filename -
}

# Kubernetes' own rollout ignores the budget, and pods with lower numbers. `OnDelete` turns it off.
jq 'select(.kind == "StatefulSet").spec.updateStrategy = {type: "OnDelete", rollingUpdate: null}' <<<"$manifests" |
  kubectl apply --filename -
generation=$(kube get statefulset "$name" --output 'jsonpath={.metadata.generation}')
kube wait "statefulset/$name" --for "jsonpath={.status.observedGeneration}=$generation" --timeout "${patience}s" >/dev/null

# A pod that runs may be part of the quorum without being ready, unless no pod serves at all.
# This happens only once: later, a short loss of the quorum would bring a bad image to all pods.
look
for pod in $(those '.old and (.ready | not) and ((.running | not) or all($all[]; .ready | not))'); do
  echo "Replacing $pod, which is down."
  kube delete pod "$pod" --wait=false >/dev/null
done

deadline=$((SECONDS + patience)) reported=''
while true; do
  look
  remaining=$(those '.old or (.ready | not)')
  [[ -n $remaining ]] || break

  read -r pod _ <<<"$(those '.old and all(($all - [.])[]; .ready)')"
  if [[ -z $pod ]]; then
    state="Waiting for these pods to be ready: $(those '.ready | not')."
  elif refusal=$(evict "$pod" 2>&1); then
    state="Replacing $pod."
    deadline=$((SECONDS + patience))
  else
    state="Waiting to replace $pod: $refusal"
  fi
  [[ $state == "$reported" ]] || echo "$state"
  reported=$state

  ((SECONDS < deadline)) || fail "The upgrade is unfinished after a wait of $patience s, and stops no further pod." \
    "See 'kubectl describe pods', mend the cause or go back to the old overlay, and run $0 again."
  sleep 2
done

# Only now may the overlay's own strategy return, because it finds nothing left to replace.
kubectl apply --filename - <<<"$manifests" >/dev/null
echo "All pods of $name are up to date and ready."
