//! The `Caller` that this node sends with every call and reply.

use bytes::Bytes;
use raft_core_wire::member::NodeId;
use telegraph_proto::raft::Caller;

use crate::identity::cluster_line::NO_CLUSTER;
use crate::membership::registry::{MemberRegistry, PROTOCOL_VERSION};

impl MemberRegistry {
    /// Random number that identifies this process among all nodes.
    pub(crate) fn process(&self) -> u64 {
        self.starts.last.nonce.iter().take(8).fold(0, |sum, byte| sum << 8 | u64::from(*byte))
    }

    /// Describes this node in a call or reply to the member `to`.
    pub(crate) fn caller_to(&self, to: NodeId) -> Caller {
        let known = self.incarnations.get(to);
        let known_start = known.and_then(|known| known.start);
        Caller {
            cluster_id: match self.identity().cluster_id {
                NO_CLUSTER => Bytes::new(),
                cluster_id => cluster_id.into(),
            },
            from_node_id: self.identity.node_id,
            to_node_id: to,
            from_incarnation: Bytes::copy_from_slice(&self.identity.incarnation),
            to_incarnation: known
                .map(|known| known.incarnation)
                .or_else(|| self.listed(to)?.incarnation)
                .map(|incarnation| Bytes::copy_from_slice(&incarnation))
                .unwrap_or_default(),
            protocol_version: PROTOCOL_VERSION,
            start_number: self.starts.last.number,
            start_nonce: Bytes::copy_from_slice(&self.starts.last.nonce),
            lineage_id: self.lineage.restored().map(Into::into).unwrap_or_default(),
            earlier_start_nonces: self.earlier_starts_for(to),
            to_start_runs: false,
            to_start_number: known_start.map_or(0, |start| start.number),
            to_start_nonce: known_start
                .map(|start| Bytes::copy_from_slice(&start.nonce))
                .unwrap_or_default(),
        }
    }

    /// Returns the earlier starts of this node that a member needs to accept the current one; empty
    /// once the member has seen the current one.
    fn earlier_starts_for(&self, id: NodeId) -> Bytes {
        match self.known_members().introduced_to.contains(&id) {
            true => Bytes::new(),
            false => self.starts.earlier.clone(),
        }
    }
}
