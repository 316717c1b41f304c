//! Reserved disk space for a start on a full disk.
//!
//! A node writes little when it starts, but on a full disk even that fails, and a node that does
//! not start cannot recover (databend#18988, tikv/raft-engine#344). A reserve file therefore holds
//! the space. It contains random data, which file systems can neither compress nor leave out.

use std::io;
use std::path::Path;

use raft_core_base::disk::{Disk, remove};

/// File name in the data directory.
const NAME: &str = "reserve";

/// Size of one write, in bytes.
const BLOCK_BYTES: u64 = 64 << 10;

/// Creates the reserve if it does not exist or is too small. If this fails, the incomplete file is
/// removed. Blocks.
pub(crate) fn keep(disk: &dyn Disk, dir: &Path, bytes: u64) -> io::Result<()> {
    let path = dir.join(NAME);
    let length = disk.open(&path).and_then(|file| file.length());
    if bytes == 0 || length.is_ok_and(|length| length >= bytes) {
        return Ok(());
    }
    release(disk, dir)?;
    let file = disk.create(&path)?;
    let filled = fill(disk, bytes, |block, at| file.write_at(block, at));
    let kept = filled.and_then(|()| file.sync_data()).and_then(|()| disk.sync_dir(dir));
    if kept.is_err() {
        release(disk, dir)?;
    }
    kept
}

/// Deletes the reserve if it exists. Needs no free space. Blocks.
pub(crate) fn release(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    remove(disk, &dir.join(NAME))
}

/// Deletes the reserve if less than `bytes` are free. Called at start, before anything else is
/// written.
pub(crate) fn release_if_full(disk: &dyn Disk, dir: &Path, bytes: u64) -> io::Result<bool> {
    let full = disk.space(dir)?.free_bytes < bytes;
    if full {
        release(disk, dir)?;
    }
    Ok(full)
}

fn fill(
    disk: &dyn Disk,
    bytes: u64,
    write: impl Fn(&[u8], u64) -> io::Result<()>,
) -> io::Result<()> {
    // Xorshift is random enough to defeat compression.
    let mut state = disk.nonce() | 1;
    let mut block = vec![0; BLOCK_BYTES as usize];
    let mut at = 0;
    while at < bytes {
        for word in block.as_chunks_mut::<8>().0 {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            *word = state.to_le_bytes();
        }

        let next = BLOCK_BYTES.min(bytes - at);
        write(block.split_at(next as usize).0, at)?;
        at += next;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_core_base::disk::sim::SimDisk;

    #[test]
    fn a_reserve_takes_room_until_it_is_given_up() {
        let (disk, dir) = (SimDisk::new(1), Path::new("data"));
        disk.set_capacity(1 << 20);
        keep(&disk, dir, 300_000).unwrap();
        keep(&disk, dir, 300_000).unwrap();
        assert_eq!(disk.space(dir).unwrap().free_bytes, (1 << 20) - 300_000);
        assert!(!release_if_full(&disk, dir, 300_000).unwrap());
        disk.set_capacity(300_000);
        assert!(release_if_full(&disk, dir, 300_000).unwrap());
        release(&disk, dir).unwrap();
        assert_eq!(disk.used_bytes(), 0);
    }

    #[test]
    fn a_reserve_for_which_there_is_no_room_leaves_nothing_behind() {
        let (disk, dir) = (SimDisk::new(1), Path::new("data"));
        disk.set_capacity(100_000);
        let error = keep(&disk, dir, 300_000).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
        assert_eq!(disk.used_bytes(), 0);
        keep(&disk, dir, 0).unwrap();
        assert_eq!(disk.used_bytes(), 0);
    }

    #[test]
    fn noise_cannot_be_compressed_to_nothing() {
        let dir = tempfile::tempdir().unwrap();
        keep(&raft_core_base::disk::RealDisk, dir.path(), 100_000).unwrap();
        let bytes = std::fs::read(dir.path().join(NAME)).unwrap();
        assert_eq!(bytes.len(), 100_000);
        let words = std::collections::BTreeSet::from_iter(bytes.as_chunks::<8>().0);
        assert_eq!(words.len(), bytes.len() / 8, "no word comes twice");
    }
}
