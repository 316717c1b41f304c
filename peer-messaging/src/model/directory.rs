//! Interface to the directory that locates users. Only signed data from it is trusted.

use std::net::SocketAddr;

use futures_util::future::BoxFuture;
use telegraph_proto::account::{AccountId, PublicKey, Username};
use telegraph_proto::handover::Handover;

/// Directory entry of a user.
///
/// - The owner of `public_key` signed the username and the addresses. The directory has verified
///   the signatures.
/// - `account_id` is the hash of `public_key`. The messenger checks it again.
#[derive(Debug, Clone, PartialEq)]
pub struct Contact {
    /// Account of the user.
    pub account_id: AccountId,
    /// Name of the user.
    pub username: Username,
    /// Key that the user proves in TLS.
    pub public_key: PublicKey,
    /// Addresses to try, in this order. At most 8 are used. Empty if the user cannot be reached.
    pub addresses: Vec<SocketAddr>,
    /// Sequence number of the statement that contains the addresses; 0 if there never was one.
    pub address_sequence: u64,
    /// Whether the directory considers the user online. This is not signed, and only serves to
    /// say why a message waits.
    pub is_online: bool,
}

/// A directory's judgement of a key.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Confirmation {
    /// The directory has no more evidence than its answer.
    Unchecked,
    /// The evidence is incomplete. The contact is marked until [`crate::Messenger::recheck_key`].
    Unconfirmed,
    /// The key has the name, by these handovers from its first key. The former keys are refused
    /// from now on, and a conversation with one of them follows unless it is verified.
    Confirmed(Vec<Handover>),
    /// The former keys have signed these handovers, and are refused from now on. That may have been
    /// a thief, so the conversation is held until the user accepts the new key.
    Replaced(Vec<Handover>),
}

impl Confirmation {
    pub(crate) fn handovers(&self) -> &[Handover] {
        match self {
            Self::Confirmed(all) | Self::Replaced(all) => all,
            _ => &[],
        }
    }
}

/// Key to which a name is pinned, with what is known about it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PinnedKey {
    /// The name.
    pub username: Username,
    /// Account of the key.
    pub account_id: AccountId,
    /// Whether the key was taken on incomplete evidence, and was not confirmed since.
    pub is_unconfirmed: bool,
    /// Whether its owner has replaced it. Nothing is taken from it, or sent to it.
    pub is_retired: bool,
    /// Time at which its owner made it in place of the key that was pinned before, in milliseconds
    /// since 1970. Earlier messages may be those of a thief.
    pub new_since_unix_ms: Option<u64>,
}

/// Error of a failed lookup.
#[derive(Debug, Clone, thiserror::Error)]
pub enum DirectoryError {
    /// No account has that name or id. The directory is certain of it.
    #[error("the server knows no such user")]
    Unknown,
    /// The directory cannot answer now, but may answer later.
    #[error("failed to look up the user on the server: {0}")]
    Unavailable(String),
}

/// Source of addresses and keys of users. The messenger queries it at first contact, and again if a
/// user is not reached at the known addresses.
///
/// Implementations return only data that the user has signed, and verify it first. Addresses may
/// be outdated, but not forged. Any key can sign any name, so the key at a first contact is only as
/// true as the directory. Implementations limit the duration of each query themselves.
pub trait Directory: Send + Sync + 'static {
    /// Looks up the user with this name. Fails with [`DirectoryError::Unknown`] only if it is
    /// certain that there is none.
    fn lookup<'a>(
        &'a self,
        username: &'a Username,
    ) -> BoxFuture<'a, Result<Contact, DirectoryError>>;

    /// Looks up the owner of this account, to identify the unknown sender of a message. The
    /// returned name must lead back to the same account. Fails like [`Directory::lookup`].
    fn by_account<'a>(
        &'a self,
        account_id: &'a AccountId,
    ) -> BoxFuture<'a, Result<Contact, DirectoryError>>;

    /// Judges the key of an answer before it is pinned, or if another is (`_is_change`). After an
    /// error, the answer is ignored.
    fn confirm<'a>(
        &'a self,
        _contact: &'a Contact,
        _is_change: bool,
    ) -> BoxFuture<'a, Result<Confirmation, DirectoryError>> {
        Box::pin(async { Ok(Confirmation::Unchecked) })
    }

    /// Returns `true` if another clock agrees with that of this machine, which has jumped by more
    /// than a day. Until then, the jump deletes no message. By default the clock is trusted.
    fn confirms_clock(&self) -> BoxFuture<'_, bool> {
        Box::pin(async { true })
    }

    /// Returns evidence of what this directory has seen, for [`Directory::hear`] at a contact.
    fn testimony(&self) -> Vec<u8> {
        Vec::new()
    }

    /// Takes a contact's testimony, which is not verified. Called once for each connection.
    fn hear(&self, _from: &Username, _testimony: &[u8]) {}

    /// Reports a call by an unknown key, which may be the new one of a contact.
    fn meet_stranger(&self) {}
}
