//! Collects measurements, events and faults from all parts of a node.

use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use raft_core_base::disk::Space;
use raft_core_wire::position::Position;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::runtime::fatal_error::FatalError;
use crate::runtime::running_commands::RunningCommands;
use crate::runtime::task_errors::TaskErrors;
use crate::storage::disk_space::{LowDisk, WaterMarks};
use crate::telemetry::event::Event;
use crate::telemetry::events::Events;
use crate::telemetry::metrics::Metrics;
use crate::types::blocked_timers::Blockage;
use crate::types::store_link::StoreLink;

/// Measurements, events, disk state and fatal error of a node; cheap to clone. All clones share the
/// same state.
#[derive(Clone, Debug)]
pub(crate) struct Observer {
    /// Measurements.
    pub(crate) metrics: Arc<Metrics>,
    /// Events.
    pub(crate) events: Events,
    /// Failures after which a background task tries again.
    pub(crate) task_errors: TaskErrors,
    /// Free disk space, and whether it is too low.
    pub(crate) low_disk: Arc<LowDisk>,
    /// Set at the start, if the store takes the link.
    pub(crate) store: Arc<OnceLock<Arc<StoreLink>>>,
    /// Whether this node's calls reach a quorum but not the leader.
    pub(crate) misses_leader: Arc<AtomicBool>,
    /// Id of the leader that answers this node's calls; 0 if there is none.
    pub(crate) reached_leader: Arc<AtomicU64>,
    /// Time until which priorities must not undo this node's last transfer of leadership.
    pub(crate) handed_over_until: watch::Sender<Option<Instant>>,
    /// Position of the last snapshot and the reason, if it was discarded as unreadable.
    pub(crate) discarded_snapshot: watch::Sender<Option<(Position, String)>>,
    /// The wake-up that this leader keeps proposing in vain.
    pub(crate) blocked_timers: Arc<Blockage>,
    /// Fatal error that stops the node, once a part of it has failed.
    pub(crate) fatal_error: FatalError,
    /// What the state machine is applying.
    pub(crate) running_commands: Arc<RunningCommands>,
    leader_priority: Arc<AtomicU32>,
    condition: watch::Sender<Condition>,
}

/// What the monitors have found out about this node. Metrics only mirror it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Condition {
    /// Whether appends take too long for the election timeout.
    pub(crate) is_disk_slow: bool,
    /// Whether this replica differs from the present leader's.
    pub(crate) replica_differs: bool,
    /// Time since 1970 at which the certificate expires; `None` without TLS.
    pub(crate) certificate_expiry: Option<Duration>,
}

impl Default for Observer {
    fn default() -> Observer {
        let metrics = Arc::<Metrics>::default();
        Observer {
            events: Events::new(Arc::clone(&metrics)),
            metrics,
            task_errors: TaskErrors::default(),
            low_disk: Arc::default(),
            store: Arc::default(),
            misses_leader: Arc::default(),
            reached_leader: Arc::default(),
            handed_over_until: watch::Sender::new(None),
            discarded_snapshot: watch::Sender::new(None),
            blocked_timers: Arc::default(),
            fatal_error: FatalError::default(),
            running_commands: Arc::default(),
            leader_priority: Arc::default(),
            condition: watch::Sender::default(),
        }
    }
}

impl Observer {
    /// Returns the priority of this member as leader.
    pub(crate) fn leader_priority(&self) -> u32 {
        self.leader_priority.load(Ordering::Relaxed)
    }

    pub(crate) fn set_leader_priority(&self, priority: u8) {
        self.leader_priority.store(priority.into(), Ordering::Relaxed);
        self.metrics.leader_priority.set(priority.into());
    }

    pub(crate) fn condition(&self) -> Condition {
        *self.condition.borrow()
    }

    pub(crate) fn set_disk_slow(&self, is_slow: bool) {
        self.condition.send_modify(|condition| condition.is_disk_slow = is_slow);
        self.metrics.disk_slow.set(is_slow.into());
    }

    pub(crate) fn set_replica_differs(&self, differs: bool) {
        self.condition.send_modify(|condition| condition.replica_differs = differs);
        self.metrics.replica_differs.set(differs.into());
    }

    pub(crate) fn set_certificate_expiry(&self, expiry: Duration) {
        self.condition.send_modify(|condition| condition.certificate_expiry = Some(expiry));
        self.metrics.certificate_until.set(expiry);
    }

    /// Returns whether this node's last transfer of leadership still holds.
    pub(crate) fn has_handed_over(&self) -> bool {
        self.handed_over_until.borrow().is_some_and(|until| Instant::now() < until)
    }

    /// Records that this node has written a snapshot.
    pub(crate) fn snapshot_built(&self, upto: Position, bytes: u64, took: Duration) {
        self.metrics.snapshot_unreadable.set(0);
        // Callers wait for the status instead. Woken before it, they would ask again.
        self.discarded_snapshot.send_if_modified(|last| {
            *last = None;
            false
        });
        self.metrics.snapshot_build.time(took);
        self.metrics.snapshot_built_bytes.add(bytes);
        self.events.emit(Event::SnapshotBuilt { upto, bytes, took });
    }

    /// Records that a snapshot was discarded, because the state cannot be restored from it.
    pub(crate) fn snapshot_unreadable(&self, upto: Position, why: &str) {
        self.metrics.snapshot_unreadable.set(1);
        // Those who receive the event, or are woken by the value, find the other there too.
        self.discarded_snapshot.send_modify(|last| {
            *last = Some((upto, why.into()));
            self.events.emit(Event::SnapshotUnreadable { why: why.into() });
        });
    }

    /// Records that a snapshot from a leader was installed.
    pub(crate) fn snapshot_installed(&self, upto: Position, bytes: u64, took: Duration) {
        self.metrics.snapshot_install.time(took);
        self.events.emit(Event::SnapshotInstalled { upto, bytes, took });
    }

    /// Records the free disk space, and reports when it becomes low or recovers.
    pub(crate) fn record_space(&self, space: Space, marks: WaterMarks) {
        self.record_spaces(space, space, marks);
    }

    /// Does the same for a node whose store has a disk, of which `space` is the one that decides.
    pub(crate) fn record_spaces(&self, own: Space, space: Space, marks: WaterMarks) {
        if !self.low_disk.record(own, space, marks) {
            return;
        }
        let free_bytes = space.free_bytes;
        self.events.emit(match self.low_disk.is_low() {
            true => {
                Event::LowDiskEntered { free_bytes, mark_bytes: marks.low_bytes(space.total_bytes) }
            }
            false => Event::LowDiskLeft { free_bytes },
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn low_disk_is_told_when_it_comes_and_when_it_goes() {
        let (observer, marks) = (Observer::default(), WaterMarks::new(100, 100));
        for free_bytes in [500, 90, 80, 110, 125, 90] {
            observer.record_space(Space { free_bytes, total_bytes: 1_000 }, marks);
        }
        // The first subscriber receives all events from the start, others only new ones.
        let (mut first, mut second) = (observer.events.listen(), observer.events.listen());
        let all: Vec<Event> = std::iter::from_fn(|| first.try_recv().ok()).collect();
        let entered = Event::LowDiskEntered { free_bytes: 90, mark_bytes: 100 };
        assert_eq!(all, [entered.clone(), Event::LowDiskLeft { free_bytes: 125 }, entered]);
        assert!(second.try_recv().is_err());
        observer.events.emit(Event::TermChanged { term: 2 });
        assert_eq!(first.try_recv(), second.try_recv());
    }
}
