//! The few figures that a frequent health check needs.

use std::time::Duration;

use raft_core_wire::schema::Schema;

use crate::node::{Node, NodeInternals};
use crate::runtime::task_errors::TaskErrors;
use crate::types::build_id::BuildId;
use crate::types::level::Level;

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
    /// This replica is [fenced](crate::guide::operations#diverged-replicas).
    pub is_fenced: bool,
    /// The log lacks entries that it had synced, until a leader has sent them again.
    pub has_lost_entries: bool,
    /// The last snapshot was discarded, because it could not be read back.
    pub has_unreadable_snapshot: bool,
    /// The tables are not in [strict mode](Node::enable_strict_mode), and have had commands.
    pub lacks_strict_mode: bool,
    /// New idempotency keys are refused for want of room.
    pub lacks_room_for_keys: bool,
    /// At least three quarters of that room are taken by keys that cannot give way yet.
    pub is_short_of_room_for_keys: bool,
    /// Number of the log's syncs since the start.
    pub syncs: u64,
    /// Time that they took together.
    pub sync_time: Duration,
}

/// The [versions](crate::StateMachine::VERSION) that decide whether a node can be rolled back. An
/// older build must read both `commands` and `snapshot`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoredVersions {
    /// Version of the running build.
    pub build: u32,
    /// Highest version among the applied commands; 0 before the first.
    pub commands: u32,
    /// Version of the build that wrote the last snapshot, or 0 if there is none. It is `None` if
    /// that build did not record its types.
    pub snapshot: Option<u32>,
}

impl Node {
    /// Returns the last errors of the background tasks, which try again by themselves.
    #[must_use]
    pub fn task_errors(&self) -> &TaskErrors {
        &self.running.observer.task_errors
    }

    /// Says where the replies or the state of this replica have differed, if it is
    /// [fenced](crate::guide::operations#diverged-replicas). Reads, proposals and subscriptions
    /// then fail. Ask before reading the state in any other way.
    #[must_use]
    pub fn fence_reason(&self) -> Option<String> {
        self.running.engine.guards().fence.reason()
    }

    /// Returns the versions in this node's data; `None` unless its state machine is typed.
    #[must_use]
    pub fn stored_versions(&self) -> Option<StoredVersions> {
        let engine = &self.running.engine;
        Some(StoredVersions {
            build: self.running.machine.typed.as_ref()?.version,
            commands: engine.applied_version(),
            snapshot: match engine.offers().newest() {
                Some(file) => Schema::parse(&file.meta.schema).map(|schema| schema.version()),
                None => Some(0),
            },
        })
    }

    /// Condition of this node's disk and data. Unlike [`Node::metrics`], it renders no text, and
    /// its cost does not grow with the cluster.
    #[must_use]
    pub fn storage_health(&self) -> StorageHealth {
        let (observer, sync) = (&self.running.observer, self.running.log.stats().sync);
        let (syncs, seconds) = sync.map_or((0, 0.0), |it| (it.count(), it.sum()));
        let engine = &self.running.engine;
        let condition = observer.condition();
        StorageHealth {
            is_slow: condition.is_disk_slow,
            is_low: observer.low_disk.is_low(),
            refuses_proposals: observer.low_disk.refuses(),
            replica_differs: condition.replica_differs,
            is_fenced: self.internal().is_fenced(),
            has_lost_entries: engine.has_lost_entries(),
            has_unreadable_snapshot: observer.discarded_snapshot.borrow().is_some(),
            lacks_strict_mode: self.running.lax_tables.exist(),
            lacks_room_for_keys: self
                .log_time()
                .is_some_and(|time| time.now_unix_ms < engine.keys_full_until()),
            is_short_of_room_for_keys: self
                .log_time()
                .is_some_and(|time| time.now_unix_ms < engine.keys_scarce_until()),
            syncs,
            sync_time: Duration::from_secs_f64(seconds),
        }
    }
}

impl NodeInternals<'_> {
    /// Runs the store's pending migrations and undoes them. Fails with the reason why they must not
    /// enter the log.
    pub async fn rehearse_migrations(self) -> Result<(), String> {
        let rehearsed =
            self.running.machine.run(|machine| machine.internal().rehearse(Level::PRESENT)).await;
        match rehearsed.map_err(|error| error.to_string())? {
            Some(obstacle) => Err(obstacle.to_string()),
            None => Ok(()),
        }
    }

    /// Returns whether this replica is [fenced](crate::guide::operations#diverged-replicas).
    #[must_use]
    pub fn is_fenced(self) -> bool {
        self.running.engine.guards().fence.is_up()
    }

    /// Returns the id of the running build, unless the program's file cannot be read.
    #[must_use]
    pub fn build_id(self) -> Option<BuildId> {
        self.running.engine.build()
    }
}
