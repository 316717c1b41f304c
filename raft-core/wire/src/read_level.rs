//! Consistency levels of reads.

use std::time::Duration;

use crate::position::Position;

/// Required recency of a read.
///
/// No level depends on a leader lease, that is, on the clocks of two machines running at the same
/// rate. All levels work on every member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ReadLevel {
    /// Linearizable: the read sees everything that any member acknowledged before the call (Raft
    /// dissertation §6.4). Requires a quorum to confirm the leader after the call began. All
    /// readers of a node that wait at the same time share one confirmation.
    Linearizable,
    /// The read sees the entry at this position and all entries before it. Pass the position from a
    /// reply of any member to see at least the state behind that reply. Requires no leader once
    /// this node has the entry. The read fails if a restore has lost that entry.
    AtLeast(Position),
    /// The read sees everything that any member acknowledged earlier than `max_age` before the call
    /// returns.
    ///
    /// To know the age of its state, a node uses the same confirmation as for a linearizable read:
    /// it must have *requested* one less than `max_age` ago and have applied everything up to it.
    /// The node requests a new one when the last one is too old, and ahead of time while such reads
    /// continue, so that most of them do not wait. A heartbeat from a leader does not count as a
    /// confirmation, because a deposed leader may still reach a node that is partitioned together
    /// with it.
    ///
    /// The age is measured on this node's monotonic clock. On Linux, the time for which the machine
    /// was suspended is added. Zero is equivalent to [`ReadLevel::Linearizable`].
    Stale {
        /// Maximum age of the state.
        max_age: Duration,
    },
}
