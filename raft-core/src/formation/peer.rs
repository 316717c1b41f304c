//! Node that may become a member, as it describes itself.

use raft_core_wire::member::Member;
use telegraph_proto::raft as proto;

use crate::types::level::Level;
use crate::types::membership::MemberRecord;
use crate::types::name::{InvalidPeer, check_address, check_name};

/// Description that a node gives of itself before it is a member. Unlike a [`MemberRecord`], it
/// always has an incarnation, and it is within these bounds:
///
/// - The id is not 0. The name is 1 to 64 letters, digits, dots, dashes and underscores.
/// - Addresses are at most 280 visible ASCII characters. Only the service address may be empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Peer {
    /// Id, name and addresses. The name survives the loss of the node's data, the id does not.
    pub(crate) member: Member,
    /// Incarnation of its data directory.
    pub(crate) incarnation: [u8; 16],
    /// Highest command version that it can read.
    pub(crate) readable_version: u32,
}

impl Peer {
    /// Parses the description that a node sends. Fails if a field is missing or out of bounds.
    pub(crate) fn read(wire: proto::Member) -> Result<Peer, InvalidPeer> {
        let MemberRecord { member, incarnation, readable_version, .. } = wire.into();
        let incarnation = incarnation.ok_or(InvalidPeer("an incarnation must have 16 bytes"))?;
        let peer = Peer { member, incarnation, readable_version };
        peer.check().map(|()| peer)
    }

    /// Converts the description to its wire format.
    pub(crate) fn wire(&self) -> proto::Member {
        (&self.record()).into()
    }

    /// Converts the description to a record of the membership.
    pub(crate) fn record(&self) -> MemberRecord {
        MemberRecord {
            member: self.member.clone(),
            incarnation: Some(self.incarnation),
            signing_key: None,
            readable_version: self.readable_version,
            // All founders must write the same first entry, also those of 0.2.0.
            level: Level::FIRST,
        }
    }

    /// Returns true if both have the same data directory, regardless of the current address.
    pub(crate) fn is(&self, other: &Peer) -> bool {
        self.member.id == other.member.id && self.incarnation == other.incarnation
    }

    /// Checks that all fields are within their bounds.
    pub(crate) fn check(&self) -> Result<(), InvalidPeer> {
        let Member { id, address, service_address, name } = &self.member;
        if *id == 0 {
            return Err(InvalidPeer("a node id must not be 0"));
        }
        check_name(name)?;
        if address.is_empty() {
            return Err(InvalidPeer("an address is missing"));
        }
        check_address(address)?;
        check_address(service_address)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use raft_core_wire::member::NodeId;

    use super::*;

    /// A node with the address `name:1`.
    pub(crate) fn peer(id: NodeId, name: &str) -> Peer {
        let member = Member { name: name.into(), ..Member::new(id, format!("{name}:1")) };
        Peer { member, incarnation: [id as u8; 16], readable_version: 1 }
    }

    #[test]
    fn what_travels_is_what_arrives() {
        let peer = peer(7, "m-1.a_b");
        assert_eq!(Peer::read(peer.wire()), Ok(peer));
    }

    #[test]
    fn nodes_out_of_bounds_are_refused() {
        let spoils: [fn(&mut proto::Member); 9] = [
            |m| m.node_id = 0,
            |m| m.incarnation = vec![1; 15].into(),
            |m| m.name = String::new(),
            |m| m.name = "n".repeat(65),
            |m| m.name = "a b".into(),
            |m| m.address = String::new(),
            |m| m.address = "a\n:1".into(),
            |m| m.address = "a".repeat(281),
            |m| m.service_address = "ä:1".into(),
        ];
        for (number, spoil) in spoils.into_iter().enumerate() {
            let mut wire = peer(7, "m-1.a_b").wire();
            spoil(&mut wire);
            assert!(Peer::read(wire).is_err(), "{number}");
        }
    }
}
