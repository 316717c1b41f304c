//! Reads and writes the file format of snapshots.

use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use prost::Message as _;
use raft_core_base::disk::{Disk, FileReader};
use raft_core_wire::position::Position;
use telegraph_proto::raft::SnapshotMeta;

use crate::runtime::planted::PlantedBug;

/// Version of the file format and of the written `SnapshotMeta`.
pub(crate) const SNAPSHOT_VERSION: u32 = 1;

const MAGIC: &[u8; 8] = b"RAFTSNAP";
const FRONT_BYTES: usize = 24;

/// Maximum space for the head in bytes. 31 members with long names need only a fraction of it.
const HEAD_MAX_BYTES: u32 = 1 << 20;

/// Number of bytes read or checked at a time.
pub(crate) const BLOCK_BYTES: usize = 256 << 10;

/// Complete snapshot file. The value does not prevent the file from being removed.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotFile {
    /// Disk that holds the file.
    pub(crate) disk: Arc<dyn Disk>,
    /// Path of the file.
    pub(crate) path: PathBuf,
    /// Head of the file.
    pub(crate) meta: SnapshotMeta,
    /// Offset of the body in the file.
    pub(crate) body: u64,
}

/// A snapshot with an open file, which outlasts the removal of its name.
pub(crate) struct OpenSnapshot {
    pub(crate) file: SnapshotFile,
    pub(crate) body: Box<dyn Read + Send>,
}

impl SnapshotFile {
    /// Creates a value of which only the head is known.
    #[cfg(test)]
    pub(crate) fn unread(path: PathBuf, meta: SnapshotMeta) -> SnapshotFile {
        SnapshotFile { disk: Arc::new(raft_core_base::disk::RealDisk), path, meta, body: 0 }
    }

    /// Returns the position of the last entry that the snapshot contains.
    pub(crate) fn upto(&self) -> Position {
        let at = self.meta.last_applied.unwrap_or_default();
        Position { term: at.term, index: at.index }
    }

    /// Reads the head of a file, and checks that the body has the length given there.
    pub(crate) fn open(disk: &Arc<dyn Disk>, path: &Path) -> io::Result<SnapshotFile> {
        let file = disk.open(path)?;
        let (meta, body) = read_head(&mut FileReader::new(Arc::clone(&file), 0))?;
        let expected = body.checked_add(meta.length);
        if expected != Some(file.length()?) {
            return Err(damaged("its length does not match its header"));
        }
        Ok(SnapshotFile { disk: Arc::clone(disk), path: path.to_owned(), meta, body })
    }

    /// Reads the whole body and verifies its checksum.
    pub(crate) fn verify(&self) -> io::Result<()> {
        let mut body = self.body_from(0)?;
        if checksum_of(&mut body)? != (self.meta.length, self.meta.checksum)
            && !PlantedBug::UncheckedSnapshots.is_planted()
        {
            return Err(damaged("its checksum does not match its header"));
        }
        Ok(())
    }

    /// Returns the offset of the body in the file.
    pub(crate) fn body_offset(&self) -> u64 {
        self.body
    }

    /// Returns a reader of the body, starting at `offset`.
    pub(crate) fn body_from(&self, offset: u64) -> io::Result<impl Read + Send + use<>> {
        let file = FileReader::new(self.disk.open(&self.path)?, self.body.saturating_add(offset));
        let rest = self.meta.length.saturating_sub(offset);
        Ok(BufReader::with_capacity(BLOCK_BYTES, file.take(rest)))
    }

    /// Shows the state machine's part of the body as one slice.
    pub(crate) fn with_image<T>(&self, look: impl FnOnce(&[u8]) -> T) -> io::Result<T> {
        let contents = self.disk.open(&self.path)?.contents()?;
        let start = self.body.saturating_add(self.meta.session_bytes) as usize;
        let image = contents.get(start..).ok_or(io::ErrorKind::UnexpectedEof)?;
        Ok(look(image))
    }
}

impl PartialEq for SnapshotFile {
    /// Compares everything but the disk.
    fn eq(&self, other: &SnapshotFile) -> bool {
        (&self.path, &self.meta, self.body) == (&other.path, &other.meta, other.body)
    }
}

/// Returns the length and CRC32C of everything that a reader returns.
pub(crate) fn checksum_of(from: &mut dyn Read) -> io::Result<(u64, u32)> {
    let mut block = vec![0; BLOCK_BYTES];
    let (mut length, mut checksum) = (0_u64, 0_u32);
    loop {
        let read = match from.read(&mut block) {
            Ok(0) => return Ok((length, checksum)),
            Ok(read) => read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(error),
        };
        checksum = crc32c::crc32c_append(checksum, block.get(..read).unwrap_or_default());
        length = length.saturating_add(read as u64);
    }
}

/// Encodes the beginning of a file up to the body, with `room` bytes for the head.
pub(crate) fn encode_head(meta: &SnapshotMeta, room: u32) -> io::Result<Vec<u8>> {
    let mut head = meta.encode_to_vec();
    let length = u32::try_from(head.len()).unwrap_or(u32::MAX);
    if length > room || room > HEAD_MAX_BYTES {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "cannot write a snapshot: its header (members and type schema) exceeds the size \
             limit; keep the data directory, and report this as a bug",
        ));
    }
    let mut numbers = Vec::with_capacity(12);
    for number in [SNAPSHOT_VERSION, room, length] {
        numbers.extend_from_slice(&number.to_le_bytes());
    }
    head.resize(room as usize, 0);
    let checksum = crc32c::crc32c_append(crc32c::crc32c(&numbers), &head);
    let mut bytes = Vec::with_capacity(FRONT_BYTES + head.len());
    bytes.extend_from_slice(MAGIC);
    bytes.extend_from_slice(&numbers);
    bytes.extend_from_slice(&checksum.to_le_bytes());
    bytes.extend_from_slice(&head);
    Ok(bytes)
}

/// Reads the head, and returns it with the offset of the body. Fails with `InvalidData` if the file
/// is not a valid snapshot.
pub(crate) fn read_head(file: &mut dyn Read) -> io::Result<(SnapshotMeta, u64)> {
    let mut magic = [0; 8];
    let mut numbers = [0; 12];
    let mut checksum = [0; 4];
    file.read_exact(&mut magic)?;
    file.read_exact(&mut numbers)?;
    file.read_exact(&mut checksum)?;
    let [version, room, length] = split(&numbers);
    if &magic != MAGIC {
        return Err(damaged("it is not a snapshot file"));
    }
    if version != SNAPSHOT_VERSION {
        return Err(damaged("its version is unknown"));
    }
    if length > room || room > HEAD_MAX_BYTES {
        return Err(damaged("its header is invalid"));
    }
    let mut head = vec![0; room as usize];
    file.read_exact(&mut head)?;
    let expected = crc32c::crc32c_append(crc32c::crc32c(&numbers), &head);
    if u32::from_le_bytes(checksum) != expected {
        return Err(damaged("its header fails its checksum"));
    }
    head.truncate(length as usize);
    let meta =
        SnapshotMeta::decode(head.as_slice()).map_err(|_| damaged("its header is corrupt"))?;
    Ok((meta, FRONT_BYTES as u64 + u64::from(room)))
}

fn split(numbers: &[u8; 12]) -> [u32; 3] {
    let [a, b, c, d, e, f, g, h, i, j, k, l] = *numbers;
    [
        u32::from_le_bytes([a, b, c, d]),
        u32::from_le_bytes([e, f, g, h]),
        u32::from_le_bytes([i, j, k, l]),
    ]
}

pub(crate) fn damaged(why: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}
