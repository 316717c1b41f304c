//! The text of an invitation link.
//!
//! After `telegraph:invite/` come, in base32: the length of [`Fields`] in two bytes, big-endian,
//! their protobuf, and the first four bytes of the SHA-256 of both. Only letters and digits count,
//! and the length marks the end. So a link needs no quotes in a shell, and survives mail and chat.

use data_encoding::BASE32_NOPAD;
use prost::Message as _;
use sha2::{Digest as _, Sha256};

/// Beginning of every link.
pub const PREFIX: &str = "telegraph:invite/";
/// Maximum number of addresses, and of fingerprints. Each can cost the reader a connection.
pub const MAX_ENTRIES: usize = 8;
const CHECKSUM_BYTES: usize = 4;

/// Content of a link. It grows by protobuf's rules: readers skip the fields that they do not know.
/// An operator's link has neither username nor key.
#[derive(Clone, prost::Message)]
pub struct Fields {
    /// Name of the person who invites.
    #[prost(string, tag = "1")]
    pub username: String,
    /// Key of their account.
    #[prost(bytes = "vec", tag = "2")]
    pub public_key: Vec<u8>,
    /// Id of their cluster.
    #[prost(bytes = "vec", tag = "3")]
    pub cluster_id: Vec<u8>,
    /// Addresses of its managers.
    #[prost(string, repeated, tag = "4")]
    pub managers: Vec<String>,
    /// Fingerprints of its authorities.
    #[prost(bytes = "vec", repeated, tag = "5")]
    pub fingerprints: Vec<Vec<u8>>,
    /// Number of its voters.
    #[prost(uint32, tag = "6")]
    pub voters: u32,
    /// Code with which a new account may register.
    #[prost(string, optional, tag = "7")]
    pub code: Option<String>,
    /// Version of the roster that the writer of the link knew.
    #[prost(uint64, tag = "8")]
    pub roster_version: u64,
}

impl Fields {
    /// Reads the link at the start of `symbols`, which are capitals and digits.
    pub fn read(symbols: &str) -> Option<Self> {
        let decode = |bytes| {
            BASE32_NOPAD.decode(symbols.as_bytes().get(..BASE32_NOPAD.encode_len(bytes))?).ok()
        };
        // Five bytes are the shortest whole group of base32.
        let length = 2 + usize::from(u16::from_be_bytes(*decode(5)?.first_chunk()?));
        let bytes = decode(length + CHECKSUM_BYTES)?;
        let (content, checksum) = bytes.split_at_checked(length)?;
        Sha256::digest(content).starts_with(checksum).then_some(())?;
        Self::decode(&content[2..]).ok()
    }
}

/// Returns the link with these encoded fields, which the limits keep far below 64 KiB.
pub fn frame(fields: &[u8]) -> String {
    let mut bytes = [&(fields.len() as u16).to_be_bytes(), fields].concat();
    let checksum = Sha256::digest(&bytes);
    bytes.extend(&checksum[..CHECKSUM_BYTES]);
    format!("{PREFIX}{}", BASE32_NOPAD.encode(&bytes).to_ascii_lowercase())
}
