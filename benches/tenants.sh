#!/usr/bin/env bash
# Measures what waiting queries and a flooding token cost the other callers of a hosted service. It runs
# three nodes with TLS at the ports 7001 to 7003 and 8001 to 8003, and needs wrk, curl and jq.
#
#   cargo build --release --example seats
#   benches/tenants.sh target/release/examples/seats [OTHER]
#
# With another build of `seats`, it compares their rates of keyed writes instead. Each line has the two
# figures of one of ROUNDS (5) rounds, and their ratio.
set -euo pipefail
program=$(realpath "${1:?name the program of the example seats}")
other=${2:+$(realpath "$2")}
scratch=$(mktemp -d -p "$(dirname "$program")")
nodes=()
trap '{ jobs -p | xargs -r kill -9; wait; } 2>/dev/null; rm -rf "$scratch"' EXIT
cd "$scratch"
ulimit -n 16384
url=https://localhost:8001

"$program" certs init >/dev/null
quiet=$("$program" token add quiet --allow commands,queries,metrics --tokens tokens)
noisy=$("$program" token add noisy --allow commands,queries --tokens tokens)
cat >load.lua <<'LUA'
local number = 0
function init(arguments) kind, wrk.headers["Authorization"] = arguments[1], "Bearer " .. arguments[2] end
wrk.headers["Content-Type"] = "application/json"
function request()
  number = number + 1
  if kind == "wait" then return wrk.format("POST", nil, nil, '{"Holders":{"from":' .. 200000 + number .. '}}') end
  if kind == "keyed" then wrk.headers["Idempotency-Key"] = number end
  return wrk.format("POST", nil, nil, '{"Buy":{"name":"a"}}')
end
if os.getenv("PAUSE_MS") then function delay() return tonumber(os.getenv("PAUSE_MS")) end end
function done(all, latency)
  local failed = all.errors.status + all.errors.timeout + all.errors.read + all.errors.connect
  print(string.format('{"rate":%d,"p99":%d,"failed":%d}', all.requests * 1e6 / all.duration, latency:percentile(99), failed))
end
LUA

call() { curl -sSf --noproxy '*' --cacert certs/ca.pem -H "Authorization: Bearer $quiet" "$url/$1" "${@:2}"; }

await() {
  local end=$((SECONDS + 60))
  until "$@" &>/dev/null; do
    ((SECONDS < end)) || { echo "timed out waiting for: $*" >&2; exit 1; }
    sleep 0.1
  done
}

# Replaces the cluster with an empty one of a program, with further flags. The first node leads.
renew() {
  local node
  { kill -9 "${nodes[@]}" && wait "${nodes[@]}"; } 2>/dev/null || true
  rm -rf data?
  for node in 1 2 3; do
    "$1" serve --name "node$node" --data-dir "data$node" --bootstrap-expect 3 --tokens tokens --advertise 127.0.0.1 \
      --discovery-host 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 --raft-listen "127.0.0.1:700$node" \
      --rest-listen "127.0.0.1:800$node" "${@:2}" 2>"node$node.log" &
    nodes[node]=$!
  done
  for node in 1 2 3; do await "$1" health --data-dir "data$node"; done
  await "$1" transfer node1 --data-dir data1
}

has_metric() { grep -qx "$1" <<<"$(call metrics)"; }

# Takes the figure, the number of connections, the seconds and the kind of write. No write may fail.
measure() {
  wrk -t 1 -c "$2" -d "$3" -s load.lua "$url/v1/commands" -- "$4" "$quiet" | tail -n 1 |
    jq "if .failed > 0 then error(\"writes have failed\") else .$1 end"
}

# Starts a load of the other token, with its number of connections, its route and its kind.
disturb() { wrk -t 1 -c "$1" -d 1h -s load.lua "$url/$2" -- "$3" "$noisy" >/dev/null & }

report() { printf '%-48s %7d %7d %5.2f\n' "$@" "$(jq -n "$3 / $2")"; }

beside_waits() {
  local alone beside hash
  renew "$program"
  alone=$(measure rate 64 4 plain)
  renew "$program"
  hash=$(call 'v1/queries?wait=1s' --json '{"Holders":{"from":0}}' | jq -r .hash)
  disturb 1000 "v1/queries?wait=10m&hash=$hash" wait
  await has_metric 'host_http_waits 1000'
  beside=$(measure rate 64 4 plain)
  has_metric 'host_http_waits 1000'
  kill $!
  report "writes a second, alone and beside 1,000 waits" "$alone" "$beside"
}

beside_flood() {
  local alone beside
  # The tutorial's limits.
  renew "$program" --token-rate 200 --token-requests 64
  alone=$(PAUSE_MS=6 measure p99 1 8 plain)
  disturb 256 v1/commands plain
  await has_metric 'host_http_token_refusals_total{limit="rate"} [0-9]\{4,\}'
  beside=$(PAUSE_MS=6 measure p99 1 8 plain)
  kill $!
  report "p99 in microseconds, alone and beside a flood" "$alone" "$beside"
}

keyed() {
  local build rates=()
  for build in "$other" "$program"; do
    renew "$build" --idempotency-keys 5000000
    await has_metric 'raft_idempotency_keys_limit 5000000'
    rates+=("$(measure rate 64 4 keyed)")
  done
  report "keyed writes a second, other and this build" "${rates[@]}"
}

for ((round = 0; round < ${ROUNDS:-5}; round++)); do
  if [[ $other ]]; then keyed; else beside_waits; beside_flood; fi
done
