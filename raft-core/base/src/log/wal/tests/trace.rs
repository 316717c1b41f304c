//! Checks the log's system calls with strace.
//!
//! The test runs itself again under strace, as a process that appends, rolls and purges, replaces
//! a whole file, and records every acknowledgement. Then it checks the order of the calls
//! (`traced.rs`). `behaviour.rs` checks the same order on the simulated disk.

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;

use crate::disk::RealDisk;

use super::*;
use crate::log::wal::tests::traced::{self, Call};

/// Last bytes of an end mark, as strace shows them.
const END_MARK: &str = r#"\4\0\0\0\0\0\0\0", 48, "#;

fn write_and_acknowledge(dir: &Path) {
    let acknowledged = Arc::new(Mutex::new(File::create(dir.join("acknowledged")).unwrap()));
    let config = WalConfig { spare_min_free_bytes: 0, ..small() };
    let (wal, _) = Wal::open(&dir.join("log"), Arc::new(RealDisk), config).unwrap();
    let change = |name: String, make: &dyn Fn(Durable)| {
        let (done, result) = ticket();
        let file = Arc::clone(&acknowledged);
        make(Box::new(move |outcome| {
            file.lock().unwrap().write_all(name.as_bytes()).unwrap();
            done(outcome);
        }));
        result.recv().unwrap().unwrap();
    };
    for first in (1..=90).step_by(3) {
        change(format!("append {first}"), &|done| wal.append(entries(first..=first + 2, 1), done));
        if first % 5 == 0 {
            let vote = Bytes::from(format!("vote {first}"));
            change(format!("vote {first}"), &|done| wal.save_vote(vote.clone(), done));
        }
        if first % 10 == 1 && first > 20 {
            change(format!("purge {first}"), &|done| wal.purge(at(first - 10, 1), done));
        }
    }
    change("truncate".into(), &|done| wal.truncate_after(Some(85), done));
    wal.close().unwrap();
    RealDisk.create_dir(&dir.join("whole")).unwrap();
    for content in [&b"first"[..], b"second"] {
        crate::disk::replace(&RealDisk, &dir.join("whole/file"), content).unwrap();
        acknowledged.lock().unwrap().write_all(b"replaced").unwrap();
    }
}

/// hiqlite#361: entries were reported as durable too early. fluree/db#1459: a directory without a
/// sync lost its newest file.
#[test]
#[ignore = "needs strace: .ci/run tool-tests"]
fn as_the_system_sees_it_every_acknowledgement_follows_a_sync_of_all_that_was_written() {
    if let Some(dir) = traced::directory() {
        return write_and_acknowledge(&dir);
    }
    let keep = tempfile::tempdir().unwrap();
    let dir = fs::canonicalize(keep.path()).unwrap();
    let test = as_the_system_sees_it_every_acknowledgement_follows_a_sync_of_all_that_was_written;
    let calls = traced::run(test, &dir);
    let [log, whole] = ["log", "whole"].map(|name| dir.join(name).to_str().unwrap().to_owned());
    let (mut unsynced, mut names_unsynced) = (HashSet::new(), false);
    let (mut acknowledged, mut created, mut removed, mut syncs, mut renamed) = (0, 0, 0, 0, 0);
    let mut recycled = 0;
    for Call { name, path, line } in calls {
        let in_log = path.starts_with(&log) && (path.ends_with(".wal") || path.ends_with(".spare"));
        let is_whole = path.starts_with(&whole) && path != whole;
        match name.as_str() {
            // An end mark need not be durable.
            "pwrite64" if in_log && line.contains(END_MARK) => {}
            "pwrite64" if in_log || is_whole => {
                unsynced.insert(path);
            }
            "fdatasync" if in_log => {
                syncs += 1;
                assert!(unsynced.remove(&path), "a sync of nothing: {line}");
            }
            "openat" if in_log && line.contains("O_CREAT") => {
                assert!(line.contains("O_EXCL"), "{line}");
                created += 1;
                names_unsynced = true;
            }
            "rename" | "renameat" | "renameat2" if path.ends_with(".spare") => {
                created += 1;
                recycled += 1;
                assert!(!unsynced.contains(&path), "{line} before its start is synced");
                names_unsynced = true;
            }
            "unlink" | "unlinkat" | "rename" | "renameat" | "renameat2"
                if path.ends_with(".wal") =>
            {
                removed += 1;
                assert!(!names_unsynced, "one removal at a time: {line}");
                names_unsynced = true;
            }
            "fdatasync" if is_whole => drop(unsynced.remove(&path)),
            "rename" | "renameat" | "renameat2" if is_whole => {
                renamed += 1;
                assert!(!unsynced.contains(&path), "{line} before its content is synced");
                names_unsynced = true;
            }
            "fsync" if path == log || path == whole => names_unsynced = false,
            "write" if path.ends_with("/acknowledged") => {
                acknowledged += 1;
                assert!(unsynced.is_empty(), "{line} before the sync of {unsynced:?}");
                assert!(!names_unsynced, "{line} before the sync of the directory");
            }
            _ => {}
        }
    }
    assert!(unsynced.is_empty() && !names_unsynced);
    assert_eq!(renamed, 2);
    assert!(recycled > 0);
    assert!(
        acknowledged > 35 && created >= 3 && removed >= 2,
        "{acknowledged} {created} {removed}"
    );
    // One sync for each group, and three for each segment except the first, which took one.
    assert!(syncs <= acknowledged + 2 * created, "{syncs} syncs of {acknowledged} groups");
}
