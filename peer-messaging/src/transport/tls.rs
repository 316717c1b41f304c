//! TLS between two users: that of `telegraph-circuit`, with account keys and HTTP/2.

use rustls::{ClientConfig, Error, ServerConfig};
#[cfg(test)]
pub(crate) use telegraph_circuit::tls::to_spki;
pub(crate) use telegraph_circuit::tls::{caller, is_wrong_key};
use telegraph_proto::account::PublicKey;

use crate::crypto::key::AccountKey;

/// Application protocol: HTTP/2.
pub(crate) const ALPN: &[u8] = b"h2";
/// Application protocol of a reverse connection: HTTP/2, with the end that connects as its server.
pub(crate) const ALPN_REVERSE: &[u8] = b"telegraph-reverse-h2";

/// TLS identity of this account, for incoming and outgoing connections.
#[derive(Debug, Clone)]
pub(crate) struct Identity {
    /// Key that this end proves.
    pub(crate) public_key: PublicKey,
    /// The same identity for any application protocol, such as the relay's.
    pub(crate) shared: telegraph_circuit::tls::Identity,
}

impl Identity {
    /// Creates the identity. Fails only by a bug in this program.
    pub(crate) fn new(key: &AccountKey) -> Result<Self, Error> {
        let public_key = key.public_key();
        Ok(Self {
            public_key,
            shared: telegraph_circuit::tls::Identity::new(&key.to_pkcs8(), public_key)?,
        })
    }

    /// Returns the configuration for connections from any account, which [`caller`] then returns.
    pub(crate) fn server(&self) -> Result<ServerConfig, Error> {
        self.shared.server(&[ALPN, ALPN_REVERSE])
    }

    /// Returns the configuration for connections to the owner of `pinned`.
    pub(crate) fn client(&self, pinned: &PublicKey) -> Result<ClientConfig, Error> {
        self.shared.client(pinned, ALPN)
    }
}
