//! The files of the write-ahead log on a simulated disk. An input describes segments, groups and
//! records; checksums and the fields that link them are computed, and then XORed with its `skew`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use prost::Message;
use raft_core_base::disk::Disk as _;
use raft_core_base::disk::sim::SimDisk;
use raft_core_base::log::read_only::{ReadOnlyLog, dump};
use raft_core_base::log::{LogPosition, LogStore as _, Record, Wal, WalConfig};

use crate::input::{Damage, Input};

#[derive(Clone, PartialEq, Message)]
struct Log {
    #[prost(uint64, tag = "1")]
    first_segment: u64,
    #[prost(uint64, tag = "2")]
    first_group: u64,
    #[prost(message, repeated, tag = "3")]
    segments: Vec<Segment>,
}

#[derive(Clone, PartialEq, Message)]
struct Segment {
    #[prost(uint32, tag = "1")]
    version: u32,
    #[prost(message, repeated, tag = "2")]
    groups: Vec<Group>,
    /// Number of zeros at the end, modulo 2,048.
    #[prost(uint32, tag = "3")]
    zeros: u32,
    #[prost(message, repeated, tag = "4")]
    damage: Vec<Damage>,
    #[prost(message, optional, tag = "5")]
    skew: Option<Skew>,
}

#[derive(Clone, PartialEq, Message)]
struct Group {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(message, repeated, tag = "2")]
    frames: Vec<Frame>,
    #[prost(message, optional, tag = "3")]
    skew: Option<Skew>,
}

#[derive(Clone, PartialEq, Message)]
struct Frame {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
    #[prost(bytes = "vec", tag = "4")]
    payload: Vec<u8>,
}

/// A change to a header before its checksum is computed.
#[derive(Clone, Copy, PartialEq, Message)]
struct Skew {
    /// Offset in units of four bytes.
    #[prost(uint32, tag = "1")]
    word: u32,
    #[prost(uint64, tag = "2")]
    mask: u64,
}

const SEAL: u32 = 3;

/// Bound below which indexes, and the numbers of segments and groups, cannot be used up.
const YOUNG: u64 = 1 << 62;

/// A refused log is left as it was. An accepted one is read as the operators' tools read it, takes
/// changes, and opens again with them.
pub(crate) fn run(bytes: &[u8]) -> bool {
    let Ok(log) = Log::decode(bytes) else { return false };
    let (disk, directory, files) = (Arc::new(SimDisk::new(1)), Path::new("/log"), build(&log));
    disk.create_dir(directory).expect("the disk works");
    files.iter().for_each(|(name, file)| disk.put(&directory.join(name), file.clone()));
    dump(&*disk, directory, &mut |_, _, _| {}).expect("any log can be shown");
    let seen = ReadOnlyLog::open(disk.clone(), directory);
    let seen = seen.map(|it| it.map(|it| (it.state(), it.read(0, u64::MAX, usize::MAX).ok())));
    let config = WalConfig { segment_bytes: 4096, preallocate_bytes: 0, ..WalConfig::default() };
    let open = || Wal::open_stepped(directory, disk.clone(), config.clone()).map(|it| it.0);
    let opened = open();
    assert_eq!(opened.is_ok(), seen.is_ok(), "the tools and a node disagree");
    let Ok(wal) = opened else {
        let is_kept =
            |(name, file): &(_, _)| disk.bytes(&directory.join(name)).as_ref() == Some(file);
        assert!(files.iter().all(is_kept), "a refused log was changed");
        return false;
    };
    if let Ok(Some((state, records))) = seen {
        assert_eq!((wal.state(), Some(read_all(&wal))), (state, records));
    }
    change(&wal, log.first_segment.max(log.first_group) < YOUNG);
    let expected = (wal.state(), (wal.failed().is_none()).then(|| read_all(&wal)));
    if wal.close().is_ok() {
        drop(wal);
        let again = open().expect("a log that was closed opens");
        assert_eq!((again.state(), Some(read_all(&again))), expected);
    }
    true
}

fn read_all(wal: &Wal) -> Vec<Record> {
    wal.read(0, u64::MAX, usize::MAX).expect("an accepted log is read")
}

/// Fills the segment, so that the next one is created, and purges the older ones.
fn change(wal: &Wal, is_young: bool) {
    let state = wal.state();
    let last = state.last.or(state.purged).unwrap_or(LogPosition { index: 0, term: 0 });
    for (step, bytes) in [(1, 4096), (2, 1)] {
        let (index, payload) = (last.index.saturating_add(step), vec![7; bytes].into());
        wal.append(vec![Record { index, term: last.term, payload }], Box::new(drop));
        while wal.step() {}
    }
    wal.purge(last, Box::new(drop));
    while wal.step() {}
    if is_young && last.index < YOUNG {
        let new_last = wal.state().last.map(|it| it.index);
        assert_eq!(new_last, Some(last.index + 2), "changes are refused: {:?}", wal.failed());
        assert!(wal.failed().is_none(), "an accepted log fails: {:?}", wal.failed());
    }
}

fn build(log: &Log) -> Vec<(PathBuf, Vec<u8>)> {
    let (mut files, mut next_group, mut previous) = (Vec::new(), log.first_group, [0, 0]);
    for (count, segment) in (0..).zip(&log.segments) {
        let (number, nonce) = (log.first_segment.wrapping_add(count), count + 77);
        let numbers = [number, nonce, previous[0], previous[1], next_group, u64::MAX, 0];
        let mut file = [*b"TGWALSEG", join(segment.version, 76)].concat();
        file.extend(numbers.map(u64::to_le_bytes).as_flattened());
        apply(segment.skew, &mut file);
        file.extend(crc32c::crc32c(&file).to_le_bytes());
        previous = [nonce, file.len() as u64];
        for group in &segment.groups {
            let place = [next_group, number, file.len() as u64];
            file.extend(encode_group(group, place, nonce, segment.version == 2));
            next_group = next_group.wrapping_add(1);
            if group.kind != SEAL {
                previous[1] = file.len() as u64;
            }
        }
        file.resize(file.len() + segment.zeros as usize % 2048, 0);
        let damage = Input { damage: segment.damage.clone(), ..Input::default() };
        files.push((format!("{number:016x}.wal").into(), damage.damaged(file)));
    }
    files
}

fn encode_group(group: &Group, place: [u64; 3], nonce: u64, is_recycled: bool) -> Vec<u8> {
    let (mut body, mut checks) = (Vec::new(), Vec::new());
    for Frame { kind, term, index, payload } in &group.frames {
        let length = payload.len() as u32;
        let words = [length, !length, *kind].map(u32::to_le_bytes).concat();
        let record = [&words[..], &term.to_le_bytes(), &index.to_le_bytes(), payload].concat();
        let check = crc32c::crc32c(&record).to_le_bytes();
        checks.extend(check);
        body.extend([&check[..], &record].concat());
    }
    let length = body.len() as u32;
    let mut header = [&b"TGRP"[..], &join(length, group.frames.len() as u32)].concat();
    header.extend(place.map(u64::to_le_bytes).as_flattened());
    header.extend(join(group.kind, if is_recycled { crc32c::crc32c(&checks) } else { !length }));
    apply(group.skew, &mut header);
    let check = crc32c::crc32c_append(crc32c::crc32c(&header), &nonce.to_le_bytes());
    [&check.to_le_bytes()[..], &header, &body].concat()
}

fn join(first: u32, second: u32) -> [u8; 8] {
    (u64::from(second) << 32 | u64::from(first)).to_le_bytes()
}

fn apply(skew: Option<Skew>, header: &mut [u8]) {
    let Skew { word, mask } = skew.unwrap_or_default();
    let bytes = header.iter_mut().skip(word as usize * 4);
    bytes.zip(mask.to_le_bytes()).for_each(|(byte, mask)| *byte ^= mask);
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let frame =
        |kind, index, payload: &[u8]| Frame { kind, term: 1, index, payload: payload.into() };
    let (entry, skew) = (|index| frame(1, index, b"entry"), Some(Skew { word: 100, mask: 1 }));
    let group = |kind, frames: &[Frame]| Group { kind, frames: frames.to_vec(), skew };
    let segment = |version, groups: &[Group], zeros| {
        let damage = Input::read(&Input::default().damageable(b'T')).damage;
        Segment { version, groups: groups.to_vec(), zeros, damage, skew }
    };
    let (vote, purge) = (frame(2, 0, b"vote"), frame(5, 1, &1_u64.to_le_bytes()));
    let first = [group(1, &[]), group(2, &[entry(1), entry(2), entry(3), vote.clone()])];
    let sealed = segment(1, &[&first[..], &[group(SEAL, &[])]].concat(), 0);
    let changes = group(2, &[frame(4, 3, b""), entry(3), frame(3, 0, b"committed"), purge]);
    let second = [group(1, &[vote]), changes, group(4, &[])];
    let logs = [
        vec![segment(1, &first, 600)],
        vec![segment(1, &first, 0), segment(1, &second[..1], 0)],
        vec![sealed.clone(), segment(1, &second[..2], 0)],
        vec![sealed, segment(2, &second, 100)],
    ];
    logs.map(|segments| Log { first_segment: 1, first_group: 1, segments }.encode_to_vec()).to_vec()
}
