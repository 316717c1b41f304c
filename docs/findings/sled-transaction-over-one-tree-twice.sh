#!/usr/bin/env bash
# A sled transaction that names one tree twice loses its own writes.
#
# sled 0.34.7; valid input throughout. A transaction can span several trees. If two of them are the
# same tree, as when a function that moves something from one tree to another is called with equal
# arguments, each of the two keeps writes of its own: a value written through the first is not read
# through the second, and of two increments of one counter only one remains. The transaction
# reports success. Two transactions, or one over the tree named once, count both.
#
# Seen:
#   the second reads 0 after the first wrote 1
#   two increments in one transaction over the tree twice: 1
#   two increments in one transaction over the tree once: 2
#
# Fails when that has changed. Needs cargo and its registry; takes about a minute.
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
mkdir "$place/src"
cat > "$place/Cargo.toml" <<'TOML'
[package]
name = "twice"
version = "0.0.0"
edition = "2024"

[dependencies]
sled = "=0.34.7"
TOML
cat > "$place/src/main.rs" <<'RUST'
use sled::Transactional as _;
use sled::transaction::{ConflictableTransactionError, TransactionalTree};

type Step<T> = Result<T, ConflictableTransactionError<()>>;

fn count(tree: &TransactionalTree) -> Step<u8> {
    Ok(tree.get("counter")?.map_or(0, |value| value[0]))
}

fn increment(tree: &TransactionalTree) -> Step<u8> {
    let next = count(tree)? + 1;
    tree.insert("counter", &[next])?;
    Ok(next)
}

fn main() {
    let store = sled::Config::new().temporary(true).open().unwrap();
    let twice = store.open_tree("twice").unwrap();
    let told = (&twice, &twice).transaction(|(first, second)| {
        let written = increment(first)?;
        let read = count(second)?;
        increment(second)?;
        Ok((written, read))
    });
    let (written, read) = told.unwrap();
    println!("the second reads {read} after the first wrote {written}");
    let left = twice.get("counter").unwrap().unwrap()[0];
    println!("two increments in one transaction over the tree twice: {left}");
    let once = store.open_tree("once").unwrap();
    once.transaction(|tree| increment(tree).and_then(|_| increment(tree))).unwrap();
    let left = once.get("counter").unwrap().unwrap()[0];
    println!("two increments in one transaction over the tree once: {left}");
}
RUST
seen=$(cd "$place" && CARGO_TARGET_DIR="$place/target" cargo run --quiet)
echo "$seen"
expected='the second reads 0 after the first wrote 1
two increments in one transaction over the tree twice: 1
two increments in one transaction over the tree once: 2'
[ "$seen" = "$expected" ] || { echo "this has changed" >&2; exit 1; }
