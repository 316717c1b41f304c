//! Encodes the session table as records of the engine: one per session, and one per stored reply.
//!
//! | key | value |
//! |---|---|
//! | `session/`, client id (16 bytes) | encoded `SessionState` without client id and replies |
//! | `reply/`, client id, sequence (8 bytes, big-endian) | encoded `SessionReply` without it |

use bytes::Bytes;
use prost::Message as _;
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;

use crate::consensus::adapter::wire::{Malformed, read_position, wire_position};

/// Id of the client that owns a session, chosen by the client.
pub(crate) type ClientId = [u8; 16];

/// Key of a record and its new value, or `None` if the record is removed.
pub(crate) type RecordChange = (Vec<u8>, Option<Vec<u8>>);

const SESSION: &[u8] = b"session/";
const REPLY: &[u8] = b"reply/";

/// State of a session, without its replies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SessionHead {
    /// Log time of the last command.
    pub(crate) last_used_unix_ms: u64,
    /// Replies below this sequence number were removed. Never 0.
    pub(crate) lowest_unacknowledged: u64,
}

/// Reply to a command when it was first applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeptReply {
    /// Sequence number of the command in its session; never 0.
    pub(crate) sequence: u64,
    /// Position at which the command was applied.
    pub(crate) position: Position,
    /// Reply, or `None` if it was too long.
    pub(crate) reply: Option<Bytes>,
}

/// Decoded record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SessionRecord {
    /// Session.
    SessionHead(ClientId, SessionHead),
    /// Stored reply.
    Reply(ClientId, KeptReply),
}

/// Encodes the record of a session, or the removal of the record if `head` is `None`.
pub(crate) fn head(client: ClientId, head: Option<&SessionHead>) -> RecordChange {
    let value = head.map(|head| {
        let state = proto::SessionState {
            last_used_unix_ms: head.last_used_unix_ms,
            lowest_unacknowledged: head.lowest_unacknowledged,
            ..proto::SessionState::default()
        };
        state.encode_to_vec()
    });
    ([SESSION, &client].concat(), value)
}

/// Encodes the record of a reply.
pub(crate) fn reply(client: ClientId, kept: &KeptReply) -> RecordChange {
    let value = proto::SessionReply { sequence: 0, ..wire_reply(kept) };
    (reply_key(client, kept.sequence), Some(value.encode_to_vec()))
}

/// Encodes the removal of a reply's record.
pub(crate) fn no_reply(client: ClientId, sequence: u64) -> RecordChange {
    (reply_key(client, sequence), None)
}

/// Decodes a record. Returns `None` if it does not belong to the session table.
pub(crate) fn parse(key: &[u8], value: &[u8]) -> Result<Option<SessionRecord>, Malformed> {
    if let Some(client) = key.strip_prefix(SESSION) {
        let state = proto::SessionState::decode(value)?;
        return Ok(Some(SessionRecord::SessionHead(client_id(client)?, read_head(&state)?)));
    }
    let Some(rest) = key.strip_prefix(REPLY) else { return Ok(None) };
    let Some((client, sequence)) = rest.split_at_checked(16) else {
        return Err(Malformed("a reply's key is too short".into()));
    };
    let sequence = <[u8; 8]>::try_from(sequence)
        .map_err(|_| Malformed("a reply's key has the wrong length".into()))?;
    let wire = proto::SessionReply::decode(value)?;
    let wire = proto::SessionReply { sequence: u64::from_be_bytes(sequence), ..wire };
    Ok(Some(SessionRecord::Reply(client_id(client)?, read_reply(wire)?)))
}

/// Decodes a client id.
pub(crate) fn client_id(bytes: &[u8]) -> Result<ClientId, Malformed> {
    bytes.try_into().map_err(|_| Malformed("a client id is not 16 bytes".into()))
}

/// Decodes a session, without its replies.
pub(crate) fn read_head(wire: &proto::SessionState) -> Result<SessionHead, Malformed> {
    if wire.lowest_unacknowledged == 0 {
        return Err(Malformed("a session's lowest sequence is 0".into()));
    }
    Ok(SessionHead {
        last_used_unix_ms: wire.last_used_unix_ms,
        lowest_unacknowledged: wire.lowest_unacknowledged,
    })
}

/// Encodes a reply.
pub(crate) fn wire_reply(kept: &KeptReply) -> proto::SessionReply {
    proto::SessionReply {
        sequence: kept.sequence,
        position: Some(wire_position(kept.position)),
        reply: kept.reply.clone().unwrap_or_default(),
        omitted: kept.reply.is_none(),
    }
}

/// Decodes a reply.
pub(crate) fn read_reply(wire: proto::SessionReply) -> Result<KeptReply, Malformed> {
    let Some(position) = wire.position else {
        return Err(Malformed("a reply has no position".into()));
    };
    if wire.sequence == 0 {
        return Err(Malformed("a reply has no sequence".into()));
    }
    let reply = if wire.omitted { None } else { Some(Bytes::copy_from_slice(&wire.reply)) };
    Ok(KeptReply { sequence: wire.sequence, position: read_position(position), reply })
}

fn reply_key(client: ClientId, sequence: u64) -> Vec<u8> {
    [REPLY, &client, &sequence.to_be_bytes()].concat()
}
