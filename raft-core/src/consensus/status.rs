//! Translates openraft's metrics to the types of this crate.
//!
//! openraft's metrics channel holds a lock that its core needs (openraft#1238), so values are
//! cloned out of it immediately.
//!
//! openraft reports the last elected node as the leader, even if it stopped long ago: with
//! pre-votes, a follower that hears nothing starts no new term. This crate reports a leader only
//! while messages from it arrive.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::Fatal;
use openraft::metrics::{RaftDataMetrics, RaftMetrics, RaftServerMetrics};
use openraft::type_config::alias::{InstantOf, WatchReceiverOf};
use openraft::{Instant as _, ServerState};
use raft_core_wire::member::{Member, NodeId};
use raft_core_wire::position::Position;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::config::Config;
use crate::consensus::adapter::types::{
    LogId, StoredMembership, TypeConfig, Vote, position, record_of,
};
use crate::consensus::apply::Raft;
use crate::consensus::apply::progress::Progress;
use crate::consensus::peers::leader_contact::{Contact, LeaderContact};
use crate::types::status::{Role, Status};

/// Minimum pause between two checks of a leader's silence.
const CHECK_PAUSE_MIN: Duration = Duration::from_millis(5);

/// Time since which this node has led its current term.
#[derive(Debug, Default)]
struct Election(Mutex<Option<(u64, Instant)>>);

impl Election {
    /// Returns the time since the first call for this term.
    fn since(&self, term: u64) -> Duration {
        let mut first = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match *first {
            Some((of, at)) if of == term => at.elapsed(),
            _ => {
                *first = Some((term, Instant::now()));
                Duration::ZERO
            }
        }
    }
}

/// Status of one openraft node.
#[derive(Clone)]
pub(crate) struct EngineView {
    us: NodeId,
    /// Highest command version that this node's program reads.
    readable: u32,
    progress: Arc<Progress>,
    heard: watch::Receiver<Option<Contact>>,
    applied: watch::Receiver<Option<Position>>,
    elected: Arc<Election>,
    /// One moment in openraft's type and in tokio's, to convert between them.
    epoch: (InstantOf<TypeConfig>, Instant),
    /// Time without a message after which a leader counts as unavailable.
    silence: Duration,
    /// Time without answers from a quorum after which this node no longer reports itself as leader.
    quorum_silence: Duration,
    /// Membership whose voters [`update`](EngineView::update) has last written.
    listed: Option<Arc<StoredMembership>>,
    /// Role, vote and membership.
    server: WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>,
    /// Progress of the log, and replies to a leader.
    data: WatchReceiverOf<TypeConfig, RaftDataMetrics<TypeConfig>>,
    /// Both, and the error that stopped openraft. Notifies at each message, changed or not.
    all: WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>,
}

/// Part of the status that decides how calls are handled.
#[derive(Clone, Debug)]
pub(crate) struct CallView {
    /// Vote of this node.
    pub(crate) vote: Vote,
    /// Last entry that this node knows to be committed.
    pub(crate) committed: Option<LogId>,
    /// Current leader, if it is known.
    pub(crate) leader: Option<NodeId>,
    /// Whether this node leads.
    pub(crate) leads: bool,
    /// Newest membership in this node's log, committed or not. A membership takes effect once it is
    /// in the log.
    pub(crate) membership: Arc<StoredMembership>,
    /// Newest committed membership.
    pub(crate) committed_membership: Arc<StoredMembership>,
    /// Ids of removed members.
    pub(crate) removed: Arc<BTreeSet<NodeId>>,
    /// Last applied membership entry, up to which `removed` is complete.
    pub(crate) removed_as_of: Option<LogId>,
}

impl CallView {
    /// Returns the voters. Empty before the cluster is formed.
    pub(crate) fn voters(&self) -> Vec<Member> {
        voters(&self.membership)
    }
}

impl EngineView {
    /// Creates the status of the configured node.
    pub(crate) fn new(
        raft: &Raft,
        config: &Config,
        heard: &LeaderContact,
        progress: Arc<Progress>,
    ) -> EngineView {
        EngineView {
            us: config.node_id,
            readable: config.readable_version,
            applied: progress.applied.subscribe(),
            progress,
            heard: heard.subscribe(),
            elected: Arc::default(),
            epoch: (InstantOf::<TypeConfig>::now(), Instant::now()),
            silence: heard.silence,
            quorum_silence: config.quorum_loss_probe_interval,
            listed: None,
            server: raft.server_metrics(),
            data: raft.data_metrics(),
            all: raft.metrics(),
        }
    }

    /// Returns the id of this node.
    pub(crate) fn us(&self) -> NodeId {
        self.us
    }

    /// Returns the current term of this node.
    pub(crate) fn term(&self) -> u64 {
        self.server.borrow_watched().vote.leader_id.term
    }

    /// Returns the term that openraft considers this node to lead, even if no other member answers.
    pub(crate) fn term_as_leader(&self) -> Option<u64> {
        let server = self.server.borrow_watched();
        (server.state == ServerState::Leader).then_some(server.vote.leader_id.term)
    }

    /// Returns whether openraft considers this node the leader of `term`, even if no other member
    /// answers.
    pub(crate) fn is_leader_of(&self, term: u64) -> bool {
        self.term_as_leader() == Some(term)
    }

    fn since_heard(&self, leader: NodeId) -> Option<Duration> {
        let heard = *self.heard.borrow();
        heard.filter(|last| last.leader == leader).map(|last| last.at.elapsed())
    }

    fn leads(&self, server: &RaftServerMetrics<TypeConfig>) -> bool {
        if server.state != ServerState::Leader || self.stopped().is_err() {
            return false;
        }
        self.votes_alone(server)
            || self.quorum_silent_for(server.vote.leader_id.term) < self.quorum_silence
    }

    fn votes_alone(&self, server: &RaftServerMetrics<TypeConfig>) -> bool {
        // Asked for each proposal, and `voter_ids` would allocate several sets.
        let sets = server.membership_config.get_joint_config();
        !sets.is_empty() && sets.iter().all(|set| set.iter().eq([&self.us]))
    }

    /// Returns the time of this leader's last message that a quorum has answered.
    pub(crate) fn lease_start(&self) -> Option<Instant> {
        if self.votes_alone(&self.server.borrow_watched()) {
            return Some(Instant::now());
        }
        let answered = self.data.borrow_watched().last_quorum_acked?;
        let (theirs, ours) = self.epoch;
        Some(ours + answered.saturating_duration_since(theirs))
    }

    /// Returns the time since a quorum has answered this leader of `term`. The election counts as
    /// its last answer until it answers the first append.
    fn quorum_silent_for(&self, term: u64) -> Duration {
        let answered = self.data.borrow_watched().last_quorum_acked;
        answered.map_or_else(|| self.elected.since(term), |at| at.elapsed())
    }

    fn leader(&self, server: &RaftServerMetrics<TypeConfig>) -> Option<NodeId> {
        server.current_leader.filter(|leader| match *leader == self.us {
            true => self.leads(server),
            false => self.since_heard(*leader).is_some_and(|since| since < self.silence),
        })
    }

    /// Returns the current leader, if it is known.
    pub(crate) fn known_leader(&self) -> Option<NodeId> {
        self.leader(&self.server.borrow_watched())
    }

    /// Returns the current values that decide how calls are handled.
    pub(crate) fn seen(&self) -> CallView {
        let (removed_as_of, removed) = self.progress.removed.borrow().clone();
        let committed = self.data.borrow_watched().local_committed;
        let server = self.server.borrow_watched();
        CallView {
            vote: server.vote,
            committed,
            leader: self.leader(&server),
            leads: server.state == ServerState::Leader,
            membership: Arc::clone(&server.membership_config),
            committed_membership: Arc::clone(&server.committed_membership_config),
            removed,
            removed_as_of,
        }
    }

    /// Brings the public status up to date, and returns whether it has changed. This runs several
    /// times for each write, so it allocates only for a new membership.
    pub(crate) fn update(&mut self, status: &mut Status) -> bool {
        let has_stopped = self.stopped().is_err();
        let (last_log, committed, snapshot) = {
            let data = self.data.borrow_watched();
            (data.last_log, data.local_committed, data.snapshot)
        };
        // Read later, so that it includes the snapshot.
        let applied = self.applied.borrow_and_update().unwrap_or_default();
        let server = self.server.borrow_watched();
        let role = match server.state {
            _ if has_stopped => Role::Stopped,
            ServerState::Leader if self.leads(&server) => Role::Leader,
            ServerState::Leader | ServerState::Follower => Role::Follower,
            ServerState::Candidate => Role::Candidate,
            ServerState::Learner => Role::Learner,
            ServerState::Shutdown => Role::Stopped,
        };

        let mut changed = set(&mut status.role, role);
        changed |= set(&mut status.term, server.vote.leader_id.term);
        changed |= set(&mut status.leader, self.leader(&server));
        changed |= set(&mut status.committed, at_least(applied, committed));
        changed |= set(&mut status.applied, applied);
        changed |= set(&mut status.last_log, at_least(applied, last_log));
        changed |= set(&mut status.snapshot, snapshot.map(position));

        let membership = &server.membership_config;
        if !self.listed.as_ref().is_some_and(|listed| Arc::ptr_eq(listed, membership)) {
            changed |= set(&mut status.voters, voters(membership));
            self.listed = Some(Arc::clone(membership));
        }
        changed
    }

    /// Returns the index of the last entry in the newest snapshot.
    pub(crate) fn snapshot(&self) -> Option<u64> {
        self.data.borrow_watched().snapshot.map(|id| id.index)
    }

    /// Returns the time after which a quorum may have been silent for too long to report this node
    /// as leader; `None` if it does not lead.
    fn next_check(&self) -> Option<Duration> {
        let term = self.term_as_leader()?;
        let left = self.quorum_silence.checked_sub(self.quorum_silent_for(term));
        Some(left.unwrap_or(self.quorum_silence).max(CHECK_PAUSE_MIN))
    }

    /// Fails with the reason if openraft has stopped.
    pub(super) fn stopped(&self) -> Result<(), Fatal<TypeConfig>> {
        self.all.borrow_watched().running_state.clone()
    }

    /// Waits for the next change of the status. Fails with the reason if openraft has stopped.
    pub(crate) async fn changed(&mut self) -> Result<(), Fatal<TypeConfig>> {
        self.stopped()?;
        let check = self.next_check();
        let check = async {
            match check {
                Some(left) => tokio::time::sleep(left).await,
                None => std::future::pending().await,
            }
        };
        let committed = self.data.borrow_watched().local_committed.map(|id| id.index);
        let is_applying = self.applied.borrow().map(|at| at.index) < committed;
        let lost = tokio::select! {
            changed = self.server.changed() => changed.is_err(),
            changed = self.data.changed() => changed.is_err(),
            // These senders belong to the engine, which may end before openraft.
            Ok(()) = self.heard.changed() => false,
            // openraft reports this only once all committed entries are applied.
            Ok(()) = self.applied.changed(), if is_applying => false,
            () = check => false,
        };
        let running = self.stopped();
        // The core ended without reporting a reason, so it panicked.
        if lost { running.and(Err(Fatal::Panicked)) } else { running }
    }

    /// Returns the highest command version that was applied on this node.
    pub(crate) fn version_applied(&self) -> u32 {
        self.progress.version()
    }

    /// Returns the term of the last entry applied on this node.
    pub(crate) fn term_applied(&self) -> Option<u64> {
        self.progress.applied.borrow().map(|at| at.term)
    }

    /// Returns the voters that have not reported that they read commands of this version.
    pub(crate) fn not_reading(&self, version: u32) -> Vec<NodeId> {
        let server = self.server.borrow_watched();
        let membership = server.membership_config.membership();
        let reads = |id: NodeId| {
            let said = membership.get_node(&id).map_or(0, |place| place.readable_version);
            // This node may have been upgraded since its version was recorded.
            said.max(1) >= version && (id != self.us || self.readable >= version)
        };
        membership.voter_ids().filter(|id| !reads(*id)).collect()
    }

    /// Returns the entries that set the newest membership in this log, the newest committed one,
    /// and the last applied one.
    pub(crate) fn membership_ids(&self) -> [Option<LogId>; 3] {
        let applied = self.progress.removed.borrow().0;
        let server = self.server.borrow_watched();
        let newest = *server.membership_config.log_id();
        [newest, *server.committed_membership_config.log_id(), applied]
    }

    /// Returns the last entry that each member is known to have. Empty unless this node leads.
    pub(crate) fn replicated(&self) -> Vec<(NodeId, Option<Position>)> {
        let data = self.data.borrow_watched();
        let replication = data.replication.iter().flatten();
        replication.map(|(id, last)| (*id, last.map(position))).collect()
    }

    /// Returns the time since a member last answered this leader. `None` if it has not answered in
    /// this term, or if this node does not lead.
    pub(crate) fn silence(&self, id: NodeId) -> Option<Duration> {
        let data = self.data.borrow_watched();
        (*data.heartbeat.as_ref()?.get(&id)?).map(|at| at.elapsed())
    }

    /// Returns the number of entries in this leader's log that a member is not known to have.
    /// `None` if the member has not answered recently, or if this node does not lead.
    pub(crate) fn lag(&self, id: NodeId) -> Option<u64> {
        let data = self.data.borrow_watched();
        let answered = (*data.heartbeat.as_ref()?.get(&id)?)?;
        if answered.elapsed() >= self.quorum_silence {
            return None;
        }
        let matched = (*data.replication.as_ref()?.get(&id)?)?;
        Some(data.last_log?.index.saturating_sub(matched.index))
    }
}

/// Sets a field, and returns whether that has changed it.
fn set<T: PartialEq>(field: &mut T, next: T) -> bool {
    let differs = *field != next;
    *field = next;
    differs
}

fn voters(stored: &StoredMembership) -> Vec<Member> {
    let membership = stored.membership();
    let member = |id| Some(record_of(id, membership.get_node(&id)?).member);
    membership.voter_ids().filter_map(member).collect()
}

/// Returns a position that openraft has published, unless the applier has passed it meanwhile.
fn at_least(applied: Position, published: Option<LogId>) -> Position {
    published.map(position).filter(|it| it.index >= applied.index).unwrap_or(applied).max(applied)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::adapter::types::log_id;

    #[test]
    fn a_position_that_is_published_late_is_never_behind_the_applied_one() {
        let at = |term, index| Position { term, index };
        let shown = |term, index| at_least(at(2, 81), Some(log_id(at(term, index))));
        assert_eq!(shown(2, 80), at(2, 81));
        assert_eq!(shown(2, 82), at(2, 82));
        // Ends of a log that was replaced since.
        assert_eq!(shown(3, 80), at(2, 81));
        assert_eq!(shown(1, 90), at(2, 81));
        assert_eq!(at_least(at(2, 81), None), at(2, 81));
    }

    #[tokio::test(start_paused = true)]
    async fn the_time_since_an_election_is_that_of_its_term() {
        let elected = Election::default();
        assert_eq!(elected.since(3), Duration::ZERO);
        tokio::time::advance(Duration::from_secs(2)).await;
        assert_eq!(elected.since(3), Duration::from_secs(2));
        assert_eq!(elected.since(5), Duration::ZERO);
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(elected.since(5), Duration::from_secs(1));
    }
}
