//! Advice for operators where an error message does not suggest a remedy.

use std::collections::BTreeSet;

use raft_core::membership::{BlockReason, JoinRejection};
use raft_core_ops::internal::program::Task;

use crate::config::program::PROGRAM;

const REMOVED: &str = "\
    An operator has removed this manager. To let it join again, start it with an empty data \
    directory; if it uses --member, first add it under a new node id with `telegraph-manager \
    member add`";

/// Answer to a command for a manager that was removed from the cluster.
pub const WAS_REMOVED: &str = "this manager was removed from the cluster: ask another one";

/// Answer to a command for a manager that has not opened its data yet.
pub const STARTING: &str = "the manager is starting, and answers once it has read its data";

/// Advice when a manager without a cluster is bound to one that it cannot join.
pub(crate) const START_EMPTY: &str = "\
    This manager belongs to no cluster yet and has no accounts. If the managers that answer are \
    the right ones, stop it, delete its data directory and start it again: it then joins them";

/// Advice when the configured list of members is not the cluster's.
pub(crate) const OTHER_MEMBERS: &str = "\
    Giving managers another list changes nothing: correct the list, or change the cluster with \
    `telegraph-manager member add`, `promote` and `remove`";

/// Advice when the configured list names the cluster's managers, but some at other addresses.
pub(crate) const OTHER_ADDRESSES: &str = "\
    A manager that has moved must be started with its new address in its own --member list, and \
    then tells the others. If the list here has the new address, start the manager that has moved; \
    if it has the old address, correct the list before the next start";

/// Returns advice for a configured list of the managers `given`, while the cluster has the managers
/// `in_force`.
pub(crate) fn advice_on_member_list(
    given: impl IntoIterator<Item = u64>,
    in_force: impl IntoIterator<Item = u64>,
) -> &'static str {
    let [given, in_force]: [BTreeSet<u64>; 2] =
        [given.into_iter().collect(), in_force.into_iter().collect()];
    if given == in_force { OTHER_ADDRESSES } else { OTHER_MEMBERS }
}

/// Returns advice for a manager that was removed from the cluster.
#[must_use]
pub fn advice_on_removal() -> &'static str {
    PROGRAM.steps(Task::DropData, REMOVED)
}

/// Returns advice for a certificate that is about to expire or has expired.
pub(crate) fn advice_on_certificate() -> String {
    let by_hand = "Copy it and its key over the old ones of each manager, which reloads them \
                   without a restart";
    format!(
        "`{} certs renew` issues a new certificate where the CA's key is. {}",
        PROGRAM.invocation(),
        PROGRAM.steps(Task::InstallCertificates, by_hand)
    )
}

/// Returns advice for a manager that cannot join or form a cluster, if an empty data directory
/// helps.
pub(crate) fn advice_on_block(why: &BlockReason) -> Option<&'static str> {
    let is_bound = match why {
        BlockReason::Foreign { .. } | BlockReason::Other { .. } | BlockReason::Lost(_) => true,
        BlockReason::Refused { reason, .. } => {
            matches!(reason, JoinRejection::Removed | JoinRejection::IdTaken)
        }
        _ => false,
    };
    is_bound.then_some(START_EMPTY)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::program::{LOST_DATA, OTHER_CLUSTER, advice_on_refusal};

    #[test]
    fn data_is_to_be_deleted_only_where_that_helps() {
        let refused = |reason| BlockReason::Refused { reason, detail: String::new() };
        for helped in [refused(JoinRejection::Removed), BlockReason::Lost(Vec::new())] {
            assert_eq!(advice_on_block(&helped), Some(START_EMPTY), "{helped:?}");
        }
        for other in [
            refused(JoinRejection::NameTaken),
            refused(JoinRejection::Outdated),
            BlockReason::Namesakes("a".into()),
            BlockReason::Storage("the disk is full".into()),
            BlockReason::TwoClusters(Vec::new()),
        ] {
            assert_eq!(advice_on_block(&other), None, "{other:?}");
        }
    }

    #[test]
    fn a_healthy_manager_is_not_told_to_delete_its_data_when_one_of_another_cluster_appears() {
        let advice = advice_on_refusal("the caller belongs to another cluster");
        assert_eq!(advice, Some(OTHER_CLUSTER));
        assert_eq!(advice_on_refusal("its data was wiped or cloned"), Some(LOST_DATA));
        assert_eq!(advice_on_refusal("node 7 is not a member"), None);
    }

    #[test]
    fn whose_managers_have_only_moved_is_not_told_to_make_a_new_cluster() {
        assert_eq!(advice_on_member_list([1, 2, 3], [3, 1, 2]), OTHER_ADDRESSES);
        for given in [&[1, 2][..], &[1, 2, 4], &[1, 2, 3, 4]] {
            assert_eq!(advice_on_member_list(given.iter().copied(), [1, 2, 3]), OTHER_MEMBERS);
        }
    }
}
