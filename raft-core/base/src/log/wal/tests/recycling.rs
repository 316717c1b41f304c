//! Tests of segments in files that earlier segments have used.

use crate::disk::sim::Crash;

use super::*;
use crate::log::wal::group::GROUP_HEADER_BYTES;
use crate::log::wal::record::{self, RECORD_HEADER_BYTES};
use crate::log::wal::spares::Spares;

/// Length of the payload of [`even`], in bytes.
const PAYLOAD_BYTES: usize = 96;

/// Returns an entry whose length does not depend on its index.
pub(super) fn even(index: u64) -> Record {
    Record { index, term: 1, payload: Bytes::from(vec![1 + (index % 250) as u8; PAYLOAD_BYTES]) }
}

/// Appends a group of `count` such entries.
fn append_even(wal: &Wal, count: u64) {
    let next = wal.state().last.map_or(1, |last| last.index + 1);
    append(wal, (next..next + count).map(even).collect());
}

/// Returns an open log with several spare files, which are full of groups of four entries.
pub(super) fn recycling_log() -> (SimDisk, Wal) {
    let disk = SimDisk::new(1);
    let (wal, _) = open(&disk).unwrap();
    commit(&wal, |wal, done| wal.purge(at(1, 1), done));
    (0..30).for_each(|_| append_even(&wal, 4));
    commit(&wal, |wal, done| wal.purge(wal.state().last.unwrap(), done));
    assert_eq!(spares(&disk), 4);
    (disk, wal)
}

/// Returns the length of the content of the newest segment.
pub(super) fn newest_bytes(disk: &SimDisk, wal: &Wal) -> usize {
    let paths = segments(disk);
    let older = paths.iter().rev().skip(1).map(|path| disk.bytes(path).unwrap().len());
    wal.stats().disk_bytes as usize - older.sum::<usize>()
}

fn spares(disk: &SimDisk) -> usize {
    disk.paths().len() - segments(disk).len()
}

/// Returns a log whose newest segment is recycled and has one group, and that segment's path.
fn just_recycled() -> (SimDisk, Wal, PathBuf) {
    let (disk, wal) = recycling_log();
    // The first segment had a shorter opening group.
    while wal.stats().recycled_segments < 2 {
        append_even(&wal, 4);
    }
    let path = segments(&disk).pop().unwrap();
    (disk, wal, path)
}

#[test]
fn a_new_segment_takes_the_file_of_a_purged_one_and_does_not_extend_it() {
    let (disk, wal) = recycling_log();
    let files: Vec<_> = disk.paths().iter().map(|path| disk.inode_number(path)).collect();
    let kept = wal.stats().spare_bytes;
    while wal.stats().recycled_segments == 0 {
        append_even(&wal, 4);
    }
    let path = segments(&disk).pop().unwrap();
    assert!(files.contains(&disk.inode_number(&path)));
    let length = disk.bytes(&path).unwrap().len();
    assert_eq!(wal.stats().spare_bytes + length as u64, kept);
    append_even(&wal, 4);
    assert_eq!(disk.bytes(&path).unwrap().len(), length);
    let before = content(&wal);
    disk.crash(Crash::PowerNothing);
    let (wal, recovery) = open(&disk).unwrap();
    assert_eq!((content(&wal), recovery.torn_tail), (before, None), "old groups are no torn write");
}

#[test]
fn whole_old_records_in_a_torn_group_do_not_count() {
    let (disk, wal, path) = just_recycled();
    let (start, before) = (newest_bytes(&disk, &wal), content(&wal));
    let old = disk.bytes(&path).unwrap();
    append_even(&wal, 4);
    let end = newest_bytes(&disk, &wal);
    wal.abandon();
    drop(wal);
    let last_record = end - RECORD_HEADER_BYTES - PAYLOAD_BYTES;
    assert!(record::decode(&old[last_record..]).is_ok(), "an old record begins at the same byte");
    let new = disk.bytes(&path).unwrap();
    disk.put(&path, [&new[..last_record], &old[last_record..]].concat());
    let (wal, recovery) = open(&disk).unwrap();
    assert_eq!(content(&wal), before);
    let torn = recovery.torn_tail.unwrap();
    assert_eq!((torn.offset, torn.bytes), (start as u64, (end - start) as u64));
}

#[test]
fn a_flipped_bit_in_a_recycled_segment_is_refused_even_in_its_last_group() {
    type End = fn(&SimDisk, Wal);
    let ends: [End; 4] = [
        |disk, wal| {
            disk.crash(Crash::PowerNothing);
            drop(wal);
            open(disk).unwrap().0.abandon();
        },
        |_, wal| wal.abandon(),
        |disk, wal| {
            wal.close().unwrap();
            disk.crash(Crash::PowerNothing);
        },
        |disk, wal| {
            wal.abandon();
            drop(wal);
            open(disk).unwrap().0.abandon();
        },
    ];
    for finish in ends {
        let (disk, wal, path) = just_recycled();
        append_even(&wal, 1);
        let (end, before) = (newest_bytes(&disk, &wal), content(&wal));
        finish(&disk, wal);
        let whole = disk.bytes(&path).unwrap();
        for at in 0..whole.len().min(end + 4 * GROUP_HEADER_BYTES) {
            let (copy, mut bytes) = (disk.fork(7), whole.clone());
            bytes[at] ^= 1 << (at % 8);
            copy.put(&path, bytes);
            match open(&copy) {
                Err(WalError::Corrupt { file, .. }) => assert!(at < end && file == path, "{at}"),
                Ok((wal, _)) => assert!(at >= end && content(&wal) == before, "byte {at}"),
                Err(other) => panic!("byte {at}: {other:?}"),
            }
        }
    }
}

#[test]
fn spare_files_are_bounded_and_go_when_space_is_short_or_the_log_ends() {
    let fill_and_purge = |wal: &Wal| {
        (0..100).for_each(|_| append_even(wal, 4));
        commit(wal, |wal, done| wal.purge(wal.state().last.unwrap(), done));
    };
    let (disk, wal) = recycling_log();
    fill_and_purge(&wal);
    assert_eq!(spares(&disk), small().spare_segments);
    let killed = disk.fork(1);
    let _reopened = open(&killed).unwrap();
    assert_eq!(spares(&killed), 0, "after a kill");

    wal.release_space();
    while wal.step() {}
    assert_eq!((spares(&disk), wal.stats().spare_bytes), (0, 0), "on request");

    fill_and_purge(&wal);
    disk.set_capacity(small().spare_min_free_bytes);
    (0..8).for_each(|_| append_even(&wal, 4));
    commit(&wal, |wal, done| wal.purge(wal.state().last.unwrap(), done));
    assert_eq!((spares(&disk), wal.stats().spare_bytes), (0, 0), "short of space");

    disk.set_capacity(u64::MAX);
    append_even(&wal, 100);
    append_even(&wal, 1);
    commit(&wal, |wal, done| wal.purge(wal.state().last.unwrap(), done));
    assert_eq!(spares(&disk), 1, "a file longer than a segment is not kept");
    wal.close().unwrap();
    assert_eq!(spares(&disk), 0, "closed");
}

#[test]
fn without_spare_files_every_segment_has_the_first_format() {
    let disk = SimDisk::new(1);
    let config = WalConfig { spare_segments: 0, ..small() };
    let (wal, _) = Wal::open_stepped(dir(), Arc::new(disk.clone()), config).unwrap();
    for _ in 0..30 {
        append_even(&wal, 8);
        commit(&wal, |wal, done| wal.purge(wal.state().last.unwrap(), done));
        assert!(disk.paths().iter().all(|path| disk.bytes(path).unwrap()[8] == 1));
    }
}

#[test]
fn an_end_mark_that_returns_in_place_of_a_group_is_refused() {
    let (disk, wal, path) = just_recycled();
    let (end, marked) = (newest_bytes(&disk, &wal), disk.bytes(&path).unwrap());
    append_even(&wal, 4);
    wal.abandon();
    drop(wal);
    let (mut bytes, mark) = (disk.bytes(&path).unwrap(), end..end + GROUP_HEADER_BYTES);
    bytes[mark.clone()].copy_from_slice(&marked[mark]);
    disk.put(&path, bytes);
    assert!(matches!(open(&disk), Err(WalError::Corrupt { offset, .. }) if offset == end as u64));
}

#[test]
fn an_end_mark_that_returns_before_an_unfinished_segment_is_refused() {
    let (disk, wal, path) = just_recycled();
    wal.abandon();
    drop(wal);
    let number = segment::Head::decode(&disk.bytes(&path).unwrap()).unwrap().number;
    disk.put(&segment::path(dir(), number + 1), Vec::new());
    assert!(matches!(open(&disk), Err(WalError::Corrupt { file, .. }) if file == path));
}

#[test]
fn spare_files_that_an_operator_has_deleted_are_not_missed() {
    for groups in [0, 20] {
        let (disk, wal) = recycling_log();
        let kept = segments(&disk);
        disk.paths().iter().filter(|path| !kept.contains(path)).for_each(|path| disk.lose(path));
        (0..groups).for_each(|_| append_even(&wal, 4));
        let before = content(&wal);
        wal.close().unwrap();
        assert_eq!(content(&open(&disk).unwrap().0), before);
    }
}

#[test]
fn a_request_for_space_does_not_wake_the_writer_if_there_is_no_spare_file() {
    let (wal, _) = open(&SimDisk::new(1)).unwrap();
    wal.release_space();
    assert!(!wal.step());
}

#[test]
fn a_segment_that_was_full_to_the_byte_before_its_seal_is_kept() {
    let (disk, config) = (SimDisk::new(1), small());
    drop(open(&disk).unwrap());
    let (path, full) = (segment::path(dir(), 9), config.segment_bytes + GROUP_HEADER_BYTES as u64);
    let mut kept = Spares::default();
    for bytes in [full, full + 1] {
        disk.put(&path, vec![1; bytes as usize]);
        kept.retire(&disk, &config, (&path, bytes)).unwrap();
        assert_eq!(kept.bytes(), full);
    }
}
