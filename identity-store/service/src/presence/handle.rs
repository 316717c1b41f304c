//! Entry point of a manager for renewals and logouts.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use raft_core::Node;
use raft_core::membership::Role;
use telegraph_proto::account::AccountId;
use tokio::time::Instant;

use crate::presence::inbox::{Inbox, PresenceUpdate};
use crate::telemetry::metrics::Metrics;

/// Maximum number of renewals in one call between managers.
pub(crate) const MAX_RENEWALS: usize = 4096;

/// Handle for the presence of a manager's clients; cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct PresenceHandle {
    pub(super) shared: Arc<Shared>,
}

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) inbox: Inbox,
    pub(super) lease: Duration,
    pub(super) metrics: Arc<Metrics>,
    /// Set once the node runs. The service that receives other managers' renewals is registered
    /// before.
    node: OnceLock<Node>,
    /// Time since which the worker has tried in vain to reach a leader.
    cut_off_since: Mutex<Option<Instant>>,
}

/// Reason why a renewal may never reach a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Undeliverable {
    CutOff,
    InboxFull,
}

impl Shared {
    pub(super) fn cut_off_since(&self) -> MutexGuard<'_, Option<Instant>> {
        self.cut_off_since.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Result of a batch of renewals from another manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BatchOutcome {
    /// This node leads, and has accepted them.
    Accepted,
    /// This node does not lead. Contains the id of the leader, if it knows one.
    NotLeader(Option<u64>),
    /// This node is starting or stopping.
    NotRunning,
}

impl PresenceHandle {
    pub(crate) fn new(lease: Duration, metrics: Arc<Metrics>) -> Self {
        let shared = Shared {
            inbox: Inbox::default(),
            lease,
            metrics,
            node: OnceLock::new(),
            cut_off_since: Mutex::default(),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Sets this manager's node. Called once, when the node runs.
    pub(crate) fn attach(&self, node: Node) {
        let first = self.shared.node.set(node).is_ok();
        assert!(first, "a manager has one node");
    }

    /// Id of the node's cluster; `None` before the node runs.
    pub(crate) fn cluster_id(&self) -> Option<[u8; 16]> {
        Some(*self.shared.node.get()?.cluster_id().as_bytes())
    }

    /// Time that a user can be silent before going offline.
    pub(crate) fn lease(&self) -> Duration {
        self.shared.lease
    }

    /// Records a client's renewal, received just now. After a failure, the client should renew at
    /// another manager.
    pub(crate) fn renew(&self, account: AccountId) -> Result<(), Undeliverable> {
        self.accept(account, None)
    }

    /// Records that a user has left. The account goes offline at once, without waiting for the end
    /// of its lease. Has no effect if its presence version has changed since.
    pub(crate) fn leave(
        &self,
        account: AccountId,
        presence_version: u64,
    ) -> Result<(), Undeliverable> {
        self.accept(account, Some(presence_version))
    }

    /// Accepts updates that another manager received, each with its age. For a logout, it also
    /// contains the version of the presence that ends.
    pub(crate) fn receive(
        &self,
        renewals: Vec<(AccountId, Duration, Option<u64>)>,
    ) -> BatchOutcome {
        let Some(node) = self.shared.node.get() else { return BatchOutcome::NotRunning };
        let status = node.status();
        match status.role {
            Role::Leader => {}
            Role::Stopped => return BatchOutcome::NotRunning,
            _ => return BatchOutcome::NotLeader(status.leader),
        }
        let now = Instant::now();
        self.put(renewals.into_iter().filter_map(|(account, age, ended_presence_version)| {
            // An update older than a lease has no effect.
            let received_at = now.checked_sub(age)?;
            (age < self.shared.lease)
                .then_some((account, PresenceUpdate { received_at, ended_presence_version }))
        }));
        BatchOutcome::Accepted
    }

    /// Returns `true` if a node id belongs to a manager of this cluster, and the incarnation to
    /// that manager.
    pub(crate) fn is_member(&self, node_id: u64, incarnation: &[u8]) -> bool {
        self.shared.node.get().is_some_and(|node| node.internal().knows(node_id, incarnation))
    }

    fn accept(
        &self,
        account: AccountId,
        ended_presence_version: Option<u64>,
    ) -> Result<(), Undeliverable> {
        // The update is kept in any case, because the leader may be back before its client.
        let update = PresenceUpdate { received_at: Instant::now(), ended_presence_version };
        if self.put([(account, update)]) > 0 {
            return Err(Undeliverable::InboxFull);
        }
        if self.is_cut_off() { Err(Undeliverable::CutOff) } else { Ok(()) }
    }

    /// Returns whether this manager has reached no leader for longer than an election takes.
    pub(crate) fn is_cut_off(&self) -> bool {
        // An election must not send all clients to the other managers. A client's lease outlasts
        // this time and two of its intervals.
        let grace = self.shared.lease / 5;
        self.shared.cut_off_since().is_some_and(|since| since.elapsed() > grace)
    }

    /// Returns the number of updates that did not fit.
    fn put(&self, updates: impl IntoIterator<Item = (AccountId, PresenceUpdate)>) -> usize {
        let mut received = 0;
        let dropped = self.shared.inbox.put(updates.into_iter().inspect(|_| received += 1));
        self.shared.metrics.renewals.add("received", received as u64);
        self.shared.metrics.renewals.add("dropped", dropped as u64);
        dropped
    }
}
