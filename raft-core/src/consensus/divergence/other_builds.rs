//! Compares a follower's replies with those of a leader that runs another build.
//!
//! Such replicas cannot be audited, because their states and the bytes of their replies may rightly
//! differ. But if their replies have the same form, sums of them can be compared. A difference is
//! only reported: no majority can tell which of two builds is the intended one.
//!
//! Each comparison begins where the last one has ended. For the first one with a leader, the
//! follower asks for the leader's sum at that index. So the commands that it has missed during its
//! upgrade count too, as do those around an election, if the leader still knows that sum.

use std::fmt;

use raft_core_wire::position::Position;
use telegraph_proto::raft::{HistoryDigest, PortableReplies};

use crate::types::build_id::BuildId;
use crate::types::changed_reply::AcceptedChanges;

/// What a replica knows about its own build.
#[derive(Clone, Debug, Default)]
pub(crate) struct OwnBuild {
    /// `None` if the program's file cannot be read.
    pub(crate) id: Option<BuildId>,
    /// Form of its sums; `None` if no other build can compare them.
    pub(crate) form: Option<u64>,
    pub(crate) accepted: AcceptedChanges,
}

/// A replica's sum of replies after an entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ReplySum {
    pub(super) index: u64,
    /// Last command up to that entry, or else the entry with which the epoch has begun.
    pub(super) command: Position,
    pub(super) sum: u64,
}

/// The end of a follower's last comparison.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Compared {
    pub(super) ours: ReplySum,
    /// Epoch of the leader, and its sum at the same index.
    leader: Option<(u64, u64)>,
}

/// Commands of which at least one has got different replies from two builds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Difference {
    after: Position,
    upto: Position,
    own: BuildId,
    leader: BuildId,
    /// Whether this leader has answered all of them. An earlier one may have had either build.
    is_of_leader: bool,
}

impl Compared {
    /// Begins with an epoch.
    pub(super) fn from(first: ReplySum) -> Compared {
        Compared { ours: first, leader: None }
    }

    /// Compares the replies since the last call. `ours` is the sum at the index of `digest`, and
    /// `is_of_leader` says whether all of those commands are of its sender's term.
    pub(super) fn step(
        &mut self,
        own: &OwnBuild,
        ours: ReplySum,
        digest: &HistoryDigest,
        is_of_leader: bool,
    ) -> Option<Difference> {
        debug_assert_eq!(ours.index, digest.index, "sums are compared after the same entry");
        let before = self.ours;
        // Digests arrive on two streams, and a new leader may have applied less than the last.
        if ours.index < before.index {
            return None;
        }
        let Some(theirs) = digest.portable else {
            *self = Compared::from(ours);
            return None;
        };

        let theirs_before = match self.leader {
            Some((epoch, sum)) if epoch == digest.epoch => Some(sum),
            _ if theirs.earlier_index == before.index => theirs.earlier_sum,
            // The leader has not yet heard where this replica begins.
            _ => return None,
        };
        *self = Compared { ours, leader: Some((digest.epoch, theirs.sum)) };

        let is_equal = theirs.sum.wrapping_sub(theirs_before?) == ours.sum.wrapping_sub(before.sum);
        if is_equal || !own.can_report(&theirs) {
            return None;
        }
        let (own, leader) = (own.id?, BuildId(theirs.build));
        Some(Difference { after: before.command, upto: ours.command, own, leader, is_of_leader })
    }
}

impl OwnBuild {
    /// Returns whether unequal sums are news. Between equal builds, they are the audit's concern.
    fn can_report(&self, theirs: &PortableReplies) -> bool {
        let other = BuildId(theirs.build);
        self.form == Some(theirs.form)
            && self.id.is_some_and(|own| own != other && !self.accepted.cover_builds(own, other))
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Difference { after, upto, own, leader, is_of_leader } = *self;
        write!(
            f,
            "this node's build {own} and the leader's build {leader} have replied differently to \
             a command after {after}, up to {upto}. Halt the rollout. "
        )?;
        if is_of_leader {
            write!(
                f,
                "Callers got the leader's reply, so this node's state may be wrong. While a node \
                 of that build leads, and the others have a quorum, stop this one. Move its data \
                 directory aside, and its store too if that lies elsewhere, and start build \
                 {leader} as a new member"
            )?;
        } else {
            f.write_str(
                "Callers got the reply of the node that led then, which may have had either \
                 build. Make that node the leader, and rebuild those of the other build from it",
            )?;
        }
        f.write_str(". See \"If a build is refused\" in raft-core's guide")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORM: u64 = 77;

    fn own() -> OwnBuild {
        OwnBuild { id: Some(BuildId(1)), form: Some(FORM), ..OwnBuild::default() }
    }

    fn ours(index: u64, sum: u64) -> ReplySum {
        ReplySum { index, command: Position { term: 1, index }, sum }
    }

    /// Returns the digest of a leader of build 2.
    fn digest(epoch: u64, index: u64, sum: u64, earlier: (u64, Option<u64>)) -> HistoryDigest {
        let (earlier_index, earlier_sum) = earlier;
        let portable = PortableReplies { build: 2, form: FORM, sum, earlier_index, earlier_sum };
        HistoryDigest { index, epoch, portable: Some(portable), ..HistoryDigest::default() }
    }

    fn range(found: Option<Difference>) -> Option<(u64, u64)> {
        found.map(|it| (it.after.index, it.upto.index))
    }

    #[test]
    fn no_command_escapes_at_a_start_or_an_election() {
        let mut compared = Compared::from(ours(5, 0));
        let mut step = |ours, digest| range(compared.step(&own(), ours, &digest, true));
        assert_eq!(step(ours(8, 31), digest(1, 8, 130, (0, Some(0)))), None, "not yet asked");
        assert_eq!(step(ours(9, 41), digest(1, 9, 140, (5, Some(100)))), Some((5, 9)));
        assert_eq!(step(ours(10, 51), digest(1, 10, 150, (5, None))), None);
        assert_eq!(step(ours(9, 41), digest(2, 9, 7, (10, None))), None, "a leader that lags");
        assert_eq!(step(ours(12, 61), digest(2, 12, 28, (10, Some(17)))), Some((10, 12)));
    }

    #[test]
    fn a_sum_that_the_leader_has_forgotten_only_moves_the_beginning() {
        let mut compared = Compared::from(ours(5, 0));
        let mut step = |ours, digest| range(compared.step(&own(), ours, &digest, true));
        assert_eq!(step(ours(9000, 1), digest(1, 9000, 500, (5, None))), None);
        assert_eq!(step(ours(9001, 2), digest(1, 9001, 502, (5, None))), Some((9000, 9001)));
    }

    #[test]
    fn no_build_is_advised_for_commands_that_an_earlier_leader_has_answered() {
        for is_of_leader in [false, true] {
            let digest = digest(1, 2, 9, (0, Some(0)));
            let found = Compared::default().step(&own(), ours(2, 8), &digest, is_of_leader);
            assert_eq!(found.unwrap().to_string().contains("start build"), is_of_leader);
        }
    }

    #[test]
    fn only_other_builds_of_the_same_form_are_reported_unless_the_operator_has_listed_both() {
        let listing = |builds: &[u32]| {
            let builds = builds.iter().copied().map(BuildId).collect();
            OwnBuild { accepted: AcceptedChanges { upto: None, builds }, ..own() }
        };
        let differing = digest(1, 2, 9, (0, Some(0)));
        let of_older_release = HistoryDigest { portable: None, ..differing };
        for (own, digest, is_reported) in [
            (own(), differing, true),
            (listing(&[1, 3]), differing, true),
            (listing(&[1, 2]), differing, false),
            (own(), of_older_release, false),
            (OwnBuild { form: Some(FORM + 1), ..own() }, differing, false),
            (OwnBuild { form: None, ..own() }, differing, false),
            (OwnBuild { id: Some(BuildId(2)), ..own() }, differing, false),
            (OwnBuild { id: None, ..own() }, differing, false),
        ] {
            let found = Compared::default().step(&own, ours(2, 8), &digest, true);
            assert_eq!(found.is_some(), is_reported, "{own:?} {digest:?}");
        }
    }
}
