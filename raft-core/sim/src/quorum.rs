//! The voters that must hold a committed entry.

use raft_core::membership::NodeId;

/// Returns whether enough of the `voters` that a member knows hold an entry: a majority.
///
/// A leader also commits earlier entries with the majority of a membership that it has only just
/// appended (Raft dissertation, section 4.1). So half of the voters are enough if one of the
/// `later` memberships has a majority in each of its sets. Fewer could be missed by an election.
pub(crate) fn is_on_quorum(
    voters: &[NodeId],
    later: impl FnOnce() -> Vec<Vec<Vec<NodeId>>>,
    lacks: impl Fn(NodeId) -> bool,
) -> bool {
    let holders = |set: &[NodeId]| set.iter().filter(|id| !lacks(**id)).count();
    let has_majority = |set: &[NodeId]| holders(set) * 2 > set.len();
    has_majority(voters)
        || (holders(voters) * 2 == voters.len()
            && later().iter().any(|sets| sets.iter().all(|set| has_majority(set))))
}
