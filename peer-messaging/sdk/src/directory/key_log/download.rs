//! An unfinished download of the key log, saved so that the next program continues it.
//!
//! The file has the id of the managers' instance, the index of the first entry, and the entries.
//! It is not synced and proves nothing: the entries count only once they lead to a checkpoint.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::sync::Weak;

use telegraph_proto::key_log::{Checkpoint, Entry, MAX_ENTRIES};

use crate::profile::{KEY_DOWNLOAD, Profile};

pub(super) struct Download {
    profile: Weak<Profile>,
    header: Vec<u8>,
}

impl Download {
    pub(super) fn new(profile: Weak<Profile>, to: &Checkpoint, start: u64) -> Self {
        Self { profile, header: [&to.instance_id[..], &start.to_be_bytes()].concat() }
    }

    /// Returns the saved entries, if they are of this log and begin at the same index.
    pub(super) fn load(&self) -> Option<Vec<Entry>> {
        let file = File::open(self.profile.upgrade()?.directory().join(KEY_DOWNLOAD)).ok()?;
        let mut bytes = Vec::new();
        file.take(self.offset(MAX_ENTRIES as usize)).read_to_end(&mut bytes).ok()?;
        Some(bytes.strip_prefix(&self.header[..])?.as_chunks().0.to_vec())
    }

    /// Saves the entries, of which the first `known` were passed before.
    pub(super) fn save(&self, entries: &[Entry], known: usize) -> io::Result<()> {
        let Some(profile) = self.profile.upgrade() else { return Ok(()) };
        let mut options = OpenOptions::new();
        options.create(true).write(true).truncate(known == 0).mode(0o600);
        let file = options.open(profile.directory().join(KEY_DOWNLOAD))?;
        // An earlier write may have failed.
        let first = if file.metadata()?.len() < self.offset(known) { 0 } else { known };
        file.write_all_at(&self.header, 0)?;
        file.write_all_at(entries[first..].as_flattened(), self.offset(first))
    }

    pub(super) fn remove(&self) {
        if let Some(Err(error)) = self.profile.upgrade().map(|it| it.remove(KEY_DOWNLOAD)) {
            tracing::debug!(%error, "failed to remove a finished key log download");
        }
    }

    fn offset(&self, index: usize) -> u64 {
        (self.header.len() + index * size_of::<Entry>()) as u64
    }
}
