#!/usr/bin/env bash
# A simulated network with a failure rate of one delivers every second message.
#
# turmoil 0.7.2; valid input throughout. `Builder::fail_rate(1.0)` should lose all messages. Ten
# datagrams are sent, 200 ms apart, which is longer than any of them travels: five arrive. A failure
# breaks the link; the next message repairs it and is delivered. With `repair_rate(0.0)` all are
# lost, but then a failure rate below one also loses everything after the first failure.
# Tests under "total loss", or under a stated rate of loss, run under another one: a rate of one
# half lost a third of 10000 messages that were sent in the same way.
#
# Seen:
#   fail rate 1: [2, 4, 6, 8, 10] arrived
#   fail rate 1, repair rate 0: [] arrived
#
# Fails when that has changed. Needs cargo and its registry; takes about a minute.
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
mkdir "$place/src"
cat > "$place/Cargo.toml" <<'TOML'
[package]
name = "lossy"
version = "0.0.0"
edition = "2024"

[dependencies]
turmoil = "=0.7.2"
tokio = { version = "1.54", features = ["time"] }
TOML
cat > "$place/src/main.rs" <<'RUST'
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use turmoil::Builder;
use turmoil::net::UdpSocket;

/// Sends the numbers from one to ten, and returns those that arrived.
fn arrived(network: &Builder) -> Vec<u8> {
    let heard = Rc::new(RefCell::new(Vec::new()));
    let mut simulation = network.build();
    let ear = heard.clone();
    simulation.host("listener", move || {
        let ear = ear.clone();
        async move {
            let socket = UdpSocket::bind("0.0.0.0:1000").await?;
            let mut number = [0];
            loop {
                socket.recv_from(&mut number).await?;
                ear.borrow_mut().push(number[0]);
            }
        }
    });
    simulation.client("speaker", async {
        let socket = UdpSocket::bind("0.0.0.0:1000").await?;
        for number in 1..=10 {
            socket.send_to(&[number], "listener:1000").await?;
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        Ok(())
    });
    simulation.run().unwrap();
    heard.take()
}

fn main() {
    let mut network = Builder::new();
    network.fail_rate(1.0);
    println!("fail rate 1: {:?} arrived", arrived(&network));
    network.repair_rate(0.0);
    println!("fail rate 1, repair rate 0: {:?} arrived", arrived(&network));
}
RUST
seen=$(cd "$place" && CARGO_TARGET_DIR="$place/target" cargo run --quiet)
echo "$seen"
expected='fail rate 1: [2, 4, 6, 8, 10] arrived
fail rate 1, repair rate 0: [] arrived'
[ "$seen" = "$expected" ] || { echo "this has changed" >&2; exit 1; }
