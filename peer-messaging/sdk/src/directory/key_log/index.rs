//! The first pages of the key log, grouped by name in a file, so that a start reads none of them.
//!
//! | bytes | content; numbers are big-endian |
//! |---|---|
//! | 8, 32 | size and hash of the head after the last indexed page |
//! | 4, 4, 32 for each block | its offset, its length and its checksum |
//! | block 0 | the hash of the head after each page |
//! | each further block | a bucket of names: position (4) and entry (32), in the order of the log |
//!
//! The file is written from verified entries, and never changed. Each read verifies a whole block,
//! also an empty one. The checksum covers the head and the block's number, so neither a block of
//! another index nor a misplaced one passes. The chain verifies that the head leads to a
//! checkpoint. All reads return `None` if a file is damaged.

use std::fs::File;
use std::os::unix::fs::FileExt as _;

use sha2::{Digest as _, Sha256};
use telegraph_proto::key_log::{Entry, Head, PAGE, Tag, tags};

use crate::profile::{KEY_INDEX, KEY_LOG, Profile};

const HEADER_BYTES: usize = 40;
const SLOT_BYTES: usize = 40;
const RECORD_BYTES: usize = 36;

/// Mean number of entries in a bucket.
const BUCKET_ENTRIES: usize = 64;

/// Entry, after its position in the log.
pub(crate) type Placed = (u64, Entry);

pub(super) struct Index {
    file: File,
    length: u64,
    /// File with the same entries in the order of the log.
    log: File,
    pub(super) head: Head,
}

impl Index {
    /// Returns the file for whole pages of entries. `marks` has the head after each page.
    pub(super) fn encode(entries: &[Entry], marks: &[Head]) -> Vec<u8> {
        let head = marks.last().copied().unwrap_or_default();
        let mut places = vec![Vec::new(); 1 + buckets(head)];
        for (place, entry) in (0_u32..).zip(entries) {
            places[block_of(head, &tags(entry).0)].push(place);
        }
        let mut bytes = [&head.size.to_be_bytes()[..], &head.hash].concat();
        bytes.resize(HEADER_BYTES + places.len() * SLOT_BYTES, 0);
        bytes.reserve_exact(marks.len() * head.hash.len() + entries.len() * RECORD_BYTES);
        for (number, bucket) in places.into_iter().enumerate() {
            let start = bytes.len();
            if number == 0 {
                bytes.extend(marks.iter().flat_map(|it| it.hash));
            }
            for place in bucket {
                bytes.extend(u32::to_be_bytes(place));
                bytes.extend(entries[place as usize]);
            }
            let extent = [start, bytes.len() - start].map(|it| (it as u32).to_be_bytes());
            let slot = [extent.as_flattened(), &checksum(head, number, &bytes[start..])].concat();
            bytes[HEADER_BYTES + number * SLOT_BYTES..][..SLOT_BYTES].copy_from_slice(&slot);
        }
        bytes
    }

    /// Returns a profile's index, and the head after each of its pages.
    pub(super) fn open(profile: &Profile) -> Option<(Self, Vec<Head>)> {
        let open = |name: &str| File::open(profile.directory().join(name)).ok();
        let (file, log) = (open(KEY_INDEX)?, open(KEY_LOG)?);
        let header = read(&file, 0, HEADER_BYTES)?;
        let head = head_of(u64::from_be_bytes(*header.first_chunk()?), *header.last_chunk()?);
        let index = Self { length: file.metadata().ok()?.len(), file, log, head };
        let hashes = index.block(0)?;
        let pages = (1_u64..).zip(hashes.as_chunks::<32>().0);
        let marks = Vec::from_iter(pages.map(|(count, hash)| head_of(count * PAGE as u64, *hash)));
        (marks.last() == Some(&head)).then_some((index, marks))
    }

    /// Returns all entries of these names. Those of one name are in the order of the log.
    pub(super) fn find(&self, names: &[Tag]) -> Option<Vec<Placed>> {
        let mut found = Vec::new();
        for name in names {
            let bucket = self.bucket(block_of(self.head, name))?;
            found.extend(bucket.into_iter().filter(|it| it.1.starts_with(name)));
        }
        Some(found)
    }

    /// Returns the head at `size`, from the log's entries between two known heads around it.
    pub(super) fn head_at(&self, size: u64, from: Head, to: Head) -> Option<Head> {
        let entries = read_entries(&self.log, from.size, to.size)?;
        let (before, after) = entries.split_at((size - from.size) as usize);
        let head = from.after(before);
        (head.after(after) == to).then_some(head)
    }

    /// Returns all indexed entries, read from the log's file.
    pub(super) fn entries_of_log(&self) -> Option<Vec<Entry>> {
        self.verified(read_entries(&self.log, 0, self.head.size)?)
    }

    /// Returns the same entries, read from the buckets.
    pub(super) fn entries_of_buckets(&self) -> Option<Vec<Entry>> {
        let mut entries = vec![Entry::default(); self.head.size as usize];
        for number in 1..=buckets(self.head) {
            for (place, entry) in self.bucket(number)? {
                *entries.get_mut(place as usize)? = entry;
            }
        }
        self.verified(entries)
    }

    fn verified(&self, entries: Vec<Entry>) -> Option<Vec<Entry>> {
        (Head::default().after(&entries) == self.head).then_some(entries)
    }

    fn bucket(&self, number: usize) -> Option<Vec<Placed>> {
        let decode = |record: &[u8]| -> Option<Placed> {
            Some((u32::from_be_bytes(*record.first_chunk()?).into(), *record.last_chunk()?))
        };
        self.block(number)?.chunks(RECORD_BYTES).map(decode).collect()
    }

    fn block(&self, number: usize) -> Option<Vec<u8>> {
        let slot = read(&self.file, (HEADER_BYTES + number * SLOT_BYTES) as u64, SLOT_BYTES)?;
        let words = slot.as_chunks::<4>().0;
        let [start, length] = [words[0], words[1]].map(|it| u64::from(u32::from_be_bytes(it)));
        if start + length > self.length {
            return None;
        }
        let block = read(&self.file, start, length as usize)?;
        slot.ends_with(&checksum(self.head, number, &block)).then_some(block)
    }
}

/// Reads the entries between two positions of the log's file, without verifying them.
pub(super) fn read_entries(log: &File, from: u64, to: u64) -> Option<Vec<Entry>> {
    let mut entries = vec![Entry::default(); to.checked_sub(from)? as usize];
    log.read_exact_at(entries.as_flattened_mut(), from * size_of::<Entry>() as u64).ok()?;
    Some(entries)
}

fn read(file: &File, offset: u64, length: usize) -> Option<Vec<u8>> {
    let mut bytes = vec![0; length];
    file.read_exact_at(&mut bytes, offset).ok()?;
    Some(bytes)
}

fn head_of(size: u64, hash: [u8; 32]) -> Head {
    let mut head = Head::default();
    (head.size, head.hash) = (size, hash);
    head
}

fn buckets(head: Head) -> usize {
    head.size as usize / BUCKET_ENTRIES
}

fn block_of(head: Head, name: &Tag) -> usize {
    1 + u32::from_be_bytes([name[0], name[1], name[2], name[3]]) as usize % buckets(head)
}

/// A new layout needs a new prefix here. Files with the other layout are then rebuilt.
fn checksum(head: Head, number: usize, block: &[u8]) -> [u8; 32] {
    Sha256::new_with_prefix(b"telegraph/key-index/v1\0")
        .chain_update(head.size.to_be_bytes())
        .chain_update(head.hash)
        .chain_update((number as u64).to_be_bytes())
        .chain_update(block)
        .finalize()
        .into()
}
