//! Checks that a node makes of its disk and its certificate, without starting it.

use std::path::Path;
use std::time::Duration;

use raft_core_base::disk::{Floor, RealDisk};
use raft_core_wire::rpc::tls::MemberTls;
use raft_core_wire::tls::Tls;

use crate::config::Config;
use crate::error::StartError;
use crate::storage::disk_speed::DiskCheck;
use crate::storage::log_room::NodeDisks;
use crate::storage::offline::error::OfflineError;

/// Speed of a disk, as small synced writes show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DiskSpeed {
    /// Median time of a write with its sync.
    pub median: Duration,
    /// Time that nine of ten writes took at most.
    pub slow: Duration,
    /// Minimum [`election_timeout_min`](Config::election_timeout_min) for this disk, if the
    /// configured one is too short.
    pub advised_election_timeout: Option<Duration>,
}

/// Returns the time since 1970 at which a certificate expires.
///
/// # Errors
/// [`StartError::Tls`] if a node would not start with these credentials, because other members
/// would refuse them.
pub fn certificate_expiry(tls: &Tls) -> Result<Duration, StartError> {
    let parsed = MemberTls::new(tls)?;
    Ok(Duration::from_secs(parsed.validity.until_unix_s))
}

/// Writes and syncs a small file in `directory` for at most a quarter of a second, removes it, and
/// compares the speed with the timeouts in `config`.
///
/// # Errors
/// If the file cannot be written.
pub fn disk_speed(directory: &Path, config: &Config) -> Result<DiskSpeed, OfflineError> {
    let check = DiskCheck::run(&RealDisk, directory);
    let check = check.map_err(|source| OfflineError::io(directory, source))?;
    let advice = check.advice(config.effective_heartbeat_interval(), config.election_timeout_min);
    Ok(DiskSpeed {
        median: check.median,
        slow: check.slow,
        advised_election_timeout: advice.map(|advice| advice.election_min),
    })
}

/// Returns the free space that a backup at `to` must leave to the node that runs in `data_dir`, if
/// that has the default marks. Blocks.
#[must_use]
pub fn backup_floor(data_dir: &Path, to: &Path) -> Floor {
    NodeDisks::assumed(data_dir).backup_floor(to)
}
