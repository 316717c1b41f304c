#!/usr/bin/env bash
# A redb file whose creation was interrupted is refused by every later `Database::create`.
#
# redb 4.6.0; valid input throughout. A new file is first given its length, then its header, and its
# magic number last. A file that has a length and no magic number, however, counts as another
# program's. So a process that ends in between, or a disk that is full, leaves a file that has to be
# deleted by hand. Here the file is copied after each of the first changes, as an ended process would
# leave it. No write is lost or torn.
#
# Seen:
#   after a resize: refused
#   after a write: refused
#   after a write: opens
#
# Fails when that has changed. Needs cargo and its registry; takes about a minute.
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
mkdir "$place/src"
cat > "$place/Cargo.toml" <<'TOML'
[package]
name = "finding"
version = "0.0.0"
edition = "2024"

[dependencies]
redb = "=4.6.0"
TOML
cat > "$place/src/main.rs" <<'RUST'
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::atomic::{AtomicU32, Ordering};

#[derive(Debug)]
struct Watched(File, AtomicU32);

impl Watched {
    fn try_a_copy(&self, change: &str) -> io::Result<()> {
        if self.1.fetch_add(1, Ordering::Relaxed) < 3 {
            fs::copy("original", "copy")?;
            let opens = redb::Database::create("copy").is_ok();
            println!("after a {change}: {}", if opens { "opens" } else { "refused" });
        }
        Ok(())
    }
}

impl redb::StorageBackend for Watched {
    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }
    fn read(&self, at: u64, into: &mut [u8]) -> io::Result<()> {
        self.0.read_exact_at(into, at)
    }
    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }
    fn set_len(&self, bytes: u64) -> io::Result<()> {
        self.0.set_len(bytes).and_then(|()| self.try_a_copy("resize"))
    }
    fn write(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        self.0.write_all_at(bytes, at).and_then(|()| self.try_a_copy("write"))
    }
}

fn main() {
    let file = Watched(File::create_new("original").unwrap(), AtomicU32::new(0));
    redb::Database::builder().create_with_backend(file).unwrap();
}
RUST
seen=$(cd "$place" && CARGO_TARGET_DIR="$place/target" cargo run --quiet)
echo "$seen"
expected='after a resize: refused
after a write: refused
after a write: opens'
[ "$seen" = "$expected" ] || { echo "this has changed" >&2; exit 1; }
