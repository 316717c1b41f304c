//! The key in `relay.key`.

use std::path::Path;
use std::{fmt, io};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ed25519_dalek::SigningKey;
use ed25519_dalek::pkcs8::DecodePrivateKey as _;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject as _;
use sha2::{Digest as _, Sha256};
use telegraph_proto::account::{AccountId, PublicKey};
use zeroize::Zeroizing;

use crate::pass::{self, Pass};
use crate::tls::{Identity, to_pkcs8};

/// Ed25519 key that the relays of a cluster prove, and with which its managers sign passes. It
/// gives no access to managers or messages.
///
/// - Wiped from memory when dropped; never printed.
#[derive(Clone)]
pub struct RelayKey(SigningKey);

impl RelayKey {
    /// Generates a key. Fails if the system has no randomness.
    pub fn generate() -> io::Result<Self> {
        let mut secret = Zeroizing::new([0; 32]);
        getrandom::fill(secret.as_mut_slice()).map_err(|it| io::Error::other(it.to_string()))?;
        Ok(Self::from_secret(&secret))
    }

    /// Reads a PEM file. Fails unless it holds an Ed25519 key; the error names file and remedy.
    pub fn read(path: &Path) -> io::Result<Self> {
        let pem = raft_core_base::disk::text::read_pem(path).map(Zeroizing::new);
        pem.and_then(|pem| Self::from_pem(&pem)).map_err(|error| {
            let remedy = match error.kind() {
                io::ErrorKind::PermissionDenied => "Let this user read it",
                io::ErrorKind::InvalidData => "If it is damaged, copy it again from a manager",
                _ => "`telegraph-manager certs init --if-missing --dir DIR` writes relay.key",
            };
            io::Error::new(error.kind(), format!("{}: {error}. {remedy}", path.display()))
        })
    }

    /// Decodes PKCS#8 in PEM. Fails with [`io::ErrorKind::InvalidData`] for other kinds of key.
    pub fn from_pem(pem: &[u8]) -> io::Result<Self> {
        let der = PrivatePkcs8KeyDer::from_pem_slice(pem).ok();
        let key = der.and_then(|der| SigningKey::from_pkcs8_der(der.secret_pkcs8_der()).ok());
        let wrong = "not an Ed25519 private key; expected unencrypted PEM";
        key.map(Self).ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, wrong))
    }

    /// Encodes the key for [`RelayKey::from_pem`].
    pub fn to_pem(&self) -> Zeroizing<String> {
        let line = Zeroizing::new(STANDARD.encode(to_pkcs8(self.0.as_bytes())));
        let parts = ["-----BEGIN PRIVATE KEY-----\n", &line, "\n-----END PRIVATE KEY-----\n"];
        Zeroizing::new(parts.concat())
    }

    /// Returns the key that clients expect of a relay.
    pub fn public_key(&self) -> PublicKey {
        self.0.verifying_key().into()
    }

    /// Creates the key from its secret bytes.
    pub fn from_secret(secret: &[u8; 32]) -> Self {
        Self(SigningKey::from_bytes(secret))
    }

    /// Signs and encodes a pass.
    pub fn issue(&self, pass: &Pass) -> Vec<u8> {
        pass::sign(pass.encode(), &self.0)
    }

    /// Returns the identity for TLS. Fails only by a bug.
    pub fn identity(&self) -> io::Result<Identity> {
        Identity::new(&to_pkcs8(self.0.as_bytes()), self.public_key()).map_err(io::Error::other)
    }

    /// Returns a pseudonym of a network: the same at all relays, and another for each callee.
    pub fn pseudonym(&self, callee: &AccountId, network: &str) -> u64 {
        let hash = Sha256::new_with_prefix(b"telegraph/relay-network/v1\0")
            .chain_update(self.0.as_bytes())
            .chain_update(callee.as_bytes())
            .chain_update(network)
            .finalize();
        u64::from_be_bytes(std::array::from_fn(|index| hash[index]))
    }
}

impl fmt::Debug for RelayKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RelayKey(…)")
    }
}
