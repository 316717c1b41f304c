//! Encodes the session table at the beginning of a snapshot as a `SessionTable`, after the table
//! of keys if there is one.

use std::io::{self, BufRead as _, BufReader, Read, Write};

use prost::Message as _;
use prost::encoding::{WireType, encode_key, encode_varint};
use telegraph_proto::raft as proto;

use crate::consensus::adapter::wire::Malformed;
use crate::consensus::sessions::keys::encoded::{self, EncodedKeys};
use crate::consensus::sessions::keys::{KEYS_MAX_BYTES, Keys};
use crate::consensus::sessions::limits::LIMITS;
use crate::consensus::sessions::record::{ClientId, client_id, read_head, read_reply, wire_reply};
use crate::consensus::sessions::{Session, Sessions, StoredReply};

/// Field number of `SessionTable.sessions`.
const SESSIONS_FIELD: u32 = 1;

/// Maximum size of an encoded table in bytes: all sessions and replies at their maximum size, with
/// 64 bytes for the keys and numbers of each.
pub(crate) const TABLE_MAX_BYTES: u64 =
    (LIMITS.sessions * 64 + LIMITS.replies * (LIMITS.reply_bytes + 64)) as u64;

/// Maximum size of both tables, in bytes.
pub(crate) const TABLES_MAX_BYTES: u64 = 1 + KEYS_MAX_BYTES + TABLE_MAX_BYTES;

/// Byte before the table of keys. No protobuf message begins with it, so a program without that
/// table refuses the snapshot.
const KEYS_MARK: u8 = 0;

impl Sessions {
    /// Returns the size of the encoded table in bytes; 0 if no session is open.
    pub(crate) fn encoded_len(&self) -> u64 {
        let lengths = self.open.iter().map(|(client, session)| {
            let mut front = Vec::new();
            let length = wire_session(client, session).encoded_len() as u64;
            put_front(length, &mut front);
            length + front.len() as u64
        });
        lengths.sum::<u64>() + self.keys.as_ref().map_or(0, |keys| 1 + keys.encoded_len())
    }

    /// Writes the encoded table, session by session.
    pub(crate) fn write(&self, to: &mut dyn Write) -> io::Result<()> {
        if let Some(keys) = &self.keys {
            to.write_all(&[KEYS_MARK])?;
            keys.write(to)?;
        }
        let mut bytes = Vec::new();
        for (client, session) in &self.open {
            bytes.clear();
            let wire = wire_session(client, session);
            put_front(wire.encoded_len() as u64, &mut bytes);
            bytes.extend(wire.encode_to_vec());
            to.write_all(&bytes)?;
        }
        Ok(())
    }

    /// Decodes a table of `length` bytes. Fails with `InvalidData` if the bytes are not a valid
    /// table.
    pub(crate) fn load(from: &mut dyn Read, length: u64) -> io::Result<Sessions> {
        let mut keys = None;
        let sessions = Sessions::load_after_keys(from, length, |mut from| {
            Ok(keys.insert(Keys::load(&mut from)?).encoded_len())
        })?;
        Ok(Sessions { keys, ..sessions })
    }

    /// Fails if [`Sessions::load`] would, but does not hold the table of keys in memory.
    pub(crate) fn verify(from: &mut dyn Read, length: u64) -> io::Result<()> {
        Sessions::load_after_keys(from, length, |mut from| encoded::verify(&mut from)).map(drop)
    }

    /// Decodes the sessions. `read_keys` reads the table of keys, and returns its length.
    fn load_after_keys(
        from: &mut dyn Read,
        length: u64,
        read_keys: impl FnOnce(&mut dyn Read) -> io::Result<u64>,
    ) -> io::Result<Sessions> {
        let mut from = BufReader::new(from.take(length));
        if from.fill_buf()?.first() != Some(&KEYS_MARK) {
            return Sessions::load_sessions(&mut from, length);
        }
        from.consume(1);
        let keys_length = read_keys(&mut from).map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => io::Error::new(io::ErrorKind::InvalidData, error),
            _ => error,
        })?;
        Sessions::load_sessions(&mut from, length - 1 - keys_length)
    }

    fn load_sessions(from: &mut dyn Read, length: u64) -> io::Result<Sessions> {
        let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
        if length > TABLE_MAX_BYTES {
            return Err(invalid(Malformed("the table of sessions is too long".into())));
        }
        let mut bytes = Vec::new();
        from.take(length).read_to_end(&mut bytes)?;
        if bytes.len() as u64 != length {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let table = proto::SessionTable::decode(bytes.as_slice());
        table.map_err(Malformed::from).and_then(read_table).map_err(invalid)
    }
}

impl EncodedKeys {
    /// Returns the number of bytes that [`EncodedKeys::write_marked`] writes.
    pub(crate) fn marked_len(&self) -> u64 {
        1 + self.encoded_len()
    }

    /// Writes the table as the beginning of a snapshot, which the sessions then follow.
    pub(crate) fn write_marked(&self, to: &mut dyn Write) -> io::Result<()> {
        to.write_all(&[KEYS_MARK])?;
        self.write(to)
    }
}

fn put_front(length: u64, to: &mut Vec<u8>) {
    encode_key(SESSIONS_FIELD, WireType::LengthDelimited, to);
    encode_varint(length, to);
}

fn wire_session(client: &ClientId, session: &Session) -> proto::SessionState {
    let replies = session.replies.iter().map(|kept: &StoredReply| wire_reply(&kept.as_record()));
    proto::SessionState {
        client_id: client.to_vec().into(),
        last_used_unix_ms: session.head.last_used_unix_ms,
        lowest_unacknowledged: session.head.lowest_unacknowledged,
        replies: replies.collect(),
    }
}

fn read_table(table: proto::SessionTable) -> Result<Sessions, Malformed> {
    let mut sessions = Sessions::default();
    for state in table.sessions {
        let client = client_id(&state.client_id)?;
        sessions.insert(client, read_head(&state)?)?;
        for reply in state.replies {
            sessions.insert_reply(client, read_reply(reply)?)?;
        }
    }
    Ok(sessions)
}
