//! Membership controller of a leader: admits nodes that ask to join, then promotes them or replaces
//! their former selves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raft_core_wire::member::{ClusterId, NodeId};
use telegraph_proto::raft as proto;
use telegraph_proto::raft::join_refused::Reason;
use telegraph_proto::raft::join_reply::Result as Reply;
use tokio::time::Instant;

use crate::consensus::Engine;
use crate::formation::admission::{self, AdmissionDecision};
use crate::formation::next_change::{DesiredMembership, MembershipStep, former, next_step};
use crate::formation::peer::Peer;
use crate::telemetry::event::Event;
use crate::telemetry::events::Events;
use crate::types::membership::{ChangeError, Members, MembershipChange, UniqueField};

/// Timeout for one membership change at the default round trip. The change continues in the
/// background after it.
pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);

/// Membership controller; cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct MembershipController {
    /// Consensus engine of this node.
    pub(crate) engine: Engine,
    /// Desired state of the membership.
    pub(crate) aims: DesiredMembership,
    /// Maximum lag of a learner that counts as caught up, in entries.
    pub(crate) max_lag: u64,
    /// Timeout for one membership change.
    pub(crate) change_timeout: Duration,
    /// Term that this node leads, and when that was first noticed.
    pub(crate) leading: Arc<Mutex<Option<(u64, Instant)>>>,
    /// Receives the decisions as events.
    pub(crate) events: Events,
}

/// Observations of a leader during its term.
#[derive(Debug)]
pub(crate) struct TermObservations {
    number: u64,
    since: Instant,
    /// Learners that are caught up, and since when without interruption.
    kept_up: BTreeMap<NodeId, Instant>,
    /// Replacements already reported, by the id of the new member.
    reported: BTreeSet<NodeId>,
}

impl MembershipController {
    /// Makes at most one change towards the desired membership, if this node leads. `last` is the
    /// result of the previous call; a learner is promoted only after several calls.
    pub(crate) async fn reconcile(
        &self,
        last: Option<TermObservations>,
    ) -> Option<TermObservations> {
        let (number, since) = self.leads_since()?;
        let mut term = last.filter(|last| last.number == number).unwrap_or_else(|| {
            TermObservations { number, since, kept_up: BTreeMap::new(), reported: BTreeSet::new() }
        });
        let mut members = Members::clone(&self.engine.members());
        // These get no vote, and so no vote of a namesake is kept free for them.
        members.learners.retain(|it| !self.engine.never_votes(it.member.id));
        self.observe(&mut term, &members);
        let step = next_step(
            &members,
            self.aims,
            |id| self.silence(id, since),
            |id| term.kept_up.get(&id).map(Instant::elapsed),
        );
        if let Some(step) = step {
            self.take(step, &members).await;
        }
        Some(term)
    }

    /// Returns the term that this node leads and since when, or `None` if it does not lead.
    fn leads_since(&self) -> Option<(u64, Instant)> {
        let term = self.engine.led_term();
        let mut leading = self.leading.lock().unwrap_or_else(PoisonError::into_inner);
        *leading = term.map(|term| match *leading {
            Some(known) if known.0 == term => known,
            _ => (term, Instant::now()),
        });
        *leading
    }

    fn observe(&self, term: &mut TermObservations, members: &Members) {
        for learner in &members.learners {
            let id = learner.member.id;
            let lag = self.engine.lag(id);
            let reads = learner.readable_version.max(1) >= self.engine.version_in_use();
            let behind = lag.is_none_or(|lag| lag > self.max_lag);
            if behind || !reads || self.is_silent(id, term.since) {
                term.kept_up.remove(&id);
            } else {
                term.kept_up.entry(id).or_insert_with(Instant::now);
            }
            if let Some(old) = former(members, learner)
                && term.reported.insert(id)
            {
                let name = learner.member.name.clone();
                self.events.emit(Event::ReplacementStarted { name, old, new: id });
            }
        }
        term.kept_up.retain(|id, _| !members.is_voter(*id) && members.get(*id).is_some());
    }

    async fn take(&self, step: MembershipStep, members: &Members) {
        let record = |id| members.get(id).map(|record| record.member.clone()).unwrap_or_default();
        let (change, event) = match step {
            MembershipStep::Promote(id) => {
                (MembershipChange::Promote(id), Event::Promoted { member: record(id) })
            }
            MembershipStep::PassVote { from, to } => (
                MembershipChange::PassVote { from, to },
                Event::VotePassed { from, to: record(to) },
            ),
            MembershipStep::Replace { old, new } => {
                let name = record(new).name;
                (MembershipChange::Replace { old, new }, Event::Replaced { name, old, new })
            }
        };
        match self.engine.change(change, Instant::now() + self.change_timeout).await {
            Ok(_) => self.events.emit(event),
            // The next check, here or on the next leader, sees the outcome.
            Err(error) => {
                tracing::info!(?step, %error,
                    "automatic membership change failed; the leader will retry if needed");
            }
        }
    }

    /// Answers a node that asks to join. If this node does not lead, the answer refers to `leader`.
    pub(crate) async fn answer(
        &self,
        peer: &Peer,
        cluster_id: ClusterId,
        leader: impl Fn() -> proto::NotLeader,
    ) -> proto::JoinReply {
        let result = match self.admit(peer).await {
            Ok(()) => Reply::Joined(proto::Joined {
                cluster_id: cluster_id.into(),
                membership: Some(self.engine.stored_membership()),
                is_held: self.engine.guards().is_held.load(Ordering::Relaxed),
            }),
            Err(AdmissionError::NotLeader) => Reply::NotLeader(leader()),
            Err(AdmissionError::Refused(reason, detail)) => {
                if let Some(reason) = admission::rejection(reason) {
                    let (member, detail) = (peer.member.clone(), detail.clone());
                    self.events.emit_lasting(Event::JoinRefused { member, reason, detail });
                }
                Reply::Refused(proto::JoinRefused {
                    reason: reason.into(),
                    detail,
                    is_replaced: false,
                })
            }
        };
        proto::JoinReply { result: Some(result) }
    }

    async fn admit(&self, peer: &Peer) -> Result<(), AdmissionError> {
        let Some((_, since)) = self.leads_since() else { return Err(AdmissionError::NotLeader) };
        let members = self.engine.members();
        let replace_after = self.aims.replace_after;
        let is_committed = |id| self.engine.is_committed_member(id);
        let silence = |id| self.silence(id, since);
        let verdict = admission::judge(&members, is_committed, peer, silence, replace_after);
        let deadline = Instant::now() + self.change_timeout;
        match verdict {
            AdmissionDecision::Refuse(reason, detail) => {
                Err(AdmissionError::Refused(reason, detail))
            }
            AdmissionDecision::Listed => Ok(()),
            AdmissionDecision::Clear(former) => {
                self.engine.change(MembershipChange::Remove(former), deadline).await?;
                let detail =
                    format!("node {former}, which had the same name, was removed first; retry");
                Err(AdmissionError::Refused(Reason::NotNow, detail))
            }
            AdmissionDecision::Admit { former } => {
                let change = match former {
                    Some(former) => MembershipChange::AddSuccessor(peer.record(), former),
                    None => MembershipChange::AddLearner(peer.record()),
                };
                self.engine.change(change, deadline).await?;
                self.events.emit(Event::Admitted { member: peer.member.clone() });
                Ok(())
            }
        }
    }

    fn is_silent(&self, id: NodeId, since: Instant) -> bool {
        self.silence(id, since) >= self.aims.replace_after
    }

    fn silence(&self, id: NodeId, since: Instant) -> Duration {
        self.engine.silence(id).unwrap_or_else(|| since.elapsed())
    }
}

/// Reason for not admitting a node.
enum AdmissionError {
    NotLeader,
    Refused(Reason, String),
}

impl From<ChangeError> for AdmissionError {
    fn from(error: ChangeError) -> AdmissionError {
        let reason = match &error {
            ChangeError::NotLeader { .. } => return AdmissionError::NotLeader,
            ChangeError::Removed(_) => Reason::Removed,
            ChangeError::Outdated { .. } => Reason::Version,
            ChangeError::Taken { what: UniqueField::Id, .. } => Reason::IdTaken,
            ChangeError::Taken { what: UniqueField::Name, .. } => Reason::NameTaken,
            _ => Reason::NotNow,
        };
        AdmissionError::Refused(reason, error.to_string())
    }
}
