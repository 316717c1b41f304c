//! Tests of the crate as an embedder uses it, and of its example.

#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "tests, and their child processes")]

#[expect(dead_code, reason = "its `main`")]
#[path = "../examples/job_queue.rs"]
mod example;
#[path = "../../tests/shared/mounted.rs"]
mod mounted;

mod tables {
    mod bad_use;
    mod bank;
    mod book;
    mod both;
    mod buffer;
    mod changed_apply;
    mod changed_setting;
    mod divergence;
    mod feed;
    mod formats;
    mod fresh_backups;
    mod growing;
    mod job_queue;
    mod kept_stores;
    mod keys;
    mod leases;
    mod lost_positions;
    mod low_disk;
    mod member;
    mod memory;
    mod office;
    mod ordinary_types;
    mod other_builds;
    mod own_store;
    mod panics;
    mod persistent_map;
    mod power;
    mod process;
    mod reads;
    mod recovery;
    mod restarts;
    mod strict;
    mod values;
    mod versions;
}
