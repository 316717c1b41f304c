//! TLS of the HTTP listener, and of its clients. Only the host also accepts TLS 1.2.

use std::sync::Arc;

use raft_core::Tls;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, RootCertStore, ServerConfig, SupportedProtocolVersion};

/// Error of credentials that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file is not PEM, or does not contain what is expected.
    #[error("{what}: {source}; expected unencrypted PEM")]
    Pem {
        /// Description of the file.
        what: &'static str,
        /// Error from the parser.
        source: pem::Error,
    },
    /// A file contains no certificate.
    #[error("{0} holds no certificate; use a PEM file with a BEGIN CERTIFICATE line")]
    Empty(&'static str),
    /// The key does not match the certificate, or their type is not supported.
    #[error("unusable TLS credentials: {0}; check that the key matches the certificate")]
    Unusable(#[from] rustls::Error),
}

/// Returns the configuration of the listener. Clients present a token, not a certificate.
pub fn server_config(credentials: &Tls) -> Result<ServerConfig, TlsError> {
    server_config_for(credentials, &[&TLS13])
}

/// Works like [`server_config`], and also accepts TLS 1.2, which is all that some proxies offer.
pub fn server_config_with_tls12(credentials: &Tls) -> Result<ServerConfig, TlsError> {
    server_config_for(credentials, &[&TLS13, &TLS12])
}

fn server_config_for(
    credentials: &Tls,
    versions: &[&'static SupportedProtocolVersion],
) -> Result<ServerConfig, TlsError> {
    let mut chain = certificates("the server's certificate", &credentials.cert_pem)?;
    // Sent along for clients that know only the authority's fingerprint.
    chain.extend(certificates("the authority's certificate (CA file)", &credentials.ca_pem)?);
    let key = PrivateKeyDer::from_pem_slice(&credentials.key_pem)
        .map_err(|source| TlsError::Pem { what: "the server's key", source })?;
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(versions)?
        .with_no_client_auth()
        .with_single_cert(chain, key)?;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(config)
}

/// Returns the configuration of a client that trusts only this authority.
pub fn client_config(ca_pem: &[u8]) -> Result<ClientConfig, TlsError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates("the authority's certificate (CA file)", ca_pem)? {
        roots.add(certificate)?;
    }
    Ok(ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])?
        .with_root_certificates(roots)
        .with_no_client_auth())
}

/// Returns `true` if nodes and clients that trust the authority accept the certificate now.
pub fn is_trusted(credentials: &Tls) -> bool {
    let verify = || {
        let mut roots = RootCertStore::empty();
        for certificate in
            certificates("the authority's certificate (CA file)", &credentials.ca_pem).ok()?
        {
            roots.add(certificate).ok()?;
        }
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider());
        let own = CertificateDer::from_pem_slice(&credentials.cert_pem).ok()?;
        let name = ServerName::try_from(credentials.server_name.as_str()).ok()?;
        verifier.build().ok()?.verify_server_cert(&own, &[], &name, &[], UnixTime::now()).ok()
    };
    verify().is_some()
}

/// Returns the cryptography provider. It is passed explicitly, so that another library's choice of
/// a process-wide provider has no effect. It prefers the hybrid X25519MLKEM768, and accepts X25519
/// from peers that do not support it.
fn provider() -> Arc<CryptoProvider> {
    Arc::new(aws_lc_rs::default_provider())
}

fn certificates(what: &'static str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let all = all.map_err(|source| TlsError::Pem { what, source })?;
    if all.is_empty() { Err(TlsError::Empty(what)) } else { Ok(all) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::certs;
    use crate::program::EXAMPLE;

    #[test]
    fn issued_credentials_serve_and_their_authority_is_believed() {
        let credentials = certs::generate_authority(EXAMPLE).unwrap().issue(&[]).unwrap();
        assert!(server_config(&credentials).is_ok());
        assert!(client_config(&credentials.ca_pem).is_ok());
    }

    #[test]
    fn a_key_of_another_certificate_and_what_is_no_pem_are_refused() {
        let authority = certs::generate_authority(EXAMPLE).unwrap();
        let [one, other] = [(); 2].map(|()| authority.issue(&[]).unwrap());
        let mixed = Tls { key_pem: other.key_pem, ..one.clone() };
        assert!(matches!(server_config(&mixed), Err(TlsError::Unusable(_))));
        let empty = Tls { cert_pem: Vec::new(), ..one.clone() };
        assert!(matches!(server_config(&empty), Err(TlsError::Empty(_))));
        let keyless = Tls { key_pem: b"no key".to_vec(), ..one };
        assert!(matches!(server_config(&keyless), Err(TlsError::Pem { .. })));
        assert!(client_config(b"").is_err());
    }
}
