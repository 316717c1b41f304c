//! Labels that identify members in the metrics.

use std::collections::BTreeMap;

use raft_core_wire::member::{Member, NodeId};

use crate::types::name::check_name;

/// Labels of members: `peer` is the id, and `name` is present if the member has one.
#[derive(Debug, Default)]
pub(crate) struct PeerLabels(BTreeMap<NodeId, String>);

impl PeerLabels {
    /// Creates the labels of `members`. Other members are labelled with their id only.
    pub(crate) fn of<'a>(members: impl IntoIterator<Item = &'a Member>) -> PeerLabels {
        // Omits invalid names, which might need escaping.
        let named = members.into_iter().filter(|member| check_name(&member.name).is_ok());
        PeerLabels(named.map(|member| (member.id, member.name.clone())).collect())
    }

    /// Returns the labels of a member, without the surrounding braces.
    pub(crate) fn get(&self, id: NodeId) -> String {
        match self.0.get(&id) {
            Some(name) => format!("peer=\"{id}\",name=\"{name}\""),
            None => format!("peer=\"{id}\""),
        }
    }
}
