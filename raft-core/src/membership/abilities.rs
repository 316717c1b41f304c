//! What the other nodes could apply when they last answered a hello. A node that forms a cluster
//! has heard from all founders, so it knows this even of one that has failed since.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use raft_core_types::member::NodeId;
use telegraph_proto::raft::HelloReply;

#[derive(Debug, Default)]
pub(crate) struct Abilities(Mutex<BTreeMap<NodeId, Ability>>);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Ability {
    pub(crate) rules: u32,
    pub(crate) has_strict_mode: bool,
}

impl Abilities {
    pub(crate) fn record(&self, id: NodeId, reply: &HelloReply) {
        let ability = Ability { rules: reply.rules, has_strict_mode: reply.has_strict_mode };
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(id, ability);
    }

    /// Returns whether all these nodes are able, or `None` if one of them has never answered.
    pub(crate) fn all(&self, ids: &[NodeId], is_able: fn(&Ability) -> bool) -> Option<bool> {
        let known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        ids.iter().try_fold(true, |all, id| Some(is_able(known.get(id)?) && all))
    }
}
