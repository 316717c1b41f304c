//! A manager's description of a user, believed only as far as that user signed it.

use std::net::SocketAddr;

use telegraph_proto::account::{AccountId, PublicKey, Username};
use telegraph_proto::identity::{AddressBody, RegisterBody, SignedStatement, StatementKind};
use telegraph_proto::rest;
use telegraph_proto::statement::{self, StatementError};

/// Maximum number of addresses tried for a user.
const MAX_ADDRESSES: usize = 8;

/// User as described by their own signatures.
///
/// - `account_id` is the hash of `public_key`, whose owner signed the name `username`.
/// - `addresses` are those that the key's owner signed, never any added by a manager.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Person {
    pub(crate) username: Username,
    pub(crate) account_id: AccountId,
    pub(crate) public_key: PublicKey,
    /// Registration as it was signed. Answers of different managers are compared by it.
    pub(crate) register: SignedStatement,
    pub(crate) addresses: Vec<SocketAddr>,
    /// Number of the address statement; 0 when no address was ever announced.
    pub(crate) address_sequence: u64,
    /// Presence as reported by the manager; it is not signed.
    pub(crate) online: bool,
}

/// Reason why an answer about a user is not believed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VerificationError {
    /// A part is missing or cannot be parsed.
    #[error("the server's answer is malformed: {0}; tell the server's operator")]
    Malformed(&'static str),
    /// The answer is about another user.
    #[error("the server answered about {found} instead of {asked}: tell the server's operator")]
    WrongUser {
        /// Name that was requested.
        asked: String,
        /// Name in the answer.
        found: String,
    },
    /// A signature is missing or wrong, or belongs to another cluster.
    #[error(
        "the server's answer is not signed by the person it is about: {}; tell the operator",
        .0.stable_text()
    )]
    Signature(#[from] StatementError),
    /// Managers name different keys for the same user.
    #[error("servers disagree about the key of {0}: tell their operator")]
    ConflictingKeys(String),
}

impl Person {
    /// Verifies `peer` for the cluster `cluster_id`. Fails with the first check that does not hold.
    pub(crate) fn verify(
        peer: &rest::Peer,
        cluster_id: &[u8; 16],
    ) -> Result<Self, VerificationError> {
        let malformed = VerificationError::Malformed;
        let username =
            Username::parse(&peer.username).map_err(|_| malformed("invalid username"))?;
        let public_key = PublicKey::from_slice(&peer.public_key.0)
            .map_err(|_| malformed("invalid public key"))?;
        let account_id = public_key.account_id();
        if peer.account_id.parse::<AccountId>() != Ok(account_id) {
            return Err(malformed("the account id does not match the key"));
        }
        let register = peer
            .register_statement
            .to_statement()
            .ok_or(malformed("invalid registration statement"))?;
        let body: RegisterBody =
            statement::verify(&register, cluster_id, StatementKind::Register, &public_key)?;
        if Username::parse(&body.username).as_ref() != Ok(&username) {
            let (asked, found) = (username.to_string(), body.username);
            return Err(VerificationError::WrongUser { asked, found });
        }
        if body.public_key != public_key.as_bytes() {
            return Err(malformed("the user's key differs from the registered key"));
        }
        let (addresses, address_sequence) =
            signed_addresses(peer.address_statement.as_ref(), cluster_id, &public_key)?;
        let online = peer.status == rest::Status::Online;
        Ok(Self { username, account_id, public_key, register, addresses, address_sequence, online })
    }

    /// Rejects an answer about a name other than the requested one.
    pub(crate) fn expect_name(self, asked: &Username) -> Result<Self, VerificationError> {
        if self.username == *asked {
            return Ok(self);
        }
        let (asked, found) = (asked.to_string(), self.username.to_string());
        Err(VerificationError::WrongUser { asked, found })
    }
}

fn signed_addresses(
    statement: Option<&rest::Base64>,
    cluster_id: &[u8; 16],
    key: &PublicKey,
) -> Result<(Vec<SocketAddr>, u64), VerificationError> {
    let Some(statement) = statement else { return Ok((Vec::new(), 0)) };
    let statement = statement
        .to_statement()
        .ok_or(VerificationError::Malformed("invalid address statement"))?;
    let body: AddressBody = statement::verify(&statement, cluster_id, StatementKind::Address, key)?;
    let addresses = body.addresses.iter().take(MAX_ADDRESSES).filter_map(|a| a.parse().ok());
    Ok((addresses.collect(), statement.sequence))
}

#[cfg(test)]
mod tests;
