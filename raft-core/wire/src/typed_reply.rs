//! Byte format of a typed service's reply to a command.
//!
//! | first byte | rest | meaning |
//! |---|---|---|
//! | 0 | the reply, encoded by [`codec`] | the command was applied |
//! | 1 | empty | the command could not be decoded or stored, and changed nothing |
//! | 2 | empty | the command was applied, and its reply cannot be encoded |
//!
//! Replicas store these bytes with their sessions, so the format never changes.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::codec::{self, Undecodable, Unencodable};

/// First byte before the state machine's reply.
const REPLY: u8 = 0;

/// The only byte. Replies are stored and compared, so they must not depend on a build's error
/// messages.
const UNDECODABLE: u8 = 1;

/// The only byte.
const UNENCODABLE: u8 = 2;

/// Outcome of a command in a typed state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TypedReply<R> {
    /// The command was applied.
    Reply(R),
    /// The command could not be decoded or stored, and changed nothing.
    Undecodable,
    /// The command was applied, but its reply cannot be encoded.
    Unencodable,
}

impl<R: Serialize> TypedReply<R> {
    /// Encodes the reply. A reply that cannot be encoded becomes [`TypedReply::Unencodable`].
    pub fn encode(&self) -> Bytes {
        encode_with(self, codec::encode).unwrap_or(Bytes::from_static(&[UNENCODABLE]))
    }
}

/// Encodes the reply with an encoder that may check more, and returns its error.
pub fn encode_with<R>(
    reply: &TypedReply<R>,
    encode: impl FnOnce(&R) -> Result<Vec<u8>, Unencodable>,
) -> Result<Bytes, Unencodable> {
    Ok(match reply {
        TypedReply::Reply(reply) => [&[REPLY], encode(reply)?.as_slice()].concat().into(),
        TypedReply::Undecodable => Bytes::from_static(&[UNDECODABLE]),
        TypedReply::Unencodable => Bytes::from_static(&[UNENCODABLE]),
    })
}

/// Returns whether an encoded reply says that its command changed nothing.
#[must_use]
pub fn is_void(reply: &[u8]) -> bool {
    reply == [UNDECODABLE]
}

impl<R: DeserializeOwned> TypedReply<R> {
    /// Decodes a reply.
    pub fn decode(bytes: &[u8]) -> Result<TypedReply<R>, Undecodable> {
        match bytes.split_first() {
            Some((&REPLY, body)) => Ok(TypedReply::Reply(codec::decode(body)?)),
            Some((&UNDECODABLE, [])) => Ok(TypedReply::Undecodable),
            Some((&UNENCODABLE, [])) => Ok(TypedReply::Unencodable),
            Some((kind, _)) => Err(Undecodable::new(format!("unknown reply kind {kind}"))),
            None => Err(Undecodable::new("the reply is empty")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verdicts_are_pinned_byte_for_byte() {
        let pinned: [(TypedReply<u64>, &[u8]); 3] = [
            (TypedReply::Reply(300), &[0, 0xac, 2]),
            (TypedReply::Undecodable, &[1]),
            (TypedReply::Unencodable, &[2]),
        ];
        for (reply, bytes) in pinned {
            assert_eq!(reply.encode().as_ref(), bytes);
            assert_eq!(TypedReply::decode(bytes).unwrap(), reply);
        }
    }

    #[test]
    fn what_is_no_verdict_is_an_error() {
        for bytes in [&[][..], &[3], &[0], &[0, 1, 1], &[1, 1], &[2, 0]] {
            assert!(TypedReply::<u64>::decode(bytes).is_err(), "{bytes:?}");
        }
    }
}
