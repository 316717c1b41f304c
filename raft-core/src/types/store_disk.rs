//! The disk on which a store keeps its files.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The directory of a store's files, from
/// [`OnDiskStateMachine::disk`](crate::state_machine::OnDiskStateMachine::disk). The node watches
/// its free space like that of the data directory. Clones share the figures.
#[derive(Clone, Debug)]
pub struct StoreDisk(Arc<Figures>);

#[derive(Debug)]
struct Figures {
    directory: PathBuf,
    reusable_bytes: AtomicU64,
    free_bytes: AtomicU64,
}

impl StoreDisk {
    /// Names the directory. It is not watched until it exists.
    pub fn new(directory: impl Into<PathBuf>) -> StoreDisk {
        StoreDisk(Arc::new(Figures {
            directory: directory.into(),
            reusable_bytes: AtomicU64::new(0),
            free_bytes: AtomicU64::new(u64::MAX),
        }))
    }

    /// Reports the unused space within the store's files. It counts as free, so that deletions can
    /// end the refusal of writes even if the files never shrink.
    pub fn set_reusable_bytes(&self, bytes: u64) {
        self.0.reusable_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Returns the free space of the disk, which the node measures every second. It is `u64::MAX`
    /// before the first measurement.
    #[must_use]
    pub fn free_bytes(&self) -> u64 {
        self.0.free_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.0.directory
    }

    /// Records a measurement, and returns the space that counts as free. Logs and journals cannot
    /// use the space within the files, so at least half of it must be really free.
    pub(crate) fn record(&self, free_bytes: u64) -> u64 {
        self.0.free_bytes.store(free_bytes, Ordering::Relaxed);
        let reusable_bytes = self.0.reusable_bytes.load(Ordering::Relaxed);
        free_bytes.saturating_add(reusable_bytes.min(free_bytes))
    }
}
