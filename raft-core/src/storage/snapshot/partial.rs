//! Writes a received snapshot to disk as it arrives, and resumes an interrupted transfer.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use prost::Message as _;
use raft_core_base::disk::{Disk, DiskFile, FileReader, Floor, remove_unsynced};
use telegraph_proto::raft::SnapshotMeta;

use crate::runtime::ownership::Ownership;
use crate::storage::snapshot::directory::SnapshotDir;
use crate::storage::snapshot::file::{SnapshotFile, checksum_of, damaged, encode_head, read_head};

/// Number of bytes between two syncs, so that the disk works while the network does.
const SYNC_BYTES: u64 = 4 << 20;

/// Partially received snapshot.
///
/// - The file contains the head and then `received` bytes with the CRC32C `checksum`.
/// - If the disk has no room for the rest, the file is removed. The part is of no use until there
///   is room, while the log can use the space.
#[derive(Debug)]
pub(crate) struct PartialSnapshot {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    file: Arc<dyn DiskFile>,
    meta: SnapshotMeta,
    body: u64,
    received: u64,
    checksum: u32,
    floor: Floor,
    ownership: Ownership,
}

impl PartialSnapshot {
    /// Opens the received part of a snapshot, or starts a new file. Parts of other snapshots are
    /// removed. The snapshot's id comes from another member, so the file name contains only a
    /// checksum of it. Fails with an error for which [`is_full`] is true if there is no room for
    /// the rest.
    pub(crate) fn resume(
        directory: &SnapshotDir,
        meta: &SnapshotMeta,
    ) -> io::Result<PartialSnapshot> {
        let id = crc32c::crc32c(&meta.encode_to_vec());
        let path = directory.path().join(format!("incoming-{id:08x}.part"));
        let _held = directory.ownership.hold()?;
        for other in directory.files("part")? {
            if other != path {
                directory.disk().remove(&other)?;
            }
        }
        let incoming = match PartialSnapshot::reopen(directory, &path, meta) {
            Ok(Some(incoming)) => Ok(incoming),
            Ok(None) | Err(_) => PartialSnapshot::begin(directory, &path, meta),
        };
        let roomy = incoming.and_then(|incoming| incoming.check_room().map(|()| incoming));
        give_room_back(&**directory.disk(), &path, roomy)
    }

    fn reopen(
        directory: &SnapshotDir,
        path: &Path,
        meta: &SnapshotMeta,
    ) -> io::Result<Option<PartialSnapshot>> {
        let file = directory.disk().open_writable(path)?;
        let mut reader = FileReader::new(Arc::clone(&file), 0);
        let (found, body) = read_head(&mut reader)?;
        if &found != meta {
            return Ok(None);
        }
        let (received, checksum) = checksum_of(&mut reader.take(meta.length))?;
        Ok(Some(PartialSnapshot {
            received,
            checksum,
            ..PartialSnapshot::empty(directory, path, meta, file, body)
        }))
    }

    fn begin(
        directory: &SnapshotDir,
        path: &Path,
        meta: &SnapshotMeta,
    ) -> io::Result<PartialSnapshot> {
        remove_unsynced(&**directory.disk(), path)?;
        let file = directory.disk().create(path)?;
        let room = u32::try_from(meta.encoded_len()).unwrap_or(u32::MAX);
        let head = encode_head(meta, room)?;
        file.write_at(&head, 0)?;
        Ok(PartialSnapshot::empty(directory, path, meta, file, head.len() as u64))
    }

    /// Creates the value for a file with a head of `body` bytes.
    fn empty(
        directory: &SnapshotDir,
        path: &Path,
        meta: &SnapshotMeta,
        file: Arc<dyn DiskFile>,
        body: u64,
    ) -> PartialSnapshot {
        PartialSnapshot {
            disk: Arc::clone(directory.disk()),
            path: path.to_owned(),
            file,
            meta: meta.clone(),
            body,
            received: 0,
            checksum: 0,
            floor: directory.floor(),
            ownership: directory.ownership.clone(),
        }
    }

    /// Returns the number of bytes received so far.
    pub(crate) fn received(&self) -> u64 {
        self.received
    }

    /// Returns the head, and a reader of the body that also sees later chunks.
    pub(crate) fn follow(&self) -> (SnapshotMeta, FileReader) {
        (self.meta.clone(), FileReader::new(Arc::clone(&self.file), self.body))
    }

    /// Returns `true` if the disk has room for this many times the body, or does not say.
    pub(crate) fn has_room_for(&self, copies: u64) -> bool {
        self.floor.check(self.meta.length.saturating_mul(copies)).is_ok()
    }

    /// Appends a chunk. Fails if the chunk does not continue the received part, does not match its
    /// checksum, or exceeds the announced length. Fails with an error for which [`is_full`] is true
    /// if there is no room for the rest.
    pub(crate) fn append(&mut self, offset: u64, data: &[u8], checksum: u32) -> io::Result<()> {
        if offset != self.received {
            return Err(damaged("a snapshot chunk arrived out of order"));
        }
        if crc32c::crc32c(data) != checksum {
            return Err(damaged("a snapshot chunk was damaged in transit"));
        }
        let after = self.received.checked_add(data.len() as u64);
        let Some(after) = after.filter(|after| *after <= self.meta.length) else {
            return Err(damaged("the snapshot exceeds its announced size"));
        };
        let _held = self.ownership.hold()?;
        let at = self.body.saturating_add(self.received);
        let written = self.check_room().and_then(|()| self.file.write_at(data, at));
        give_room_back(&*self.disk, &self.path, written)?;
        if after / SYNC_BYTES > self.received / SYNC_BYTES {
            // After a failed sync, the file may read well and still not be on the disk.
            self.file.sync_data().inspect_err(|_| _ = self.disk.remove(&self.path))?;
        }
        self.checksum = crc32c::crc32c_append(self.checksum, data);
        self.received = after;
        Ok(())
    }

    /// Fails with an error for which [`is_full`] is true if there is no room for the rest.
    fn check_room(&self) -> io::Result<()> {
        let rest = self.meta.length.saturating_sub(self.received);
        self.floor.check(rest)
    }

    /// Verifies the complete snapshot and makes it durable. A snapshot that differs from the
    /// announced one is removed, so that the next transfer starts from the beginning.
    pub(crate) fn finish(self) -> io::Result<SnapshotFile> {
        if self.received < self.meta.length {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                "the snapshot transfer was interrupted",
            ));
        }
        let _held = self.ownership.hold()?;
        if self.checksum != self.meta.checksum {
            self.disk.remove(&self.path)?;
            return Err(damaged("the received snapshot does not match its announced checksum"));
        }
        // Data from an earlier, longer attempt must not follow the body.
        let end = self.body.saturating_add(self.received);
        let complete = if self.file.length()? > end { self.file.cut(end) } else { Ok(()) };
        give_room_back(&*self.disk, &self.path, complete.and_then(|()| self.file.sync_data()))?;
        if let Some(parent) = self.path.parent() {
            self.disk.sync_dir(parent)?;
        }
        assert_eq!(self.received, self.meta.length, "a finished snapshot is complete");
        Ok(SnapshotFile { disk: self.disk, path: self.path, meta: self.meta, body: self.body })
    }
}

/// Returns whether an operation failed because the disk or quota is full.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

fn give_room_back<T>(disk: &dyn Disk, path: &Path, done: io::Result<T>) -> io::Result<T> {
    if done.as_ref().is_err_and(is_full) {
        // If the removal fails, the next transfer removes or continues the file.
        let _ = disk.remove(path);
    }
    done
}
