//! Exhaustive tests of every crash state of every short sequence of changes.
//!
//! For each sequence of changes, each way to gather them into groups, and each operation on the
//! disk, the machine loses power during the operation. Every subset of the unsynced sectors and
//! names then survives, at every file length that makes a difference, and each of the resulting
//! disks is opened.

use crate::disk::sim::{Crash, Fault};

use super::*;
use crate::log::wal::tests::history::{History, LogChange};

/// Maximum number of disks tried after one power loss; there are nearly always fewer.
const STATES_MAX: usize = 600;

/// Kinds of changes in a sequence; each depends on the current state of the log.
const KINDS: [fn(&LogState) -> LogChange; 7] = [
    |log| append(log, &[40], 0),
    // Several sectors, and a new term.
    |log| append(log, &[300, 700, 20], 1),
    |log| LogChange::Vote(Bytes::from(format!("vote after {:?}", log.last))),
    |log| LogChange::Committed(Bytes::from(format!("committed {:?}", log.last))),
    |log| {
        let purged = log.purged.map_or(0, |purged| purged.index);
        let last = log.last.map_or(0, |last| last.index);
        LogChange::Truncate(Some(purged.max(last.saturating_sub(2))))
    },
    |log| LogChange::Purge(log.last.unwrap_or(at(3, 1))),
    // As after installing a snapshot from the leader.
    |log| {
        let last = log.last.unwrap_or(at(1, 1));
        LogChange::Purge(at(last.index + 4, last.term))
    },
];

fn append(log: &LogState, lengths: &[usize], later: u64) -> LogChange {
    let (next, term) = log.last.map_or((1, 1), |last| (last.index + 1, last.term + later));
    let records = (next..).zip(lengths).map(|(index, length)| {
        // No byte is zero, so that a missing sector shows.
        let payload = Bytes::from(vec![1 + (index * 7 + term) as u8 % 250; *length]);
        Record { index, term, payload }
    });
    LogChange::Append(records.collect())
}

/// A disk with a log, and the content of that log.
struct Start {
    disk: SimDisk,
    content: Content,
}

/// A disk without a log.
fn nothing() -> Start {
    Start { disk: SimDisk::new(1), content: Content::default() }
}

/// A log in which the second group from now opens a new segment, and a purge can remove the first
/// one.
fn nearly_full() -> Start {
    let disk = SimDisk::new(1);
    let (wal, _) = open(&disk).unwrap();
    commit(&wal, |wal, done| wal.save_vote(Bytes::from_static(b"a vote"), done));
    tests::append(&wal, entries(1..=20, 1));
    tests::append(&wal, entries(21..=30, 1));
    tests::append(&wal, entries(31..=40, 1));
    assert_eq!(segments(&disk).len(), 2);
    // Leaves space for one small group and the seal.
    let all = wal.stats().disk_bytes as usize;
    let length = all - disk.bytes(&segments(&disk)[0]).unwrap().len();
    let payload = Bytes::from(vec![1; 3900 - length - 80]);
    tests::append(&wal, vec![Record { index: 41, term: 1, payload }]);
    let content = content(&wal);
    wal.close().unwrap();
    Start { disk, content }
}

/// A log whose newest segment is recycled and full, as in [`nearly_full`]. After [`LEAD_IN`], the
/// next segment is recycled too.
fn recycled() -> Start {
    let (disk, wal) = recycling::recycling_log();
    let mut next = wal.state().last.unwrap().index + 1;
    while wal.stats().recycled_segments < 2 || recycling::newest_bytes(&disk, &wal) < 3500 {
        tests::append(&wal, vec![recycling::even(next)]);
        next += 1;
    }
    let content = content(&wal);
    wal.abandon();
    Start { disk, content }
}

/// Changes that purge all segments but the newest, and fill that one.
const LEAD_IN: [usize; 2] = [5, 1];

/// Makes the changes; if bit `n` of `together` is set, change `n` waits for the next one.
fn work(disk: &SimDisk, history: &mut History, kinds: &[usize], together: usize) {
    let Ok((wal, _)) = open(disk) else { return };
    for (number, kind) in kinds.iter().enumerate() {
        let change = KINDS[*kind](&history.twin.state());
        history.make(&wal, change);
        if together >> number & 1 == 0 || number + 1 == kinds.len() {
            // One step is one group, or one removal of a segment.
            while wal.step() {}
        }
        if wal.failed().is_some() {
            break;
        }
        history.record_acknowledged();
    }
    history.record_acknowledged();
    // Closing the log writes a pending committed pointer.
    let _ = wal.close();
}

/// Tries one sequence; returns the number of disks opened.
fn try_all(start: &Start, kinds: &[usize], together: usize) -> usize {
    let healthy = start.disk.fork(1);
    work(&healthy, &mut History::new(start.content.clone()), kinds, together);
    let mut tried = 0;
    for stop in 0..healthy.op_count() {
        let disk = start.disk.fork(1);
        disk.fail_after(stop, Fault::PowerOff);
        let mut history = History::new(start.content.clone());
        work(&disk, &mut history, kinds, together);
        for (number, left) in disk.survivors(STATES_MAX, stop).into_iter().enumerate() {
            let what = || format!("{kinds:?} {together:b}, operation {stop}, state {number}");
            let (wal, _) = open(&left).unwrap_or_else(|error| panic!("{}: {error}", what()));
            let found = content(&wal);
            history.check(&found, &what());
            assert_eq!(wal.durable_last(), found.last, "{}", what());
            drop(wal);
            // Data served after the restart survives the next power loss.
            left.crash(Crash::PowerNothing);
            assert_eq!(content(&open(&left).unwrap().0), found, "{}", what());
            tried += 1;
        }
    }
    tried
}

fn sequences(length: usize) -> impl Iterator<Item = Vec<usize>> {
    let count = KINDS.len().pow(length as u32);
    (0..count).map(move |number| {
        (0..length).map(|place| number / KINDS.len().pow(place as u32) % KINDS.len()).collect()
    })
}

#[test]
fn every_crash_state_of_every_two_changes_of_a_new_log_is_recovered() {
    let tried: usize = sequences(2)
        .flat_map(|kinds| [0, 1].map(|together| try_all(&nothing(), &kinds, together)))
        .sum();
    assert!(tried > 4_000, "{tried} states");
}

#[test]
fn every_crash_state_of_every_two_changes_at_the_end_of_a_segment_is_recovered() {
    let start = nearly_full();
    let tried: usize = sequences(2)
        .flat_map(|kinds| [0, 1].map(|together| try_all(&start, &kinds, together)))
        .sum();
    assert!(tried > 5_000, "{tried} states");
}

#[ignore = "a large count: .ci/run large-counts"]
#[test]
fn every_crash_state_of_every_three_changes_is_recovered() {
    let start = nearly_full();
    // All ways to gather the changes are tried, though not with every sequence.
    let tried: usize =
        sequences(3).enumerate().map(|(n, kinds)| try_all(&start, &kinds, n % 4)).sum();
    assert!(tried > 20_000, "{tried} states");
}

#[test]
fn every_crash_state_of_every_two_changes_around_a_recycled_file_is_recovered() {
    let start = recycled();
    let probe = start.disk.fork(1);
    work(&probe, &mut History::new(start.content.clone()), &LEAD_IN, 0);
    let [before, after] = [&start.disk, &probe].map(|disk| segments(disk).pop().unwrap());
    assert!(after > before, "the lead-in opens a segment");
    assert!(segment::Head::decode(&probe.bytes(&after).unwrap()).unwrap().is_recycled);
    let tried: usize = sequences(2)
        .enumerate()
        .map(|(n, kinds)| try_all(&start, &[&LEAD_IN[..], &kinds].concat(), n % 2 * 4))
        .sum();
    assert!(tried > 5_000, "{tried} states");
}
