//! TLS connections to members, with credentials that may be renewed.

use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raft_core_wire::rpc::tls::{CallerTls, TlsError};
use raft_core_wire::tls::Tls;
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::client::TlsStream;

/// Interval between two checks for newer credential files.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);

/// Makes TLS connections to members. Credentials that were read from files are reloaded from them
/// before a connection is made.
pub(crate) struct Dialer {
    current: Mutex<Current>,
}

struct Current {
    tls: Tls,
    parsed: CallerTls,
    looked: Instant,
    /// Content of the files that was rejected and has been logged already.
    refused: Option<Tls>,
}

impl Dialer {
    pub(crate) fn new(tls: &Tls) -> Result<Dialer, TlsError> {
        let (tls, parsed, looked) = (tls.clone(), CallerTls::new(tls)?, Instant::now());
        let current = Mutex::new(Current { tls, parsed, looked, refused: None });
        Ok(Dialer { current })
    }

    /// Performs the handshake, after loading newer credentials.
    pub(crate) async fn secure(&self, tcp: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        self.renew().await;
        let parsed = self.current().parsed.clone();
        parsed.connect(tcp).await
    }

    /// Reloads the credentials from their files. Files that are unreadable, invalid, half written,
    /// or that members would refuse change nothing.
    async fn renew(&self) {
        let held = {
            let mut current = self.current();
            if current.tls.files.is_none() || current.looked.elapsed() < LOOK_INTERVAL {
                return;
            }
            current.looked = Instant::now();
            current.tls.clone()
        };
        let reading = held.clone();
        let read = tokio::task::spawn_blocking(move || reading.read_again()).await;
        let Ok(Ok(found)) = read else { return };
        if found == held {
            return;
        }
        let parsed = CallerTls::new(&found);
        let mut current = self.current();
        match parsed {
            Ok(parsed) => (current.tls, current.parsed) = (found, parsed),
            Err(error) if current.refused.as_ref() != Some(&found) => {
                current.refused = Some(found);
                tracing::warn!(
                    %error,
                    "failed to reload the TLS files; still using the old credentials, so check the \
                     certificate, key and CA files"
                );
            }
            Err(_) => {}
        }
    }

    fn current(&self) -> MutexGuard<'_, Current> {
        // Only complete values are stored here.
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};

    #[test]
    fn credentials_that_are_none_are_refused_before_any_connection() {
        let empty = Tls {
            ca_pem: Vec::new(),
            cert_pem: Vec::new(),
            key_pem: Vec::new(),
            server_name: "telegraph-manager".to_owned(),
            files: None,
        };
        let garbage = Tls { ca_pem: b"-----BEGIN CERTIFICATE-----\n?".to_vec(), ..empty.clone() };
        for tls in [empty, garbage] {
            assert!(Dialer::new(&tls).is_err());
        }
    }

    #[tokio::test]
    async fn renewed_credentials_that_members_would_refuse_are_not_taken_up() {
        let issue = || {
            let mut params = CertificateParams::new(Vec::new()).unwrap();
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            let (authority_key, key) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap());
            let authority = params.self_signed(&authority_key).unwrap();
            let issuer = Issuer::new(params, authority_key);
            let own = CertificateParams::new(vec!["client".to_owned()]).unwrap();
            let own = own.signed_by(&key, &issuer).unwrap();
            [authority.pem(), own.pem(), key.serialize_pem()]
        };
        let directory = tempfile::tempdir().unwrap();
        let [ca, cert, key] = ["ca", "cert", "key"].map(|name| directory.path().join(name));
        let put = |[ca_pem, cert_pem, key_pem]: &[String; 3]| {
            std::fs::write(&ca, ca_pem).unwrap();
            std::fs::write(&cert, cert_pem).unwrap();
            std::fs::write(&key, key_pem).unwrap();
        };
        let (old, new) = (issue(), issue());
        put(&old);
        let given = Tls::from_files(&ca, &cert, &key, "telegraph-manager").unwrap();
        let dialer = Dialer::new(&given).unwrap();
        let renew = async || {
            dialer.current().looked = Instant::now() - LOOK_INTERVAL;
            dialer.renew().await;
            dialer.current().tls.clone()
        };
        // Certificate and key match, but the authority is still the old one.
        put(&[old[0].clone(), new[1].clone(), new[2].clone()]);
        assert_eq!(renew().await, given);
        put(&new);
        assert_eq!(renew().await, given.read_again().unwrap());
    }
}
