//! Configuration of a manager, with the reason for each default.

pub(crate) mod client_addresses;
pub(crate) mod program;
pub mod relays;
mod swarm;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;
use raft_core_net::{Limits, descriptors, everywhere};
pub use raft_core_ops::internal::backup::scheduler::plain_backups::BackupSchedule;
use raft_core_ops::internal::backup::scheduler::{BackupPlan, WrongPlan};
pub use raft_core_ops::internal::settings::backups::Backups;
use serde::Deserialize;

use crate::limits::limiter::LoginLimit;
use crate::log_target::LOG;

/// Percentage of this process's file limit that client connections can use. The log, the view and
/// the connections to other managers need the rest.
const CONNECTIONS_PERCENT: usize = 50;

/// The longest `consensus_deadline`.
const MAX_DEADLINE: Duration = Duration::from_secs(60);

/// Configuration of a manager. In `node`, only the timings and limits have useful defaults.
#[derive(Debug, Clone)]
pub struct ManagerConfig {
    /// Configuration of this manager's node in the cluster. Its `tls` is required, and the REST
    /// edge presents the same certificate to clients. The sled view is stored in `view` below its
    /// `data_dir`. The `service_address` of each member is the address at which clients reach its
    /// REST edge.
    pub node: raft_core::Config,
    /// Backups that this manager makes by itself; none by default.
    pub backups: Backups,
    /// Up to eight addresses that clients and links get in place of those of the voters. The port
    /// is 8000 unless given, and empty ones are ignored. Default: none.
    pub client_addresses: Vec<String>,
    /// Existing directory for a second socket for the owner's commands. They accept it as their
    /// data directory, unless they read files. Default: none.
    pub socket_dir: Option<PathBuf>,
    /// Address for clients' HTTPS requests. With port 0, the system chooses a port. Default: port
    /// 8000 on all IPv4 and IPv6 addresses.
    pub rest_listen: SocketAddr,
    /// Address for operators' HTTPS requests: `/metrics`, `/cluster`, `/livez` and `/readyz`, with
    /// connections of their own. Only this address serves the metrics, and with it, clients are
    /// not told the version. Default: none.
    pub operations_listen: Option<SocketAddr>,
    /// Address for UDP discovery requests; `None` disables discovery. Default: port 5353.
    pub discovery_listen: Option<SocketAddr>,
    /// Whether the start fails if the address for discovery is taken. By default it only warns,
    /// because port 5353 is also that of mDNS.
    pub needs_discovery: bool,
    /// Time without a heartbeat after which a user is offline. Default: 15 s, three missed
    /// heartbeats.
    pub lease: Duration,
    /// Interval at which received renewals are processed, or forwarded to the leader in one batch.
    /// Default: 250 ms. This is negligible compared to a lease, and causes only 4 calls a second
    /// for up to 4,096 renewals each.
    pub presence_interval: Duration,
    /// Cost of bcrypt: 2^cost rounds. Default: 12, about 0.3 s of one core for each login.
    pub bcrypt_cost: u32,
    /// Number of passwords hashed at a time, each on a core at low priority; 1 to 256. Default: 1,
    /// three logins a second.
    pub password_threads: usize,
    /// Time after which an unused session ends. Default: 30 days.
    pub session_lifetime: Duration,
    /// Maximum time that a request waits for a leader and for consensus. Default: 5 s, longer than
    /// an election and shorter than a user's patience.
    pub consensus_deadline: Duration,
    /// Rate limit on wrong passwords for one name from one address.
    pub login_limit: LoginLimit,
    /// Rate limit on wrong passwords, for all names together, and on registrations from one
    /// network. One address gets half of it. Default: 30 in a row, then one every two seconds.
    pub network_limit: LoginLimit,
    /// Callers who can register an account at this manager. Default: those with an invitation.
    pub registration: RegistrationPolicy,
    /// Maximum numbers of TLS connections: in total (4,096 by default, and never more than half of
    /// the files that the process may open), from one network (half) and from one address (a
    /// quarter). When a limit is reached, a new connection replaces the one that was idle for
    /// longest. `own_networks` defines networks whose callers count differently, here and for all
    /// other limits that callers share.
    pub connections: Limits,
    /// Time after which a connection is closed if no request arrived and no part of an answer was
    /// read. Default: 30 s, longer than the third of a lease after which clients send a request
    /// again.
    pub idle_timeout: Duration,
    /// Maximum number of requests whose answers have not been sent completely, except health and
    /// metrics. Half of them can come from one network, a quarter from one address. Default: 1,024.
    /// At 64 KiB each, bodies and answers use at most 64 MiB of memory. A request gives way to
    /// others if its client is slow to send the body or to read the answer.
    pub max_requests: usize,
}

impl Default for ManagerConfig {
    fn default() -> Self {
        Self {
            // Recycled log files gain little at a manager's load. They would keep the entries of
            // deleted accounts longer, and prevent a return to an older program.
            node: raft_core::Config { spare_segments: 0, ..raft_core::Config::default() },
            backups: Backups::default(),
            client_addresses: Vec::new(),
            socket_dir: None,
            rest_listen: everywhere(8000),
            operations_listen: None,
            discovery_listen: Some(SocketAddr::from((Ipv4Addr::UNSPECIFIED, 5353))),
            needs_discovery: false,
            lease: Duration::from_secs(15),
            presence_interval: Duration::from_millis(250),
            bcrypt_cost: 12,
            password_threads: 1,
            session_lifetime: Duration::from_secs(30 * 24 * 3600),
            consensus_deadline: Duration::from_secs(5),
            login_limit: LoginLimit::default(),
            network_limit: LoginLimit { burst: 30, refill: Duration::from_secs(2) },
            registration: RegistrationPolicy::Invite,
            connections: Limits::of(4096),
            idle_timeout: Duration::from_secs(30),
            max_requests: 1024,
        }
    }
}

/// Callers who can register.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum RegistrationPolicy {
    /// All callers.
    Open,
    /// Callers with a code from `account invite`.
    Invite,
    /// No caller.
    Closed,
}

/// Error of a configuration that cannot work.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {why}")]
pub struct ConfigError {
    /// Name of the invalid field.
    pub field: &'static str,
    /// Requirement that the field does not meet.
    pub why: String,
}

impl ManagerConfig {
    /// Scales the timing of the node and `consensus_deadline` for managers with this round trip
    /// between them. The defaults suit up to 150 ms.
    pub fn fit_round_trip(&mut self, round_trip: Duration) {
        self.node.fit_round_trip(round_trip);
        // Enough for an election with a split vote, and the write after it.
        let needed = round_trip.saturating_mul(20).min(MAX_DEADLINE);
        self.consensus_deadline = self.consensus_deadline.max(needed);
    }

    /// Checks the configuration. The error names the first invalid field.
    pub fn validate(&self) -> Result<(), ConfigError> {
        let node = self.node.validate();
        node.map_err(|error| ConfigError { field: error.field, why: error.why })?;
        require(self.node.tls.is_some(), "tls", "is required, because clients use HTTPS")?;
        let beats = self.lease >= self.presence_interval * 4;
        require(
            beats,
            "lease",
            "must be at least four times presence_interval, so that heartbeats reach the leader \
             in time",
        )?;
        require(self.lease <= Duration::from_secs(3600), "lease", "must be at most an hour")?;
        let interval = Duration::from_millis(10)..=Duration::from_secs(10);
        let fits = interval.contains(&self.presence_interval);
        require(fits, "presence_interval", "must be between 10 ms and 10 s")?;
        require((4..=16).contains(&self.bcrypt_cost), "bcrypt_cost", "must be between 4 and 16")?;
        let fits = (1..=256).contains(&self.password_threads);
        require(fits, "password_threads", "must be between 1 and 256")?;
        let lifetime = Duration::from_secs(60)..=Duration::from_secs(366 * 24 * 3600);
        let fits = lifetime.contains(&self.session_lifetime);
        require(fits, "session_lifetime", "must be between a minute and a year")?;
        let deadline = Duration::from_millis(100)..=MAX_DEADLINE;
        let fits = deadline.contains(&self.consensus_deadline);
        require(fits, "consensus_deadline", "must be between 100 ms and 60 s")?;
        for (field, limit) in
            [("login_limit", self.login_limit), ("network_limit", self.network_limit)]
        {
            require(limit.burst > 0, field, "needs a burst of at least 1")?;
            require(!limit.refill.is_zero(), field, "needs a refill above zero")?;
        }
        let Limits { total, per_network, per_address, .. } = self.connections;
        let fits = (1..=per_network).contains(&per_address) && per_network <= total;
        let why = "the limits must satisfy 1 <= per address <= per network <= total";
        require(fits, "connections", why)?;
        self.backup_plan()?;
        self.checked_addresses()?;
        require(!self.idle_timeout.is_zero(), "idle_timeout", "must be above zero")?;
        require(self.max_requests > 0, "max_requests", "must be at least 1")
    }

    pub(crate) fn backup_plan(&self) -> Result<BackupPlan, ConfigError> {
        self.backups.plan().map_err(wrong_plan)
    }

    /// Returns the addresses for clients as `host:port`.
    pub(crate) fn checked_addresses(&self) -> Result<Vec<String>, ConfigError> {
        client_addresses::checked(&self.client_addresses)
            .map_err(|why| ConfigError { field: "client-addresses", why })
    }

    /// Returns limits for `total` slots, with the default shares for callers.
    pub(crate) fn shares_of(&self, total: usize) -> Limits {
        let own_networks = self.connections.own_networks.clone();
        Limits { own_networks, ..Limits::of(total) }
    }

    /// Returns the limits on connections, reduced to what this process's file limit allows.
    pub(crate) fn affordable_connections(&self) -> Limits {
        let wanted = &self.connections;
        let affordable = descriptors::affordable(wanted.total, CONNECTIONS_PERCENT);
        if affordable == wanted.total {
            return wanted.clone();
        }
        tracing::warn!(
            target: LOG,
            wanted = wanted.total,
            affordable,
            "fewer connections than configured: this process may open {} files; raise `ulimit -n`",
            descriptors::limit(),
        );
        let shares = self.shares_of(affordable);
        Limits {
            per_network: shares.per_network.min(wanted.per_network),
            per_address: shares.per_address.min(wanted.per_address),
            ..shares
        }
    }
}

pub(crate) fn wrong_plan(WrongPlan { flag, why }: WrongPlan) -> ConfigError {
    ConfigError { field: flag, why }
}

fn require(holds: bool, field: &'static str, why: &str) -> Result<(), ConfigError> {
    if holds { Ok(()) } else { Err(ConfigError { field, why: why.into() }) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn valid_config() -> ManagerConfig {
        let credentials = crate::certs::generate_authority().unwrap().issue(&[]).unwrap();
        let member = raft_core::membership::Member {
            id: 1,
            address: "a:7000".into(),
            service_address: "a:8000".into(),
            ..raft_core::membership::Member::default()
        };
        let node = raft_core::Config {
            node_id: 1,
            data_dir: "data".into(),
            members: vec![member],
            tls: Some(credentials.into()),
            ..raft_core::Config::default()
        };
        ManagerConfig { node, ..ManagerConfig::default() }
    }

    #[test]
    fn the_defaults_are_sound() {
        assert_eq!(valid_config().validate(), Ok(()));
    }

    #[test]
    fn each_unworkable_field_is_named() {
        type Spoil = fn(&mut ManagerConfig);
        let faults: [(&str, Spoil); 14] = [
            ("node_id", |c| c.node.node_id = 0),
            ("tls", |c| c.node.tls = None),
            ("lease", |c| c.lease = c.presence_interval),
            ("lease", |c| c.lease = Duration::from_secs(4000)),
            ("presence_interval", |c| c.presence_interval = Duration::ZERO),
            ("bcrypt_cost", |c| c.bcrypt_cost = 3),
            ("password_threads", |c| c.password_threads = 0),
            ("session_lifetime", |c| c.session_lifetime = Duration::ZERO),
            ("consensus_deadline", |c| c.consensus_deadline = Duration::ZERO),
            ("login_limit", |c| c.login_limit.burst = 0),
            ("network_limit", |c| c.network_limit.refill = Duration::ZERO),
            ("connections", |c| c.connections.per_address = 0),
            ("connections", |c| c.connections.total = 7),
            ("idle_timeout", |c| c.idle_timeout = Duration::ZERO),
        ];
        for (field, spoil) in faults {
            let mut config = valid_config();
            spoil(&mut config);
            assert_eq!(config.validate().unwrap_err().field, field);
        }
    }
}
