//! The few figures that a frequent health check needs.

use std::time::Duration;

use crate::node::Node;

/// Condition of a node's disk and data, as [`Node::storage_health`] returns it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StorageHealth {
    /// Appends take too long for the election timeout.
    pub is_slow: bool,
    /// Free space is below the water mark.
    pub is_low: bool,
    /// Commands are refused here for want of room on disks.
    pub refuses_proposals: bool,
    /// This replica differs from the leader's.
    pub replica_differs: bool,
    /// Number of the log's syncs since the start.
    pub syncs: u64,
    /// Time that they took together.
    pub sync_time: Duration,
}

impl Node {
    /// Condition of this node's disk and data. Unlike [`Node::metrics`], it renders no text, and
    /// its cost does not grow with the cluster.
    #[must_use]
    pub fn storage_health(&self) -> StorageHealth {
        let (observer, sync) = (&self.running.observer, self.running.log.stats().sync);
        let (syncs, seconds) = sync.map_or((0, 0.0), |it| (it.count(), it.sum()));
        StorageHealth {
            is_slow: observer.metrics.disk_slow.get() == 1,
            is_low: observer.low_disk.is_low(),
            refuses_proposals: observer.low_disk.refuses(),
            replica_differs: observer.metrics.replica_differs.get() == 1,
            syncs,
            sync_time: Duration::from_secs_f64(seconds),
        }
    }
}
