//! Reads the membership from openraft, and changes it.
//!
//! openraft changes voters in one entry if each old majority overlaps each new one (dissertation
//! §4.1). Otherwise it takes two steps (§4.3): both sets of voters, then the new one only. This
//! module plans a change and checks it against the committed membership. openraft writes the change
//! only if no other membership entry was written meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::raft::Precondition;
use openraft::{AsyncRuntime as _, ChangeMembers};
use raft_core_wire::member::{Member, NodeId};
use raft_core_wire::position::Position;
use raft_core_wire::stop_reason::StopReason;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::{Instant, timeout_at};

use crate::consensus::adapter::runtime::Runtime;
use crate::consensus::adapter::types::{
    LogId, MemberInfo, StoredMembership, TypeConfig, node_of, position, record_of,
};
use crate::consensus::apply::Raft;
use crate::consensus::membership::checks::{
    check_learner, check_member, check_new, check_taken, check_voter, is_correction,
};
use crate::consensus::membership::versions::{JoiningGuard, Reader, Versions};
use crate::consensus::status::{CallView, EngineView};
use crate::types::membership::{ChangeError, MemberRecord, Members, MembershipChange, Unsuitable};

type ChangeMembersRequest = ChangeMembers<NodeId, MemberInfo>;

type WriteError = RaftError<TypeConfig, ClientWriteError<TypeConfig>>;

/// Ensures that membership changes are made one after the other.
///
/// - Only one change is in progress on this node. openraft also rejects a second one.
/// - An operator's change does not wait for another such change. It does wait for the node's own
///   updates of member records, which take one entry each.
#[derive(Clone, Debug, Default)]
pub(crate) struct ChangeLock {
    /// Last written membership entry. Locked while an entry is being written.
    writing: Arc<Mutex<Option<LogId>>>,
    asked: Arc<AtomicBool>,
    /// Command versions that changes must take into account.
    pub(crate) versions: Versions,
}

/// Guard of the one requested change in progress.
struct ChangeGuard(Arc<AtomicBool>);

impl Drop for ChangeGuard {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
    }
}

impl ChangeLock {
    fn ask(&self) -> Result<ChangeGuard, ChangeError> {
        match self.asked.swap(true, Ordering::AcqRel) {
            true => Err(ChangeError::Busy),
            false => Ok(ChangeGuard(Arc::clone(&self.asked))),
        }
    }

    /// Waits for the node's own update of member records. It takes one entry, which a majority, if
    /// there is one, commits long before any deadline.
    async fn write(
        &self,
        deadline: Instant,
    ) -> Result<OwnedMutexGuard<Option<LogId>>, ChangeError> {
        let writing = Arc::clone(&self.writing).lock_owned();
        timeout_at(deadline, writing).await.map_err(|_| ChangeError::NotNow)
    }
}

/// Changes the membership. The change continues even if the caller stops waiting for it.
pub(crate) async fn change(
    raft: &Raft,
    view: &EngineView,
    change_lock: &ChangeLock,
    change: MembershipChange,
    deadline: Instant,
) -> Result<Position, ChangeError> {
    let asked = match change {
        MembershipChange::Update(_) => None,
        _ => Some(change_lock.ask()?),
    };
    let writing = change_lock.write(deadline).await?;
    let before = committed(view, *writing, deadline).await?;
    let members = members(&before);
    let changes = plan(&members, &change)?;
    let (newcomers, restated) = readers(&members, &change);
    let entering = change_lock.versions.enter(view.version_applied(), &newcomers, &restated)?;
    let write = PendingChange {
        raft: raft.clone(),
        view: view.clone(),
        writing,
        keeps_former_voters: matches!(change, MembershipChange::PassVote { .. }),
        _entering: Some(entering),
        _asked: asked,
    };
    let written = Runtime::spawn(write.run(*before.membership.log_id(), changes));
    match timeout_at(deadline, written).await {
        Ok(Ok(done)) => done,
        // After a panic, it is unknown how far the change has progressed.
        Ok(Err(_)) | Err(_) => Err(ChangeError::Unknown),
    }
}

/// Completes a change that was interrupted between its two steps, by a former leader or by this
/// node before a restart. Returns false if there is none that can be completed now.
pub(crate) async fn finish(raft: &Raft, view: &EngineView, change_lock: &ChangeLock) -> bool {
    let Ok(writing) = Arc::clone(&change_lock.writing).try_lock_owned() else { return false };
    let seen = view.seen();
    if !seen.leads || seen.membership != seen.committed_membership || !is_joint(&seen.membership) {
        return false;
    }
    let write = PendingChange {
        raft: raft.clone(),
        view: view.clone(),
        writing,
        // It is unknown whether the interrupted change was to keep them.
        keeps_former_voters: false,
        // Command versions are already checked against both sets of voters.
        _entering: None,
        _asked: None,
    };
    // An empty change makes openraft write the second step.
    let nothing = ChangeMembers::AddVoterIds(BTreeSet::new());
    Runtime::spawn(write.run(*seen.membership.log_id(), nothing))
        .await
        .is_ok_and(|done| done.is_ok())
}

/// Converts the membership in `seen` to the public type.
pub(crate) fn members(seen: &CallView) -> Members {
    let membership = seen.membership.membership();
    let voters: BTreeSet<NodeId> = membership.voter_ids().collect();
    let (with_vote, without): (Vec<_>, Vec<_>) = membership
        .nodes()
        .map(|(id, info)| record_of(*id, info))
        .partition(|record| voters.contains(&record.member.id));
    Members {
        voters: with_vote,
        learners: without,
        removed: seen.removed.iter().copied().collect(),
        changing: is_joint(&seen.membership) || seen.membership != seen.committed_membership,
        position: seen.membership.log_id().map(position).unwrap_or_default(),
    }
}

/// Returns all members of the newest membership and of the last committed one, which remains in
/// force if the newest is never committed. Also returns the ids of removed members.
pub(crate) fn all_members(seen: CallView) -> (Vec<MemberRecord>, Arc<BTreeSet<NodeId>>) {
    let mut all_members = BTreeMap::new();
    for stored in [&seen.committed_membership, &seen.membership] {
        for (id, info) in stored.membership().nodes() {
            all_members.insert(*id, record_of(*id, info));
        }
    }
    (all_members.into_values().collect(), seen.removed)
}

fn is_joint(stored: &StoredMembership) -> bool {
    stored.membership().get_joint_config().len() > 1
}

/// Waits until the newest membership is committed and applied on this node as leader, and returns
/// the status. A new leader may have an uncommitted one at first. `written` is the last known
/// membership entry, which openraft may not have reported yet. Fails at once if a change was
/// interrupted between its two steps, because another task completes it.
async fn committed(
    view: &EngineView,
    written: Option<LogId>,
    deadline: Instant,
) -> Result<CallView, ChangeError> {
    let mut view = view.clone();
    loop {
        let seen = view.seen();
        if !seen.leads {
            let leader = seen.leader.and_then(|id| member(&seen.membership, id));
            return Err(ChangeError::NotLeader { leader });
        }
        let newest = *seen.membership.log_id();
        if newest >= written && is_joint(&seen.membership) {
            return Err(ChangeError::Busy);
        }
        let is_committed = seen.membership == seen.committed_membership;
        // The entries of former leaders are applied together with the first entry of this leader.
        let is_caught_up = view.term_applied() == Some(seen.vote.leader_id.term);
        if newest >= written && is_committed && seen.removed_as_of >= newest && is_caught_up {
            return Ok(seen);
        }
        match timeout_at(deadline, view.changed()).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => return Err(StopReason::Halted.into()),
            // No majority has committed the existing entries.
            Err(_) => return Err(ChangeError::NotNow),
        }
    }
}

/// Checks a change against the current members, and converts it to openraft's type.
fn plan(members: &Members, change: &MembershipChange) -> Result<ChangeMembersRequest, ChangeError> {
    match change {
        MembershipChange::AddLearner(record) if is_correction(members, record) => {
            check_taken(members, record, None)?;
            Ok(ChangeMembers::SetNodes(nodes([record])))
        }
        MembershipChange::AddLearner(record) => {
            check_new(members, record)?;
            Ok(ChangeMembers::AddNodes(nodes([record])))
        }
        MembershipChange::AddSuccessor(record, former) => {
            check_member(members, *former)?;
            let mut others = members.clone();
            others.voters.retain(|other| other.member.id != *former);
            others.learners.retain(|other| other.member.id != *former);
            check_new(&others, record)?;
            Ok(ChangeMembers::AddNodes(nodes([record])))
        }
        MembershipChange::Promote(id) => {
            check_learner(members, *id)?;
            Ok(ChangeMembers::AddVoterIds(BTreeSet::from([*id])))
        }
        MembershipChange::Replace { old, new } => {
            check_learner(members, *new)?;
            check_member(members, *old)?;
            if old == new {
                return Err(ChangeError::Unsuitable { id: *old, why: Unsuitable::ReplacesItself });
            }
            if !members.is_voter(*old) {
                return Ok(ChangeMembers::RemoveNodes(BTreeSet::from([*old])));
            }
            Ok(exchange(*old, *new))
        }
        MembershipChange::PassVote { from, to } => {
            check_learner(members, *to)?;
            check_voter(members, *from)?;
            Ok(exchange(*from, *to))
        }
        MembershipChange::Remove(id) => {
            check_member(members, *id)?;
            if !members.is_voter(*id) {
                return Ok(ChangeMembers::RemoveNodes(BTreeSet::from([*id])));
            }
            if members.voters.len() == 1 {
                return Err(ChangeError::LastVoter);
            }
            Ok(ChangeMembers::RemoveVoters(BTreeSet::from([*id])))
        }
        MembershipChange::Update(records) => {
            let mut after = members.clone();
            for record in records {
                check_member(members, record.member.id)?;
                let all = after.voters.iter_mut().chain(&mut after.learners);
                all.filter(|other| other.member.id == record.member.id)
                    .for_each(|other| *other = record.clone());
            }
            for record in records {
                check_taken(&after, record, members.get(record.member.id))?;
            }
            Ok(ChangeMembers::SetNodes(nodes(records)))
        }
    }
}

/// Returns the change of one voter for another.
fn exchange(old: NodeId, new: NodeId) -> ChangeMembersRequest {
    ChangeMembers::Batch(vec![
        ChangeMembers::RemoveVoters(BTreeSet::from([old])),
        ChangeMembers::AddVoterIds(BTreeSet::from([new])),
    ])
}

/// Returns the members that become voters or learners, and the voters whose records are updated,
/// each with the command version that it reads. A learner that has not reported a version is
/// omitted, and checked when it becomes a voter.
fn readers(members: &Members, change: &MembershipChange) -> (Vec<Reader>, Vec<Reader>) {
    let reader =
        |record: &MemberRecord| Reader { id: record.member.id, readable: record.readable_version };
    let new = match change {
        MembershipChange::AddLearner(record) | MembershipChange::AddSuccessor(record, _) => {
            Some(record).filter(|record| record.readable_version > 0)
        }
        MembershipChange::Promote(id) | MembershipChange::PassVote { to: id, .. } => {
            members.get(*id)
        }
        MembershipChange::Replace { old, new } if members.is_voter(*old) => members.get(*new),
        MembershipChange::Replace { .. } | MembershipChange::Remove(_) => None,
        MembershipChange::Update(records) => {
            let voters = records.iter().filter(|record| members.is_voter(record.member.id));
            return (Vec::new(), voters.map(reader).collect());
        }
    };
    (new.map(reader).into_iter().collect(), Vec::new())
}

fn nodes<'a>(records: impl IntoIterator<Item = &'a MemberRecord>) -> BTreeMap<NodeId, MemberInfo> {
    records.into_iter().map(node_of).collect()
}

fn member(stored: &StoredMembership, id: NodeId) -> Option<Member> {
    stored.membership().get_node(&id).map(|info| record_of(id, info).member)
}

/// Membership change that is being written to the log.
struct PendingChange {
    raft: Raft,
    view: EngineView,
    writing: OwnedMutexGuard<Option<LogId>>,
    /// Whether members that lose their vote stay as learners; otherwise they are removed.
    keeps_former_voters: bool,
    _entering: Option<JoiningGuard>,
    _asked: Option<ChangeGuard>,
}

impl PendingChange {
    async fn run(
        mut self,
        was: Option<LogId>,
        changes: ChangeMembersRequest,
    ) -> Result<Position, ChangeError> {
        let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: was };
        let keeps = self.keeps_former_voters;
        match self.raft.change_membership_if(changes, keeps, [unchanged]).await {
            Ok(written) => {
                *self.writing = Some(written.log_id);
                // Wait until proposals on this node see the new voters.
                while *self.view.seen().membership.log_id() < Some(written.log_id) {
                    if self.view.changed().await.is_err() {
                        break;
                    }
                }
                Ok(position(written.log_id))
            }
            Err(error) => Err(self.failure(was, error)),
        }
    }

    fn failure(&self, was: Option<LogId>, error: WriteError) -> ChangeError {
        let error = match error {
            RaftError::APIError(error) => error,
            // Other members may have the entry, and complete the change without this node.
            RaftError::Fatal(_) => return ChangeError::Unknown,
        };
        let seen = self.view.seen();
        match error {
            ClientWriteError::ForwardToLeader(to) => {
                // The first step may be in the log. Another leader then writes the second one.
                if *seen.membership.log_id() != was {
                    return ChangeError::Unknown;
                }
                if seen.leads {
                    return ChangeError::NotNow;
                }
                let leader = to.leader_id.or(seen.leader);
                let leader = leader.and_then(|id| member(&seen.membership, id));
                ChangeError::NotLeader { leader }
            }
            ClientWriteError::LogEntryDiscarded(_) => ChangeError::Unknown,
            ClientWriteError::PreconditionFailed(_) => ChangeError::Busy,
            ClientWriteError::ChangeMembershipError(error) => match error {
                ChangeMembershipError::EmptyMembership(_) => ChangeError::LastVoter,
                ChangeMembershipError::LearnerNotFound(lacking) => {
                    ChangeError::Unsuitable { id: lacking.node_id, why: Unsuitable::NotMember }
                }
                ChangeMembershipError::UncommittedLeaderLog(_) => ChangeError::NotNow,
                _ => ChangeError::Busy,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::MEMBERS_MAX;
    use crate::types::membership::UniqueField;

    fn record(id: NodeId) -> MemberRecord {
        let (address, name) = (format!("m{id}:1"), format!("m-{id}"));
        let member = Member { id, address, name, ..Member::default() };
        MemberRecord { member, ..MemberRecord::default() }
    }

    /// Returns voters 1 to 3 and learners 4 and 5. Member 9 was removed.
    fn five() -> Members {
        Members {
            voters: [1, 2, 3].map(record).to_vec(),
            learners: [4, 5].map(record).to_vec(),
            removed: vec![9],
            ..Members::default()
        }
    }

    fn refusal(change: MembershipChange) -> ChangeError {
        plan(&five(), &change).unwrap_err()
    }

    #[tokio::test]
    async fn a_note_that_no_majority_commits_is_no_other_change_under_way() {
        let change_lock = ChangeLock::default();
        let noting = change_lock.write(Instant::now()).await.unwrap();
        let refused = change_lock.write(Instant::now()).await.unwrap_err();
        assert!(matches!(refused, ChangeError::NotNow), "{refused}");
        drop(noting);
        change_lock.write(Instant::now()).await.unwrap();
        let _asked = change_lock.ask().unwrap();
        assert!(matches!(change_lock.ask().err(), Some(ChangeError::Busy)));
    }

    #[test]
    fn a_change_that_contradicts_the_members_is_refused() {
        for id in [7, 9] {
            for change in [
                MembershipChange::Promote(id),
                MembershipChange::Remove(id),
                MembershipChange::Replace { old: id, new: 4 },
                MembershipChange::Replace { old: 1, new: id },
                MembershipChange::Update(vec![record(1), record(id)]),
            ] {
                let refused = refusal(change);
                match id {
                    9 => assert!(matches!(refused, ChangeError::Removed(9)), "{refused}"),
                    _ => assert!(matches!(refused, ChangeError::Unsuitable { id: 7, .. })),
                }
            }
        }
        let taken = |record| match refusal(MembershipChange::AddLearner(record)) {
            ChangeError::Taken { what, by } => (what, by),
            other => panic!("{other}"),
        };
        let with = |change: fn(&mut Member)| {
            let mut record = record(6);
            change(&mut record.member);
            record
        };
        assert_eq!(taken(record(4)), (UniqueField::Id, 4));
        assert_eq!(taken(with(|member| member.address = "m5:1".into())), (UniqueField::Address, 5));
        assert_eq!(taken(with(|member| member.name = "m-2".into())), (UniqueField::Name, 2));
        let removed = refusal(MembershipChange::AddLearner(record(9)));
        assert!(matches!(removed, ChangeError::Removed(9)), "{removed}");
        for change in [MembershipChange::Promote(1), MembershipChange::Replace { old: 1, new: 2 }] {
            assert!(matches!(refusal(change), ChangeError::Unsuitable { .. }));
        }
        assert!(matches!(
            refusal(MembershipChange::Replace { old: 4, new: 4 }),
            ChangeError::Unsuitable { .. }
        ));
    }

    #[test]
    fn a_full_cluster_takes_in_only_who_takes_anothers_place() {
        let most = MEMBERS_MAX as u64;
        let full = Members { learners: (4..=most).map(record).collect(), ..five() };
        let newcomer = record(most + 1);
        let refused = plan(&full, &MembershipChange::AddLearner(newcomer.clone())).unwrap_err();
        assert!(matches!(refused, ChangeError::Full { most: MEMBERS_MAX }), "{refused}");
        assert!(plan(&full, &MembershipChange::AddSuccessor(newcomer.clone(), 2)).is_ok());
        // Only one successor at a time may exceed the limit.
        let over = Members { learners: (4..=most + 1).map(record).collect(), ..five() };
        let next = MembershipChange::AddSuccessor(record(most + 2), 2);
        let refused = plan(&over, &next).unwrap_err();
        assert!(matches!(refused, ChangeError::Full { .. }), "{refused}");
    }

    #[test]
    fn the_last_voter_stays() {
        let alone = Members { voters: vec![record(1)], ..five() };
        let refused = plan(&alone, &MembershipChange::Remove(1)).unwrap_err();
        assert!(matches!(refused, ChangeError::LastVoter), "{refused}");
        assert!(plan(&alone, &MembershipChange::Replace { old: 1, new: 4 }).is_ok());
    }

    #[test]
    fn members_may_exchange_addresses_in_one_update_but_not_share_one() {
        let moved = |id, address: &str| {
            let mut record = record(id);
            record.member.address = address.into();
            record
        };
        let swap = vec![moved(1, "m2:1"), moved(2, "m1:1")];
        assert!(plan(&five(), &MembershipChange::Update(swap)).is_ok());
        let share = refusal(MembershipChange::Update(vec![moved(1, "m2:1")]));
        assert!(
            matches!(share, ChangeError::Taken { what: UniqueField::Address, by: 2 }),
            "{share}"
        );
    }

    #[test]
    fn a_replacement_is_one_change_that_leaves_as_many_voters() {
        let planned = plan(&five(), &MembershipChange::Replace { old: 1, new: 4 }).unwrap();
        let expected = ChangeMembers::Batch(vec![
            ChangeMembers::RemoveVoters(BTreeSet::from([1])),
            ChangeMembers::AddVoterIds(BTreeSet::from([4])),
        ]);
        assert_eq!(planned, expected);
        // Replacing a learner does not add a voter.
        let planned = plan(&five(), &MembershipChange::Replace { old: 5, new: 4 }).unwrap();
        assert_eq!(planned, ChangeMembers::RemoveNodes(BTreeSet::from([5])));
    }
}
