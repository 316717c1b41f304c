//! Computes the next change that brings the membership to its desired state.
//!
//! The computation is pure: it takes the current members and a few durations, and returns a single
//! change. Every leader computes the same change from the same members, so a new leader completes
//! what the previous one started.

use std::time::Duration;

use raft_core_wire::member::NodeId;

use crate::formation::admission::namesakes;
use crate::types::membership::{MemberRecord, Members};

/// Desired state of the membership.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DesiredMembership {
    /// Desired number of voters.
    pub(crate) expect: usize,
    /// Time for which a learner must be caught up before it is promoted.
    pub(crate) promote_after: Duration,
    /// Time for which a member must be silent before it is replaced.
    pub(crate) replace_after: Duration,
    /// Time for which a voter must be silent before a standby gets its vote.
    pub(crate) dead_after: Duration,
}

/// Next change of the membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MembershipStep {
    /// Replace `old` with `new`, its successor of the same name.
    Replace {
        /// Silent member.
        old: NodeId,
        /// Learner that has caught up.
        new: NodeId,
    },
    /// Promote a learner to voter.
    Promote(NodeId),
    /// Give the vote of `from` to `to`.
    PassVote {
        /// Silent voter.
        from: NodeId,
        /// Standby that has caught up.
        to: NodeId,
    },
}

/// Returns the next change, or `None` if there is nothing to do now.
///
/// `silence` returns the time since a member was last heard from. `kept_up` returns how long a
/// learner has been caught up.
pub(crate) fn next_step(
    members: &Members,
    aims: DesiredMembership,
    silence: impl Fn(NodeId) -> Duration,
    kept_up: impl Fn(NodeId) -> Option<Duration>,
) -> Option<MembershipStep> {
    if members.changing {
        // Only one change at a time. An incomplete joint change is completed in
        // `node/monitor/reconcile.rs`.
        return None;
    }
    let ready = |learner: &&MemberRecord| kept_up(learner.member.id).is_some();
    let mut learners: Vec<&MemberRecord> = members.learners.iter().filter(ready).collect();
    learners.sort_by_key(|learner| (&learner.member.name, learner.member.id));
    for learner in &learners {
        if let Some(old) = former(members, learner)
            && silence(old) >= aims.replace_after
        {
            return Some(MembershipStep::Replace { old, new: learner.member.id });
        }
    }
    let stable = |id| kept_up(id).is_some_and(|kept_up| kept_up >= aims.promote_after);
    let standby = learners
        .into_iter()
        .find(|learner| former(members, learner).is_none() && stable(learner.member.id));
    let standby = standby?.member.id;
    if members.voters.len() < aims.expect {
        return Some(MembershipStep::Promote(standby));
    }
    let is_awaited = |id| {
        let mut successors = members.learners.iter().filter(|it| former(members, it) == Some(id));
        successors.any(|successor| silence(successor.member.id) < aims.dead_after)
    };
    let silent = members.voters.iter().map(|voter| voter.member.id);
    let mut silent = silent.filter(|id| silence(*id) >= aims.dead_after && !is_awaited(*id));
    silent.next().map(|from| MembershipStep::PassVote { from, to: standby })
}

/// Returns whether a learner may soon have to be promoted, or to replace its former self. With
/// `expect` voters, a learner without a former self is a standby.
pub(crate) fn awaits_learner(members: &Members, expect: usize) -> bool {
    let lacks_voters = members.voters.len() < expect;
    members.learners.iter().any(|learner| lacks_voters || former(members, learner).is_some())
}

/// Returns the voter that a learner will replace: the one with the same name.
pub(crate) fn former(members: &Members, learner: &MemberRecord) -> Option<NodeId> {
    let mut voters = namesakes(members, &learner.member.name)
        .map(|record| record.member.id)
        .filter(|id| *id != learner.member.id && members.is_voter(*id));
    voters.next()
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_core_wire::member::Member;

    const AIMS: DesiredMembership = DesiredMembership {
        expect: 3,
        promote_after: Duration::from_secs(10),
        replace_after: Duration::from_secs(5),
        dead_after: Duration::from_secs(300),
    };

    fn record(id: NodeId, name: &str) -> MemberRecord {
        let member = Member { id, name: name.into(), ..Member::default() };
        MemberRecord { member, ..MemberRecord::default() }
    }

    fn members(voters: &[(NodeId, &str)], learners: &[(NodeId, &str)]) -> Members {
        let records =
            |of: &[(NodeId, &str)]| of.iter().map(|(id, name)| record(*id, name)).collect();
        Members { voters: records(voters), learners: records(learners), ..Members::default() }
    }

    /// Returns the next change for these silent and caught-up members, with times in seconds.
    fn step(
        members: &Members,
        silent: &[(NodeId, u64)],
        kept_up: &[(NodeId, u64)],
    ) -> Option<MembershipStep> {
        let find = |list: &[(NodeId, u64)], wanted| {
            let found = list.iter().find(|(id, _)| *id == wanted);
            found.map(|(_, seconds)| Duration::from_secs(*seconds))
        };
        let silence = |id| find(silent, id).unwrap_or_default();
        next_step(members, AIMS, silence, |id| find(kept_up, id))
    }

    #[test]
    fn a_newcomer_is_promoted_after_stable_catch_up_while_voters_are_missing() {
        let two = members(&[(1, "a"), (2, "b")], &[(3, "c")]);
        assert_eq!(step(&two, &[], &[]), None);
        assert_eq!(step(&two, &[], &[(3, 9)]), None);
        assert_eq!(step(&two, &[], &[(3, 10)]), Some(MembershipStep::Promote(3)));
    }

    #[test]
    fn beyond_the_expected_size_a_newcomer_is_a_standby_until_a_voter_is_away_for_long() {
        let four = members(&[(1, "a"), (2, "b"), (3, "c")], &[(4, "d")]);
        assert_eq!(step(&four, &[(3, 299)], &[(4, 1000)]), None);
        assert_eq!(step(&four, &[(3, 300)], &[(4, 9)]), None);
        let pass = MembershipStep::PassVote { from: 3, to: 4 };
        assert_eq!(step(&four, &[(3, 300)], &[(4, 10)]), Some(pass));
        assert!(!awaits_learner(&four, 3) && awaits_learner(&four, 4));
        // The successor of the silent voter has joined, and will replace it.
        let wiped = members(&[(1, "a"), (2, "b"), (3, "c")], &[(4, "d"), (5, "c")]);
        assert_eq!(step(&wiped, &[(3, 300)], &[(4, 10)]), None);
        assert!(awaits_learner(&wiped, 3));
        assert_eq!(step(&wiped, &[(3, 900), (5, 300)], &[(4, 10)]), Some(pass));
    }

    #[test]
    fn a_wiped_node_replaces_its_former_self_once_it_has_caught_up_and_that_is_silent() {
        let wiped = members(&[(1, "a"), (2, "b"), (3, "c")], &[(4, "c")]);
        assert_eq!(step(&wiped, &[(3, 5)], &[]), None);
        assert_eq!(step(&wiped, &[(3, 4)], &[(4, 0)]), None);
        let replace = MembershipStep::Replace { old: 3, new: 4 };
        assert_eq!(step(&wiped, &[(3, 5)], &[(4, 0)]), Some(replace));
    }

    #[test]
    fn a_node_that_is_to_replace_another_is_not_promoted_beside_it() {
        let wiped = members(&[(1, "a"), (2, "b")], &[(4, "b")]);
        assert_eq!(step(&wiped, &[], &[(4, 1000)]), None);
    }

    #[test]
    fn names_that_are_not_given_replace_nobody() {
        let nameless = members(&[(1, ""), (2, ""), (3, "")], &[(4, "")]);
        assert_eq!(step(&nameless, &[(1, 9), (2, 9), (3, 9)], &[(4, 9)]), None);
    }

    #[test]
    fn while_a_change_is_under_way_no_other_one_is_begun() {
        let mut changing = members(&[(1, "a"), (2, "b")], &[(3, "c")]);
        changing.changing = true;
        assert_eq!(step(&changing, &[], &[(3, 10)]), None);
    }
}
