//! Reads a snapshot in chunks, to send it.

use std::io::{self, Read};

use bytes::Bytes;

use crate::storage::snapshot::file::SnapshotFile;

/// Size of a chunk in bytes.
const CHUNK_BYTES: usize = 64 << 10;

/// Reader of a snapshot's body from an offset on, in chunks.
pub(crate) struct SnapshotBody {
    reader: Box<dyn Read + Send>,
    offset: u64,
}

/// Chunk of a snapshot's body.
pub(crate) struct Chunk {
    /// Offset of the chunk in the body.
    pub(crate) offset: u64,
    /// Content of the chunk; empty at the end of the body.
    pub(crate) data: Bytes,
    /// CRC32C of the content.
    pub(crate) checksum: u32,
}

impl SnapshotBody {
    /// Opens a snapshot. The file may be removed afterwards, and remains readable while it is open.
    pub(crate) fn open(file: &SnapshotFile, offset: u64) -> io::Result<SnapshotBody> {
        Ok(SnapshotBody { reader: Box::new(file.body_from(offset)?), offset })
    }

    /// Reads the next chunk. An empty one marks the end of the body. Blocks.
    pub(crate) fn next_chunk(&mut self) -> io::Result<Chunk> {
        let mut data = Vec::with_capacity(CHUNK_BYTES);
        Read::by_ref(&mut self.reader).take(CHUNK_BYTES as u64).read_to_end(&mut data)?;
        let offset = self.offset;
        self.offset = offset.saturating_add(data.len() as u64);
        Ok(Chunk { offset, checksum: crc32c::crc32c(&data), data: data.into() })
    }
}
