//! Operator calls of a node: round trips, snapshots and leadership transfer.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core_wire::member::{Member, NodeId};
use raft_core_wire::position::Position;
use raft_core_wire::rpc::propose::deadline;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};

use crate::error::OperatorError;
use crate::node::{Node, NodeInternals};
use crate::types::status::{Role, Status};

/// Timeout of a requested snapshot. Snapshots yield to commands, so one of several gigabytes takes
/// many minutes.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(1800);

/// Interval between requests after a discarded snapshot. Consensus ignores them until it has
/// noticed the end of that one, which no status shows.
const REQUEST_INTERVAL: Duration = Duration::from_millis(100);

impl Node {
    /// Returns the value for [`NodeBuilder::max_round_trip`](crate::NodeBuilder::max_round_trip) if
    /// a member is too far away for the present timing.
    #[must_use]
    pub fn advised_round_trip(&self) -> Option<Duration> {
        self.running.config.advised_round_trip(self.internal().round_trips().into_values().max()?)
    }

    /// Writes a snapshot and returns the position of the last entry it contains. Snapshots yield to
    /// commands according to
    /// [`Config::snapshot_share_percent`](crate::Config::snapshot_share_percent). Fails if nothing
    /// was applied yet, if the snapshot cannot be read back, and after half an hour.
    #[doc(alias("trigger_snapshot", "compact"))]
    pub async fn take_snapshot(&self) -> Result<Position, OperatorError> {
        let wanted = *self.running.engine.applied().borrow();
        let Some(wanted) = wanted else {
            return Err(OperatorError::NothingApplied);
        };
        let deadline = deadline(SNAPSHOT_TIMEOUT);
        let mut discarded = self.running.observer.discarded_snapshot.subscribe();
        let mut status = self.running.status.clone();
        loop {
            let contained = status.borrow_and_update().snapshot;
            if let Some(contained) = contained.filter(|contained| *contained >= wanted) {
                return Ok(contained);
            }
            let follows_discarded = match discarded.borrow_and_update().clone() {
                Some((at, why)) if at >= wanted => {
                    return Err(OperatorError::SnapshotUnreadable { why });
                }
                earlier => earlier.is_some(),
            };
            if !self.running.engine.want_snapshot().await {
                return Err(self.reason().into());
            }
            let built = self.changed(&mut status, deadline, |status| status.snapshot != contained);
            tokio::select! {
                biased;
                built = built => built?,
                _ = discarded.changed() => {}
                () = sleep(REQUEST_INTERVAL), if follows_discarded => {}
            }
        }
    }

    /// Transfers leadership to the given voter, or to the one that keeps up best, and
    /// returns the new leader. If that voter does not take over, this may be another one. No
    /// command can be proposed during the transfer: for less than an election timeout, plus one for
    /// each voter that does not take over.
    ///
    /// # Errors
    /// [`OperatorError::NoSuccessor`] if the given voter, or every other voter, has not answered
    /// this leader recently, is fenced, or has [fallen behind](Node::readiness).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn run(node: raft_core::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// let leader = node.transfer_leadership(Some(2)).await?;
    /// println!("node {leader} is now the leader");
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("leadership_transfer", "transfer_leader", "move_leader", "step_down"))]
    pub async fn transfer_leadership(&self, to: Option<NodeId>) -> Result<NodeId, OperatorError> {
        let mut status = self.running.status.clone();
        let (us, leader, role) = {
            let status = status.borrow_and_update();
            (status.node_id, status.leader, status.role)
        };
        if role != Role::Leader {
            let leader = leader.and_then(|id| self.member(id));
            return Err(OperatorError::NotLeader { leader });
        }
        if to.is_some_and(|to| to == us || !self.members().is_voter(to)) {
            return Err(OperatorError::NoOtherVoter);
        }
        if self.members().voters.len() == 1 {
            return Err(OperatorError::NoOtherVoter);
        }
        let to = self.successor(to).await?;
        if !self.running.engine.transfer_leadership(to).await {
            return Err(self.reason().into());
        }
        let deadline = deadline(self.running.config.election_timeout_max * 4);
        let other = |status: &Status| status.leader.is_some_and(|leader| leader != us);
        self.changed(&mut status, deadline, other).await?;
        let leader = status.borrow().leader;
        leader.ok_or(OperatorError::Timeout)
    }

    /// Waits up to one election timeout until the `wanted` voter, or any voter if `None`, has
    /// answered this leader.
    async fn successor(&self, wanted: Option<NodeId>) -> Result<NodeId, OperatorError> {
        let deadline = deadline(self.running.config.election_timeout_max);
        let mut view = self.running.engine.view();
        loop {
            let mut fit = self.running.engine.successors().into_iter();
            if let Some(to) = fit.find(|id| wanted.is_none_or(|wanted| wanted == *id)) {
                return Ok(to);
            }
            let leader = view.known_leader();
            if leader != Some(view.us()) {
                let leader = leader.and_then(|id| self.member(id));
                return Err(OperatorError::NotLeader { leader });
            }
            match timeout_at(deadline, view.changed()).await {
                Ok(Ok(())) => {}
                Ok(Err(_)) => return Err(self.reason().into()),
                Err(_) => return Err(OperatorError::NoSuccessor),
            }
        }
    }

    pub(super) fn member(&self, id: NodeId) -> Option<Member> {
        self.running.members.registry.member(id)
    }

    async fn changed(
        &self,
        status: &mut watch::Receiver<Status>,
        deadline: Instant,
        until: impl Fn(&Status) -> bool,
    ) -> Result<(), OperatorError> {
        let reached = status.wait_for(|status| status.role == Role::Stopped || until(status));
        match timeout_at(deadline, reached).await {
            Ok(Ok(status)) if status.role == Role::Stopped => Err(self.reason().into()),
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(self.reason().into()),
            Err(_) => Err(OperatorError::Timeout),
        }
    }
}

impl NodeInternals<'_> {
    /// Returns the round trip of a call to each other member that answers, with or without a
    /// leader. They are measured two seconds after the start, and then about every ten seconds.
    /// While this node looks for its cluster, the id 0 stands for nodes that answer too late.
    #[must_use]
    pub fn round_trips(self) -> BTreeMap<NodeId, Duration> {
        self.running.members.round_trips.borrow().clone()
    }

    /// Returns the longest round trip that the timing of this node is made for.
    #[must_use]
    pub fn max_round_trip(self) -> Duration {
        self.running.config.max_round_trip()
    }
}
