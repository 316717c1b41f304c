//! List of the nodes that form a new cluster.

use std::collections::BTreeSet;

use raft_core_wire::member::{ClusterId, Member, NodeId};
use sha2::{Digest, Sha256};

use crate::config::MEMBERS_MAX;
use crate::formation::peer::Peer;
use crate::types::name::InvalidPeer;

/// Initial members of a cluster that is to be formed.
///
/// - The list has 1 to 31 members, sorted by id. Ids, incarnations and names are unique.
/// - Formations with the same id are identical, down to the last character of an address. All nodes
///   that promise one therefore write the same first entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InitialMembers {
    members: Vec<Peer>,
}

impl InitialMembers {
    /// Creates a formation of these nodes. Fails if the list is empty, too long or contains a
    /// duplicate.
    pub(crate) fn new(mut members: Vec<Peer>) -> Result<InitialMembers, InvalidPeer> {
        members.sort_by_key(|peer| peer.member.id);
        if members.is_empty() || members.len() > MEMBERS_MAX {
            return Err(InvalidPeer("a new cluster must have 1 to 31 nodes"));
        }
        members.iter().try_for_each(Peer::check)?;
        let ids: BTreeSet<_> = members.iter().map(|peer| peer.member.id).collect();
        let names: BTreeSet<_> = members.iter().map(|peer| &peer.member.name).collect();
        let incarnations: BTreeSet<_> = members.iter().map(|peer| peer.incarnation).collect();
        if [ids.len(), names.len(), incarnations.len()] != [members.len(); 3] {
            return Err(InvalidPeer("two nodes have the same id, name or incarnation"));
        }
        Ok(InitialMembers { members })
    }

    /// Returns the id of the cluster: the first 16 bytes of a SHA-256 hash of the whole list.
    pub(crate) fn cluster_id(&self) -> ClusterId {
        let mut hash = Sha256::new();
        hash.update(b"telegraph raft assembly 1\0");
        for peer in &self.members {
            hash.update(peer.member.id.to_be_bytes());
            hash.update(peer.incarnation);
            hash.update(peer.readable_version.to_be_bytes());
            for text in [&peer.member.name, &peer.member.address, &peer.member.service_address] {
                hash.update((text.len() as u64).to_be_bytes());
                hash.update(text.as_bytes());
            }
        }
        let mut id = [0; 16];
        id.copy_from_slice(&hash.finalize()[..16]);
        id.into()
    }

    /// Returns all members, sorted by id.
    pub(crate) fn members(&self) -> &[Peer] {
        &self.members
    }

    /// Returns all members in the type of the public API.
    pub(crate) fn public(&self) -> Vec<Member> {
        self.members.iter().map(|peer| peer.member.clone()).collect()
    }

    /// Returns the ids of all members.
    pub(crate) fn ids(&self) -> BTreeSet<NodeId> {
        self.members.iter().map(|peer| peer.member.id).collect()
    }

    /// Returns the names of all members, sorted by member id.
    pub(crate) fn names(&self) -> Vec<String> {
        self.members.iter().map(|peer| peer.member.name.clone()).collect()
    }

    /// Returns the member that initiates the formation: the first by name. All other members
    /// promise only when asked, so every promise implies that the initiator has already promised.
    pub(crate) fn initiator(&self) -> &Peer {
        self.members
            .iter()
            .min_by_key(|peer| &peer.member.name)
            .expect("a formation is never empty")
    }

    /// Returns whether the formation contains this node, regardless of its current address.
    pub(crate) fn has(&self, peer: &Peer) -> bool {
        self.members.iter().any(|member| member.is(peer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formation::peer::tests::peer;

    #[test]
    fn the_order_given_does_not_matter_and_everything_else_does() {
        let members = vec![peer(1, "c"), peer(2, "b"), peer(3, "a")];
        let formation = InitialMembers::new(members.clone()).unwrap();
        let reversed = InitialMembers::new(members.iter().rev().cloned().collect()).unwrap();
        assert_eq!(formation, reversed);
        assert_eq!(formation.cluster_id(), reversed.cluster_id());
        assert_eq!(formation.initiator().member.name, "a");
        let spoils: [fn(&mut Peer); 6] = [
            |p| p.member.id = 9,
            |p| p.member.name = "d".into(),
            |p| p.incarnation = [9; 16],
            |p| p.member.address = "d:1".into(),
            |p| p.member.service_address = "d:1".into(),
            |p| p.readable_version = 2,
        ];
        for spoil in spoils {
            let mut other = members.clone();
            spoil(&mut other[0]);
            assert_ne!(InitialMembers::new(other).unwrap().cluster_id(), formation.cluster_id());
        }
    }

    #[test]
    fn nobody_appears_twice() {
        assert!(InitialMembers::new(Vec::new()).is_err());
        assert!(InitialMembers::new(vec![peer(1, "a"), peer(1, "b")]).is_err());
        assert!(InitialMembers::new(vec![peer(1, "a"), peer(2, "a")]).is_err());
        let clone = Peer { incarnation: [1; 16], ..peer(2, "b") };
        assert!(InitialMembers::new(vec![peer(1, "a"), clone]).is_err());
        assert!(
            InitialMembers::new((1..=32).map(|id| peer(id, &format!("n{id}"))).collect()).is_err()
        );
    }

    #[test]
    fn a_change_of_the_hash_makes_promises_given_so_far_worthless() {
        let formation = InitialMembers::new(vec![peer(1, "a"), peer(2, "b")]).unwrap();
        assert_eq!(formation.cluster_id().to_string(), "f6ffb016b3d103ae26c8742e4253145e");
    }
}
