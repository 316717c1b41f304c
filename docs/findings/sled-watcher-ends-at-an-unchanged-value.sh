#!/usr/bin/env bash
# A write that changes nothing ends a sled watcher that is read with a timeout.
#
# sled 0.34.7; valid input throughout. A subscriber of `watch_prefix` is read with `next_timeout`.
# When a key is set to the value that it has already, the subscriber should report either that write
# or the next change. Instead `next_timeout` returns `Disconnected`, as if the database had shut
# down, and does so at every later call, although later writes succeed. Removing an absent key has
# the same effect. Reading the same subscriber as an iterator still yields all events.
# Programs that apply a log twice, or renew a lease with the same value, lose their watcher.
#
# Seen:
#   set to 1: heard of 1
#   set to 1: Disconnected
#   set to 2: Disconnected
#   set to 3: Disconnected
#   stored: 3
#
# Fails when that has changed. Needs cargo and its registry; takes about a minute.
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
mkdir "$place/src"
cat > "$place/Cargo.toml" <<'TOML'
[package]
name = "deaf"
version = "0.0.0"
edition = "2024"

[dependencies]
sled = "=0.34.7"
TOML
cat > "$place/src/main.rs" <<'RUST'
use std::time::Duration;

use sled::{Event, IVec};

fn text(value: &IVec) -> &str {
    std::str::from_utf8(value).unwrap()
}

fn main() {
    let store = sled::Config::new().temporary(true).open().unwrap();
    let mut watcher = store.watch_prefix("");
    for value in ["1", "1", "2", "3"] {
        store.insert("key", value).unwrap();
        match watcher.next_timeout(Duration::from_secs(1)) {
            Ok(Event::Insert { value: heard, .. }) => {
                println!("set to {value}: heard of {}", text(&heard));
            }
            Ok(Event::Remove { .. }) => println!("set to {value}: heard of a removal"),
            Err(error) => println!("set to {value}: {error:?}"),
        }
    }
    println!("stored: {}", text(&store.get("key").unwrap().unwrap()));
}
RUST
seen=$(cd "$place" && CARGO_TARGET_DIR="$place/target" cargo run --quiet)
echo "$seen"
expected='set to 1: heard of 1
set to 1: Disconnected
set to 2: Disconnected
set to 3: Disconnected
stored: 3'
[ "$seen" = "$expected" ] || { echo "this has changed" >&2; exit 1; }
