//! Reads a backup, and checks every byte before returning it.

use std::fs::File;
use std::io::{BufReader, Read};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use prost::Message as _;
use sha2::{Digest as _, Sha256};
use telegraph_proto::raft::{BackupHead, Entry, Position, SnapshotMeta};

use crate::storage::offline::backup_file::frame::{
    BACKUP_VERSION, FRAME_HEADER_BYTES, FRAME_MAX_BYTES, FRONT_BYTES, FrameKind, HEAD_MAX_BYTES,
    MAGIC, PIECE_VERSION, checksum,
};
use crate::storage::offline::error::OfflineError;

/// Size of the read buffer, in bytes.
const BLOCK_BYTES: usize = 256 << 10;

/// A backup that is being read.
///
/// Invariant: the parts returned so far are those that the writer wrote, in the same order.
pub(crate) struct BackupReader<R = File> {
    path: PathBuf,
    from: BufReader<R>,
    offset: u64,
    hash: Sha256,
    /// Metadata of the backup.
    pub(crate) head: BackupHead,
    body_bytes: u64,
    body_checksum: u32,
    entries: u64,
    last: Option<Position>,
    ended: bool,
}

/// A part of a backup.
#[derive(Debug, PartialEq)]
#[expect(clippy::large_enum_variant, reason = "a reader holds one item at a time")]
pub(crate) enum BackupItem {
    /// The next chunk of the snapshot's body.
    Body(Bytes),
    /// The next entry, decoded and encoded.
    Entry(Entry, Bytes),
}

impl BackupReader {
    /// Opens a backup and reads its head.
    pub(crate) fn open(path: &Path) -> Result<BackupReader, OfflineError> {
        let file = File::open(path).map_err(|source| OfflineError::io(path, source))?;
        BackupReader::new(file, path)
    }
}

impl<R: Read> BackupReader<R> {
    /// Reads the head from a stream, which errors call `path`.
    pub(crate) fn new(from: R, path: &Path) -> Result<Self, OfflineError> {
        let reader = BackupReader::of_any_kind(from, path)?;
        if reader.head.follows.is_some() {
            let why = "is an archive segment; name the folder of its history";
            return Err(OfflineError::refused(path, why));
        }
        Ok(reader)
    }

    /// Works like [`BackupReader::new`], and also reads a piece.
    pub(crate) fn of_any_kind(from: R, path: &Path) -> Result<Self, OfflineError> {
        let mut reader = BackupReader {
            path: path.to_owned(),
            from: BufReader::with_capacity(BLOCK_BYTES, from),
            offset: 0,
            hash: Sha256::new(),
            head: BackupHead::default(),
            body_bytes: 0,
            body_checksum: 0,
            entries: 0,
            last: None,
            ended: false,
        };
        let front = reader.take(FRONT_BYTES)?;
        let [magic, version, length, check] = split(&front);
        if front.starts_with(b"age-encryption.org/") || front.starts_with(b"-----BEGIN AGE") {
            return Err(OfflineError::refused(
                path,
                "is encrypted; decrypt it with `age --decrypt` first",
            ));
        }
        if front.starts_with(b"SQLite format 3\0") {
            let why =
                "is an SQLite database; turn it into a backup with the command `import` first";
            return Err(OfflineError::refused(path, why));
        }
        if magic != MAGIC {
            return Err(reader.damaged(0, "it is not a backup file"));
        }
        let number = |bytes: &[u8]| bytes.try_into().map_or(0, u32::from_le_bytes);
        let length = number(length) as usize;
        if length > HEAD_MAX_BYTES {
            return Err(reader.damaged(12, "its header is invalid"));
        }
        let version = number(version);
        let head = reader.take(length)?;
        let covered = front.get(8..16).unwrap_or_default();
        if crc32c::crc32c_append(crc32c::crc32c(covered), &head) != number(check) {
            return Err(reader.damaged(8, "its header fails its checksum"));
        }
        let head = BackupHead::decode(head.as_slice());
        let is_piece = head.as_ref().is_ok_and(|it| it.follows.is_some());
        let expected = if is_piece { PIECE_VERSION } else { BACKUP_VERSION };
        if version != expected {
            let why = format!("backup format version {version} is not supported");
            return Err(OfflineError::Refused { path: path.to_owned(), why });
        }
        reader.head =
            head.map_err(|_| reader.damaged(FRONT_BYTES as u64, "its header cannot be decoded"))?;
        let BackupHead { backup_id, cluster_id, lineage_id, .. } = &reader.head;
        let known = lineage_id.is_empty() || lineage_id.len() == 16;
        if backup_id.len() != 16 || cluster_id.len() != 16 || !known {
            return Err(reader.damaged(FRONT_BYTES as u64, "an id is not 16 bytes long"));
        }
        if reader.head.last.is_none_or(|last| last.index >= u64::MAX - 1) {
            return Err(reader.damaged(FRONT_BYTES as u64, "its last log position is invalid"));
        }
        reader.last = reader.snapshot().and_then(|it| it.last_applied).or(reader.head.follows);
        Ok(reader)
    }

    /// Returns the next part; `None` at the end, after checking that the backup is complete.
    pub(crate) fn next(&mut self) -> Result<Option<BackupItem>, OfflineError> {
        if self.ended {
            return Ok(None);
        }
        let (start, sum) = (self.offset, self.hash.clone());
        let header = self.take(FRAME_HEADER_BYTES)?;
        let Some(header) = header.first_chunk::<FRAME_HEADER_BYTES>() else {
            return Err(self.damaged(start, "the file is cut short"));
        };
        let [a, b, c, d, e, f, g, h, i, j, k, l] = *header;
        let (check, kind) = (u32::from_le_bytes([a, b, c, d]), u32::from_le_bytes([e, f, g, h]));
        let length = u32::from_le_bytes([i, j, k, l]) as usize;
        if length > FRAME_MAX_BYTES {
            return Err(self.damaged(start, "a section of the backup exceeds the maximum length"));
        }
        let payload = self.take(length)?;
        if checksum(header, start, &payload) != check {
            return Err(self.damaged(start, "a section of the backup fails its checksum"));
        }
        match FrameKind::from_code(kind) {
            Some(FrameKind::Body) => self.body(start, payload.into()).map(Some),
            Some(FrameKind::Entry) => self.entry(start, payload.into()).map(Some),
            Some(FrameKind::End) => self.end(start, sum, &payload).map(|()| None),
            None => Err(self.damaged(start, "a section of the backup is of an unknown kind")),
        }
    }

    fn body(&mut self, start: u64, chunk: Bytes) -> Result<BackupItem, OfflineError> {
        let promised = self.snapshot().map_or(0, |snapshot| snapshot.length);
        self.body_bytes = self.body_bytes.saturating_add(chunk.len() as u64);
        self.body_checksum = crc32c::crc32c_append(self.body_checksum, &chunk);
        if self.entries > 0 || self.body_bytes > promised || chunk.is_empty() {
            return Err(self.damaged(start, "the snapshot has an extra chunk"));
        }
        Ok(BackupItem::Body(chunk))
    }

    fn entry(&mut self, start: u64, encoded: Bytes) -> Result<BackupItem, OfflineError> {
        self.check_body(start)?;
        let Ok(entry) = Entry::decode(encoded.clone()) else {
            return Err(self.damaged(start, "a log entry is corrupt"));
        };
        let (Some(at), true) = (entry.position, entry.payload.is_some()) else {
            return Err(self.damaged(start, "an entry lacks its position or payload"));
        };
        let follows = self
            .last
            .is_none_or(|last| last.index.checked_add(1) == Some(at.index) && last.term <= at.term);
        if !follows || at.index >= u64::MAX - 1 {
            return Err(self.damaged(start, "an entry does not follow the one before"));
        }
        self.last = Some(at);
        self.entries = self.entries.saturating_add(1);
        Ok(BackupItem::Entry(entry, encoded))
    }

    fn end(&mut self, start: u64, before: Sha256, sum: &[u8]) -> Result<(), OfflineError> {
        self.check_body(start)?;
        if self.entries != self.head.entries || self.last != self.head.last {
            return Err(self.damaged(start, "entries are missing"));
        }
        if before.finalize().as_slice() != sum {
            return Err(self.damaged(start, "the file fails its checksum"));
        }
        let mut more = [0];
        let read = self.from.read(&mut more);
        if read.map_err(|source| OfflineError::io(&self.path, source))? > 0 {
            return Err(self.damaged(self.offset, "unexpected data follows the end of the backup"));
        }
        self.ended = true;
        Ok(())
    }

    fn check_body(&self, start: u64) -> Result<(), OfflineError> {
        let (length, checksum) =
            self.snapshot().map_or((0, 0), |snapshot| (snapshot.length, snapshot.checksum));
        if (self.body_bytes, self.body_checksum) != (length, checksum) {
            return Err(self.damaged(start, "the snapshot does not match the backup's header"));
        }
        Ok(())
    }

    fn snapshot(&self) -> Option<&SnapshotMeta> {
        self.head.snapshot.as_ref()
    }

    fn take(&mut self, length: usize) -> Result<Vec<u8>, OfflineError> {
        // Allocates as data arrives, not by the stated length.
        let mut bytes = Vec::new();
        let read = Read::by_ref(&mut self.from).take(length as u64).read_to_end(&mut bytes);
        read.map_err(|source| OfflineError::io(&self.path, source))?;
        if bytes.len() < length {
            let end = self.offset.saturating_add(bytes.len() as u64);
            return Err(self.damaged(end, "the file is cut short"));
        }
        self.hash.update(&bytes);
        self.offset = self.offset.saturating_add(length as u64);
        Ok(bytes)
    }

    fn damaged(&self, offset: u64, why: &str) -> OfflineError {
        OfflineError::Damaged { file: self.path.clone(), offset, why: why.into() }
    }
}

fn split(front: &[u8]) -> [&[u8]; 4] {
    let part = |from: usize, to: usize| front.get(from..to).unwrap_or_default();
    [part(0, 8), part(8, 12), part(12, 16), part(16, 20)]
}
