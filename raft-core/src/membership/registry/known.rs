//! Data of the member registry, by source.

use std::collections::{BTreeMap, BTreeSet};

use raft_core_wire::member::{Member, NodeId};

use crate::error::CallerRejected;
use crate::identity::Identity;
use crate::identity::known_incarnations::KnownIncarnations;
use crate::identity::lineage::Lineage;
use crate::identity::starts::StartHistory;
use crate::types::membership::MemberRecord;

/// Identity data that a node keeps in its data directory.
#[derive(Debug)]
pub(crate) struct StoredIdentity {
    /// Identity of the node.
    pub(crate) identity: Identity,
    /// Current and earlier starts of the node.
    pub(crate) starts: StartHistory,
    /// Known incarnations of the members.
    pub(crate) incarnations: KnownIncarnations,
    /// Cluster in which the history of the node's cluster began.
    pub(crate) lineage: Lineage,
}

/// Known nodes, by the source of the information.
#[derive(Debug, Default)]
pub(crate) struct KnownMembers {
    /// Configured members, used until there is a membership.
    pub(crate) configured: BTreeMap<NodeId, Member>,
    /// Members of the newest and of the last committed membership.
    pub(crate) listed: BTreeMap<NodeId, MemberRecord>,
    /// Descriptions that nodes gave of themselves in their last hello or hello reply.
    pub(crate) self_reported: BTreeMap<NodeId, MemberRecord>,
    /// Addresses of members as reported by other members.
    pub(crate) hinted: BTreeMap<NodeId, String>,
    /// Removed nodes, which are refused forever.
    pub(crate) removed: BTreeSet<NodeId>,
    /// Whether a member has said that another one has taken the name of this node.
    pub(crate) is_replaced: bool,
    /// Nodes that have seen this start of this node.
    pub(crate) introduced_to: BTreeSet<NodeId>,
}

impl KnownMembers {
    /// Returns `true` if the node is configured, listed or recently seen.
    pub(crate) fn knows(&self, id: NodeId) -> bool {
        self.configured.contains_key(&id)
            || self.listed.contains_key(&id)
            || self.self_reported.contains_key(&id)
    }

    /// Checks a caller against the membership. With `accepts_unlisted`, it may be unknown.
    pub(crate) fn check(
        &self,
        id: NodeId,
        incarnation: [u8; 16],
        accepts_unlisted: bool,
    ) -> Result<(), CallerRejected> {
        if self.removed.contains(&id) {
            return Err(CallerRejected::Removed(id));
        }
        let listed = self.listed.get(&id).and_then(|record| record.incarnation);
        if listed.is_some_and(|listed| listed != incarnation) {
            return Err(CallerRejected::Incarnation(id));
        }
        match accepts_unlisted || self.knows(id) {
            true => Ok(()),
            false => Err(CallerRejected::Unknown(id)),
        }
    }
}
