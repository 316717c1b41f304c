//! The files of the reply store, `INDEX-SALT.replies`. All methods block.
//!
//! A file answers for the entries from its index up to that of the next file. Each start begins a
//! new file, so nothing is appended to a torn record, and the records that a replay writes hide
//! those of the earlier run.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use raft_core_disk::{Disk, DiskFile, remove_unsynced};

use crate::storage::replies::record::ReplyRecord;

/// Size from which a file gets no further record, in bytes. A reader loads a whole file.
pub(super) const SEGMENT_BYTES: u64 = 1 << 20;

const SUFFIX: &str = ".replies";

#[derive(Debug)]
pub(super) struct Segments {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    salt: u32,
    /// Ordered by their first index.
    all: VecDeque<Segment>,
    /// The file of the last segment, while it takes records.
    open: Option<Arc<dyn DiskFile>>,
    /// No record below this index will be added.
    end: u64,
}

#[derive(Debug)]
struct Segment {
    first: u64,
    bytes: u64,
    is_synced: bool,
}

/// The place of the records for some entries.
pub(super) struct Location {
    pub(super) indexes: Range<u64>,
    /// `None` if there are no records.
    pub(super) path: Option<PathBuf>,
    /// Length of the complete records. Further ones may be added while the file is read.
    pub(super) bytes: u64,
}

impl Segments {
    /// Lists the files. Removes those of another salt, and those that begin after `applied`.
    pub(super) fn open(
        disk: Arc<dyn Disk>,
        directory: PathBuf,
        salt: u32,
        applied: u64,
    ) -> io::Result<Segments> {
        disk.create_dir(&directory)?;
        let mut files = disk.list(&directory)?;
        files.retain(|file| file.name.ends_with(SUFFIX));
        files.sort_by(|one, other| one.name.cmp(&other.name));
        let mut all = VecDeque::new();
        for file in files {
            let first = file.name.split('-').next().and_then(|index| index.parse().ok());
            match first.filter(|first| *first <= applied && name(*first, salt) == file.name) {
                // A killed process may have left it unsynced.
                Some(first) => {
                    all.push_back(Segment { first, bytes: file.bytes, is_synced: false })
                }
                None => remove_unsynced(&*disk, &directory.join(file.name))?,
            }
        }
        Ok(Segments { disk, directory, salt, all, open: None, end: applied.saturating_add(1) })
    }

    /// Appends records without a sync, and returns whether it has begun a file. After an error,
    /// the remaining records are lost, and the next call overwrites a torn one.
    pub(super) fn append(&mut self, records: Vec<ReplyRecord>) -> io::Result<bool> {
        let count = self.all.len();
        self.end = records.last().map_or(self.end, |last| last.position.index.saturating_add(1));
        let mut records = records.into_iter().peekable();
        while let Some(next) = records.peek() {
            let (Some(file), Some(segment)) = (&self.open, self.all.back_mut()) else {
                let first = next.position.index;
                self.open = Some(self.disk.create(&self.path(first))?);
                self.all.push_back(Segment { first, bytes: 0, is_synced: false });
                continue;
            };
            let mut encoded = Vec::new();
            while segment.bytes + (encoded.len() as u64) < SEGMENT_BYTES
                && let Some(record) = records.next()
            {
                record.encode(self.salt, &mut encoded);
            }
            file.write_at(&encoded, segment.bytes)?;
            segment.bytes += encoded.len() as u64;
            segment.is_synced = false;
            if segment.bytes >= SEGMENT_BYTES {
                self.open = None;
            }
        }
        Ok(self.all.len() > count)
    }

    /// Removes the oldest files while the later ones have `keep_bytes`, or all entries after
    /// `purged`.
    pub(super) fn trim(&mut self, keep_bytes: u64, purged: u64) -> io::Result<()> {
        let mut bytes: u64 = self.all.iter().map(|segment| segment.bytes).sum();
        while let (Some(oldest), Some(next)) = (self.all.front(), self.all.get(1)) {
            bytes -= oldest.bytes;
            if bytes < keep_bytes && next.first > purged.saturating_add(1) {
                break;
            }
            remove_unsynced(&*self.disk, &self.path(oldest.first))?;
            self.all.pop_front();
        }
        Ok(())
    }

    /// Returns the files that have changed since the last call.
    pub(super) fn take_unsynced(&mut self) -> Vec<PathBuf> {
        let unsynced = self.all.iter().filter(|segment| !segment.is_synced);
        let paths = unsynced.map(|segment| self.path(segment.first)).collect();
        self.all.iter_mut().for_each(|segment| segment.is_synced = true);
        paths
    }

    pub(super) fn locate(&self, index: u64) -> Location {
        let next = self.all.partition_point(|segment| segment.first <= index);
        let end = self.all.get(next).map_or(self.end, |segment| segment.first);
        match next.checked_sub(1).map(|nth| &self.all[nth]) {
            Some(&Segment { first, bytes, .. }) => {
                Location { indexes: first..end, path: Some(self.path(first)), bytes }
            }
            None => Location { indexes: 0..end, path: None, bytes: 0 },
        }
    }

    fn path(&self, first: u64) -> PathBuf {
        self.directory.join(name(first, self.salt))
    }
}

fn name(first: u64, salt: u32) -> String {
    format!("{first:020}-{salt:08x}{SUFFIX}")
}
