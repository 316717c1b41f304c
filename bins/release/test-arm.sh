#!/usr/bin/env bash
# Builds the libraries and programs for Arm Linux, and runs them under qemu-user.
#
# It needs gcc-aarch64-linux-gnu, qemu-user, curl, and the target aarch64-unknown-linux-gnu or the
# component rust-src. Its argument is the example `seats`, built for x86. `.ci/run systems` has all that.
set -euo pipefail
x86_seats=$(realpath "${1:?usage: test-arm.sh SEATS_FOR_X86}")
cd "$(dirname "$0")/../.."
unset RUSTC_WORKSPACE_WRAPPER
target=aarch64-unknown-linux-gnu
qemu=(qemu-aarch64 -L /usr/aarch64-linux-gnu)
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}/systems")
export CARGO_TARGET_DIR CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER="timeout 3600 ${qemu[*]}"
built=$CARGO_TARGET_DIR/$target/debug

options=(--locked --target "$target")
if [[ ! -d $(rustc --print target-libdir --target "$target") ]]; then
  export RUSTC_BOOTSTRAP=1
  options+=(-Zbuild-std)
fi
cargo build "${options[@]}" --workspace --lib --bins --example seats \
  --exclude=telegraph-{benches,compatibility,features,system-tests} --exclude=raft-core-{benches,headline,sim}
for program in telegraph telegraph-manager telegraph-relay; do
  "${qemu[@]}" "$built/$program" --version
done
cargo test "${options[@]}" --tests --package=raft-core-{base,wire} --features raft-core-wire/json

scratch=$(mktemp -d) node=''
clean_up() {
  (($? == 0)) || cat "$scratch/node.log"
  [[ -z $node ]] || kill -9 "$node"
  rm -rf "$scratch"
}
trap clean_up EXIT
cd "$scratch"
ip=127.$(($$ % 250 + 1)).64.1
flags=(--name seats --bootstrap-expect 1 --advertise "$ip" --discovery-host "$ip" --raft-listen "$ip:7001")

# Takes a data directory, and the command that starts the program.
start() {
  "${@:2}" serve "${flags[@]}" --data-dir "$1" --rest-listen "$ip:8001" --tokens tokens --max-round-trip 1s &>>node.log &
  node=$!
}

stop() {
  kill "$node"
  wait "$node"
  node=''
}

# Buys a seat under the buyer's name as the idempotency key, and expects the given seat.
buy() {
  local reply
  reply=$(curl --silent --fail --noproxy '*' --retry 120 --retry-delay 1 --retry-all-errors --cacert certs/ca.pem \
    --connect-to "::$ip:8001" --oauth2-bearer "$token" --header "Idempotency-Key: $1" \
    --json "{\"Buy\": {\"name\": \"$1\"}}" https://localhost/v1/commands)
  [[ $reply == *"{\"Seat\":$2}"* ]] || { echo "$1 should get seat $2: $reply" >&2; return 1; }
}

"$x86_seats" certs init
token=$("$x86_seats" token add shop --allow commands --tokens tokens)
start x86 "$x86_seats"
buy alice 0
buy bob 1
"$x86_seats" backup x86.backup --data-dir x86
stop

"${qemu[@]}" "$built/examples/seats" restore x86.backup "${flags[@]}" --data-dir arm
start arm "${qemu[@]}" "$built/examples/seats"
buy carol 2
buy alice 0
stop

# The log that Arm has written opens on x86.
start arm "$x86_seats"
buy dave 3
buy carol 2
stop
echo "a service on Arm has restored a backup from x86, and has taken writes"
