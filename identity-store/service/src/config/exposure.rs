//! How a manager faces people outside of the managers' network.

use std::net::IpAddr;
use std::time::Duration;

use raft_core_base::input::Host;
use raft_core_ops::backup::scheduler::plain_backups::BackupSchedule;
use raft_core_ops::cli::assembly::REST_PORT;
use telegraph_proto::invitation::MAX_ENTRIES;

/// Length of the longest DNS name, in bytes.
const MAX_NAME_BYTES: usize = 253;

/// Further settings for [`Manager::bind_with`](crate::Manager::bind_with).
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Exposure {
    /// Up to eight addresses that clients and links get in place of those of the voters. The port
    /// is 8000 unless given, and empty ones are ignored.
    pub client_addresses: Vec<String>,
    /// Whether the manager stays a standby. One that has a vote already keeps it.
    pub never_votes: bool,
    /// Whether the manager serves clients even if its data differs from that of a majority.
    pub no_fence: bool,
    /// Whether a new, empty cluster is formed although a location of the backups has some.
    pub forms_beside_backups: bool,
    /// Scheduled backups whose `directory` is an `s3://` URL. Needs `raft-core-ops/s3`.
    pub uploads: Option<BackupSchedule>,
    /// Public keys of age to which backups are encrypted, which needs `raft-core-ops/encryption`.
    /// The first upload to a bucket needs such keys, or the word `none`.
    pub backup_recipients: Vec<String>,
    /// Time between two pieces of the log, if that is archived beside the scheduled backups.
    pub backup_log_every: Option<Duration>,
    /// Whether the start fails if the address for discovery is taken. Otherwise it only warns.
    pub needs_discovery: bool,
}

impl Exposure {
    /// Returns the addresses as `host:port`, or the reason why they cannot be used.
    pub fn checked_addresses(&self) -> Result<Vec<String>, String> {
        let is_usable = |host: &Host| {
            host.port != Some(0)
                && host.name.len() <= MAX_NAME_BYTES
                && host.name.parse::<u32>().is_err()
                && !host.name.parse::<IpAddr>().is_ok_and(|it| it.is_unspecified())
        };
        let complete = |text: &String| match Host::parse(text).filter(is_usable) {
            Some(host) => Ok(host.address(REST_PORT).to_lowercase()),
            None => Err(format!("{text:?} is not a HOST[:PORT] that clients can connect to")),
        };
        if self.client_addresses.len() > MAX_ENTRIES {
            return Err(format!(
                "too many addresses: an invitation link can hold at most {MAX_ENTRIES} \
                 addresses"
            ));
        }
        self.client_addresses.iter().filter(|it| !it.trim().is_empty()).map(complete).collect()
    }
}
