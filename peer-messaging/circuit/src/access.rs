//! A manager's reply about relays, validated.

use std::net::SocketAddr;
use std::num::NonZeroU16;

use sha2::{Digest as _, Sha256};
use telegraph_proto::account::{AccountId, PublicKey};

use crate::error::Error;
use crate::pass::Pass;

/// TCP port of a relay, unless another one is given.
pub const DEFAULT_PORT: u16 = 7443;
/// Maximum number of relays: with default limits, enough for a quarter of a million people online.
const MAX_RELAYS: usize = 64;
/// Number of relays at which an account is reached, so that one may fail.
const HOMES: usize = 2;

/// Addresses and key of the relays, and a pass that is signed with that key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    addresses: Vec<String>,
    pub(crate) key: PublicKey,
    pub(crate) signed_pass: Vec<u8>,
    pass: Pass,
}

impl Access {
    /// Validates a reply. Fails with [`Error::Invalid`] or [`Error::BadPass`]. The expiry is left
    /// to the relay, because this machine's clock may be wrong.
    pub fn new(
        mut addresses: Vec<String>,
        public_key: &[u8],
        pass: Vec<u8>,
    ) -> Result<Self, Error> {
        check_addresses(&addresses)?;
        addresses.sort_unstable();
        addresses.dedup();
        let key = PublicKey::from_slice(public_key).map_err(|_| Error::BadPass)?;
        Ok(Self { addresses, key, pass: Pass::verify(&pass, &key)?, signed_pass: pass })
    }

    /// Returns the one or two relays at which an account keeps its lines. Adding or removing one
    /// relay changes at most one of them. The ranking is part of the protocol.
    pub fn homes(&self, account_id: &AccountId) -> Vec<String> {
        let of_account = Sha256::new_with_prefix(b"telegraph/relay-home/v1\0")
            .chain_update(account_id.as_bytes());
        let mut ranked = self.addresses.clone();
        ranked.sort_by_cached_key(|address| -> [u8; 32] {
            of_account.clone().chain_update(address).finalize().into()
        });
        ranked.truncate(HOMES);
        ranked
    }

    /// Account of the pass.
    pub fn account_id(&self) -> AccountId {
        self.pass.account_id
    }

    /// Returns `true` if both are for the same relays and login, whenever they expire.
    pub fn is_equivalent(&self, other: &Self) -> bool {
        let login = |it: &Self| (it.pass.account_id, it.pass.device_id, it.pass.login_unix_ms);
        self.addresses == other.addresses && self.key == other.key && login(self) == login(other)
    }

    /// Expiry of the pass, in milliseconds since 1970.
    pub fn expires_unix_ms(&self) -> u64 {
        self.pass.expires_unix_ms
    }
}

/// Fails with [`Error::Invalid`] unless there are 1 to 64 addresses that a client could dial.
pub fn check_addresses(addresses: &[String]) -> Result<(), Error> {
    if !(1..=MAX_RELAYS).contains(&addresses.len()) {
        return Err(Error::Invalid("the list of relays must have 1 to 64 addresses"));
    }
    match addresses.iter().all(|address| is_address(address)) {
        true => Ok(()),
        false => {
            Err(Error::Invalid("a relay's address must be the HOST:PORT at which people reach it"))
        }
    }
}

pub(crate) fn is_address(text: &str) -> bool {
    if let Ok(address) = text.parse::<SocketAddr>() {
        return address.port() != 0 && !address.ip().is_unspecified();
    }
    text.split_once(':').is_some_and(|(host, port)| {
        port.parse::<NonZeroU16>().is_ok()
            && host.len() <= 253
            && host.bytes().any(|byte| byte.is_ascii_alphabetic())
            && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
    })
}
