//! A value of SQLite as it travels in a command or a reply.

use std::fmt;

use rusqlite::types::ValueRef;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

// Logs and backups contain this layout, so only append variants.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Value {
    Null,
    Integer(i64),
    Real(f64),
    Text(String),
    Blob(Blob),
    /// SQLite stores a text that is not UTF-8 as it is.
    RawText(Blob),
}

/// Bytes that are encoded in one piece, where a `Vec` would be encoded byte by byte.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Blob(pub(crate) Vec<u8>);

impl Value {
    pub(crate) fn as_ref(&self) -> ValueRef<'_> {
        match self {
            Value::Null => ValueRef::Null,
            Value::Integer(number) => ValueRef::Integer(*number),
            Value::Real(number) => ValueRef::Real(*number),
            Value::Text(text) => ValueRef::Text(text.as_bytes()),
            Value::Blob(Blob(bytes)) => ValueRef::Blob(bytes),
            Value::RawText(Blob(bytes)) => ValueRef::Text(bytes),
        }
    }
}

/// Passes bytes to a hash that no other value would give. Logs contain such hashes.
pub(crate) fn hash(value: ValueRef<'_>, mut update: impl FnMut(&[u8])) {
    let (tag, number, bytes) = match value {
        ValueRef::Null => (b'n', 0, &[][..]),
        ValueRef::Integer(number) => (b'i', number.cast_unsigned(), &[][..]),
        ValueRef::Real(number) => (b'r', number.to_bits(), &[][..]),
        ValueRef::Text(bytes) => (b't', bytes.len() as u64, bytes),
        ValueRef::Blob(bytes) => (b'b', bytes.len() as u64, bytes),
    };
    let mut head = [tag; 9];
    head[..8].copy_from_slice(&number.to_le_bytes());
    update(&head);
    if !bytes.is_empty() {
        update(bytes);
    }
}

/// Returns a checksum of a row. The sum of several does not depend on their order.
pub(crate) fn checksum<'a>(values: impl Iterator<Item = ValueRef<'a>>) -> u64 {
    let mut crc = 0;
    for value in values {
        hash(value, |bytes| crc = crc32c::crc32c_append(crc, bytes));
    }
    // A CRC is linear, so a plain sum could miss values that two rows have exchanged.
    let spread = (u64::from(crc) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    spread ^ (spread >> 29)
}

impl From<ValueRef<'_>> for Value {
    fn from(value: ValueRef<'_>) -> Value {
        match value {
            ValueRef::Null => Value::Null,
            ValueRef::Integer(number) => Value::Integer(number),
            ValueRef::Real(number) => Value::Real(number),
            ValueRef::Text(bytes) => String::from_utf8(bytes.to_vec())
                .map_or_else(|error| Value::RawText(Blob(error.into_bytes())), Value::Text),
            ValueRef::Blob(bytes) => Value::Blob(Blob(bytes.to_vec())),
        }
    }
}

impl Serialize for Blob {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Blob {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Blob, D::Error> {
        struct Bytes;

        impl de::Visitor<'_> for Bytes {
            type Value = Blob;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("bytes")
            }

            fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Blob, E> {
                Ok(Blob(bytes.to_vec()))
            }
        }

        deserializer.deserialize_bytes(Bytes)
    }
}
