//! Error messages for users: each cause is reported once, and TLS errors are explained by the kind
//! of port that was dialed.
//!
//! There are three kinds of ports, all with TLS: one where managers serve clients, one for calls
//! between managers, and one where clients receive messages. The way in which the handshake fails
//! shows which of them a client dialed by mistake.

use std::error::Error;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use rustls::client::ResolvesClientCert;
use rustls::pki_types::UnixTime;
use rustls::sign::CertifiedKey;
use rustls::{AlertDescription, CertificateError, Error as TlsError, SignatureScheme};

/// End of every [`Failure::Stranger`] that is about a wrong port.
pub const RIGHT_PORT: &str = "use the manager's port for clients, which is 8000 by default";
/// Text of the [`Failure::Stranger`] for a certificate of another authority.
pub const OTHER_AUTHORITY: &str = "is not a manager of the trusted authority: give the \
    authority's certificate (or fingerprint) of this very cluster";

/// Formats an error and its causes, on one line unless a cause has several. Omits a cause that the
/// error above it already contains.
pub fn with_causes(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string().trim_end().to_owned();
    let mut source = error.source();
    while let Some(cause) = source {
        let said = cause.to_string();
        if !text.contains(said.trim_end()) {
            text.push_str(": ");
            text.push_str(said.trim_end());
        }
        source = cause.source();
    }
    text
}

/// Presents no certificate, and records whether the server asked for one. Managers request
/// certificates from each other but not from clients. Use a separate value for each address.
#[derive(Debug, Default)]
pub struct NoCertificate {
    wanted: AtomicBool,
}

impl ResolvesClientCert for NoCertificate {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.wanted.store(true, Ordering::Release);
        None
    }

    fn has_certs(&self) -> bool {
        false
    }
}

/// Reason why a manager did not answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// The server cannot be used by this client, and a retry will not change that. The text
    /// continues a sentence after the address: "is the managers' own port: …".
    Stranger(String),
    /// There is no server, or it does not answer now. The text is the innermost cause.
    Away(String),
}

impl Failure {
    /// Classifies the error of an HTTP client whose TLS used `certificate`.
    pub fn of(error: &(dyn Error + 'static), certificate: &NoCertificate) -> Self {
        if certificate.wanted.load(Ordering::Acquire) {
            return Self::Stranger(format!("is the managers' own (Raft) port: {RIGHT_PORT}"));
        }
        let mut cause = error;
        loop {
            if let Some(text) = cause.downcast_ref().and_then(stranger) {
                return Self::Stranger(text);
            }
            // An I/O error does not return the wrapped error as its source, but the source of that
            // error.
            let wrapped = cause.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
            cause = match (wrapped, cause.source()) {
                (Some(inner), _) => inner,
                (None, Some(source)) => source,
                (None, None) => return Self::Away(cause.to_string()),
            };
        }
    }
}

/// Describes a server that is not a manager of this cluster, based on the TLS error.
fn stranger(error: &TlsError) -> Option<String> {
    Some(match error {
        TlsError::InvalidCertificate(reason) => certificate_problem(reason),
        // Clients present raw keys without certificates and accept nothing else.
        TlsError::AlertReceived(AlertDescription::HandshakeFailure) => {
            format!("answers like a person's client, not like a manager: {RIGHT_PORT}")
        }
        TlsError::InvalidMessage(_) => {
            format!("does not speak TLS, so it is not a manager: {RIGHT_PORT}")
        }
        TlsError::PeerIncompatible(_)
        | TlsError::AlertReceived(AlertDescription::ProtocolVersion) => {
            format!("uses TLS settings that no manager uses ({error}): {RIGHT_PORT}")
        }
        _ => return None,
    })
}

fn certificate_problem(reason: &CertificateError) -> String {
    match reason {
        CertificateError::NotValidYetContext { time, not_before } => format!(
            "cannot be trusted: this machine's clock says {}, and its certificate begins {}. Set \
             the clock",
            date(time),
            date(not_before),
        ),
        CertificateError::ExpiredContext { time, not_after } => format!(
            "cannot be trusted: its certificate ended {}, and this machine's clock says {}. Set \
             the clock, or give the managers a new certificate",
            date(not_after),
            date(time),
        ),
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            OTHER_AUTHORITY.to_owned()
        }
        other => {
            format!("is not a manager of the trusted authority: {}", TlsError::from(other.clone()))
        }
    }
}

/// Formats a time like `Fri, 27 Nov 2026 08:49:37 GMT`.
fn date(time: &UnixTime) -> String {
    // The end of the year 9999, the latest date that can be formatted.
    let seconds = time.as_secs().min(253_402_300_799);
    httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(seconds))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug)]
    struct Layer(&'static str, Option<Box<dyn Error + Send + Sync>>);

    impl std::fmt::Display for Layer {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str(self.0)
        }
    }

    impl Error for Layer {
        fn source(&self) -> Option<&(dyn Error + 'static)> {
            self.1.as_ref().map(|source| &**source as _)
        }
    }

    fn over(said: &'static str, source: impl Error + Send + Sync + 'static) -> Layer {
        Layer(said, Some(Box::new(source)))
    }

    #[test]
    fn every_cause_is_told_once() {
        let error = over("cannot start", over("x: no such file\n", Layer("no such file", None)));
        assert_eq!(with_causes(&error), "cannot start: x: no such file");
    }

    #[test]
    fn a_clock_that_is_wrong_is_named_with_both_dates() {
        let [time, not_before] = [1_795_820_184, 1_795_824_000]
            .map(|seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds)));
        let reason = CertificateError::NotValidYetContext { time, not_before };
        let tls = TlsError::InvalidCertificate(reason);
        // In practice, the error is wrapped in an I/O error, below that of an HTTP client.
        let error = over("client error (Connect)", io::Error::other(tls));
        let Failure::Stranger(text) = Failure::of(&error, &NoCertificate::default()) else {
            panic!("not told")
        };
        assert!(text.contains("clock says Fri, 27 Nov 2026 22:56:24 GMT"), "{text}");
        assert!(text.contains("begins Sat, 28 Nov 2026 00:00:00 GMT"), "{text}");
    }

    #[test]
    fn nobody_being_there_is_told_by_the_innermost_cause() {
        let refused = io::Error::from(io::ErrorKind::ConnectionRefused);
        let error = over("error sending request", over("tcp connect error", refused));
        let told = Failure::of(&error, &NoCertificate::default());
        assert_eq!(told, Failure::Away("connection refused".into()));
    }

    #[test]
    fn no_time_is_too_late_to_be_told() {
        let last = UnixTime::since_unix_epoch(Duration::from_secs(u64::MAX));
        assert!(date(&last).contains("9999"));
    }
}
