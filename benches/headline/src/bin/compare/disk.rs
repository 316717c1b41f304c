//! Number of bytes written to the disks of this machine.
//!
//! The kernel's I/O counters of a process are not suitable. They charge a write of a few hundred
//! bytes with the entire folio of the page cache that it changes, up to several megabytes, while
//! the disk receives only the changed blocks.

use std::path::Path;
use std::{fs, io};

/// Size of a sector in `/sys/block`, in bytes, independent of the disk's own sector size.
const SECTOR_BYTES: u64 = 512;

/// Flushes all pending writes. Returns the number of bytes written to all disks since the machine
/// was started, including journals and other programs. `None` if there is no visible disk.
///
/// # Errors
///
/// The error of the operating system.
pub(crate) fn written_bytes() -> io::Result<Option<u64>> {
    rustix::fs::sync();
    written_below(Path::new("/sys/block"))
}

fn written_below(blocks: &Path) -> io::Result<Option<u64>> {
    let mut sum = None;
    for block in fs::read_dir(blocks)? {
        let block = block?.path();
        // A block device without a `device` entry is either built from other disks, which are
        // already counted, or in memory.
        if !block.join("device").exists() {
            continue;
        }
        if let Some(sectors) = sectors(&fs::read_to_string(block.join("stat"))?) {
            *sum.get_or_insert(0) += sectors * SECTOR_BYTES;
        }
    }
    Ok(sum)
}

/// Returns the seventh field: sectors written.
fn sectors(stat: &str) -> Option<u64> {
    stat.split_whitespace().nth(6)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disks_are_added_up_and_what_is_made_of_them_is_not() {
        let directory = tempfile::tempdir().unwrap();
        let blocks = directory.path();
        assert_eq!(written_below(blocks).unwrap(), None);
        for (name, sectors, device) in [("a", 3, true), ("b", 4, true), ("md0", 7, false)] {
            let block = blocks.join(name);
            fs::create_dir(&block).unwrap();
            fs::write(block.join("stat"), format!("  1 2 3 4 5 6 {sectors} 8 9 10 11\n")).unwrap();
            if device {
                fs::write(block.join("device"), "").unwrap();
            }
        }
        assert_eq!(written_below(blocks).unwrap(), Some(7 * SECTOR_BYTES));
    }
}
