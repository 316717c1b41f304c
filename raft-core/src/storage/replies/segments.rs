//! The files of the reply store, `INDEX-SALT.replies`. All methods block.
//!
//! A file answers for the entries from its index up to that of the next file. Each start begins a
//! new file, so nothing is appended to a torn record, and the records that a replay writes hide
//! those of the earlier run.
//!
//! Until its replay has passed, a start writes files that end in `.staged`, and leaves the others
//! alone. A start that is refused or killed thus destroys no record.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use raft_core_base::disk::{Disk, DiskFile, read_full, remove_unsynced};

use crate::storage::replies::record::{Author, ReplyRecord};

/// Size from which a file gets no further record, in bytes. A reader loads a whole file.
pub(super) const SEGMENT_BYTES: u64 = 1 << 20;

/// Size of the largest record that is stored, in bytes. It bounds the memory of a reader.
pub(super) const RECORD_MAX_BYTES: usize = 16 << 20;

pub(super) const DIRECTORY: &str = "feed-replies";

pub(super) const SUFFIX: &str = ".replies";
const STAGED_SUFFIX: &str = ".staged";

#[derive(Debug)]
pub(super) struct Segments {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    salt: u32,
    author: Author,
    suffix: &'static str,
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

/// A file as the directory lists it.
pub(super) struct Listed {
    pub(super) path: PathBuf,
    pub(super) first: u64,
    pub(super) salt: u32,
    pub(super) bytes: u64,
}

impl Segments {
    /// Begins without a file, and removes those that an earlier start has staged.
    pub(super) fn stage(
        disk: Arc<dyn Disk>,
        directory: PathBuf,
        salt: u32,
        author: Author,
    ) -> io::Result<Segments> {
        disk.create_dir(&directory)?;
        let all = VecDeque::new();
        let segments = Segments {
            disk,
            directory,
            salt,
            author,
            suffix: STAGED_SUFFIX,
            all,
            open: None,
            end: 0,
        };
        segments.remove_staged()?;
        Ok(segments)
    }

    pub(super) fn remove_staged(&self) -> io::Result<()> {
        let staged = list(&*self.disk, &self.directory, STAGED_SUFFIX)?;
        staged.iter().try_for_each(|file| remove_unsynced(&*self.disk, &file.path))
    }

    /// Puts the staged files in the place of those that begin after `applied`, where the replay has
    /// begun, and of those with another salt.
    pub(super) fn publish(&mut self, applied: u64) -> io::Result<()> {
        debug_assert!(self.all.iter().all(|staged| staged.first > applied));
        let staged = std::mem::take(&mut self.all);
        self.suffix = SUFFIX;
        self.open = None;
        self.end = self.end.max(applied.saturating_add(1));

        // The removals come first, so that a crash cannot leave an old record in front of a new
        // one.
        for file in list(&*self.disk, &self.directory, SUFFIX)? {
            if file.first <= applied && file.salt == self.salt {
                // A killed process may have left it unsynced.
                self.all.push_back(Segment {
                    first: file.first,
                    bytes: file.bytes,
                    is_synced: false,
                });
            } else {
                remove_unsynced(&*self.disk, &file.path)?;
            }
        }

        for segment in staged {
            let from = self.directory.join(name(segment.first, self.salt, STAGED_SUFFIX));
            self.disk.rename(&from, &self.path(segment.first))?;
            self.all.push_back(segment);
        }
        Ok(())
    }

    /// Sets the author of the next records. Another one begins another file.
    pub(super) fn set_author(&mut self, author: Author) {
        if author != self.author {
            self.author = author;
            self.open = None;
        }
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
            if segment.bytes == 0 {
                self.author.encode(self.salt, &mut encoded);
            }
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
        self.directory.join(name(first, self.salt, self.suffix))
    }
}

fn name(first: u64, salt: u32, suffix: &str) -> String {
    format!("{first:020}-{salt:08x}{suffix}")
}

/// Returns the files with a suffix, ordered by their first index.
pub(super) fn list(disk: &dyn Disk, directory: &Path, suffix: &str) -> io::Result<Vec<Listed>> {
    let files = disk.list(directory)?.into_iter().filter_map(|file| {
        let (first, salt) = file.name.strip_suffix(suffix)?.split_once('-')?;
        Some(Listed {
            path: directory.join(&file.name),
            first: first.parse().ok()?,
            salt: u32::from_str_radix(salt, 16).ok()?,
            bytes: file.bytes,
        })
    });
    let mut files = Vec::from_iter(files);
    files.sort_by_key(|file| file.first);
    Ok(files)
}

/// Reads up to `bytes` from the beginning of a file.
pub(super) fn read(disk: &dyn Disk, path: &Path, bytes: u64) -> io::Result<Bytes> {
    let mut content = vec![0; bytes.min(SEGMENT_BYTES + RECORD_MAX_BYTES as u64) as usize];
    let length = read_full(&*disk.open(path)?, &mut content, 0)?;
    Ok(Bytes::from(content).slice(..length))
}
