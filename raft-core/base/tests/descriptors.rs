//! Behaviour of a process without free descriptors. Runs in a process of its own, because the limit
//! applies to the whole process.

#![cfg(unix)]

use std::fs::File;
use std::io;

use raft_core_base::disk::descriptors::{affordable, is_exhausted, limit, raise, with_reserve};
use rustix::process::{Resource, Rlimit, setrlimit};

#[test]
fn the_limit_is_raised_and_what_must_be_opened_can_be() {
    let low = Rlimit { current: Some(40), maximum: Some(120) };
    setrlimit(Resource::Nofile, low).unwrap();
    assert_eq!((raise(), limit()), (120, 120));
    assert_eq!((affordable(4096, 50), affordable(7, 50)), (60, 7));

    let open = || File::open("/dev/null");
    let mut taken = Vec::new();
    let exhausted = loop {
        match open() {
            Ok(file) => taken.push(file),
            Err(error) => break error,
        }
    };
    assert!(is_exhausted(&exhausted), "{exhausted}");
    let segment = with_reserve(open).expect("the reserve makes room");
    assert!(open().is_err());
    // The reserve is refilled as soon as descriptors are free. Once it is empty, opening fails.
    taken.truncate(taken.len() - 1);
    drop(segment);
    let mut more: Vec<File> = Vec::new();
    let refused = loop {
        match with_reserve(open) {
            Ok(file) => more.push(file),
            Err(error) => break error,
        }
    };
    assert!(is_exhausted(&refused) && more.len() >= 16, "{refused}, after {}", more.len());
    drop(more);
    let missing = with_reserve(|| File::open("/dev/nothing")).unwrap_err();
    assert_eq!(missing.kind(), io::ErrorKind::NotFound);
}
