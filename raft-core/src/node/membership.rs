//! Membership changes of a node.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raft_core_wire::member::{Member, NodeId};
use raft_core_wire::position::Position;
use raft_core_wire::rpc::propose::deadline;
use tokio::time::{Instant, sleep, timeout_at};

use crate::config::Config;
use crate::formation::next_change::former;
use crate::identity::hold;
use crate::node::{Node, NodeInternals};
use crate::telemetry::event::Event;
use crate::types::membership::{
    ChangeError, MemberRecord, Members, MembershipChange, QuorumHealth, Unsuitable,
};
use crate::types::status::Role;

/// Pause before a change is tried again that a new leader could not start yet.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Maximum time for which a change waits until the voters have answered.
const ANSWER_TIMEOUT_MAX: Duration = Duration::from_secs(5);

impl Node {
    /// Current members of the cluster, as known to this node.
    #[doc(alias("get_configuration", "conf_state"))]
    #[must_use]
    pub fn members(&self) -> Members {
        self.running.engine.members()
    }

    /// Says in words why this node belongs to no cluster yet, and which addresses do not answer it;
    /// `None` once it knows the voters.
    #[must_use]
    pub fn waiting_for(&self) -> Option<String> {
        let is_waiting = self.running.status.borrow().voters.is_empty();
        is_waiting.then(|| self.running.observer.events.awaited.describe())
    }

    /// Returns the number of voters that a restored or recovered cluster must reach before it takes
    /// its first write: a majority of
    /// [`bootstrap_expect`](crate::membership::Assembly::bootstrap_expect). Until then, commands
    /// wait as they do for a leader, and reads work.
    ///
    /// It is `None` for good once that number was reached, and with a list of members.
    #[must_use]
    pub fn awaited_voters(&self) -> Option<usize> {
        let is_held = self.running.engine.guards().is_held.load(Ordering::Relaxed);
        is_held.then(|| hold::needed_voters(&self.running.config))
    }

    /// Returns the voter whose place this node is taking: the member of its name, until the change
    /// that passes the vote is committed. The quorum still counts that member meanwhile, so a
    /// rollout must not stop another node yet.
    pub(super) fn predecessor(&self) -> Option<NodeId> {
        let own = self.internal().own_member();
        if own.name.is_empty() || self.running.engine.guards().never_votes {
            return None;
        }
        let us = self.running.config.node_id;
        let newest = self.members();
        let (with_committed, _) = self.running.engine.all_members();
        let namesakes = with_committed.iter().filter(|it| it.member.name == own.name);
        let is_leaving = |id: NodeId| newest.is_voter(us) && newest.get(id).is_none();
        let mut others = namesakes.map(|it| it.member.id).filter(|id| *id != us);
        others.find(|id| newest.is_voter(*id) || is_leaving(*id))
    }

    /// Adds a node as a learner: it receives the log but has no vote. Returns the position of the
    /// membership entry.
    ///
    /// Start the node with this cluster's id and with some of its members besides itself
    /// ([`Config::cluster_id`](crate::Config::cluster_id)), before or after this call. Its id must
    /// be new: the id of a removed node is refused forever. Must be called on the leader.
    ///
    /// Until the node has answered, another call with its id corrects its addresses and name.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn run(node: raft_core::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// # let timeout = std::time::Duration::from_secs(5);
    /// use raft_core::membership::Member;
    ///
    /// node.add_learner(Member::new(4, "10.0.0.4:7000"), timeout).await?;
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("add_nonvoter", "add_member", "add_node", "conf_change"))]
    pub async fn add_learner(
        &self,
        member: Member,
        timeout: Duration,
    ) -> Result<Position, ChangeError> {
        let record = MemberRecord { member, ..MemberRecord::default() };
        self.change(MembershipChange::AddLearner(record), deadline(timeout)).await
    }

    /// Makes a learner a voter once it has kept up with the log for
    /// [`Config::promote_after`](crate::Config::promote_after). `timeout` must be longer than that.
    /// A voter that lacked much of the log would delay every commit that needs its vote.
    ///
    /// Must be called on the leader. Fails with [`ChangeError::Behind`] if the learner did not keep
    /// up in time.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn run(node: raft_core::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// // Node 4 was added with `add_learner` and is running.
    /// node.promote(4, std::time::Duration::from_secs(60)).await?;
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("add_voter", "change_membership"))]
    pub async fn promote(&self, id: NodeId, timeout: Duration) -> Result<Position, ChangeError> {
        let deadline = deadline(timeout);
        self.kept_up(id, deadline).await?;
        self.check_quorum(None, Some(id)).await?;
        self.change(MembershipChange::Promote(id), deadline).await
    }

    /// Replaces a member by a learner in one change, so that the number of voters never
    /// changes. If the old member has a vote, the learner must have kept up as for
    /// [`Node::promote`]. The old member need not be alive.
    ///
    /// Must be called on the leader. A leader does not replace itself: it transfers leadership
    /// first and then fails with [`ChangeError::NotLeader`], which names the new leader to call.
    #[doc(alias("joint_consensus"))]
    pub async fn replace(
        &self,
        old: NodeId,
        new: NodeId,
        timeout: Duration,
    ) -> Result<Position, ChangeError> {
        let deadline = deadline(timeout);
        self.step_aside(old, Some(new)).await?;
        if self.members().is_voter(old) {
            self.kept_up(new, deadline).await?;
            self.check_quorum(Some(old), Some(new)).await?;
        }
        self.change(MembershipChange::Replace { old, new }, deadline).await
    }

    /// Removes a voter or learner forever. The removed node learns of it from the next member it
    /// calls, and stops.
    ///
    /// Must be called on the leader. A leader does not remove itself: it transfers leadership first
    /// and then fails with [`ChangeError::NotLeader`], which names the new leader to call.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn run(node: raft_core::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// # let timeout = std::time::Duration::from_secs(5);
    /// let position = node.remove(2, timeout).await?;
    /// println!("node 2 was removed at {position}");
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("remove_server", "remove_node", "remove_member"))]
    pub async fn remove(&self, id: NodeId, timeout: Duration) -> Result<Position, ChangeError> {
        self.step_aside(id, None).await?;
        self.check_quorum(Some(id), None).await?;
        self.change(MembershipChange::Remove(id), deadline(timeout)).await
    }

    /// Counts the voters after a change, and those of them that answer this leader.
    fn quorum(
        &self,
        leaving: Option<NodeId>,
        joining: Option<NodeId>,
        answers: impl Fn(NodeId) -> bool,
    ) -> Result<QuorumHealth, ChangeError> {
        let (leader, us) = (self.running.engine.leader(), self.running.engine.view().us());
        if leader != Some(us) {
            return Err(ChangeError::NotLeader { leader: leader.and_then(|id| self.member(id)) });
        }
        let members = self.members();
        let mut voters: BTreeSet<NodeId> = members.voters.iter().map(|it| it.member.id).collect();
        voters.extend(joining.filter(|id| members.get(*id).is_some()));
        voters.retain(|id| Some(*id) != leaving);
        let answering = voters.iter().filter(|id| **id == us || answers(**id)).count();
        Ok(QuorumHealth { voters: voters.len(), answering })
    }

    /// Fails if a change would leave the cluster without a majority that answers. Such a change
    /// could not even be completed: its last entry needs that majority (Raft paper §6). Only
    /// answers to heartbeats sent from now on count, because a voter may have died a moment ago.
    async fn check_quorum(
        &self,
        leaving: Option<NodeId>,
        joining: Option<NodeId>,
    ) -> Result<(), ChangeError> {
        let Config { heartbeat_interval, quorum_loss_probe_interval, .. } = self.running.config;
        let longest = self.running.config.time_scale().of(ANSWER_TIMEOUT_MAX);
        let timeout = quorum_loss_probe_interval.min(longest);
        let (began, deadline) = (Instant::now(), deadline(timeout));
        let answers =
            |id| self.internal().silence(id).is_some_and(|silence| silence < began.elapsed());
        loop {
            let after = self.quorum(leaving, joining, answers)?;
            // Planning the change reports that the last voter cannot leave.
            if after.spare().is_some() || after.voters == 0 {
                return Ok(());
            }
            if Instant::now() < deadline {
                sleep(heartbeat_interval / 4).await;
                continue;
            }
            // Without a majority now, the change itself finds out that it cannot be made.
            return match self.quorum(None, None, answers)?.spare() {
                None => Ok(()),
                Some(_) => Err(ChangeError::QuorumLost { after }),
            };
        }
    }

    async fn change(
        &self,
        change: MembershipChange,
        deadline: Instant,
    ) -> Result<Position, ChangeError> {
        loop {
            if self.running.ended.borrow().is_some() {
                return Err(self.reason().into());
            }
            match self.running.engine.change(change.clone(), deadline).await {
                // No change was started; a newly elected leader can soon start one.
                Err(ChangeError::NotNow) if Instant::now() + RETRY_PAUSE < deadline => {
                    sleep(RETRY_PAUSE).await;
                }
                Err(ChangeError::Stopped(_)) => return Err(self.reason().into()),
                done => return done,
            }
        }
    }

    /// Waits until the lag of a learner has been small for long enough.
    async fn kept_up(&self, id: NodeId, deadline: Instant) -> Result<(), ChangeError> {
        self.kept_up_for(id, self.running.config.promote_after, deadline).await
    }

    async fn kept_up_for(
        &self,
        id: NodeId,
        stable: Duration,
        deadline: Instant,
    ) -> Result<(), ChangeError> {
        let limit = self.running.config.promote_max_lag;
        let (mut since, mut view) = (Instant::now(), self.running.engine.view());
        loop {
            let (leader, members) = (view.known_leader(), self.members());
            if leader != Some(view.us()) {
                let leader = leader.and_then(|id| self.member(id));
                return Err(ChangeError::NotLeader { leader });
            }
            if members.is_voter(id) || members.get(id).is_none() {
                // Planning the change reports the error.
                return Ok(());
            }
            let needed = self.running.engine.version_in_use();
            let outdated = |record: &MemberRecord| (1..needed).contains(&record.readable_version);
            if members.get(id).is_some_and(outdated) {
                // The node stops at the first entry that it cannot read, and will never catch up.
                return Ok(());
            }
            let lag = self.running.engine.lag(id);
            if self.running.engine.never_votes(id) {
                return Err(ChangeError::Unsuitable { id, why: Unsuitable::NeverVotes });
            }
            let now = Instant::now();
            // A member that has never met a voter must know from the log whether it was wiped.
            let is_named = members.get(id).is_some_and(|record| record.incarnation.is_some());
            if !is_named || lag.is_none_or(|lag| lag > limit) {
                since = now;
            } else if now - since >= stable {
                return Ok(());
            }
            if now >= deadline {
                return Err(ChangeError::Behind { id, lag, limit, stable });
            }
            // Replies to heartbeats contain the progress of the learner.
            if let Ok(Err(_)) = timeout_at(deadline.min(since + stable), view.changed()).await {
                return Err(self.reason().into());
            }
        }
    }

    /// Transfers leadership if the leaving member is this leader, and returns the new leader as an
    /// error. The change must be possible without this node.
    async fn step_aside(
        &self,
        leaving: NodeId,
        joining: Option<NodeId>,
    ) -> Result<(), ChangeError> {
        let status = self.status();
        if status.role != Role::Leader || leaving != status.node_id {
            return Ok(());
        }
        if self.members().voters.len() == 1 {
            return Err(ChangeError::LastVoter);
        }
        self.check_quorum(Some(leaving), joining).await?;
        let successor = self.transfer_leadership(None).await.map_err(|error| {
            tracing::warn!(
                %error,
                "failed to transfer leadership before removing the leader; membership is \
                 unchanged, retry the request"
            );
            ChangeError::NotNow
        })?;
        Err(ChangeError::NotLeader { leader: self.member(successor) })
    }
}

impl NodeInternals<'_> {
    /// Returns `true` if this node was removed and another member has its name, as when a container
    /// returns to a volume that it had left. It can [join again](crate::offline::rejoin).
    #[must_use]
    pub fn is_replaced(self) -> bool {
        self.running.members.registry.is_replaced()
    }

    /// Returns how many voters there would be, and how many of them answer this leader, if
    /// `leaving` had lost its vote and `joining` had got one. With `None` for both, that is the
    /// present state.
    ///
    /// Must be called on the leader.
    pub fn quorum_after(
        self,
        leaving: Option<NodeId>,
        joining: Option<NodeId>,
    ) -> Result<QuorumHealth, ChangeError> {
        self.quorum(leaving, joining, |id| self.lag(id).is_some())
    }

    /// Number of entries in this leader's log that a member is not known to have. `None` if the
    /// member has not answered recently, and on other nodes than the leader.
    #[must_use]
    pub fn lag(self, id: NodeId) -> Option<u64> {
        self.running.engine.lag(id)
    }

    /// Time since a member last answered this leader. `None` if it has not answered since this node
    /// leads, and on other nodes than the leader.
    #[must_use]
    pub fn silence(self, id: NodeId) -> Option<Duration> {
        self.running.engine.silence(id)
    }

    /// Returns whether this node may be given a vote without an operator's command.
    #[must_use]
    pub fn accepts_vote(self) -> bool {
        self.running.config.assembly.is_some() && !self.running.engine.guards().never_votes
    }

    /// Gives the vote of an absent member to a standby that has caught up, without the usual waits,
    /// because another voter is about to stop. Must be called on the leader.
    pub async fn pass_vote(
        self,
        from: NodeId,
        to: NodeId,
        timeout: Duration,
    ) -> Result<Position, ChangeError> {
        let began = Instant::now();
        let deadline = deadline(timeout);
        self.kept_up_for(to, Duration::ZERO, deadline).await?;
        self.check_quorum(Some(from), Some(to)).await?;

        // The check has waited for fresh answers. Only the caller may be cut off from that member.
        let has_answered = self.silence(from).is_some_and(|silence| silence < began.elapsed());
        if has_answered || from == self.running.config.node_id {
            return Err(ChangeError::NotNow);
        }

        // A member that has a successor has lost its data, and would only share a name with it.
        let members = self.members();
        let change = if members.learners.iter().any(|it| former(&members, it) == Some(from)) {
            MembershipChange::Replace { old: from, new: to }
        } else {
            MembershipChange::PassVote { from, to }
        };
        let position = self.change(change, deadline).await?;
        let to = self.member(to).unwrap_or_default();
        self.running.observer.events.emit(Event::VotePassed { from, to });
        Ok(position)
    }
}
