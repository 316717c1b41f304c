# shellcheck shell=bash
# The steps of kubernetes.sh, in their order. They pass their state on in files.

declare -g backups image
all=(--selector app.kubernetes.io/name=seats)

# Calls the service once, or the pod named in `at`. Takes the name of a token, a path, and options of curl.
call() {
  curl --silent --show-error --fail-with-body --max-time 30 --cacert tls/ca.crt --oauth2-bearer "$(<"$1.token")" \
    ${at:+--connect-to "::$at.seats-peers.seats.svc:"} "https://seats.seats.svc:8000/$2" "${@:3}"
}

# Buys a seat, and notes it with its holder in `sold`.
buy() {
  local name=buyer-$EPOCHREALTIME reply
  reply=$(call shop v1/commands --json "{\"Buy\": {\"name\": \"$name\"}}" 2>&1) || { echo "$(date +%T) $reply"; return 1; }
  [[ $reply =~ -I([0-9]+).*\"Seat\":([0-9]+) ]] || { echo "$reply"; return 1; }
  echo "${BASH_REMATCH[1]}" >last-index
  echo "${BASH_REMATCH[2]} $name" >>sold
}

holders() {
  local from
  for from in $(seq 0 1000 "$(wc -l <sold)"); do
    call shop v1/queries --json "{\"Holders\": {\"from\": $from}}" | jq --raw-output '.value[]'
  done | awk '{ print NR - 1, $0 }'
}

each_pod_has_all_seats() {
  local at
  for at in seats-{0,1,2}; do
    eventually call shop readyz
    holders | diff sold - || fail "$at does not have the seats that were sold"
  done
  eventually says 'voters: 3' kubectl exec seats-0 -- /seats status
  echo "Each pod has all $(wc -l <sold) seats."
}

# Runs a command while a caller buys seats without any retry.
while_selling() (
  before=$(wc -l <sold)
  touch selling
  trap 'rm -f selling' EXIT
  while [[ -e selling ]]; do buy || true; sleep 0.1; done >failed-calls &
  "$@"
  rm selling
  wait $!
  [[ ! -s failed-calls ]] || fail "calls have failed: $(<failed-calls)"
  (($(wc -l <sold) > before)) || fail "nothing was sold"
  each_pod_has_all_seats
)

# Checks that a query of Prometheus has a result.
observed() { says '"value"' curl --silent --max-time 30 127.0.0.1:9090/api/v1/query --data-urlencode "query=$1"; }

of_pods() { kubectl get pods "${all[@]}" --output "jsonpath={.items[*].$1}"; }
volume_of() { kubectl get pvc "data-$1" --output 'jsonpath={.spec.volumeName}'; }

evict() {
  kubectl create --raw "/api/v1/namespaces/seats/pods/$1/eviction" --filename - \
    <<<"{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$1\"}}"
}

# The certificate has an RSA key and an intermediate CA, and lacks the program's name.
issue_certificate() {
  certify member issuer subjectAltName=DNS:seats.seats.svc extendedKeyUsage=serverAuth,clientAuth
  cat member.crt issuer.crt >tls/tls.crt
  cp member.key tls/tls.key
}

step_install() {
  mkdir -p tls s3
  authority root
  authority issuer root
  cp root.crt tls/ca.crt
  issue_certificate
  echo "$AWS_ACCESS_KEY_ID" >s3/access-key-id
  echo "$AWS_SECRET_ACCESS_KEY" >s3/secret-access-key
  manual keys install
  eventually call shop readyz
  buy
  each_pod_has_all_seats
  eventually kubectl exec seats-0 -- /seats doctor
}

step_find_every_metric_of_the_alerts() {
  cp tls/ca.crt prometheus.token monitoring
  launch prometheus prometheus --config.file monitoring/prometheus.yml --storage.tsdb.path series --web.listen-address 127.0.0.1:9090
  eventually observed 'sum(up) == 3'
  local series
  grep -oE '\w+\{job=[^}]*\}' monitoring/alerts.yml | while read -r series; do eventually observed "$series"; done
  eventually observed 'absent(ALERTS)'
}

step_renew_secrets_without_a_restart() {
  local at pods
  pods=$(of_pods 'status.containerStatuses[0].containerID')
  issue_certificate
  openssl pkey -in member.key -pubout -out member.pub
  seats token add kiosk --allow queries --tokens tokens >kiosk.token
  manual secrets
  for at in seats-{0,1,2}; do eventually call kiosk openapi.json --pinnedpubkey member.pub; done
  [[ $(of_pods 'status.containerStatuses[0].containerID') == "$pods" ]]
}

upgrade_at_the_second_attempt() {
  tag=missing launch rollout manual upgrade
  eventually says ImagePull kubectl get pod seats-2
  eventually says '^0$' kubectl get pdb seats --output 'jsonpath={.status.disruptionsAllowed}'
  refuses 'disruption budget' evict seats-0
  eventually observed 'ALERTS{alertname="NodeAway", name="seats-2"}'
  tag=2 manual upgrade
  says 'Something else has changed' cat rollout.log
}

step_sell_through_an_upgrade() {
  while_selling upgrade_at_the_second_attempt
  says '^(\S+:2 ?){3}$' of_pods 'status.containerStatuses[0].image'
}

# Keeps a pod down until it is replaced.
break_pod() {
  kubectl set image "pod/$1" "seats=$image:missing"
  kubectl wait "pod/$1" --for condition=Ready=false --timeout 5m
  eventually says ImagePull kubectl get pod "$1"
}

uids() { kubectl get pods "$@" --output 'jsonpath={.items[*].metadata.uid} {.items[*].metadata.deletionTimestamp}'; }

upgrade_beside_a_broken_pod() {
  local healthy
  healthy=$(uids seats-{1,2})
  sed -i 's/newTag: ".*"/newTag: "missing"/' kustomization.yaml
  refuses unfinished ./upgrade.sh . 20
  [[ $(uids seats-{1,2}) == "$healthy" ]] || fail "a healthy pod was stopped"
  tag=1 manual upgrade
}

step_sell_through_an_upgrade_while_the_first_pod_is_down() {
  break_pod seats-0
  while_selling upgrade_beside_a_broken_pod
  says '^(\S+:1 ?){3}$' of_pods 'status.containerStatuses[0].image'
  # This fails unless Kubernetes' own rollout is on again.
  kubectl rollout status statefulset/seats --timeout 5m
}

step_upgrade_while_a_pod_goes_down() {
  # This keeps the new seats-2 away until seats-0 is down.
  kubectl cordon node
  tag=2 launch halfway manual upgrade
  eventually says 'Replacing seats-2' cat halfway.log
  break_pod seats-0
  kubectl uncordon node
  eventually says 'up to date' cat halfway.log
  grep -oP 'Replacing \K[\w-]+' halfway.log | diff <(printf '%s\n' seats-{2,0,1}) -
  each_pod_has_all_seats
}

step_upgrade_without_a_quorum() {
  break_pod seats-0
  break_pod seats-1
  kubectl wait pod/seats-2 --for condition=Ready=false --timeout 5m
  tag=1 manual upgrade
  each_pod_has_all_seats
}

step_sell_through_the_loss_of_a_volume() {
  local leader old
  leader=$(kubectl exec seats-0 -- /seats status | awk '$2 == "leader" { print $1 }')
  old=$(volume_of "$leader")
  pod=$leader while_selling manual replace
  [[ $(volume_of "$leader") != "$old" ]]
}

step_back_up() {
  manual fetch
  cp sold sold-before-fetch
  buy
  eventually backup_with seats "$backups" "$(<last-index)"
  s3 "$(backup_with seats "$backups" 0)" --output object
  says '^0$' grep -c buyer- object
  age --decrypt --identity backup.key --output object.backup object
  seats dump --backup object.backup | grep -oE 'buyer-[0-9.]+' | diff <(cut -d ' ' -f 2 sold) -
}

# Our backups are far smaller than the 64 MiB of /dev/shm, so this step takes that room away.
step_verify_a_backup_that_does_not_fit_into_shared_memory() {
  local shared
  for shared in /run/containerd/*/sandboxes/*/shm; do fallocate --length 64MiB "$shared/filling"; done
  says '^intact' manual choose verify
  rm /run/containerd/*/sandboxes/*/shm/filling
  says '^lost\+found, node$' ls -Am "volumes/$(volume_of seats-0 | cut -d - -f 2)"
}

step_lose_all_volumes_and_wait() {
  # All stop first. A new pod that has met the old cluster would wait even without the bucket.
  manual stop clear
  kubectl scale statefulset/seats --replicas 3
  local at
  for at in seats-{0,1,2}; do
    eventually says 'holds backups' kubectl exec "$at" -- /seats health
    eventually says '"unavailable"' buy
  done
  eventually observed 'ALERTS{alertname="NoLeader", alertstate="firing"} and on () sum(up) == 3'
  says '^false false false$' of_pods 'status.containerStatuses[0].ready'
  says '^0 0 0$' of_pods 'status.containerStatuses[0].restartCount'
  refuses 'is running' ./revive.sh seats-0 restore -
}

step_restore_from_the_bucket() {
  manual choose verify stop clear restore start
  each_pod_has_all_seats
  eventually call shop readyz
  buy
  eventually backup_with seats "$backups" "$(<last-index)"
  eventually observed 'absent(ALERTS{alertname=~"NoLeader|NodeAway|UploadFailing|BackupMissing"})'
}

step_restore_from_a_file_after_mistakes() {
  manual stop
  refuses 'old cluster' ./revive.sh seats-0 restore -
  manual clear
  age-keygen 2>/dev/null | refuses 'seats: .*(key|identit)' ./revive.sh seats-0 restore "$(backup_with seats "$backups" 0)" --identity -
  head -c -10 object.backup | refuses 'seats: ' ./revive.sh seats-0 restore -
  position=$(seats backups seats.backup.age --identity backup.key --json | jq --raw-output '"T\(.last.term)-I\(.last.index)"') \
    manual restore-file start
  cp sold-before-fetch sold
  each_pod_has_all_seats
}

step_recover_from_one_volume() {
  pod=seats-1 manual stop recover start
  eventually call shop readyz
  buy
  each_pod_has_all_seats
}

# The further machines are only records, so the pods are placed but never run.
step_place_all_pods_on_two_workers() {
  # Otherwise the controller would taint them for having no kubelet.
  crash controller
  launch controller kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false \
    --flex-volume-plugin-dir "$PWD/flex" --controllers '*,-nodelifecycle'
  kubectl taint node node node-role.kubernetes.io/control-plane:NoSchedule
  local name
  for name in worker-{1,2}; do
    kubectl create --filename - <<END
apiVersion: v1
kind: Node
metadata: {name: $name, labels: {kubernetes.io/hostname: $name}}
status: {capacity: {cpu: 4, memory: 8Gi, pods: 110}}
END
    kubectl taint node "$name" node.kubernetes.io/not-ready-
  done

  kubectl create namespace small
  kubectl apply --namespace small --kustomize base
  local places=(kubectl get pods --namespace small --output 'jsonpath={.items[*].spec.nodeName}')
  eventually says '^(worker-[12] ?){3}$' "${places[@]}"
  for name in worker-{1,2}; do says "$name" "${places[@]}"; done
}
