//! Idempotency keys that are bound to one request.

use sha2::{Digest as _, Sha256};

use crate::answer::Answer;
use crate::key::IdempotencyKey;
use crate::position::Position;

/// An idempotency key, and the hash of the request for which it stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyedRequest {
    /// The key.
    pub key: IdempotencyKey,
    /// The first 8 bytes of the request's SHA-256, as a big-endian number.
    pub hash: u64,
}

impl KeyedRequest {
    /// Binds a key to what your caller has asked for, such as the body of its HTTP request. Each
    /// retry must give the same bytes, also after an upgrade of your service. An encoded command
    /// does not if it has a `HashMap`, a fresh id or a new field.
    pub fn new(key: impl Into<IdempotencyKey>, request: impl AsRef<[u8]>) -> KeyedRequest {
        let mut hash = [0; 8];
        hash.copy_from_slice(&Sha256::digest(request.as_ref())[..8]);
        KeyedRequest { key: key.into(), hash: u64::from_be_bytes(hash) }
    }
}

/// The typed reply to a [`KeyedRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyedAnswer<T> {
    /// Position at which the command was applied.
    pub position: Position,
    /// The reply.
    pub value: T,
    /// Whether an earlier attempt had applied the command. That can be an attempt of the same
    /// call, whose reply was lost.
    pub replayed: bool,
}

impl<T> KeyedAnswer<T> {
    /// Adds to an answer whether it was replayed.
    pub fn new(Answer { position, value }: Answer<T>, replayed: bool) -> KeyedAnswer<T> {
        KeyedAnswer { position, value, replayed }
    }
}
