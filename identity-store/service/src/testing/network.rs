//! Clients that trust the managers of a test.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore};

use crate::certs::Credentials;

/// Creates a TLS configuration that trusts `ca_pem` and presents a certificate, if given.
pub fn tls(ca_pem: &[u8], certificate: Option<&Credentials>) -> ClientConfig {
    let mut roots = RootCertStore::empty();
    for authority in CertificateDer::pem_slice_iter(ca_pem) {
        roots.add(authority.expect("a certificate")).expect("an authority");
    }
    let config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let config = config.with_protocol_versions(&[&TLS13]).expect("the provider has TLS 1.3");
    let config = config.with_root_certificates(roots);
    let Some(own) = certificate else { return config.with_no_client_auth() };
    let chain = vec![CertificateDer::from_pem_slice(&own.cert_pem).expect("a certificate")];
    let key = PrivateKeyDer::from_pem_slice(&own.key_pem).expect("a key");
    config.with_client_auth_cert(chain, key).expect("the key fits the certificate")
}

/// Prepares a client that uses no proxy, and trusts only the authority in a file.
pub fn http_client(authority: Option<&Path>) -> reqwest::ClientBuilder {
    let ca_pem = authority.map_or(Vec::new(), |file| fs::read(file).expect("the file reads"));
    reqwest::Client::builder().tls_backend_preconfigured(tls(&ca_pem, None)).no_proxy()
}
