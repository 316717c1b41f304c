//! Check of a node's own certificate: whether members accept it, and for how long.

use std::time::Duration;

use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::{CertificateError, Error};
use x509_parser::parse_x509_certificate;

const NO_CERTIFICATE: &str = "no certificate was found; expected PEM";

/// Validity period of a certificate and its chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    /// First second of the period, since 1970.
    pub from_unix_s: u64,
    /// Last second of the period, since 1970.
    pub until_unix_s: u64,
}

impl Validity {
    /// Verifies a member's own certificate as the other members will, both as client and as server
    /// under `name`. Returns the reason if any of them would reject it now.
    pub fn judge(
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        called: &dyn ServerCertVerifier,
        callers: &dyn ClientCertVerifier,
    ) -> Result<Validity, String> {
        let (own, between) = chain.split_first().ok_or(NO_CERTIFICATE)?;
        let now = UnixTime::now();
        called.verify_server_cert(own, between, name, &[], now).map_err(explain)?;
        check_caller(chain, callers)?;

        // The file may also hold issuers that are not valid now, which the verifiers did not use.
        let issuers = between.iter().filter_map(Validity::of);
        let issuers = issuers.filter(|it| it.contains(now));
        let own = Validity::of(own).ok_or("its dates cannot be read: have a new one issued")?;
        Ok(issuers.fold(own, Validity::overlap))
    }

    fn of(certificate: &CertificateDer<'_>) -> Option<Validity> {
        let (_, certificate) = parse_x509_certificate(certificate).ok()?;
        let dates = certificate.validity();
        Some(Validity {
            from_unix_s: dates.not_before.timestamp().try_into().ok()?,
            until_unix_s: dates.not_after.timestamp().try_into().ok()?,
        })
    }

    fn contains(self, time: UnixTime) -> bool {
        (self.from_unix_s..=self.until_unix_s).contains(&time.as_secs())
    }

    fn overlap(self, other: Validity) -> Validity {
        Validity {
            from_unix_s: self.from_unix_s.max(other.from_unix_s),
            until_unix_s: self.until_unix_s.min(other.until_unix_s),
        }
    }
}

/// Verifies a caller's own certificate as the members will. Returns the reason if they would reject
/// it now.
pub(crate) fn check_caller(
    chain: &[CertificateDer<'_>],
    members: &dyn ClientCertVerifier,
) -> Result<(), String> {
    let (own, between) = chain.split_first().ok_or(NO_CERTIFICATE)?;
    members.verify_client_cert(own, between, UnixTime::now()).map_err(explain)?;
    Ok(())
}

fn explain(error: Error) -> String {
    match error {
        Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => "the authority has not signed it (unknown CA)".to_owned(),
        Error::InvalidCertificate(CertificateError::ExpiredContext { time, not_after }) => {
            let ago = time.as_secs().saturating_sub(not_after.as_secs());
            format!("it expired {} ago: have a new one issued", in_words(Duration::from_secs(ago)))
        }
        Error::InvalidCertificate(CertificateError::NotValidYetContext { time, not_before }) => {
            let left = not_before.as_secs().saturating_sub(time.as_secs());
            let left = in_words(Duration::from_secs(left));
            format!(
                "it is not valid yet, and becomes valid in {left}: check the clock of this \
                 machine"
            )
        }
        Error::InvalidCertificate(why) => why.to_string(),
        other => other.to_string(),
    }
}

/// Formats a duration in its largest unit, for log messages.
pub fn in_words(time: Duration) -> String {
    let units = [("days", 24 * 3600), ("hours", 3600), ("minutes", 60), ("seconds", 1)];
    let seconds = time.as_secs();
    let fits = units.iter().find(|(_, unit)| seconds >= 2 * unit);
    fits.map_or_else(|| "a moment".to_owned(), |(name, unit)| format!("{} {name}", seconds / unit))
}
