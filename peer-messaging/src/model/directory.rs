//! Interface to the directory that locates users. Only signed data from it is trusted.

use std::net::SocketAddr;

use futures_util::future::BoxFuture;
use telegraph_proto::account::{AccountId, PublicKey, Username};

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

/// Error of a failed lookup.
#[derive(Debug, Clone, thiserror::Error)]
pub enum DirectoryError {
    /// No account has that name or id. The directory is certain of it.
    #[error("nobody is called that")]
    Unknown,
    /// The directory cannot answer now, but may answer later.
    #[error("the directory does not answer: {0}")]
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
}
