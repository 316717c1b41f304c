//! The search, in stages from the cheapest and most reliable to the slowest.

use std::collections::HashSet;
use std::path::PathBuf;
use std::time::Duration;

use tracing::{debug, warn};

use crate::discovery::cache;
use crate::discovery::candidate::{self, Candidate, Source};
use crate::discovery::dns::{DnsAlias, LAST_PATIENCE, STAGE_PATIENCE};
use crate::discovery::error::DiscoveryError;
use crate::discovery::sweep::Sweep;
use crate::resolve::lookup_problem;

/// Sources of member addresses. Each one is optional; the default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Discovery {
    /// Addresses from the operator, as `host:port`, tried in this order.
    pub static_list: Vec<String>,
    /// DNS name of all members. While name servers are slow or fail, its last addresses are used.
    pub dns: Option<DnsAlias>,
    /// File for the addresses that worked. Only one process may use it.
    pub cache_file: Option<PathBuf>,
    /// Address range to query by UDP if all other sources fail.
    pub sweep: Option<Sweep>,
}

impl Discovery {
    /// Uses only the given addresses.
    pub fn fixed<I, S>(addresses: I) -> Discovery
    where
        I: IntoIterator<Item = S>,
        S: Into<String>,
    {
        let static_list = addresses.into_iter().map(Into::into).collect();
        Discovery { static_list, ..Discovery::default() }
    }

    /// Checks everything that can be checked without a search.
    ///
    /// # Errors
    ///
    /// [`DiscoveryError::Address`] if an entry of the list or the DNS alias is not a valid
    /// `host:port`; [`DiscoveryError::Setting`] if the sweep is outside its bounds.
    pub fn validate(&self) -> Result<(), DiscoveryError> {
        for address in &self.static_list {
            candidate::check_address(address)?;
        }
        self.dns.as_ref().map_or(Ok(()), DnsAlias::validate)?;
        self.sweep.as_ref().map_or(Ok(()), Sweep::validate)
    }

    /// Starts a search that runs one stage at a time, on demand.
    pub fn stages(&self) -> Stages {
        let (next, seen) = (Some(Source::Static), HashSet::new());
        Stages { discovery: self.clone(), next, seen, is_dns_late: false }
    }

    /// Returns the reason, for a human, if the lookup of the DNS alias has failed or has not ended.
    #[must_use]
    pub fn lookup_problem(&self) -> Option<String> {
        lookup_problem(&self.dns.as_ref()?.address())
    }

    /// Returns all candidates from the list, DNS and the cache, in this order. The sweep runs only
    /// if these have none. Takes at most one second plus the budget of the sweep. If that finds
    /// nothing, the first lookup of the alias in this process is awaited for another 15 seconds.
    pub async fn find(&self) -> Vec<Candidate> {
        let mut stages = self.stages();
        let mut found = Vec::new();
        while found.is_empty() || stages.next.is_some_and(|source| source < Source::Sweep) {
            match stages.run_next().await {
                Some(candidates) => found.extend(candidates),
                None => break,
            }
        }
        found
    }

    /// Stores the first 64 of `addresses` for the next search, replacing the previous ones. Does
    /// nothing if there is no cache file or `addresses` is empty.
    ///
    /// # Errors
    ///
    /// [`DiscoveryError::Address`] if an address is not a valid `host:port`,
    /// [`DiscoveryError::Cache`] if the file cannot be written. The previous addresses are then
    /// kept.
    pub async fn remember(&self, addresses: &[String]) -> Result<(), DiscoveryError> {
        let (discovery, addresses) = (self.clone(), addresses.to_vec());
        let written = tokio::task::spawn_blocking(move || discovery.remember_blocking(&addresses));
        written.await.unwrap_or_else(|error| {
            let path = self.cache_file.clone().unwrap_or_default();
            Err(DiscoveryError::Cache { path, source: error.into() })
        })
    }

    /// Does the same as [`Discovery::remember`] on the calling thread. Meant for callers that must
    /// know when the file is no longer written: a task that is dropped does not stop the write.
    ///
    /// # Errors
    ///
    /// Those of [`Discovery::remember`].
    pub fn remember_blocking(&self, addresses: &[String]) -> Result<(), DiscoveryError> {
        let Some(path) = self.cache_file.as_ref().filter(|_| !addresses.is_empty()) else {
            return Ok(());
        };
        for address in addresses {
            candidate::check_address(address)?;
        }
        let written = cache::write(path, addresses);
        written.map_err(|source| DiscoveryError::Cache { path: path.clone(), source })
    }
}

/// A search in progress. Each stage runs only when it is requested.
///
/// - Each address is returned once, with the first source that had it. Addresses are compared as
///   text: a host name and its IP address count as two.
#[derive(Debug)]
pub struct Stages {
    discovery: Discovery,
    /// Next stage to run; `None` after the last one.
    next: Option<Source>,
    seen: HashSet<String>,
    /// True if the lookup outlasted its stage.
    is_dns_late: bool,
}

impl Stages {
    /// Returns the new candidates of the next stage that has any, or `None` once all stages have
    /// run.
    pub async fn next(&mut self) -> Option<Vec<Candidate>> {
        loop {
            let candidates = self.run_next().await?;
            if !candidates.is_empty() {
                return Some(candidates);
            }
        }
    }

    /// Runs one stage, which may have no candidates. Returns `None` after the last one.
    async fn run_next(&mut self) -> Option<Vec<Candidate>> {
        let Some(stage) = self.next else {
            if !(self.is_dns_late && self.seen.is_empty()) {
                return None;
            }
            let found = self.resolved(LAST_PATIENCE).await;
            self.is_dns_late = false;
            return Some(self.unseen(found));
        };
        let candidates = match stage {
            Source::Static => self.listed(),
            Source::Dns => self.resolved(STAGE_PATIENCE).await,
            Source::Cache => self.cached().await,
            Source::Sweep => self.swept().await,
        };
        self.next = match stage {
            Source::Static => Some(Source::Dns),
            Source::Dns => Some(Source::Cache),
            Source::Cache => Some(Source::Sweep),
            Source::Sweep => None,
        };
        let candidates = self.unseen(candidates);
        debug!(%stage, found = candidates.len(), "discovery stage done");
        Some(candidates)
    }

    fn unseen(&mut self, mut candidates: Vec<Candidate>) -> Vec<Candidate> {
        candidates.retain(|candidate| self.seen.insert(candidate.address.clone()));
        candidates
    }

    fn listed(&self) -> Vec<Candidate> {
        let addresses = self.discovery.static_list.iter().cloned();
        addresses.map(|address| Candidate::new(address, Source::Static)).collect()
    }

    async fn resolved(&mut self, patience: Duration) -> Vec<Candidate> {
        let Some(alias) = &self.discovery.dns else { return Vec::new() };
        let found = alias.resolve(patience).await;
        self.is_dns_late = found.is_none();
        found.unwrap_or_default()
    }

    async fn cached(&self) -> Vec<Candidate> {
        let Some(path) = self.discovery.cache_file.clone() else { return Vec::new() };
        let addresses = tokio::task::spawn_blocking(move || cache::read(&path)).await;
        let addresses = addresses.unwrap_or_default().into_iter();
        addresses.map(|address| Candidate::new(address, Source::Cache)).collect()
    }

    async fn swept(&self) -> Vec<Candidate> {
        let Some(sweep) = &self.discovery.sweep else { return Vec::new() };
        if let Err(error) = sweep.validate() {
            warn!(
                %error,
                "skipping the network scan for other nodes, because its settings are invalid; \
                 correct the setting that the error names"
            );
            return Vec::new();
        }
        sweep.run().await.unwrap_or_else(|error| {
            warn!(
                %error,
                "failed to open a UDP socket for the discovery sweep; skipping this sweep. If this \
                 repeats, check the network and the open file limit"
            );
            Vec::new()
        })
    }
}
