//! Converts between openraft's types and the messages of `raft.proto`, which are stored in the log,
//! in snapshot heads and in the engine's records, and are sent between members.
//!
//! Decoding does not trust its input. Missing or impossible values result in a [`Malformed`] error,
//! never in a panic. This includes values on which openraft would panic later, such as an empty
//! voter set or a voter that is not a member.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Bytes, BytesMut};
use openraft::impls::leader_id_std;
use prost::Message as _;
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;
use thiserror::Error;

use crate::consensus::adapter::types::{
    LogEntry, LogId, MemberInfo, Membership, Payload, Proposal, StoredMembership, Vote, log_id,
    position,
};
use crate::types::entry_kind::EntryKind;

/// Error for bytes that are not a message of `raft.proto`, or for a message with missing or
/// impossible values.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0}")]
pub(crate) struct Malformed(pub(crate) String);

fn missing<T>(what: &str) -> Result<T, Malformed> {
    Err(Malformed(format!("{what} is missing")))
}

impl From<prost::DecodeError> for Malformed {
    fn from(error: prost::DecodeError) -> Malformed {
        Malformed(format!("failed to decode a Raft record: {error}"))
    }
}

/// Encodes a position.
pub(crate) fn wire_position(at: Position) -> proto::Position {
    proto::Position { term: at.term, index: at.index }
}

/// Decodes a position.
pub(crate) fn read_position(at: proto::Position) -> Position {
    Position { term: at.term, index: at.index }
}

/// Encodes a log id.
pub(crate) fn wire_log_id(id: LogId) -> proto::Position {
    wire_position(position(id))
}

/// Decodes a log id. The highest index is out of bounds, so that every index has a successor.
pub(crate) fn read_log_id(at: proto::Position) -> Result<LogId, Malformed> {
    if at.index >= u64::MAX - 1 {
        return Err(Malformed("a log index is out of bounds".into()));
    }
    Ok(log_id(read_position(at)))
}

/// Decodes an optional log id.
pub(crate) fn read_log_id_option(at: Option<proto::Position>) -> Result<Option<LogId>, Malformed> {
    at.map(read_log_id).transpose()
}

/// Encodes a vote, for messages and for the log.
pub(crate) fn wire_vote(vote: &Vote) -> proto::Vote {
    proto::Vote {
        term: vote.leader_id.term,
        node_id: vote.leader_id.voted_for,
        committed: vote.committed,
    }
}

/// Decodes a vote.
pub(crate) fn read_vote(vote: Option<proto::Vote>) -> Result<Vote, Malformed> {
    let Some(vote) = vote else { return missing("the vote") };
    if vote.term == u64::MAX {
        return Err(Malformed("a vote's term is out of bounds".into()));
    }
    let leader_id = leader_id_std::LeaderId { term: vote.term, voted_for: vote.node_id };
    Ok(Vote { leader_id, committed: vote.committed })
}

/// Encodes a membership.
pub(crate) fn wire_membership(membership: &Membership) -> proto::Membership {
    let sets = membership.get_joint_config().iter();
    proto::Membership {
        voter_sets: sets
            .map(|set| proto::VoterSet { node_ids: set.iter().copied().collect() })
            .collect(),
        members: membership
            .nodes()
            .map(|(id, info)| MemberInfo { node_id: *id, ..info.clone() })
            .collect(),
        tombstones: Vec::new(),
    }
}

/// Decodes a member. An incarnation has 16 bytes or is empty, and a key has 32 bytes or is empty.
fn read_member(wire: proto::Member) -> Result<(NodeId, MemberInfo), Malformed> {
    let id = wire.node_id;
    match (wire.incarnation.len(), wire.signing_key.len()) {
        (0 | 16, 0 | 32) => Ok((id, MemberInfo { node_id: 0, ..wire })),
        _ => Err(Malformed(format!("member {id}: an incarnation or key has the wrong length"))),
    }
}

/// Decodes a membership. It is empty before the cluster is formed.
pub(crate) fn read_membership(wire: proto::Membership) -> Result<Membership, Malformed> {
    let mut members = BTreeMap::new();
    for member in wire.members {
        let (id, info) = read_member(member)?;
        if members.insert(id, info).is_some() {
            return Err(Malformed(format!("member {id} appears twice")));
        }
    }
    let sets: Vec<BTreeSet<u64>> =
        wire.voter_sets.into_iter().map(|set| set.node_ids.into_iter().collect()).collect();
    if sets.is_empty() && members.is_empty() {
        return Ok(Membership::default());
    }
    if sets.iter().any(BTreeSet::is_empty) {
        return Err(Malformed("membership: a set of voters is empty".into()));
    }
    Membership::new(sets, members).map_err(|error| Malformed(format!("membership: {error}")))
}

/// Decodes the ids of removed members, which are stored with the membership.
pub(crate) fn read_tombstones(wire: &proto::StoredMembership) -> BTreeSet<NodeId> {
    wire.membership.iter().flat_map(|membership| &membership.tombstones).copied().collect()
}

/// Encodes a membership with the position of the entry that set it and the ids of removed members.
pub(crate) fn wire_stored(
    stored: &StoredMembership,
    removed: &BTreeSet<NodeId>,
) -> proto::StoredMembership {
    let tombstones = removed.iter().copied().collect();
    let membership = wire_membership(stored.membership());
    proto::StoredMembership {
        position: stored.log_id().map(wire_log_id),
        membership: Some(proto::Membership { tombstones, ..membership }),
    }
}

/// Decodes a membership and the position of the entry that set it.
pub(crate) fn read_stored(
    wire: Option<proto::StoredMembership>,
) -> Result<StoredMembership, Malformed> {
    let Some(wire) = wire else { return Ok(StoredMembership::default()) };
    let membership = read_membership(wire.membership.unwrap_or_default())?;
    Ok(StoredMembership::new(read_log_id_option(wire.position)?, membership))
}

impl Proposal {
    /// Encodes a command.
    pub(crate) fn new(command: &proto::Command) -> Proposal {
        if EntryKind::of(command).is_of_engine() {
            // A release that lacks this command stops here, instead of applying differently.
            let marked = proto::Command { version: u32::MAX, ..command.clone() };
            return Proposal(marked.encode_to_vec().into());
        }
        Proposal(command.encode_to_vec().into())
    }

    /// Decodes the command. Its payload shares these bytes. Fails if they are not a command.
    pub(crate) fn command(&self) -> Result<proto::Command, Malformed> {
        let mut command = proto::Command::decode(self.0.clone())?;
        if EntryKind::of(&command).is_of_engine() {
            command.version = 1;
        }
        Ok(command)
    }
}

/// `Entry` of `raft.proto` without decoding its command: in protobuf, a nested message is encoded
/// like a byte string.
#[derive(Clone, PartialEq, prost::Message)]
struct WireEntry {
    #[prost(message, optional, tag = "1")]
    position: Option<proto::Position>,
    #[prost(oneof = "WirePayload", tags = "2, 3, 4")]
    payload: Option<WirePayload>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum WirePayload {
    #[prost(message, tag = "2")]
    Blank(proto::Blank),
    #[prost(bytes = "bytes", tag = "3")]
    Command(Bytes),
    #[prost(message, tag = "4")]
    Membership(proto::Membership),
}

/// Protobuf keys of an entry's position and command: the field's number, and the wire type `LEN`.
const POSITION_KEY: u8 = 1 << 3 | 2;
const COMMAND_KEY: u8 = 3 << 3 | 2;

/// Maximum size of an entry without its command, in bytes.
const ENVELOPE_BYTES: usize = 32;

/// Maximum size of an entry that shares its allocation, in bytes.
const SMALL_BYTES: usize = 1 << 10;

/// Maximum number of entries that share an allocation. Each of them keeps all of it alive.
const SHARERS: usize = 64;

/// Returns the encoded entry, and encodes it if necessary.
pub(crate) fn encode_entry(entry: &LogEntry) -> Bytes {
    encode_in(entry, &mut BytesMut::new())
}

/// Returns the encoded entries. Small ones share allocations of at most 64 KiB.
pub(crate) fn encode_entries(entries: &[LogEntry]) -> impl Iterator<Item = Bytes> {
    let room = |entry: &LogEntry| match &entry.payload {
        Payload::Normal(proposal) if entry.encoded.is_empty() => proposal.0.len() + ENVELOPE_BYTES,
        _ => 0,
    };
    let runs = entries.chunk_by(move |one, next| room(one).max(room(next)) <= SMALL_BYTES);
    runs.flat_map(|run| run.chunks(SHARERS)).flat_map(move |sharers| {
        let mut buffer = BytesMut::with_capacity(sharers.iter().map(room).sum());
        sharers.iter().map(move |entry| encode_in(entry, &mut buffer))
    })
}

fn encode_in(entry: &LogEntry, buffer: &mut BytesMut) -> Bytes {
    if !entry.encoded.is_empty() {
        return entry.encoded.clone();
    }
    let payload = match &entry.payload {
        Payload::Blank => WirePayload::Blank(proto::Blank {}),
        Payload::Normal(proposal) => WirePayload::Command(proposal.0.clone()),
        Payload::Membership(membership) => WirePayload::Membership(wire_membership(membership)),
    };
    let wire = WireEntry { position: Some(wire_log_id(entry.id)), payload: Some(payload) };
    wire.encode(buffer).expect("the buffer grows");
    buffer.split().freeze()
}

/// Splits an entry that consists of a position and a command, in this order. That is nearly every
/// entry, and each is decoded whenever it is read from the log.
fn split_command(encoded: &[u8]) -> Option<(proto::Position, &[u8])> {
    let mut rest = encoded.strip_prefix(&[POSITION_KEY])?;
    let at = proto::Position::decode_length_delimited(&mut rest).ok()?;
    let mut rest = rest.strip_prefix(&[COMMAND_KEY])?;
    let length = prost::decode_length_delimiter(&mut rest).ok()?;
    (length == rest.len()).then_some((at, rest))
}

/// Decodes an entry except for its command, and stores the encoded bytes with it.
pub(crate) fn decode_entry(encoded: Bytes) -> Result<LogEntry, Malformed> {
    if let Some((at, command)) = split_command(&encoded) {
        let payload = Payload::Normal(Proposal(encoded.slice_ref(command)));
        return Ok(LogEntry { id: read_log_id(at)?, payload, encoded });
    }
    decode_any_entry(encoded)
}

fn decode_any_entry(encoded: Bytes) -> Result<LogEntry, Malformed> {
    let wire = WireEntry::decode(encoded.clone())?;
    let Some(at) = wire.position else { return missing("the entry's position") };
    let payload = match wire.payload {
        Some(WirePayload::Blank(_)) => Payload::Blank,
        Some(WirePayload::Command(bytes)) => Payload::Normal(Proposal(bytes)),
        Some(WirePayload::Membership(wire)) => {
            let membership = read_membership(wire)?;
            if membership.voter_ids().next().is_none() {
                return Err(Malformed("a membership entry has no voters".into()));
            }
            Payload::Membership(membership)
        }
        None => return missing("the entry's payload"),
    };
    Ok(LogEntry { id: read_log_id(at)?, payload, encoded })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::adapter::types::node_of;
    use crate::types::membership::MemberRecord;
    use openraft::entry::RaftEntry as _;
    use raft_core_wire::member::Member;

    fn member(id: u64) -> Member {
        let (address, service_address) = (format!("host{id}:1"), "s".into());
        Member { id, address, service_address, name: format!("m-{id}") }
    }

    fn entries() -> Vec<LogEntry> {
        let at = |index| log_id(Position { term: 7, index });
        let voters = vec![BTreeSet::from([1, 2]), BTreeSet::from([2, 3])];
        let members = BTreeMap::from([1, 2, 3, 4].map(|id| node_of(&(&member(id)).into())));
        let command = proto::Command {
            engine_entry: None,
            serving_since_unix_ms: 0,
            version: 3,
            time_unix_ms: 5,
            session: Some(proto::Session { client_id: vec![1; 16].into(), ..Default::default() }),
            payload: Bytes::from_static(b"command"),
            decodable: None,
            ..proto::Command::default()
        };
        vec![
            LogEntry::new(at(1), Payload::Blank),
            LogEntry::new(at(2), Payload::Normal(Proposal::new(&command))),
            LogEntry::new(at(3), Payload::Membership(Membership::new(voters, members).unwrap())),
        ]
    }

    #[test]
    fn entries_survive_encoding() {
        for entry in entries() {
            let decoded = decode_entry(encode_entry(&entry)).unwrap();
            assert_eq!(decoded, entry);
            assert_eq!(encode_entry(&decoded), decoded.encoded);
        }
    }

    #[test]
    fn entries_encoded_together_are_the_same_and_small_ones_share_memory() {
        let command = |(bytes, index)| {
            let payload = Payload::Normal(Proposal(vec![index as u8; bytes].into()));
            LogEntry::new(log_id(Position { term: u64::MAX, index }), payload)
        };
        let sizes = [[300; 1000].as_slice(), &[0, 64 << 10, 1, 9000, 9000, 5]].concat();
        let mut all: Vec<_> = sizes.into_iter().zip(u64::MAX / 2..).map(command).collect();
        all.extend(entries());
        all.push(decode_entry(encode_entry(&all[0])).unwrap());
        let encoded: Vec<Bytes> = encode_entries(&all).collect();
        assert_eq!(encoded, all.iter().map(encode_entry).collect::<Vec<_>>());
        let adjacent = |one: &Bytes, next: &Bytes| one.as_ptr_range().end == next.as_ptr();
        let runs: Vec<usize> = encoded[..1006].chunk_by(adjacent).map(<[_]>::len).collect();
        assert_eq!(runs, [[SHARERS; 15].as_slice(), &[41, 1, 1, 1, 1, 1]].concat());
    }

    #[test]
    fn a_command_is_read_like_any_entry_however_its_bytes_are_changed() {
        let whole = encode_entry(&entries()[1]);
        assert!(split_command(&whole).is_some());
        let agree = |bytes: Vec<u8>| {
            let bytes = Bytes::from(bytes);
            assert_eq!(decode_entry(bytes.clone()), decode_any_entry(bytes.clone()), "{bytes:?}");
        };
        for at in 0..=whole.len() {
            agree(whole[..at].to_vec());
            agree([&whole, &whole[..at]].concat());
            for byte in 0..=u8::MAX {
                agree([&whole[..at], &[byte], &whole[at..]].concat());
                agree([&whole[..at], &[byte], whole.get(at + 1..).unwrap_or_default()].concat());
            }
        }
    }

    #[test]
    fn every_truncation_and_bit_flip_is_an_entry_or_an_error_but_no_panic() {
        for entry in entries() {
            let whole = encode_entry(&entry);
            for cut in 0..whole.len() {
                let _ = decode_entry(whole.slice(..cut));
                for bit in 0..8 {
                    let mut flipped = whole.to_vec();
                    flipped[cut] ^= 1 << bit;
                    let decoded = decode_entry(flipped.into());
                    if let Ok(Payload::Normal(proposal)) = decoded.map(|entry| entry.payload) {
                        let _ = proposal.command();
                    }
                }
            }
        }
        assert!(decode_entry(Bytes::new()).is_err());
    }

    #[test]
    fn impossible_memberships_are_refused() {
        let wire = |sets: &[&[u64]], ids: &[u64]| proto::Membership {
            voter_sets: sets.iter().map(|ids| proto::VoterSet { node_ids: ids.to_vec() }).collect(),
            members: ids.iter().map(|id| (&MemberRecord::from(&member(*id))).into()).collect(),
            tombstones: Vec::new(),
        };
        assert!(read_membership(wire(&[&[1]], &[1])).is_ok());
        assert!(read_membership(wire(&[&[1, 2]], &[1])).is_err());
        assert!(read_membership(wire(&[&[]], &[1])).is_err());
        assert!(read_membership(wire(&[&[1]], &[1, 1])).is_err());
    }
}
