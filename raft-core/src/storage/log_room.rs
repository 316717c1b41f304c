//! Keeps the files that a node writes beside its log from taking the room of the log, without which
//! the node stops. Each is written above a [`Floor`] that follows from the low-disk mark.
//!
//! - A backup stays on the disk, so it leaves the whole mark.
//! - A snapshot gives back more than it takes, and is the only way out for a disk that the log has
//!   filled. Where less than twice the mark is free, it may take half of that.
//! - Replies are written for as long as any command is accepted.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raft_core_base::disk::{Disk, Floor, RealDisk, Space};

use crate::config::Config;
use crate::storage::disk_space::{WaterMarks, is_same_disk};

/// Stands in for a mark that is lower or turned off. The log needs it for votes and pointers.
const MARK_MIN_BYTES: u64 = 1 << 20;

/// Returns the floor for a snapshot that begins now. Blocks.
pub(crate) fn snapshot_floor(disk: &Arc<dyn Disk>, directory: &Path, marks: WaterMarks) -> Floor {
    let Ok(space) = disk.space(directory) else { return Floor::default() };
    Floor::new(Arc::clone(disk), directory, mark_bytes(marks, space).min(space.free_bytes / 2))
}

/// Returns the free space with which a snapshot of this size stays above its floor.
pub(crate) fn needed_for_snapshot(bytes: u64, space: Space, marks: WaterMarks) -> u64 {
    bytes.saturating_add(mark_bytes(marks, space).min(bytes))
}

/// Returns the floor for stored replies.
pub(crate) fn reply_floor(disk: &Arc<dyn Disk>, directory: &Path, mark_bytes: u64) -> Floor {
    Floor::new(Arc::clone(disk), directory, mark_bytes / 4)
}

fn mark_bytes(marks: WaterMarks, space: Space) -> u64 {
    marks.low_bytes(space.total_bytes).max(MARK_MIN_BYTES)
}

/// The disks whose room a node needs.
#[derive(Clone, Debug)]
pub(crate) struct NodeDisks {
    pub(crate) marks: WaterMarks,
    /// Those of the log and of the state machine.
    pub(crate) directories: Vec<PathBuf>,
}

impl NodeDisks {
    /// Returns what another process knows of the node in a data directory.
    pub(crate) fn assumed(data_dir: &Path) -> NodeDisks {
        let Config { low_disk_bytes, low_disk_percent, .. } = Config::default();
        let marks = WaterMarks::new(low_disk_bytes, low_disk_percent);
        NodeDisks { marks, directories: vec![data_dir.to_owned()] }
    }

    /// Returns the floor for a backup at this path. Any other disk may be filled. Blocks.
    pub(crate) fn backup_floor(&self, to: &Path) -> Floor {
        // The file does not exist yet, and neither need its directory.
        let to = Path::new(".").join(to);
        let found = to.ancestors().find_map(|it| Some((it, RealDisk.space(it).ok()?)));
        let Some((directory, space)) = found else { return Floor::default() };

        let is_shared = |own: &PathBuf| RealDisk.space(own).is_ok_and(|it| is_same_disk(it, space));
        if !self.directories.iter().any(is_shared) {
            return Floor::default();
        }
        Floor::new(Arc::new(RealDisk), directory, mark_bytes(self.marks, space))
    }
}

#[cfg(test)]
mod tests {
    use raft_core_base::disk::sim::SimDisk;

    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn the_room_that_a_snapshot_is_said_to_need_is_just_enough() {
        let marks = WaterMarks::new(10 * MIB, 99);
        let space = Space { free_bytes: 0, total_bytes: 1000 * MIB };
        for (mib, needed_mib) in [(1, 2), (10, 20), (100, 110)] {
            let needed = needed_for_snapshot(mib * MIB, space, marks);
            assert_eq!(needed, needed_mib * MIB);

            for (free, fits) in [(needed, true), (needed - 2, false)] {
                let disk = SimDisk::new(1);
                disk.set_capacity(free);
                let floor = snapshot_floor(&(Arc::new(disk) as _), Path::new("data"), marks);
                assert_eq!(floor.check(mib * MIB).is_ok(), fits, "{mib} MiB in {free} bytes");
            }
        }
    }
}
