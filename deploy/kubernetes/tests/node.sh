# shellcheck shell=bash
# One real Kubernetes node, in namespaces that have no route to any other network.

node_address=10.90.0.1
controllers=(blkio cpu cpuacct cpuset devices freezer memory pids systemd)

# Runs a command in new namespaces and control groups. All its processes and mounts end with it.
isolated() (
  local name group groups=()
  # They lie below the present groups, whose limits therefore still hold.
  while IFS=: read -r _ name group; do
    name=${name#name=}
    group=/sys/fs/cgroup/${name:-unified}$group
    [[ ! -d $group ]] || groups+=("$group/kubernetes-drill-$$")
  done </proc/self/cgroup
  mkdir "${groups[@]}"
  # shellcheck disable=SC2064 # The variable is gone when the trap runs.
  trap "for group in ${groups[*]}; do eventually find \$group -depth -type d -delete; done" EXIT
  (
    for group in "${groups[@]}"; do
      [[ $group != */cpuset/* ]] || cp "$group"/../cpuset.{cpus,mems} "$group"
      echo "$BASHPID" >"$group/cgroup.procs"
    done
    exec unshare --net --uts --ipc --cgroup --pid --kill-child --mount-proc "$@"
  )
)

prepare_network() {
  hostname node
  ip link add eth0 type veth peer name eth1
  ip address add "$node_address/24" dev eth0
  local link
  for link in lo eth0 eth1; do ip link set "$link" up; done
  ip route add default dev eth0
  printf 'nameserver %s\nsearch cluster.local\noptions ndots:3\n' "$node_address" >resolv.conf
  mount --bind resolv.conf /etc/resolv.conf
}

prepare_mounts() {
  local name
  mount -t sysfs -o ro sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for name in "${controllers[@]}"; do
    mount --mkdir -t cgroup -o "${name/systemd/none,name=systemd}" cgroup "/sys/fs/cgroup/$name"
  done
  mount -t tmpfs tmpfs /run
  for name in lib log; do mkdir "$name" && mount --bind "$name" "/var/$name"; done
  # The kubelet writes these settings, which belong to the whole machine. So it gets copies.
  for name in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}; do
    cat "/proc/sys/$name" >"/run/${name##*/}"
    mount --bind "/run/${name##*/}" "/proc/sys/$name"
  done
  mount --make-rshared /
}

start_control_plane() {
  local token
  token=$(openssl rand -hex 16)
  echo "$token,admin,1,system:masters" >users.csv
  authority accounts
  launch etcd etcd --data-dir etcd --unsafe-no-fsync
  launch apiserver kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$node_address" \
    --cert-dir pki --token-auth-file users.csv --service-cluster-ip-range 10.92.0.0/24 \
    --service-account-{key,signing-key}-file=accounts.key --service-account-issuer https://node \
    --kubelet-preferred-address-types InternalIP
  kubectl config set-cluster drill --server "https://$node_address:6443" --certificate-authority "$PWD/pki/apiserver.crt"
  kubectl config set-credentials drill --token "$token"
  kubectl config set-context drill --cluster drill --user drill
  kubectl config use-context drill
  eventually kubectl get --raw /readyz
  launch controller kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --flex-volume-plugin-dir "$PWD/flex"
  launch scheduler kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false
}

# Takes the directory of the CNI plugins, and the image that holds the namespaces of a pod.
start_runtime() {
  mkdir networks
  cat >networks/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [
  {"type": "bridge", "isDefaultGateway": true, "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.91.0.0/24"}}
]}
END
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
cni = { bin_dir = "$1", conf_dir = "$PWD/networks" }
sandbox_image = "$2"
disable_apparmor = true
restrict_oom_score_adj = true
END
  launch containerd containerd --config containerd.toml
}

start_worker() {
  cat >kubelet.yml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$node_address]
clusterDomain: cluster.local
evictionHard: {nodefs.available: 100Mi}
failSwapOn: false
imageGCHighThresholdPercent: 100
oomScoreAdj: $(</proc/self/oom_score_adj)
resolvConf: ""
syncFrequency: 10s
volumePluginDir: $PWD/flex
END
  # As in a usual cluster, the name of a restarted pod may lead to its old address for 30 seconds.
  cat >Corefile <<END
.:53 {
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG drill
    ttl 30
  }
  cache 30
}
END
  launch kubelet kubelet --kubeconfig "$KUBECONFIG" --config kubelet.yml --node-ip "$node_address"
  launch proxy kube-proxy --kubeconfig "$KUBECONFIG" --conntrack-max-per-core 0
  launch coredns coredns
  eventually kubectl wait node/node --for condition=Ready
}

# These stand in for a storage class. A volume whose claim was deleted is never given out again.
offer_volumes() {
  local number
  for number in {1..30}; do
    mkdir -p "volumes/$number/lost+found"
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$number}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 10Gi}
  local: {path: $PWD/volumes/$number}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
END
  done | kubectl create --filename -
}

# Takes the arguments of `start_runtime`.
start_node() {
  export KUBECONFIG=$PWD/kubeconfig
  prepare_mounts
  start_runtime "$@"
  start_control_plane
  start_worker
  offer_volumes
}
