//! DNS lookup of all addresses behind one alias.

use std::io;
use std::time::Duration;

use tokio::time::timeout;
use tracing::{debug, warn};

use crate::resolve::resolve;

use crate::discovery::candidate::{self, Candidate, Source};
use crate::discovery::error::DiscoveryError;

/// Time for which the first lookup holds up the later stages. It goes on in the background then.
pub(crate) const STAGE_PATIENCE: Duration = Duration::from_secs(1);
/// Time for which a search that found nothing else waits for the first lookup: the system's
/// resolver gives each of three name servers five seconds.
pub(crate) const LAST_PATIENCE: Duration = Duration::from_secs(15);
/// Maximum number of addresses taken from one lookup: more than any cluster has members.
const ADDRESSES_MAX: usize = 64;

/// A DNS name that resolves to every member.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DnsAlias {
    /// Name to resolve, for example `stock.internal`.
    pub name: String,
    /// Port of the service on the members.
    pub port: u16,
}

impl DnsAlias {
    pub(crate) fn validate(&self) -> Result<(), DiscoveryError> {
        candidate::check_address(&self.address())
    }

    pub(crate) fn address(&self) -> String {
        format!("{}:{}", self.name, self.port)
    }

    /// Resolves the name to all its addresses, IPv4 and IPv6, in the resolver's order. The list is
    /// empty if the lookup fails. Returns `None` if it has not ended within `patience`.
    pub(crate) async fn resolve(&self, patience: Duration) -> Option<Vec<Candidate>> {
        let found = timeout(patience, resolve(&self.address())).await.ok()?;
        let found = found.inspect_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => {
                warn!(
                    %error,
                    "skipped a DNS lookup: earlier ones are still pending; check the DNS resolver"
                );
            }
            _ => debug!(name = %self.name, %error, "DNS lookup failed"),
        });
        let addresses = found.unwrap_or_default().into_iter().take(ADDRESSES_MAX);
        Some(addresses.map(|address| Candidate::new(address.to_string(), Source::Dns)).collect())
    }
}
