//! File from which the next start learns the checksums by range.
//!
//! It is only a hint, and is not synced. It counts up to the frame at which its ranges add up to
//! the checksum in the view, which may have lost its last commits. If there is no such frame, as
//! after an older program has run, the start reads the whole view instead.
//!
//! The first frame has all ranges, and each further one those that a commit has changed. Numbers
//! are big-endian. Another format needs another file name.
//!
//! | bytes | content of a frame |
//! |---|---|
//! | 4, 4 | length and CRC32C of the rest |
//! | … | for each range: hash (16), pairs (8), bytes (8), length of its start (4), its start |

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use bytes::{Buf as _, BufMut as _};

use crate::tables::checksum::Checksum;
use crate::tables::ranges::{Part, Ranges};

/// Size of the later frames at which the file begins anew, in bytes, unless the first is larger.
const TAIL_BYTES: usize = 4 << 20;

/// Writer of the file. A failure only slows the next start down.
pub(crate) struct RangeLog {
    /// `None` for a view in memory, and after a failure.
    file: Option<File>,
    room_bytes: usize,
}

impl RangeLog {
    /// Replaces the file. The view must have flushed the state that `ranges` describe.
    pub(crate) fn create(path: Option<PathBuf>, ranges: &Ranges) -> RangeLog {
        let first = frame(ranges.iter().map(|(range, sum)| (range.from, sum)));
        let create = |path: PathBuf| {
            let next = path.with_extension("next");
            let mut file = File::create(&next)?;
            file.write_all(&first).inspect_err(|_| _ = fs::remove_file(&next))?;
            fs::rename(next, path).map(|()| file)
        };
        let file = path.and_then(|path| create(path).inspect_err(warn).ok());
        RangeLog { file, room_bytes: first.len().max(TAIL_BYTES) }
    }

    pub(crate) fn append(&mut self, parts: Vec<Part>) {
        let frame = frame(parts.into_iter());
        self.room_bytes = self.room_bytes.saturating_sub(frame.len());
        self.file.take_if(|file| file.write_all(&frame).inspect_err(warn).is_err());
    }

    /// Returns `true` if the file should be replaced.
    pub(crate) fn is_full(&self) -> bool {
        self.room_bytes == 0
    }
}

/// Returns the ranges of the state with this hash, if the file has them.
pub(crate) fn find(path: &Path, hash: u128) -> Option<Ranges> {
    let file = fs::read(path).ok()?;
    let (mut rest, mut ranges) = (file.as_slice(), Ranges::default());
    while ranges.total().hash != hash {
        let (length, crc) = (rest.try_get_u32().ok()?, rest.try_get_u32().ok()?);
        let mut body = rest.split_off(..length as usize).filter(|it| crc32c::crc32c(it) == crc)?;
        while !body.is_empty() {
            let hash = body.try_get_u128().ok()?;
            let (pairs, bytes) = (body.try_get_u64().ok()?, body.try_get_u64().ok()?);
            let length = body.try_get_u32().ok()? as usize;
            ranges.set((body.split_off(..length)?.to_vec(), Checksum { hash, pairs, bytes }));
        }
    }
    Some(ranges)
}

fn frame(parts: impl Iterator<Item = Part>) -> Vec<u8> {
    let mut body = Vec::new();
    for (start, sum) in parts {
        body.put_u128(sum.hash);
        body.put_u64(sum.pairs);
        body.put_u64(sum.bytes);
        body.put_u32(start.len() as u32);
        body.put_slice(&start);
    }
    let head = [body.len() as u32, crc32c::crc32c(&body)].map(u32::to_be_bytes);
    [head.as_flattened(), &body].concat()
}

fn warn(error: &io::Error) {
    tracing::warn!(
        %error,
        "failed to save checksums: the next start may read all accounts and take longer; check the \
         disk's free space"
    );
}
