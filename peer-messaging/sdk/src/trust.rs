//! Trust in managers: established by TLS with a private authority, never by an address.

use std::path::Path;
use std::sync::Arc;

use raft_core_base::disk::text;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error as TlsError, RootCertStore,
    SignatureScheme,
};
use sha2::{Digest, Sha256};
use telegraph_proto::roster::Roster;

/// Name in the certificate of every manager, at any address. Discovery only proposes addresses; a
/// manager is recognised by this name, certified by the cluster's authority.
pub(crate) const SERVER_NAME: &str = "telegraph-manager";

/// Proof by which managers are recognised. There is no third way, and no option that accepts every
/// server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trust {
    /// Certificates of the authority, PEM. A roster among them is the oldest that is accepted.
    Authority(Vec<u8>),
    /// SHA-256 of the authority's certificate. The managers then have to send that certificate
    /// along with their own.
    Fingerprint([u8; 32]),
}

/// Error in the trust settings.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    /// The file contains no certificate, or an invalid one.
    #[error("the CA file holds no usable certificate (it should be the server's ca.pem): {0}")]
    Authority(String),
    /// The text is not 64 hexadecimal digits.
    #[error(
        "invalid CA fingerprint: it must be a SHA-256 hash of 64 hexadecimal digits, colons \
         allowed"
    )]
    Fingerprint,
    /// The TLS library rejects the configuration.
    #[error("failed to set up TLS for connections to the server, which is a bug to report")]
    Tls(#[source] TlsError),
}

impl Trust {
    /// Parses a fingerprint as tools print it: hexadecimal, in upper or lower case, with or without
    /// colons and a label such as `sha256:`. Fails with [`TrustError::Fingerprint`].
    pub fn parse_fingerprint(text: &str) -> Result<Self, TrustError> {
        raft_core_base::input::fingerprint(text)
            .map(Self::Fingerprint)
            .ok_or(TrustError::Fingerprint)
    }

    /// Checks the content of an authority's file. Fails with [`TrustError::Authority`], which names
    /// the file.
    pub fn of_file(path: &Path, pem: Vec<u8>) -> Result<Self, TrustError> {
        let checked = roots(&pem).map(|_| Self::Authority(pem));
        checked.and_then(|it| it.roster().map(|_| it)).map_err(|error| match error {
            TrustError::Authority(why) => {
                TrustError::Authority(format!("{}: {why}", path.display()))
            }
            other => other,
        })
    }

    /// Returns the roster that comes with the certificates, if one does.
    pub(crate) fn roster(&self) -> Result<Option<Roster>, TrustError> {
        let Self::Authority(pem) = self else { return Ok(None) };
        let found = Roster::from_pem(&text::pem(pem)).transpose();
        match found.map_err(|error| TrustError::Authority(error.to_string()))? {
            Some(roster) if !self.has_signed(&roster) => Err(TrustError::Authority(
                "the file's server list (roster) is not signed by any CA in the file".into(),
            )),
            roster => Ok(roster),
        }
    }

    pub(crate) fn has_signed(&self, roster: &Roster) -> bool {
        self.fingerprints().iter().any(|it| it == roster.signer())
    }

    /// Returns `true` if one of the certificates in `pem` is trusted.
    pub(crate) fn overlaps(&self, pem: &[u8]) -> bool {
        let others = Self::Authority(pem.to_vec()).fingerprints();
        self.fingerprints().iter().any(|own| others.contains(own))
    }

    /// Returns the fingerprints of the trusted authorities, as managers print them.
    pub(crate) fn fingerprints(&self) -> Vec<String> {
        match self {
            Self::Authority(pem) => CertificateDer::pem_slice_iter(&text::pem(pem))
                .flatten()
                .map(|it| hex::encode(Sha256::digest(it)))
                .collect(),
            Self::Fingerprint(pinned) => vec![hex::encode(pinned)],
        }
    }

    /// Returns the TLS configuration for every connection to a manager: TLS 1.3 only, with the
    /// hybrid post-quantum key exchange first. Fails when the authority's file contains no valid
    /// certificate.
    pub(crate) fn client_config(&self) -> Result<ClientConfig, TrustError> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let builder = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&TLS13])
            .map_err(TrustError::Tls)?;
        let authority = match self {
            Self::Authority(pem) => Anchor::Roots(Arc::new(roots(pem)?)),
            Self::Fingerprint(pinned) => Anchor::Pinned(*pinned),
        };
        let verifier = Arc::new(ManagerVerifier { authority, provider });
        let mut config =
            builder.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth();
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(config)
    }
}

fn roots(pem: &[u8]) -> Result<RootCertStore, TrustError> {
    let mut roots = RootCertStore::empty();
    let pem = text::pem(pem);
    for certificate in CertificateDer::pem_slice_iter(&pem) {
        let damaged = "it is cut short, changed or without its line breaks: copy it again";
        let certificate = certificate.map_err(|_| TrustError::Authority(damaged.into()))?;
        roots.add(certificate).map_err(|e| TrustError::Authority(e.to_string()))?;
    }
    if roots.is_empty() {
        let what = "there is no \"BEGIN CERTIFICATE\" in it, so it is not a PEM certificate";
        return Err(TrustError::Authority(what.into()));
    }
    Ok(roots)
}

/// Accepts a certificate that a trusted authority has signed for [`SERVER_NAME`], if the time is
/// right. The host that was dialled does not count: through a proxy, it is the manager's address.
#[derive(Debug)]
struct ManagerVerifier {
    authority: Anchor,
    provider: Arc<CryptoProvider>,
}

#[derive(Debug)]
enum Anchor {
    Roots(Arc<RootCertStore>),
    /// Fingerprint of a certificate in the manager's chain. It is searched only among the
    /// *issuers*: a leaf is never its own authority.
    Pinned([u8; 32]),
}

impl ServerCertVerifier for ManagerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _dialled: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, TlsError> {
        let roots = match &self.authority {
            Anchor::Roots(roots) => roots.clone(),
            Anchor::Pinned(fingerprint) => {
                let authority = intermediates
                    .iter()
                    .filter(|issuer| *issuer != end_entity)
                    .find(|issuer| <[u8; 32]>::from(Sha256::digest(issuer)) == *fingerprint)
                    .ok_or(TlsError::InvalidCertificate(CertificateError::UnknownIssuer))?;
                let mut roots = RootCertStore::empty();
                roots.add(authority.clone().into_owned())?;
                Arc::new(roots)
            }
        };
        let name = ServerName::try_from(SERVER_NAME).expect("the constant is a valid name");
        WebPkiServerVerifier::builder_with_provider(roots, self.provider.clone())
            .build()
            .map_err(|e| TlsError::General(e.to_string()))?
            .verify_server_cert(end_entity, intermediates, &name, ocsp_response, now)
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, TlsError> {
        // TLS 1.2 is not offered.
        Err(TlsError::InvalidCertificate(CertificateError::BadSignature))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, TlsError> {
        rustls::crypto::verify_tls13_signature(
            message,
            certificate,
            signature,
            &self.provider.signature_verification_algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests;
