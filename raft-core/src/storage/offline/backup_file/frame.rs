//! The frames of a backup file.

use raft_core_base::log::PAYLOAD_MAX_BYTES;

/// Version of the file format.
pub(crate) const BACKUP_VERSION: u32 = 1;

/// Version of a piece of the archived log.
pub(crate) const PIECE_VERSION: u32 = 2;

/// First bytes of every backup.
pub(crate) const MAGIC: &[u8; 8] = b"RAFTBKUP";

/// Length of the part before the head, in bytes.
pub(crate) const FRONT_BYTES: usize = 20;

/// Maximum length of a head, in bytes. The members in a snapshot's metadata need a fraction of it.
pub(crate) const HEAD_MAX_BYTES: usize = 1 << 20;

/// Length of a frame's header before the payload, in bytes.
pub(crate) const FRAME_HEADER_BYTES: usize = 12;

/// Size of a chunk of the body, in bytes: large enough for little overhead, small enough to locate
/// damage.
pub(crate) const CHUNK_BYTES: usize = 256 << 10;

/// Maximum length of a frame's payload, in bytes: that of an entry.
pub(crate) const FRAME_MAX_BYTES: usize = PAYLOAD_MAX_BYTES;

/// Content of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FrameKind {
    /// A chunk of the snapshot's body.
    Body,
    /// An entry.
    Entry,
    /// The end of the file.
    End,
}

impl FrameKind {
    fn code(self) -> u32 {
        match self {
            FrameKind::Body => 1,
            FrameKind::Entry => 2,
            FrameKind::End => 3,
        }
    }

    pub(crate) fn from_code(code: u32) -> Option<FrameKind> {
        [FrameKind::Body, FrameKind::Entry, FrameKind::End]
            .into_iter()
            .find(|kind| kind.code() == code)
    }
}

/// Encodes the header of a frame at `offset` in its file.
pub(crate) fn encode_header(
    kind: FrameKind,
    offset: u64,
    payload: &[u8],
) -> [u8; FRAME_HEADER_BYTES] {
    let length = u32::try_from(payload.len()).unwrap_or(u32::MAX);
    let mut header = [0; FRAME_HEADER_BYTES];
    header[4..8].copy_from_slice(&kind.code().to_le_bytes());
    header[8..12].copy_from_slice(&length.to_le_bytes());
    let check = checksum(&header, offset, payload);
    header[0..4].copy_from_slice(&check.to_le_bytes());
    header
}

/// Computes the checksum in a frame's header.
pub(crate) fn checksum(header: &[u8; FRAME_HEADER_BYTES], offset: u64, payload: &[u8]) -> u32 {
    let check = crc32c::crc32c(&header[4..]);
    crc32c::crc32c_append(crc32c::crc32c_append(check, &offset.to_le_bytes()), payload)
}
