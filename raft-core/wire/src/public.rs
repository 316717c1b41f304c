//! The modules that the public crates re-export, without what only our own crates need.

/// Encoding of typed commands, replies and states.
///
/// The encoding is postcard, a compact serde format with a published and frozen specification. It
/// is not self-describing: bytes must be decoded as the type that was encoded. Nodes and typed
/// clients check that by the descriptions of the module `schema`.
pub mod codec {
    #[cfg(feature = "json")]
    pub use crate::codec::Json;
    pub use crate::codec::{Undecodable, Unencodable, decode, encode, encode_to};
}

/// Idempotency keys that are bound to one request.
pub mod request {
    pub use crate::request::{KeyedAnswer, KeyedRequest};
}

/// Descriptions of commands, replies and states, and the check that one build reads the data of
/// another. The encoding stores neither names nor types, so the bytes alone reveal no edit.
pub mod schema {
    pub use crate::schema::{
        Comparison, QueryTypes, Schema, SchemaChange, Subject, Types, Unchecked,
    };
}

/// Byte format of a typed service's reply to a command.
pub mod typed_reply {
    pub use crate::typed_reply::TypedReply;
}
