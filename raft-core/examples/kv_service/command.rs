//! Replicated commands: changes of single keys, and their replies.

use bytes::Bytes;
use raft_core::command::codec::{self, Undecodable, Unencodable};
use raft_core::state_machine::Entry;
use serde::{Deserialize, Serialize, Serializer};

/// Version of the commands that are a list of changes. Their reply has a byte for each.
pub(crate) const PACK_VERSION: u32 = 2;

/// Value of a key, as the answer to a query. Clients read it as a `Vec<u8>`.
#[derive(Serialize)]
pub(crate) struct Value<'a>(#[serde(serialize_with = "as_bytes")] pub(crate) &'a [u8]);

/// A command. It borrows its contents, so that they are copied only once, into the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum KvCommand<'a> {
    /// Sets the value of a key.
    Put {
        key: &'a str,
        // Produces the same encoding without visiting each byte.
        #[serde(serialize_with = "as_bytes")]
        value: &'a [u8],
    },
    /// Removes a key.
    Delete { key: &'a str },
}

impl<'a> KvCommand<'a> {
    /// Encodes the change as a command.
    pub(crate) fn encode(&self) -> Result<Bytes, Unencodable> {
        codec::encode(self).map(Bytes::from)
    }

    /// Decodes a command.
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<KvCommand<'a>, Undecodable> {
        codec::decode(bytes)
    }
}

/// Passes the changes of an entry to `make`, and returns its reply.
pub(crate) fn execute<E>(
    entry: &Entry,
    mut make: impl FnMut(KvCommand<'_>) -> Result<Outcome, E>,
) -> Result<Bytes, E> {
    let reply = match entry.version {
        PACK_VERSION => codec::decode::<Vec<KvCommand<'_>>>(&entry.payload)
            .map(|pack| pack.into_iter().map(|change| Ok(make(change)? as u8)).collect()),
        _ => KvCommand::decode(&entry.payload).map(|change| make(change).map(Outcome::encode)),
    };
    reply.unwrap_or(Ok(Outcome::Refused.encode()))
}

/// Returns whether a command only removes keys, so that it is accepted on a low disk.
pub(crate) fn only_deletes(version: u32, payload: &[u8]) -> bool {
    let deletes = |change: KvCommand<'_>| matches!(change, KvCommand::Delete { .. });
    match version {
        PACK_VERSION => codec::decode(payload).is_ok_and(|it: Vec<_>| it.into_iter().all(deletes)),
        _ => KvCommand::decode(payload).is_ok_and(deletes),
    }
}

fn as_bytes<S: Serializer>(value: &&[u8], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_bytes(value)
}

/// Reply to a change: one byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The key did not exist before.
    New = 0,
    /// The key existed before.
    Known = 1,
    /// The command was not a valid change. All members reach the same result.
    Refused = 2,
}

impl Outcome {
    /// Encodes the reply.
    pub(crate) fn encode(self) -> Bytes {
        const BYTES: [u8; 3] = [0, 1, 2];
        let at = self as usize;
        Bytes::from_static(&BYTES[at..=at])
    }

    /// Decodes a reply; `None` if it is invalid.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Outcome> {
        match bytes {
            [0] => Some(Outcome::New),
            [1] => Some(Outcome::Known),
            [2] => Some(Outcome::Refused),
            _ => None,
        }
    }
}
