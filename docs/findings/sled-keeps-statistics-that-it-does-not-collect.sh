#!/usr/bin/env bash
# An empty sled database occupies 21 MiB for statistics that the default build never collects.
#
# sled 0.34.7; valid input throughout. The default feature `no_metrics` makes every measurement do
# nothing. Its 41 histograms of 65,536 buckets are created all the same when the first database is
# opened, and each bucket is written once, so that they are resident for as long as the process lives.
# The feature `miri_optimizations`, by its name meant for another tool, creates them from memory that
# is zero already: it is never touched, and costs nothing. mimalloc 2 undoes that, because it writes
# the zeros itself as soon as anything was freed nearby; its third generation and glibc do not.
#
# Seen:
#   default features: more than 20 MiB
#   miri_optimizations: less than 3 MiB
#
# Fails when that has changed. Needs cargo and its registry; takes about a minute.
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
mkdir "$place/src"
cat > "$place/Cargo.toml" <<'TOML'
[package]
name = "resident"
version = "0.0.0"
edition = "2024"

[features]
lazy = ["sled/miri_optimizations"]

[dependencies]
sled = "=0.34.7"
TOML
cat > "$place/src/main.rs" <<'RUST'
fn resident_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
    line.trim().trim_end_matches(" kB").parse().unwrap()
}

fn main() {
    let before = resident_kib();
    let store = sled::Config::new().temporary(true).open().unwrap();
    store.insert("key", "value").unwrap();
    println!("{}", (resident_kib() - before) / 1024);
}
RUST
run() { (cd "$place" && CARGO_TARGET_DIR="$place/target" cargo run --quiet "$@"); }
default=$(run) lazy=$(run --features lazy)
echo "default features: $default MiB; miri_optimizations: $lazy MiB"
[ "$default" -ge 20 ] && [ "$lazy" -lt 3 ] || { echo "this has changed" >&2; exit 1; }
