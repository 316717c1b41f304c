//! Members of a cluster, and the cluster id derived from them.

use sha2::{Digest, Sha256};

pub use crate::id::ClusterId;

/// Id of a node; never 0, and never reused within a cluster.
pub type NodeId = u64;

/// Member of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Member {
    /// Id of the node; never 0, and never reused for another node.
    pub id: NodeId,
    /// Address (`host:port`) at which the other members reach it. A host name is resolved at each
    /// reconnect.
    pub address: String,
    /// Address (`host:port` or URL) for clients of the application; empty if there is none.
    pub service_address: String,
    /// Name that survives the node: a new node with the same name replaces a member that has lost
    /// its data. Unique if not empty.
    pub name: String,
}

impl Member {
    /// Creates a member without a name and without a service address.
    #[must_use]
    pub fn new(id: NodeId, address: impl Into<String>) -> Member {
        Member { id, address: address.into(), ..Member::default() }
    }
}

/// Returns the id of the cluster that `members` form. The order of the list and the service
/// addresses do not matter.
#[must_use]
pub fn cluster_id(members: &[Member]) -> ClusterId {
    derived_cluster_id(&[b"telegraph raft cluster 1\0"], members)
}

/// Returns the first 16 bytes of a SHA-256 hash over `context`, which names the purpose, and the
/// ids and consensus addresses of `members` in order of their ids.
#[must_use]
pub fn derived_cluster_id(context: &[&[u8]], members: &[Member]) -> ClusterId {
    let mut sorted: Vec<&Member> = members.iter().collect();
    sorted.sort_by_key(|member| member.id);
    let mut hash = Sha256::new();
    for part in context {
        hash.update(part);
    }
    for member in sorted {
        hash.update(member.id.to_be_bytes());
        hash.update((member.address.len() as u64).to_be_bytes());
        hash.update(member.address.as_bytes());
    }
    let mut id = [0; 16];
    id.copy_from_slice(&hash.finalize()[..16]);
    id.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: NodeId, address: &str) -> Member {
        Member { id, address: address.into(), ..Member::default() }
    }

    #[test]
    fn the_cluster_id_ignores_order_but_no_id_and_no_address() {
        let list = [member(1, "a:1"), member(2, "b:1")];
        let id = cluster_id(&list);
        assert_eq!(id, cluster_id(&[list[1].clone(), list[0].clone()]));
        assert_ne!(id, cluster_id(&[member(1, "a:1"), member(3, "b:1")]));
        assert_ne!(id, cluster_id(&[member(1, "a:1"), member(2, "b:2")]));
        assert_ne!(cluster_id(&[member(1, "ab")]), cluster_id(&[member(1, "a")]));
    }

    #[test]
    fn a_cluster_keeps_its_id_in_later_versions() {
        let list = [member(1, "a:1"), member(2, "b:1")];
        assert_eq!(cluster_id(&list).to_string(), "2c8b08238eb292e47d3b7059e4a3dab4");
        let other = derived_cluster_id(&[b"of ", b"another purpose"], &list);
        assert_eq!(other.to_string(), "db3992b49eb99d352ed6cb3f209ebaea");
    }
}
