//! The host as its users get it: processes on real sockets and disks.

#![cfg(test)]
#![expect(clippy::print_stdout, reason = "a process marks where its output begins")]

mod calls;
mod clients;
mod cluster;
mod feed;
mod fence;
mod inspection;
mod limits;
mod low_disk;
#[allow(dead_code, reason = "the tests of raft-core use the rest")]
#[path = "../../../tests/shared/mounted.rs"]
mod mounted;
mod program;
mod quotas;
mod recovery;
mod releases;
mod retries;
mod rights;
mod settings;
mod support;
mod tenants;
mod tokens;
mod upgrade;
mod waiting;

#[test]
fn the_tutorial_shows_the_example() {
    assert!(include_str!("../../TUTORIAL.md").contains(include_str!("../../examples/seats.rs")));
}
