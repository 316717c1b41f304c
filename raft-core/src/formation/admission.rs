//! Decides whether a leader admits a node, from the membership and the silence of members.

use std::time::Duration;

use raft_core_wire::member::NodeId;
use telegraph_proto::raft::join_refused::Reason;

use crate::config::MEMBERS_MAX;
use crate::formation::peer::Peer;
use crate::types::membership::{MemberRecord, Members};
use crate::types::waiting::JoinRejection;

/// Decision about a node that asks to join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AdmissionDecision {
    /// The node is already a member.
    Listed,
    /// The node becomes a learner. If `former` is set, it replaces that member once it has caught
    /// up.
    Admit {
        /// Former member of the same name.
        former: Option<NodeId>,
    },
    /// A former learner of the same name has to be removed first. The node then has to ask again.
    Clear(NodeId),
    /// The node is rejected, for this reason.
    Refuse(Reason, String),
}

/// Returns the reason for a rejection, or `None` if a later attempt may succeed.
pub(crate) fn rejection(reason: Reason) -> Option<JoinRejection> {
    match reason {
        Reason::Removed => Some(JoinRejection::Removed),
        Reason::NameTaken => Some(JoinRejection::NameTaken),
        Reason::IdTaken => Some(JoinRejection::IdTaken),
        Reason::Version => Some(JoinRejection::Outdated),
        Reason::NotNow | Reason::Unspecified => None,
    }
}

/// Decides whether to admit a node.
///
/// `silence` returns the time since a member was last heard from. `is_committed` returns whether
/// the committed membership contains a member; a membership that is not committed may still be
/// discarded.
pub(crate) fn judge(
    members: &Members,
    is_committed: impl Fn(NodeId) -> bool,
    peer: &Peer,
    silence: impl Fn(NodeId) -> Duration,
    replace_after: Duration,
) -> AdmissionDecision {
    let refuse = |reason, detail: String| AdmissionDecision::Refuse(reason, detail);
    if members.removed.contains(&peer.member.id) {
        return refuse(Reason::Removed, format!("node {} was removed for ever", peer.member.id));
    }
    if let Some(listed) = members.get(peer.member.id) {
        return match listed.incarnation {
            Some(other) if other != peer.incarnation => refuse(
                Reason::IdTaken,
                format!("node {} is already a member with another data directory", peer.member.id),
            ),
            _ if is_committed(peer.member.id) => AdmissionDecision::Listed,
            _ => refuse(
                Reason::NotNow,
                format!("the membership of node {} is not committed yet", peer.member.id),
            ),
        };
    }
    if let Some((who, must)) =
        newest_read_by_all(members).filter(|(_, v)| *v > peer.readable_version)
    {
        let detail = format!(
            "upgrade the joining node: it must read command version {must}, as node {who} and all \
             other voters do"
        );
        return refuse(Reason::Version, detail);
    }
    let mut former: Vec<&MemberRecord> = namesakes(members, &peer.member.name).collect();
    // Learners first, because they only have to be removed.
    former.sort_by_key(|record| members.is_voter(record.member.id));
    for namesake in &former {
        let id = namesake.member.id;
        if silence(id) < replace_after {
            let detail = format!(
                "node {id} is called {}, too, and was active in the last {replace_after:?}; names \
                 must be unique",
                peer.member.name
            );
            return refuse(Reason::NameTaken, detail);
        }
    }
    match former.first().map(|record| record.member.id) {
        Some(id) if !members.is_voter(id) => AdmissionDecision::Clear(id),
        None if members.iter().count() >= MEMBERS_MAX => refuse(
            Reason::NotNow,
            format!("the cluster has reached its limit of {MEMBERS_MAX} members"),
        ),
        former => AdmissionDecision::Admit { former },
    }
}

/// Returns the members with this name.
pub(crate) fn namesakes<'a>(
    members: &'a Members,
    name: &'a str,
) -> impl Iterator<Item = &'a MemberRecord> {
    members.iter().filter(move |record| !name.is_empty() && record.member.name == name)
}

/// Returns the newest command version that all voters can read, as far as they have reported, and
/// the voter that limits it. The log may contain entries up to this version.
fn newest_read_by_all(members: &Members) -> Option<(NodeId, u32)> {
    let said = members.voters.iter().filter(|record| record.readable_version > 0);
    said.map(|record| (record.member.id, record.readable_version)).min_by_key(|(_, v)| *v)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formation::peer::tests;
    use raft_core_wire::member::Member;

    const REPLACE_AFTER: Duration = Duration::from_secs(5);

    fn record(id: NodeId, name: &str) -> MemberRecord {
        MemberRecord {
            member: Member {
                id,
                address: format!("h{id}:1"),
                name: name.into(),
                ..Member::default()
            },
            incarnation: Some([id as u8; 16]),
            readable_version: 2,
            ..MemberRecord::default()
        }
    }

    fn members() -> Members {
        Members {
            voters: vec![record(1, "a"), record(2, "b"), record(3, "c")],
            learners: vec![record(4, "d")],
            removed: vec![9],
            ..Members::default()
        }
    }

    fn peer(id: NodeId, name: &str) -> Peer {
        Peer { readable_version: 2, ..tests::peer(id, name) }
    }

    /// Judges `peer` while only the members in `silent` are silent.
    fn judged(silent: &[NodeId], peer: &Peer) -> AdmissionDecision {
        let silence = |id| if silent.contains(&id) { REPLACE_AFTER } else { Duration::ZERO };
        judge(&members(), |_| true, peer, silence, REPLACE_AFTER)
    }

    #[test]
    fn who_is_listed_by_an_entry_that_is_not_committed_is_no_member_yet() {
        let silence = |_| Duration::ZERO;
        let judged = judge(&members(), |id| id != 4, &peer(4, "d"), silence, REPLACE_AFTER);
        assert!(matches!(judged, AdmissionDecision::Refuse(Reason::NotNow, _)), "{judged:?}");
    }

    #[test]
    fn a_full_cluster_takes_in_only_who_takes_anothers_place() {
        let mut members = members();
        let most = u64::try_from(MEMBERS_MAX).unwrap();
        members.learners = (4..=most).map(|id| record(id, &format!("n{id}"))).collect();
        let silence = |_| REPLACE_AFTER;
        let judged = |peer| judge(&members, |_| true, &peer, silence, REPLACE_AFTER);
        let refused = judged(peer(99, "e"));
        assert!(matches!(refused, AdmissionDecision::Refuse(Reason::NotNow, _)), "{refused:?}");
        assert_eq!(judged(peer(99, "b")), AdmissionDecision::Admit { former: Some(2) });
        assert_eq!(judged(peer(99, "n4")), AdmissionDecision::Clear(4));
    }

    #[test]
    fn a_new_name_is_admitted_and_a_member_is_listed() {
        assert_eq!(judged(&[], &peer(11, "e")), AdmissionDecision::Admit { former: None });
        assert_eq!(judged(&[], &peer(2, "b")), AdmissionDecision::Listed);
        assert_eq!(judged(&[], &peer(4, "d")), AdmissionDecision::Listed);
    }

    #[test]
    fn a_wiped_node_takes_the_place_of_its_silent_former_self_and_of_no_living_one() {
        assert_eq!(judged(&[2], &peer(11, "b")), AdmissionDecision::Admit { former: Some(2) });
        for silent in [&[][..], &[1, 3]] {
            let refused = judged(silent, &peer(11, "b"));
            assert!(
                matches!(refused, AdmissionDecision::Refuse(Reason::NameTaken, _)),
                "{refused:?}"
            );
        }
    }

    #[test]
    fn a_learner_that_was_wiped_before_it_got_a_vote_is_cleared_away_first() {
        assert_eq!(judged(&[4], &peer(11, "d")), AdmissionDecision::Clear(4));
        // The node lost its data twice: its first id still has the vote.
        let mut members = members();
        members.learners.push(record(5, "b"));
        let silent = |_| REPLACE_AFTER;
        let judged = judge(&members, |_| true, &peer(11, "b"), silent, REPLACE_AFTER);
        assert_eq!(judged, AdmissionDecision::Clear(5));
        let silent = |id| if id == 2 { REPLACE_AFTER } else { Duration::ZERO };
        let refused = judge(&members, |_| true, &peer(11, "b"), silent, REPLACE_AFTER);
        assert!(matches!(refused, AdmissionDecision::Refuse(Reason::NameTaken, _)), "{refused:?}");
    }

    #[test]
    fn removed_cloned_and_outdated_nodes_are_refused() {
        let refusals = [
            (Reason::Removed, peer(9, "b")),
            (Reason::IdTaken, Peer { incarnation: [77; 16], ..peer(2, "b") }),
            (Reason::Version, Peer { readable_version: 1, ..peer(11, "e") }),
        ];
        for (reason, peer) in refusals {
            let judged = judged(&[1, 2, 3, 4], &peer);
            assert!(
                matches!(&judged, AdmissionDecision::Refuse(why, _) if *why == reason),
                "{judged:?}"
            );
        }
    }
}
