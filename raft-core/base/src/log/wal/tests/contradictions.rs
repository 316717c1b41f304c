//! Tests of groups with valid checksums, whose records contradict the log before them.

use super::*;
use crate::log::wal::group::GroupKind;
use crate::log::wal::record::{Frame, Kind};
use crate::log::wal::segment::{Head, Purge};

/// Returns `true` if a new log opens after it was given a group with these records.
fn opens_with(records: &[Vec<u8>]) -> bool {
    let disk = SimDisk::new(1);
    drop(open(&disk).unwrap());
    let path = segments(&disk).remove(0);
    let (start, body) = (disk.bytes(&path).unwrap(), records.concat());
    let head = Head::decode(&start).unwrap();
    let place = (head.first_group + 1, start.len() as u64);
    let header = head.group(GroupKind::Changes, place, (&body, records.len() as u32));
    disk.put(&path, [&start[..], &header.encode(head.nonce), &body].concat());
    match open(&disk) {
        Ok((_, recovery)) => assert_eq!(recovery.torn_tail, None),
        Err(WalError::Corrupt { .. }) => return false,
        Err(other) => panic!("{other:?}"),
    }
    true
}

fn entry(index: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    Frame { kind: Kind::Entry, term: 1, index, payload: b"entry" }.encode(&mut bytes);
    bytes
}

fn purge(index: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    Purge { upto: at(index, 1), oldest_segment: 1 }.encode(&mut bytes);
    bytes
}

#[test]
fn an_entry_that_does_not_follow_the_last_one_is_refused() {
    assert_eq!([5, 6, 7].map(|next| opens_with(&[entry(5), entry(next)])), [false, true, false]);
    assert_eq!([4, 5, 6].map(|next| opens_with(&[purge(5), entry(next)])), [false, false, true]);
    assert!(!opens_with(&[entry(u64::MAX)]));
}

#[test]
fn a_purge_point_that_goes_back_is_refused() {
    assert_eq!([4, 5, 6].map(|next| opens_with(&[purge(5), purge(next)])), [false, true, true]);
    assert!(!opens_with(&[purge(u64::MAX)]));
}
