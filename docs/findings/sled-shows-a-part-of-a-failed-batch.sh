#!/usr/bin/env bash
# A sled batch that returns an error can stay partly visible.
#
# sled 0.34.7; valid input throughout. `apply_batch` is documented as atomic. If the file cannot grow,
# it returns the I/O error, and `get` then answers without one: some keys of the batch are there, and
# the others are not. Only the next opening takes the batch back. Where the error strikes depends on
# sled's threads, so the script makes up to ten attempts. A full tmpfs gave the same result.
#
# Seen:
#   after the error: a part of the batch
#   opened again: whole batches only
#
# Fails when that has changed. Needs cargo and its registry; takes about a minute.
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
cd "$place"
mkdir src
cat > Cargo.toml <<'TOML'
[package]
name = "batches"
version = "0.0.0"
edition = "2024"

[dependencies]
sled = "=0.34.7"
TOML
cat > src/main.rs <<'RUST'
const KEYS: usize = 1000;

fn main() {
    let store = sled::open("store").unwrap();
    if store.was_recovered() {
        assert!(!store.is_empty() && store.len() % KEYS == 0, "this has changed");
        return println!("opened again: whole batches only");
    }
    for first in (0..100 * KEYS).step_by(KEYS) {
        let keys = (first..first + KEYS).map(usize::to_be_bytes);
        let mut batch = sled::Batch::default();
        keys.clone().for_each(|key| batch.insert(&key, &[7; 100][..]));
        if store.apply_batch(batch).is_err() {
            let found: Result<Vec<bool>, _> = keys.map(|key| Ok::<_, sled::Error>(store.get(key)?.is_some())).collect();
            if found.is_ok_and(|found| found.contains(&true) && found.contains(&false)) {
                println!("after the error: a part of the batch");
            }
            return;
        }
    }
}
RUST
CARGO_TARGET_DIR=target cargo build --quiet
for _ in {1..10}; do
  rm -rf store
  if (trap '' XFSZ && ulimit -f 4096 && target/debug/batches) | grep 'a part'; then
    target/debug/batches
    exit
  fi
done
echo "this has changed" >&2
exit 1
