//! Ids of 16 bytes, each a type of its own, so that none is passed in place of another.

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use thiserror::Error;

/// Length of an id, in bytes.
const BYTES: usize = 16;

/// Error of bytes or text that are no id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("invalid id: expected 16 bytes, written as 32 hexadecimal digits")]
pub struct InvalidId;

macro_rules! ids {
    ($($(#[$doc:meta])+ $name:ident;)+) => { $(
        $(#[$doc])+
        ///
        /// The text form is 32 hexadecimal digits.
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name([u8; BYTES]);

        impl $name {
            /// Creates an id from its bytes.
            #[must_use]
            pub const fn new(bytes: [u8; BYTES]) -> $name {
                $name(bytes)
            }

            /// Returns the bytes.
            #[must_use]
            pub const fn as_bytes(&self) -> &[u8; BYTES] {
                &self.0
            }
        }

        impl From<[u8; BYTES]> for $name {
            fn from(bytes: [u8; BYTES]) -> $name {
                $name(bytes)
            }
        }

        impl From<$name> for Bytes {
            fn from(id: $name) -> Bytes {
                Bytes::copy_from_slice(&id.0)
            }
        }

        impl TryFrom<&[u8]> for $name {
            type Error = InvalidId;

            fn try_from(bytes: &[u8]) -> Result<$name, InvalidId> {
                bytes.try_into().map($name).map_err(|_| InvalidId)
            }
        }

        impl AsRef<[u8]> for $name {
            fn as_ref(&self) -> &[u8] {
                &self.0
            }
        }

        impl PartialEq<$name> for [u8] {
            fn eq(&self, id: &$name) -> bool {
                self == id.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self)
            }
        }

        impl FromStr for $name {
            type Err = InvalidId;

            fn from_str(text: &str) -> Result<$name, InvalidId> {
                let mut id = [0; BYTES];
                hex::decode_to_slice(text, &mut id).map_err(|_| InvalidId)?;
                Ok($name(id))
            }
        }
    )+ };
}

ids! {
    /// Id of a cluster.
    ClusterId;

    /// Id of a client session.
    SessionId;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_read_as_it_is_written() {
        let id = ClusterId::new([0xab; 16]);
        assert_eq!(id.to_string(), "ab".repeat(16));
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!(format!("{id:?}"), format!("ClusterId({id})"));
        assert_eq!(ClusterId::try_from(&[0xab; 16][..]), Ok(id));
        for wrong in ["", "ab", &"ab".repeat(17), &"zz".repeat(16)] {
            assert_eq!(wrong.parse::<ClusterId>(), Err(InvalidId));
        }
        assert_eq!(ClusterId::try_from(&[0; 15][..]), Err(InvalidId));
    }
}
