//! Bytes and secrets, for serde.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::identity::SignedStatement;

/// Bytes, encoded as base64.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(transparent)]
pub struct Base64(
    #[serde(serialize_with = "serialize", deserialize_with = "deserialize")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub Vec<u8>,
);

impl fmt::Debug for Base64 {
    // Sealed keys and tokens have this type, so a log may show only their length.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Base64({} bytes)", self.0.len())
    }
}

impl Base64 {
    /// Encodes a statement.
    pub fn statement(statement: &SignedStatement) -> Self {
        Self(statement.encode_to_vec())
    }

    /// Decodes a statement; `None` if the bytes are not one. Does not verify it.
    pub fn to_statement(&self) -> Option<SignedStatement> {
        SignedStatement::decode(self.0.as_slice()).ok()
    }
}

fn serialize<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&STANDARD.encode(bytes))
}

fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
    let text = String::deserialize(from)?;
    STANDARD.decode(text).map_err(|_| D::Error::custom("not base64"))
}

/// Text that must never appear in a log.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(transparent)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}
