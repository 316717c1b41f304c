//! The host as its users get it: processes on real sockets and disks.

#![cfg(test)]
#![expect(clippy::print_stdout, reason = "a process marks where its output begins")]

mod busy;
mod calls;
mod catching_up;
mod changed_builds;
mod clients;
mod cluster;
mod embedded;
mod feed;
mod fence;
mod global_flags;
mod import;
mod inspection;
mod limits;
mod low_disk;
#[allow(dead_code, reason = "the tests of raft-core use the rest")]
#[path = "../../../tests/shared/mounted.rs"]
mod mounted;
mod new_machines;
mod overload;
mod program;
mod quotas;
mod recovery;
mod releases;
mod remote_clients;
mod retries;
mod rights;
mod scopes;
mod settings;
mod support;
mod tenants;
mod tokens;
mod unknown_names;
mod upgrade;
mod waiting;

#[test]
fn the_tutorial_shows_the_example() {
    let tutorial = include_str!("../../../../docs/library/tutorial.md");
    assert!(tutorial.contains(include_str!("../../examples/seats.rs")));
}

#[test]
fn the_guide_shows_the_ledger() {
    let directory = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/ledger/src");
    let read = |name| std::fs::read_to_string(directory.join(name)).unwrap();
    let source = ["store.rs", "main.rs", "web.rs"].map(read).concat();
    let guide = include_str!("../../../../docs/library/existing-service.md");
    let blocks = Vec::from_iter(guide.split("```rust,ignore\n").skip(1));
    assert_ne!(blocks.len(), 0);
    for (code, _) in blocks.into_iter().map(|it| it.split_once("```").unwrap()) {
        assert!(source.contains(code), "{code}");
    }
}
