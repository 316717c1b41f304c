//! The cluster's private certificate authority, and the single certificate that all managers share.
//!
//! In this version, one stolen manager key compromises the whole cluster: its holder can speak as
//! any manager. Keep `ca.key` off the managers. They need only the other three files.

mod roster;

/// Change of the authority in three steps, with [`Files::rotate`].
pub mod rotation {
    pub use raft_core_ops::internal::certs::rotation::RotationStep;
}

use std::path::{Path, PathBuf};

use raft_core::Tls;
use raft_core_ops::internal::certs as shared;
pub(crate) use raft_core_ops::internal::certs::certificates_in;
pub use raft_core_ops::internal::certs::{CertificateError, fingerprint};

use crate::config::program::PROGRAM;

/// Name in every manager's certificate, regardless of its address. Clients and managers check it.
pub const SERVER_NAME: &str = PROGRAM.name;

/// Credentials of a manager, all three in PEM.
#[derive(Clone)]
pub struct Credentials {
    /// The authority's certificate.
    pub ca_pem: Vec<u8>,
    /// The managers' certificate.
    pub cert_pem: Vec<u8>,
    /// The private key of that certificate, PKCS#8.
    pub key_pem: Vec<u8>,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Credentials(…)")
    }
}

impl From<Credentials> for Tls {
    fn from(credentials: Credentials) -> Self {
        Self {
            ca_pem: credentials.ca_pem,
            cert_pem: credentials.cert_pem,
            key_pem: credentials.key_pem,
            server_name: SERVER_NAME.into(),
            files: None,
        }
    }
}

/// Private authority that can sign certificates.
#[derive(Debug)]
pub struct Authority(shared::Authority);

/// Creates a new authority: a P-256 key and its self-signed certificate.
pub fn generate_authority() -> Result<Authority, CertificateError> {
    shared::generate_authority(PROGRAM).map(Authority)
}

impl Authority {
    /// Reads an authority from `ca` and `ca_key`. A foreign one can only sign rosters.
    pub fn read(files: &Files) -> Result<Authority, CertificateError> {
        shared::Authority::read(&files.shared()).map(Authority)
    }

    /// The authority's certificate.
    pub fn ca_pem(&self) -> &[u8] {
        self.0.ca_pem()
    }

    /// Issues the managers' certificate for [`SERVER_NAME`], `localhost`, the loopback addresses
    /// and `hosts` (DNS names or IP addresses). It is valid for both servers and clients.
    pub fn issue(&self, hosts: &[String]) -> Result<Credentials, CertificateError> {
        let Tls { ca_pem, cert_pem, key_pem, .. } = self.0.issue(hosts)?;
        Ok(Credentials { ca_pem, cert_pem, key_pem })
    }

    /// Issues a certificate that is not a manager's, and so must open nothing.
    #[cfg(feature = "testing")]
    pub fn issue_client(&self, name: &str) -> Result<Credentials, CertificateError> {
        let Tls { ca_pem, cert_pem, key_pem, .. } = self.0.issue_client(name)?;
        Ok(Credentials { ca_pem, cert_pem, key_pem })
    }
}

/// The files of a certificate directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Files {
    /// The authority's certificate, for managers and all clients.
    pub ca: PathBuf,
    /// The authority's key, only for the issuer of certificates.
    pub ca_key: PathBuf,
    /// The managers' certificate.
    pub cert: PathBuf,
    /// The managers' key.
    pub key: PathBuf,
}

impl Files {
    /// Returns the paths of `ca.pem`, `ca.key`, `manager.pem` and `manager.key` in a directory. The
    /// authority's key may also be kept elsewhere.
    pub fn of(directory: &Path) -> Self {
        let shared::Files { ca, ca_key, cert, key, .. } = shared::Files::of(PROGRAM, directory);
        Self { ca, ca_key, cert, key }
    }

    /// Creates an authority and a certificate for `hosts`, and writes them to files. Only their
    /// owner can read the keys. Fails with [`CertificateError::Exists`] if any of the files exists.
    pub fn initialise(&self, hosts: &[String]) -> Result<(), CertificateError> {
        self.shared().initialise(hosts)
    }

    /// Works like [`Files::initialise`], but keeps the files that managers need if they exist. What
    /// an interrupted call has left is completed, or replaced if it has no authority yet.
    pub fn initialise_if_missing(&self, hosts: &[String]) -> Result<(), CertificateError> {
        self.shared().initialise_if_missing(hosts)
    }

    /// Replaces the managers' certificate and its key. The new certificate is valid for all names
    /// of the old one and for `hosts`.
    ///
    /// The authority must have been created by [`Files::initialise`]. Otherwise this fails with
    /// [`CertificateError::Foreign`]. Fails with [`CertificateError::NotACertificate`] if the old
    /// file is not a certificate.
    pub fn renew(&self, hosts: &[String]) -> Result<(), CertificateError> {
        self.shared().renew(hosts)
    }

    /// Takes the next of three steps to another authority. Between two of them, the changed files
    /// have to reach all nodes, and after the first one `ca.pem` also the clients. A step that
    /// was interrupted is repeated.
    pub fn rotate(&self) -> Result<rotation::RotationStep, CertificateError> {
        self.shared().rotate()
    }

    /// Reads the files that a manager needs, but not the authority's key. The manager will also
    /// look for renewed files at the same paths.
    pub fn read(&self) -> Result<Tls, CertificateError> {
        self.shared().read()
    }

    pub(crate) fn shared(&self) -> shared::Files {
        let Self { ca, ca_key, cert, key } = self.clone();
        shared::Files { program: PROGRAM, ca, ca_key, cert, key }
    }
}
