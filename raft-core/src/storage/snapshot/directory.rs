//! Manages the directory of snapshots: builds snapshots, finds the newest one, and removes the
//! others.

use std::fmt;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use raft_core_base::disk::{Disk, FileReader, FileWriter, Floor, remove_unsynced};
use telegraph_proto::raft::{Position, SnapshotMeta};
use tokio::time::Instant;

use crate::runtime::ownership::Ownership;
use crate::runtime::random::{RandomSource, SystemRandom};
use crate::storage::disk_space::WaterMarks;
use crate::storage::log_room::snapshot_floor;
use crate::storage::snapshot::file::{BLOCK_BYTES, OpenSnapshot, SnapshotFile, encode_head};
use crate::storage::snapshot::forecast::Forecast;
use crate::storage::snapshot::offer::SnapshotOffers;

/// Number of bytes of a body written between two syncs. The data thus reaches the disk gradually. A
/// single sync at the end would delay the syncs of the log.
const SYNC_BYTES: usize = 1 << 20;

/// Directory of a node's snapshots; cheap to clone.
///
/// - After it is closed, no code changes files in it.
/// - Files that are being written have unique names, also across processes.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotDir {
    /// Description of the types in the snapshots that this node writes; may be empty.
    pub(crate) schema: Bytes,
    /// They decide how much room a snapshot leaves to the log.
    pub(crate) marks: WaterMarks,
    pub(crate) forecast: Forecast,
    disk: Arc<dyn Disk>,
    path: Arc<Path>,
    random: Arc<dyn RandomSource>,
    pub(crate) ownership: Ownership,
}

impl SnapshotDir {
    /// Opens the directory, creates it if necessary, and removes unfinished files. A partially
    /// received snapshot is kept, so that its transfer can resume.
    pub(crate) fn open(disk: Arc<dyn Disk>, path: &Path) -> io::Result<SnapshotDir> {
        disk.create_dir(path)?;
        disk.restrict_dir(path);
        let directory = SnapshotDir {
            schema: Bytes::new(),
            marks: WaterMarks::default(),
            forecast: Forecast::default(),
            disk,
            path: path.into(),
            random: Arc::new(SystemRandom),
            ownership: Ownership::default(),
        };
        for file in directory.files("tmp")? {
            directory.disk.remove(&file)?;
        }
        // An earlier node may have failed between the renaming of a snapshot and this sync. The log
        // must not be cut on the strength of a name that a power loss takes back.
        directory.disk.sync_dir(path)?;
        Ok(directory)
    }

    /// Uses `random` to create the ids of new snapshots.
    pub(crate) fn with_random(self, random: Arc<dyn RandomSource>) -> SnapshotDir {
        SnapshotDir { random, ..self }
    }

    /// Releases the directory for its next owner. Changes in progress are completed or aborted, and
    /// all later ones fail. Blocks no longer than it takes to write a block or rename a file.
    pub(crate) fn close(&self) {
        self.ownership.end();
    }

    /// Returns a new snapshot id, unique across all nodes.
    pub(crate) fn new_id(&self, at: impl fmt::Display) -> io::Result<String> {
        let mut suffix = [0; 8];
        self.random.fill(&mut suffix)?;
        Ok(format!("{at}-{}", hex::encode(suffix)))
    }

    /// Returns the disk that holds the directory.
    pub(crate) fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// Returns the path of the directory.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the floor for a snapshot that begins now. Blocks.
    pub(crate) fn floor(&self) -> Floor {
        snapshot_floor(&self.disk, &self.path, self.marks)
    }

    /// Returns whether a snapshot of the estimated size would fit now. Fails once the directory is
    /// closed. Blocks.
    pub(crate) fn has_room(&self) -> io::Result<bool> {
        drop(self.ownership.hold()?);
        Ok(self.floor().check(self.forecast.bytes()).is_ok())
    }

    /// Returns a snapshot that has no file, for consensus to ignore.
    pub(crate) fn without_body(&self, meta: SnapshotMeta) -> SnapshotFile {
        SnapshotFile { disk: Arc::clone(&self.disk), path: self.path().into(), meta, body: 0 }
    }

    /// Returns the newest valid snapshot. Reads whole files, newest first, until one is valid, and
    /// sets damaged ones aside.
    pub(crate) fn newest(&self) -> io::Result<Option<SnapshotFile>> {
        let mut names = self.files("snap")?;
        names.sort();
        for path in names.into_iter().rev() {
            let checked = SnapshotFile::open(&self.disk, &path).and_then(|file| {
                file.verify()?;
                Ok(file)
            });
            match checked {
                Ok(file) => return Ok(Some(file)),
                Err(error) if is_damage(&error) => {
                    let aside = path.with_extension("damaged");
                    tracing::error!(
                        path = %path.display(),
                        %error,
                        "a snapshot is corrupt; renaming it to *.damaged and looking for another, \
                         check the disk"
                    );
                    self.disk.rename(&path, &aside)?;
                    self.disk.sync_dir(&self.path)?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Builds a snapshot. `write` writes the body; the length and checksum of `meta` are filled in.
    /// When this returns, the file is durable and has its final name. If the file cannot be
    /// written, fails with that error, regardless of the result of `write`.
    pub(crate) fn build<E: From<io::Error>>(
        &self,
        meta: SnapshotMeta,
        write: impl FnOnce(&mut dyn Write) -> Result<(), E>,
    ) -> Result<SnapshotFile, E> {
        self.build_checked(meta, write, |_| Ok(()))
    }

    /// Works like [`build`](SnapshotDir::build), and discards a file that fails `check`.
    pub(crate) fn build_checked<E: From<io::Error>>(
        &self,
        meta: SnapshotMeta,
        write: impl FnOnce(&mut dyn Write) -> Result<(), E>,
        check: impl FnOnce(&SnapshotFile) -> Result<(), E>,
    ) -> Result<SnapshotFile, E> {
        let path = self.temporary("building");
        let unfinished = RemoveOnDrop { path: &path, directory: self };
        let file = self.write_file(&path, meta, u64::MAX, write)?;
        check(&file)?;
        let built = self.publish(file)?;
        std::mem::forget(unfinished);
        Ok(built)
    }

    /// Works like [`build`](SnapshotDir::build) for a body of at most `limit` bytes. The file has
    /// no name afterwards, so its space is free once it is closed.
    pub(crate) fn build_unlisted<E: From<io::Error>>(
        &self,
        meta: SnapshotMeta,
        limit: u64,
        write: impl FnOnce(&mut dyn Write) -> Result<(), E>,
        check: impl FnOnce(&SnapshotFile) -> Result<(), E>,
    ) -> Result<OpenSnapshot, E> {
        let path = self.temporary("building");
        let _unlisted = RemoveOnDrop { path: &path, directory: self };
        let file = self.write_file(&path, meta, limit, write)?;
        file.verify()?;
        check(&file)?;
        Ok(OpenSnapshot { body: Box::new(file.body_from(0)?), file })
    }

    fn write_file<E: From<io::Error>>(
        &self,
        path: &Path,
        mut meta: SnapshotMeta,
        limit: u64,
        write: impl FnOnce(&mut dyn Write) -> Result<(), E>,
    ) -> Result<SnapshotFile, E> {
        // The largest values of these numbers, so that the final head fits into the reserved space.
        (meta.length, meta.checksum) = (u64::MAX, u32::MAX);
        let room = u32::try_from(meta.encoded_len()).unwrap_or(u32::MAX);
        let file = {
            let _held = self.ownership.hold()?;
            self.disk.create(path)?
        };
        let head = encode_head(&meta, room)?;
        file.write_at(&head, 0)?;
        let body = head.len() as u64;
        let to = FileWriter::new(Arc::clone(&file), body).above(self.floor());
        let mut body_writer = ChecksumWriter {
            inner: BufWriter::with_capacity(BLOCK_BYTES, to),
            ownership: &self.ownership,
            length: 0,
            limit,
            checksum: 0,
            unsynced_bytes: 0,
            failure: None,
        };
        let written = write(&mut body_writer);
        body_writer.failure.map_or(written, |failure| Err(failure.into()))?;
        (meta.length, meta.checksum) = (body_writer.length, body_writer.checksum);
        body_writer.inner.into_inner().map_err(io::Error::from)?;
        file.write_at(&encode_head(&meta, room)?, 0)?;
        file.sync_data()?;
        Ok(SnapshotFile { disk: Arc::clone(&self.disk), path: path.into(), meta, body })
    }

    fn temporary(&self, what: &str) -> PathBuf {
        self.path.join(format!("{what}-{:016x}.tmp", self.disk.nonce()))
    }

    /// Gives a complete and durable file its final name. A file from another directory is copied
    /// first.
    pub(crate) fn publish(&self, file: SnapshotFile) -> io::Result<SnapshotFile> {
        let Position { term, index } = file.meta.last_applied.unwrap_or_default();
        let name = format!("{index:020}-{term:020}.snap");
        let path = self.path.join(name);
        if file.path == path {
            return Ok(file);
        }
        let mut source = file.path;
        if source.parent() != Some(&*self.path) {
            let copy = self.temporary("copying");
            let mut from = FileReader::new(file.disk.open(&source)?, 0);
            let to = self.disk.create(&copy)?;
            io::copy(&mut from, &mut FileWriter::new(Arc::clone(&to), 0))?;
            to.sync_data()?;
            source = copy;
        }
        let _held = self.ownership.hold()?;
        self.disk.rename(&source, &path)?;
        self.disk.sync_dir(&self.path)?;
        Ok(SnapshotFile { disk: Arc::clone(&self.disk), path, ..file })
    }

    /// Removes all snapshots older than the newest offered one, except the one that is being sent.
    /// A file that is newer than the offered one is kept: it was received meanwhile, and the log
    /// depends on it.
    pub(crate) fn retain_served(&self, offers: &SnapshotOffers) -> io::Result<()> {
        let _held = self.ownership.hold()?;
        let files = self.files("snap")?;
        // The offers are read after the files were listed: a listed file that is not offered now
        // will not be offered later.
        let Some(newest) = offers.newest() else { return Ok(()) };
        let sent = offers.sent(Instant::now());
        for path in files {
            // File names sort in the order of the positions that they contain.
            if path < newest.path && sent.as_ref().is_none_or(|sent| sent.path != path) {
                // Another task may have removed the file at the same time.
                remove_unsynced(&*self.disk, &path)?;
            }
        }
        Ok(())
    }

    /// Returns all files with this extension.
    pub(crate) fn files(&self, extension: &str) -> io::Result<Vec<PathBuf>> {
        files_in(&*self.disk, &self.path, extension)
    }
}

/// Returns the files of a directory with this extension, and with a name that a node gives.
pub(crate) fn files_in(
    disk: &dyn Disk,
    directory: &Path,
    extension: &str,
) -> io::Result<Vec<PathBuf>> {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|it| it.is_ascii_hexdigit());
    let is_own = |name: &str| {
        let (first, second) = name.strip_suffix(extension)?.strip_suffix('.')?.split_once('-')?;
        let is_position = first.len() == 20 && is_number(first);
        Some(
            (is_position || ["building", "copying", "incoming"].contains(&first))
                && is_number(second),
        )
    };
    let own = disk.list(directory)?.into_iter().filter(|entry| is_own(&entry.name) == Some(true));
    Ok(own.map(|entry| directory.join(entry.name)).collect())
}

fn is_damage(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof)
}

/// Guard that removes an unfinished file when it is dropped.
struct RemoveOnDrop<'a> {
    path: &'a Path,
    directory: &'a SnapshotDir,
}

impl Drop for RemoveOnDrop<'_> {
    fn drop(&mut self) {
        if let Ok(_held) = self.directory.ownership.hold() {
            // If the removal fails, the file is removed at the next start.
            let _ = self.directory.disk.remove(self.path);
        }
    }
}

/// Writer that computes length and checksum. It fails once the directory has been released.
struct ChecksumWriter<'a> {
    inner: BufWriter<FileWriter>,
    ownership: &'a Ownership,
    length: u64,
    limit: u64,
    checksum: u32,
    unsynced_bytes: usize,
    /// First error. A state machine may wrap it in its own, or lose it by dropping a buffer.
    failure: Option<io::Error>,
}

impl Write for ChecksumWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.append(bytes).map_err(|error| self.record(error))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush().map_err(|error| self.record(error))
    }
}

impl ChecksumWriter<'_> {
    fn append(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.length.saturating_add(bytes.len() as u64) > self.limit {
            return Err(io::Error::new(io::ErrorKind::StorageFull, "it does not fit on the disk"));
        }
        let held = self.ownership.hold()?;
        self.inner.write_all(bytes)?;
        self.length = self.length.saturating_add(bytes.len() as u64);
        self.checksum = crc32c::crc32c_append(self.checksum, bytes);
        self.unsynced_bytes = self.unsynced_bytes.saturating_add(bytes.len());
        if self.unsynced_bytes >= SYNC_BYTES {
            self.unsynced_bytes = 0;
            self.inner.flush()?;
            // A sync changes no content and takes long, so the lock is released first.
            drop(held);
            self.inner.get_ref().file().sync_data()?;
        }
        Ok(bytes.len())
    }

    /// Keeps an error if it is the first, and returns a copy.
    fn record(&mut self, error: io::Error) -> io::Error {
        let copy = io::Error::new(error.kind(), error.to_string());
        self.failure.get_or_insert(error);
        copy
    }
}
