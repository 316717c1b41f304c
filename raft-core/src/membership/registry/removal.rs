//! Distinguishes a node that was replaced under its name from one that was only removed.

use raft_core_wire::member::NodeId;
use telegraph_proto::raft::JoinRefused;
use telegraph_proto::raft::join_refused::Reason;

use crate::membership::registry::MemberRegistry;

impl MemberRegistry {
    /// Returns `true` if the node `id` was removed, and another member has its name.
    pub(crate) fn has_successor(&self, id: NodeId, name: &str) -> bool {
        let members = self.known_members();
        let mut others = members.listed.values().filter(|it| it.member.id != id);
        members.removed.contains(&id) && !name.is_empty() && others.any(|it| it.member.name == name)
    }

    /// Records a member's refusal of this node, if its reason is that this node was removed.
    pub(crate) fn hear_of_removal(&self, refused: &JoinRefused) {
        if refused.reason() == Reason::Removed {
            let mut members = self.known_members();
            members.removed.insert(self.identity.node_id);
            members.is_replaced |= refused.is_replaced;
            drop(members);
            self.changed.send_replace(());
        }
    }

    /// Returns `true` if this node has a successor, by its own log or a member's answer.
    pub(crate) fn is_replaced(&self) -> bool {
        self.has_successor(self.identity.node_id, &self.own.member.name)
            || self.known_members().is_replaced
    }
}
