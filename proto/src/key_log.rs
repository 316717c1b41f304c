//! The key log: a hash chain of names and their keys, and managers' signatures of its heads.

use ed25519_dalek::{Signature, VerifyingKey};
use prost::Message as _;
use sha2::{Digest as _, Sha256};

use crate::account::{AccountId, Username};
use crate::identity::SignedCheckpoint;

/// Maximum number of entries in a reply: 128 KiB.
pub const PAGE: usize = 4096;

/// Maximum number of entries that a client reads: 128 MiB.
pub const MAX_ENTRIES: u64 = 4 << 20;

/// A [`name_tag`], and then a [`key_tag`].
pub type Entry = [u8; 32];

/// Half of a SHA-256.
pub type Tag = [u8; 16];

/// Returns the tag of a name in a cluster.
pub fn name_tag(cluster_id: &[u8; 16], username: &Username) -> Tag {
    let hash = Sha256::new_with_prefix(cluster_id).chain_update(username.as_str());
    tags(&hash.finalize().into()).0
}

/// Returns the tag of an account's key.
pub fn key_tag(account_id: &AccountId) -> Tag {
    tags(account_id.as_bytes()).0
}

/// Returns the entry that gives a name to an account.
pub fn entry(cluster_id: &[u8; 16], username: &Username, account_id: &AccountId) -> Entry {
    let halves = [name_tag(cluster_id, username), key_tag(account_id)];
    std::array::from_fn(|at| halves.as_flattened()[at])
}

/// Returns the tags of an entry's name and key.
pub fn tags(entry: &Entry) -> (Tag, Tag) {
    let (halves, _) = entry.as_chunks();
    (halves[0], halves[1])
}

/// End of a chain of entries; by default, of none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Head {
    /// Number of entries.
    pub size: u64,
    /// SHA-256 of the former hash and the last entry.
    pub hash: [u8; 32],
}

impl Head {
    /// Returns the head after further entries.
    #[must_use]
    pub fn after(self, entries: &[Entry]) -> Self {
        entries.iter().fold(self, |head, entry| Self {
            size: head.size + 1,
            hash: Sha256::new_with_prefix(head.hash).chain_update(entry).finalize().into(),
        })
    }
}

/// Head that one manager has signed. Whether that manager counts is up to the roster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Checkpoint {
    /// Id for which statements are signed.
    pub cluster_id: [u8; 16],
    /// Id that changes with a restore.
    pub instance_id: [u8; 16],
    /// End of the manager's log.
    pub head: Head,
    /// Time on the manager's clock, in milliseconds since 1970.
    pub unix_ms: u64,
    /// Ed25519 key of the manager.
    pub signer: [u8; 32],
    signature: [u8; 64],
}

impl Checkpoint {
    /// Creates a checkpoint. `sign` signs with the secret key of `signer`.
    pub fn new(
        [cluster_id, instance_id]: [[u8; 16]; 2],
        head: Head,
        unix_ms: u64,
        signer: [u8; 32],
        sign: impl FnOnce(&[u8]) -> [u8; 64],
    ) -> Self {
        let bare = Self { cluster_id, instance_id, head, unix_ms, signer, signature: [0; 64] };
        Self { signature: sign(&bare.signed_bytes()), ..bare }
    }

    /// Reads an encoded checkpoint; `None` unless its signer has signed it.
    pub fn verify(bytes: &[u8]) -> Option<Self> {
        let wire = SignedCheckpoint::decode(bytes).ok()?;
        let read = Self {
            cluster_id: wire.cluster_id.try_into().ok()?,
            instance_id: wire.instance_id.try_into().ok()?,
            head: Head { size: wire.size, hash: wire.head.try_into().ok()? },
            unix_ms: wire.unix_ms,
            signer: wire.public_key.try_into().ok()?,
            signature: wire.signature.try_into().ok()?,
        };
        let key = VerifyingKey::from_bytes(&read.signer).ok()?;
        key.verify_strict(&read.signed_bytes(), &Signature::from_bytes(&read.signature)).ok()?;
        Some(read)
    }

    /// Returns an encoded `SignedCheckpoint`.
    pub fn encode(&self) -> Vec<u8> {
        let wire = SignedCheckpoint {
            cluster_id: self.cluster_id.into(),
            instance_id: self.instance_id.into(),
            size: self.head.size,
            head: self.head.hash.into(),
            unix_ms: self.unix_ms,
            public_key: self.signer.into(),
            signature: self.signature.into(),
        };
        wire.encode_to_vec()
    }

    fn signed_bytes(&self) -> Vec<u8> {
        let (size, time) = (self.head.size.to_be_bytes(), self.unix_ms.to_be_bytes());
        let domain = b"telegraph/checkpoint/v1\0".as_slice();
        [domain, &self.cluster_id, &self.instance_id, &size, &self.head.hash, &time].concat()
    }
}
