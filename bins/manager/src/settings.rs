//! Settings of `serve`. Flags take precedence over the environment, then the TOML file, then the
//! defaults.

pub(crate) mod args;
mod backups;
mod exposure;
pub(crate) mod file;
pub(crate) mod flags;
mod groups;
mod joining;
pub(crate) mod list;
pub(crate) mod members;
pub(crate) mod relays;
mod required;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::BoolishValueParser;
use raft_core_net::Limits;
pub(crate) use raft_core_ops::cli::assembly::host_name;
use raft_core_ops::cli::assembly::{HostFlag, ScanFlag, spelling_in_use};
use serde::Deserialize;
use telegraph_service::certs::Files;
use telegraph_service::telemetry::LogFormat;
use telegraph_service::{ManagerConfig, RegistrationPolicy};

use crate::settings::file::{SettingsError, by_setting, read_toml};
use crate::settings::flags::{ClusterFlag, DiscoveryListen, DurationFlag, OwnNetworkFlag};
use crate::settings::list::{nearest_to_unknown, settings_of};
use crate::settings::members::MemberFlag;

/// All settings. Each has the same name as a flag, in the environment and in the file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
#[command(mut_args = groups::with_heading)]
pub(crate) struct Settings {
    /// Name of this manager, different from all others: letters, digits, dots, dashes and
    /// underscores. If its data is lost, a new manager with this name takes its place [default: the
    /// host name of the machine or container].
    #[arg(long, env = "TELEGRAPH_NAME", value_name = "NAME")]
    pub(crate) name: Option<String>,
    /// Number of managers that form the cluster, and that have a vote afterwards. All managers need
    /// the same number. They find each other by the --discovery options.
    #[arg(long, env = "TELEGRAPH_BOOTSTRAP_EXPECT", value_name = "NUMBER")]
    pub(crate) bootstrap_expect: Option<u32>,
    /// Host name or IP address at which other managers and clients reach this manager [default: its
    /// name, which DNS must then know].
    #[arg(long, env = "TELEGRAPH_ADVERTISE_HOST", value_name = "HOST")]
    pub(crate) advertise: Option<HostFlag>,
    /// Address at which people reach a manager, if they cannot use the voters' own. Clients and
    /// invitation links get only these, so give all managers the same. Repeatable; in the
    /// environment separated by commas, in the file a list named `client-addresses`.
    #[arg(long = "client-address", env = "TELEGRAPH_CLIENT_ADDRESSES", value_name = "HOST[:PORT]")]
    #[arg(value_delimiter = ',')]
    pub(crate) client_addresses: Vec<String>,
    /// With `true`, this manager stays a standby: it forms no cluster, and is never given a vote.
    #[arg(long, env = "TELEGRAPH_NEVER_VOTES", value_name = "BOOLEAN")]
    #[arg(num_args = 0..=1, default_missing_value = "true")]
    #[arg(value_parser = BoolishValueParser::new())]
    pub(crate) never_votes: Option<bool>,
    /// With `true`, this manager serves clients even if its data differs from that of a majority.
    /// Its answers may then be wrong [default: false].
    #[arg(long, env = "TELEGRAPH_NO_FENCE", value_name = "BOOLEAN")]
    #[arg(num_args = 0..=1, default_missing_value = "true")]
    #[arg(value_parser = BoolishValueParser::new())]
    pub(crate) no_fence: Option<bool>,
    /// DNS name that resolves to all managers. The port is that of --raft-listen unless given, here
    /// and below.
    #[arg(long, env = "TELEGRAPH_DISCOVERY_DNS", value_name = "NAME[:PORT]")]
    pub(crate) discovery_dns: Option<HostFlag>,
    /// Another manager, running or not. Repeatable; in the environment separated by commas, in the
    /// file a list named `discovery-hosts`. The variable may also end in `_HOST`.
    #[arg(
        long = "discovery-host",
        env = spelling_in_use("TELEGRAPH_DISCOVERY_HOSTS".into()),
        value_name = "HOST[:PORT]",
        value_delimiter = ','
    )]
    pub(crate) discovery_hosts: Vec<HostFlag>,
    /// IPv4 range to search by UDP when nothing else leads to a manager: 10.0.0.0/24 or FIRST-LAST.
    /// All managers need this option, because only then do they answer.
    #[arg(long, env = "TELEGRAPH_DISCOVERY_SCAN", value_name = "RANGE")]
    pub(crate) discovery_scan: Option<ScanFlag>,
    /// Time after which a standby replaces an unreachable voter. The replaced manager becomes a
    /// standby when it returns [default: 5m].
    #[arg(long, env = "TELEGRAPH_DEAD_AFTER", value_name = "TIME")]
    pub(crate) dead_after: Option<DurationFlag>,
    /// Maximum time to delay shutdown while the other managers would have no quorum without this
    /// one, for example because one of them is being restarted [default: 5s].
    #[arg(long, env = "TELEGRAPH_STOP_WAIT", value_name = "TIME")]
    pub(crate) stop_wait: Option<DurationFlag>,
    /// Longest round trip between two managers, from 150ms to 2s. All their timeouts grow with it,
    /// and so does the time to replace a silent leader. Give all managers the same; `doctor` and
    /// the log name the value to use [default: 150ms].
    #[arg(long, env = "TELEGRAPH_MAX_ROUND_TRIP", value_name = "TIME")]
    pub(crate) max_round_trip: Option<DurationFlag>,
    /// From 0 to 255. The leader hands over to a healthy manager with a higher priority than its
    /// own, for example one near most users [default: 0].
    #[arg(long, env = "TELEGRAPH_LEADER_PRIORITY", value_name = "NUMBER")]
    pub(crate) leader_priority: Option<u8>,
    /// Directory for all data of this manager.
    #[arg(long, env = "TELEGRAPH_DATA_DIR", value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// Number of this manager in the fixed list of --member.
    #[arg(long, env = "TELEGRAPH_NODE_ID", value_name = "ID")]
    pub(crate) node_id: Option<u64>,
    /// Manager of a cluster with a fixed list: ID=RAFT_HOST:PORT/REST_HOST:PORT, instead of --name
    /// and --bootstrap-expect. Repeat this for every manager, including this one. All managers need
    /// the same list. In the environment, separate the members by commas; in the file, use a list
    /// named `members`.
    #[arg(
        long = "member",
        env = "TELEGRAPH_MEMBERS",
        value_name = "ID=RAFT/REST",
        value_delimiter = ','
    )]
    pub(crate) members: Vec<MemberFlag>,
    /// Id of the running cluster that this manager joins, after `member add` has admitted it. Only
    /// with a fixed list, which needs this manager and at least one other.
    #[arg(long, env = "TELEGRAPH_JOIN_CLUSTER", value_name = "ID")]
    pub(crate) join_cluster: Option<ClusterFlag>,
    /// Address for other managers' calls [default: all interfaces, port 7000 or that
    /// in the list].
    #[arg(long, env = "TELEGRAPH_RAFT_LISTEN", value_name = "IP:PORT")]
    pub(crate) raft_listen: Option<SocketAddr>,
    /// Address for clients' HTTPS requests [default: all interfaces, port 8000 or that
    /// in the list].
    #[arg(long, env = "TELEGRAPH_REST_LISTEN", value_name = "IP:PORT")]
    pub(crate) rest_listen: Option<SocketAddr>,
    /// Address for operators' HTTPS requests: /metrics, /cluster, /livez and /readyz. No other
    /// address serves /metrics.
    #[arg(long, env = "TELEGRAPH_OPERATIONS_LISTEN", value_name = "IP:PORT")]
    pub(crate) operations_listen: Option<SocketAddr>,
    /// Address for UDP discovery, or `off` [default: 0.0.0.0:5353].
    #[arg(long, env = "TELEGRAPH_DISCOVERY_LISTEN", value_name = "IP:PORT")]
    pub(crate) discovery_listen: Option<DiscoveryListen>,
    /// The CA certificate.
    #[arg(long, env = "TELEGRAPH_CA", value_name = "FILE")]
    pub(crate) ca: Option<PathBuf>,
    /// The managers' certificate.
    #[arg(long, env = "TELEGRAPH_CERT", value_name = "FILE")]
    pub(crate) cert: Option<PathBuf>,
    /// The managers' private key.
    #[arg(long, env = "TELEGRAPH_KEY", value_name = "FILE")]
    pub(crate) key: Option<PathBuf>,
    /// Time without a heartbeat after which a user is offline [default: 15s].
    #[arg(long, env = "TELEGRAPH_LEASE", value_name = "TIME")]
    pub(crate) lease: Option<DurationFlag>,
    /// Time after which an unused session ends [default: 30d].
    #[arg(long, env = "TELEGRAPH_SESSION_LIFETIME", value_name = "TIME")]
    pub(crate) session_lifetime: Option<DurationFlag>,
    /// Cost of bcrypt, 2^COST rounds [default: 12].
    #[arg(long, env = "TELEGRAPH_BCRYPT_COST", value_name = "COST")]
    pub(crate) bcrypt_cost: Option<u32>,
    /// Number of passwords that are hashed at a time, each on a core at low priority [default: 1].
    #[arg(long, env = "TELEGRAPH_PASSWORD_THREADS", value_name = "NUMBER")]
    pub(crate) password_threads: Option<usize>,
    /// Number of log entries after which a snapshot is written and the log before it is purged
    /// [default: 50000].
    #[arg(long, env = "TELEGRAPH_SNAPSHOT_AFTER", value_name = "ENTRIES")]
    pub(crate) snapshot_after: Option<u64>,
    /// Maximum number of client connections. When all are in use, a new one replaces the longest
    /// idle one of the network with the most connections [default: 4096, and at most half of the
    /// files that the process may open].
    #[arg(long, env = "TELEGRAPH_MAX_CONNECTIONS", value_name = "NUMBER")]
    pub(crate) max_connections: Option<usize>,
    /// Maximum number of connections from one network: 24 bits of an IPv4 address, 64 of an IPv6
    /// address [default: half of all].
    #[arg(long, env = "TELEGRAPH_MAX_CONNECTIONS_PER_NETWORK", value_name = "NUMBER")]
    pub(crate) max_connections_per_network: Option<usize>,
    /// Maximum number of connections from one IPv4 address [default: a quarter of all].
    #[arg(long, env = "TELEGRAPH_MAX_CONNECTIONS_PER_ADDRESS", value_name = "NUMBER")]
    pub(crate) max_connections_per_address: Option<usize>,
    /// Network with many users behind its addresses, such as a container overlay or a gateway.
    /// 10.0.0.0/8 gives each of its addresses a share of its own; 192.0.2.7/32=unlimited sets no
    /// limit. Repeatable; in the environment separated by commas, in the file a list named
    /// `own-networks`.
    #[arg(
        long = "own-network",
        env = "TELEGRAPH_OWN_NETWORKS",
        value_name = "NETWORK",
        value_delimiter = ','
    )]
    pub(crate) own_networks: Vec<OwnNetworkFlag>,
    /// Maximum number of wrong passwords and registrations in a row from one network. After that,
    /// one is allowed every two seconds [default: 30].
    #[arg(long, env = "TELEGRAPH_ATTEMPTS_PER_NETWORK", value_name = "NUMBER")]
    pub(crate) attempts_per_network: Option<u32>,
    /// Callers who can register at this manager. Give all managers the same [default: invite, or
    /// open if --rest-listen is a loopback address and there is no --client-address].
    #[arg(long, env = "TELEGRAPH_REGISTRATION", value_name = "WHO")]
    #[serde(deserialize_with = "crate::settings::flags::word")]
    pub(crate) registration: Option<RegistrationPolicy>,
    /// Address at which people reach a `telegraph-relay`; the port is 7443 unless given. Give all
    /// managers the same. Repeatable; in the environment separated by commas, in the file a list
    /// named `relays`.
    #[arg(long = "relay", env = "TELEGRAPH_RELAYS", value_name = "HOST[:PORT]")]
    #[arg(value_delimiter = ',')]
    pub(crate) relays: Vec<String>,
    /// The key that relays and managers share [default: relay.key beside --key].
    #[arg(long, env = "TELEGRAPH_RELAY_KEY", value_name = "FILE")]
    pub(crate) relay_key: Option<PathBuf>,
    /// Directory for a second admin socket, which can be shared without exposing the data.
    #[arg(long, env = "TELEGRAPH_SOCKET_DIR", value_name = "DIR")]
    pub(crate) socket_dir: Option<PathBuf>,
    /// Directory for scheduled backups. Setting it turns them on.
    #[arg(long, env = "TELEGRAPH_BACKUP_DIR", value_name = "DIR")]
    pub(crate) backup_dir: Option<PathBuf>,
    /// Upload scheduled backups to `s3://BUCKET/PREFIX`, with the usual AWS variables. All managers
    /// share it.
    #[arg(long, env = "TELEGRAPH_BACKUP_URL", value_name = "URL")]
    pub(crate) backup_url: Option<String>,
    /// Encrypt all backups to these public keys from `age-keygen`, separated by commas. An empty
    /// bucket needs such keys, or `none` for plain backups.
    #[arg(long, env = "TELEGRAPH_BACKUP_RECIPIENTS", value_name = "PUBLIC_KEYS")]
    #[arg(value_delimiter = ',')]
    #[serde(deserialize_with = "crate::settings::flags::one_or_many")]
    pub(crate) backup_recipients: Vec<String>,
    /// Time between scheduled backups, at least 1m [default: 1d].
    #[arg(long, env = "TELEGRAPH_BACKUP_EVERY", value_name = "TIME")]
    pub(crate) backup_every: Option<DurationFlag>,
    /// Also archive the log at this interval, such as 10s, so that `restore` can reach any moment
    /// between the backups.
    #[arg(long, env = "TELEGRAPH_BACKUP_LOG_EVERY", value_name = "TIME")]
    pub(crate) backup_log_every: Option<DurationFlag>,
    /// Number of scheduled backups to keep [default: 7].
    #[arg(long, env = "TELEGRAPH_BACKUP_KEEP", value_name = "NUMBER")]
    pub(crate) backup_keep: Option<usize>,
    /// Form no new cluster while --backup-dir or --backup-url holds backups. A manager without data
    /// then waits for a running or restored cluster [default: true].
    #[arg(long, env = "TELEGRAPH_WAIT_FOR_RESTORE", value_name = "BOOLEAN")]
    #[arg(num_args = 0..=1, default_missing_value = "true")]
    #[arg(value_parser = BoolishValueParser::new())]
    pub(crate) wait_for_restore: Option<bool>,
    /// Format of the logs: lines for people, or JSON [default: pretty].
    #[arg(long, env = "TELEGRAPH_LOG_FORMAT", value_name = "FORMAT")]
    #[serde(deserialize_with = "crate::settings::flags::word")]
    pub(crate) log_format: Option<LogFormat>,
    /// Filter for the logs, for example `info,telegraph_manager=debug` [default: info for
    /// Telegraph, warn for other libraries].
    #[arg(long, env = "TELEGRAPH_LOG", value_name = "FILTER")]
    pub(crate) log: Option<String>,
    /// OpenTelemetry collector for traces and metrics, by gRPC: http://HOST:4317. Needs a build
    /// with the feature `otlp`.
    #[arg(long, env = "TELEGRAPH_OTLP_ENDPOINT", value_name = "URL")]
    pub(crate) otlp_endpoint: Option<String>,
}

impl Settings {
    /// Returns these settings, with missing ones taken from a TOML file. Unknown keys are errors.
    pub(crate) fn with_file(self, path: Option<&Path>) -> Result<Self, SettingsError> {
        let Some(path) = path else { return Ok(self) };
        let known = settings_of::<Self>();
        for (key, _) in read_toml::<toml::Table>(path)? {
            if let Some(nearest) = nearest_to_unknown(&known, &key).map(str::to_owned) {
                return Err(SettingsError::UnknownKey { path: path.into(), key, nearest });
            }
        }
        Ok(self.or(read_toml(path)?))
    }

    /// Returns these settings, with missing ones taken from `other`.
    pub(crate) fn or(mut self, other: Self) -> Self {
        fn or<T>(first: Vec<T>, second: Vec<T>) -> Vec<T> {
            if first.is_empty() { second } else { first }
        }
        self.drop_empty_backup_settings();
        Self {
            name: self.name.or(other.name),
            bootstrap_expect: self.bootstrap_expect.or(other.bootstrap_expect),
            advertise: self.advertise.or(other.advertise),
            client_addresses: or(self.client_addresses, other.client_addresses),
            no_fence: self.no_fence.or(other.no_fence),
            never_votes: self.never_votes.or(other.never_votes),
            discovery_dns: self.discovery_dns.or(other.discovery_dns),
            discovery_hosts: or(self.discovery_hosts, other.discovery_hosts),
            discovery_scan: self.discovery_scan.or(other.discovery_scan),
            dead_after: self.dead_after.or(other.dead_after),
            stop_wait: self.stop_wait.or(other.stop_wait),
            max_round_trip: self.max_round_trip.or(other.max_round_trip),
            leader_priority: self.leader_priority.or(other.leader_priority),
            node_id: self.node_id.or(other.node_id),
            join_cluster: self.join_cluster.or(other.join_cluster),
            data_dir: self.data_dir.or(other.data_dir),
            members: or(self.members, other.members),
            raft_listen: self.raft_listen.or(other.raft_listen),
            rest_listen: self.rest_listen.or(other.rest_listen),
            discovery_listen: self.discovery_listen.or(other.discovery_listen),
            ca: self.ca.or(other.ca),
            cert: self.cert.or(other.cert),
            key: self.key.or(other.key),
            lease: self.lease.or(other.lease),
            session_lifetime: self.session_lifetime.or(other.session_lifetime),
            bcrypt_cost: self.bcrypt_cost.or(other.bcrypt_cost),
            snapshot_after: self.snapshot_after.or(other.snapshot_after),
            max_connections: self.max_connections.or(other.max_connections),
            max_connections_per_network: self
                .max_connections_per_network
                .or(other.max_connections_per_network),
            max_connections_per_address: self
                .max_connections_per_address
                .or(other.max_connections_per_address),
            own_networks: or(self.own_networks, other.own_networks),
            attempts_per_network: self.attempts_per_network.or(other.attempts_per_network),
            registration: self.registration.or(other.registration),
            relays: or(self.relays, other.relays),
            relay_key: self.relay_key.or(other.relay_key),
            socket_dir: self.socket_dir.or(other.socket_dir),
            backup_dir: self.backup_dir.or(other.backup_dir),
            backup_url: self.backup_url.or(other.backup_url),
            backup_recipients: or(self.backup_recipients, other.backup_recipients),
            backup_every: self.backup_every.or(other.backup_every),
            backup_log_every: self.backup_log_every.or(other.backup_log_every),
            backup_keep: self.backup_keep.or(other.backup_keep),
            wait_for_restore: self.wait_for_restore.or(other.wait_for_restore),
            log_format: self.log_format.or(other.log_format),
            log: self.log.or(other.log),
            otlp_endpoint: self.otlp_endpoint.or(other.otlp_endpoint),
            operations_listen: self.operations_listen.or(other.operations_listen),
            password_threads: self.password_threads.or(other.password_threads),
        }
    }

    /// Reads the credentials, and returns a validated configuration.
    pub(crate) fn configure(self) -> Result<ManagerConfig, SettingsError> {
        let searches = self.name.is_some()
            || self.bootstrap_expect.is_some()
            || self.advertise.is_some()
            || self.dead_after.is_some()
            || self.finds();
        if self.is_listed() && searches {
            return Err(SettingsError::ListAndSearch);
        }
        if !self.has_backups() && (self.backup_every.is_some() || self.backup_keep.is_some()) {
            return Err(SettingsError::NoBackupDirectory);
        }
        let is_published = self.exposure()?.checked_addresses().is_ok_and(|it| !it.is_empty());
        let missing = self.missing();
        if !missing.is_empty() {
            return Err(SettingsError::Missing(missing));
        }
        let [data_dir, ca, cert, key] = [&self.data_dir, &self.ca, &self.cert, &self.key]
            .map(|path| path.clone().unwrap_or_default());
        let credentials = Files { ca, cert, key, ca_key: PathBuf::new() }.read()?;
        let mut config = ManagerConfig { connections: self.connections(), ..Default::default() };
        config.node.data_dir = data_dir;
        config.node.tls = Some(credentials);
        set(&mut config.discovery_listen, self.discovery_listen.map(|DiscoveryListen(at)| at));
        set(&mut config.lease, self.lease.map(|DurationFlag(time)| time));
        set(&mut config.session_lifetime, self.session_lifetime.map(|DurationFlag(time)| time));
        set(&mut config.bcrypt_cost, self.bcrypt_cost);
        set(&mut config.password_threads, self.password_threads);
        config.operations_listen = self.operations_listen;
        set(&mut config.network_limit.burst, self.attempts_per_network);
        let is_loopback = self.rest_listen.is_some_and(|it| it.ip().is_loopback());
        if is_loopback && !is_published {
            config.registration = RegistrationPolicy::Open;
        }
        set(&mut config.registration, self.registration);
        set(&mut config.node.snapshot_after_entries, self.snapshot_after);
        config.node.keep_entries = config.node.keep_entries.min(config.node.snapshot_after_entries);
        config.backups = self.backup_dir.clone().map(|directory| self.schedule(directory));
        let round_trip = self.max_round_trip;
        match self.bootstrap_expect {
            Some(expect) => self.search_for_members(expect, &mut config)?,
            None => self.list_members(&mut config),
        }
        round_trip.map_or(Ok(()), |DurationFlag(time)| config.fit_round_trip(time))?;
        config.validate().map_err(by_setting)?;
        Ok(config)
    }

    fn connections(&self) -> Limits {
        let mut limits =
            self.max_connections.map_or(ManagerConfig::default().connections, Limits::of);
        set(&mut limits.per_network, self.max_connections_per_network);
        // A network limit below the default limit for addresses applies to both.
        limits.per_address = limits.per_address.min(limits.per_network);
        set(&mut limits.per_address, self.max_connections_per_address);
        // The first match applies, so the given networks come before the default ones.
        limits.own_networks.splice(0..0, self.own_networks.iter().map(|OwnNetworkFlag(own)| *own));
        limits
    }
}

fn set<T>(field: &mut T, to: Option<T>) {
    if let Some(value) = to {
        *field = value;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from_toml(text: &str) -> Result<Settings, SettingsError> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("manager.toml");
        std::fs::write(&path, text).unwrap();
        Settings::default().with_file(Some(&path))
    }

    #[test]
    fn a_file_says_what_flags_say_and_flags_win() {
        let file = from_toml(
            "node-id = 1\nlease = \"20s\"\nmembers = [\"1=a:7000/a:8000\"]\n\
             discovery-listen = \"Off\"\nlog-format = \"JSON\"\n",
        )
        .unwrap();
        let flags = Settings { node_id: Some(2), ..Settings::default() };
        let both = flags.or(file);
        assert_eq!(both.node_id, Some(2));
        assert_eq!(both.members.len(), 1);
        assert_eq!(both.discovery_listen, Some(DiscoveryListen(None)));
        assert_eq!(both.log_format, Some(LogFormat::Json));
    }

    #[test]
    fn an_unknown_key_names_the_nearest_known_one() {
        for (key, nearest) in [
            ("nodeid", "node-id"),
            ("DATA_DIR", "data-dir"),
            ("member", "members"),
            ("leese", "lease"),
            ("max-conections", "max-connections"),
        ] {
            let error = from_toml(&format!("{key} = 1")).unwrap_err().to_string();
            assert!(
                error.ends_with(&format!("`{key}`; the nearest known one is `{nearest}`")),
                "{error}"
            );
        }
    }

    #[test]
    fn the_defaults_in_the_help_are_the_defaults() {
        let directory = tempfile::tempdir().unwrap();
        let files = Files::of(directory.path());
        files.initialise(&[]).unwrap();
        let required = Settings {
            bootstrap_expect: Some(1),
            name: Some("a".into()),
            data_dir: Some("data".into()),
            backup_dir: Some("backups".into()),
            ca: Some(files.ca),
            cert: Some(files.cert),
            key: Some(files.key),
            ..Settings::default()
        };
        let configured = |more| format!("{:?}", required.clone().or(more).configure().unwrap());
        let mut compared = 0;
        for setting in settings_of::<Settings>() {
            let Some(value) = setting.default.filter(|text| !text.contains(' ')) else { continue };
            let is_bare = value.parse::<bool>().is_ok() || value.parse::<u64>().is_ok();
            let quote = if is_bare { "" } else { "\"" };
            let given = from_toml(&format!("{} = {quote}{value}{quote}", setting.key)).unwrap();
            assert_eq!(configured(given), configured(Settings::default()), "{}", setting.key);
            compared += 1;
        }
        assert!(compared > 10, "{compared}");
    }

    #[test]
    fn every_setting_has_a_group() {
        for setting in settings_of::<Settings>() {
            assert!(setting.arg.get_help_heading().is_some(), "add {} to groups.rs", setting.flag);
        }
    }

    #[test]
    fn wrong_values_are_errors() {
        for text in ["lease", "lease = 20", "discovery-listen = \"on\"", "members = [\"a\"]"] {
            assert!(matches!(from_toml(text), Err(SettingsError::Toml { .. })), "{text}");
        }
    }

    #[test]
    fn shares_follow_the_number_of_connections_unless_they_are_given() {
        let file = from_toml("max-connections = 100\nown-networks = [\"10.0.0.0/8=unlimited\"]\n");
        let flags = Settings { max_connections_per_address: Some(7), ..Settings::default() };
        let limits = flags.or(file.unwrap()).connections();
        assert_eq!((limits.total, limits.per_network, limits.per_address), (100, 50, 7));
        assert!(!limits.caller("10.1.2.3".parse().unwrap()).is_limited);
        let network = Settings { max_connections_per_network: Some(9), ..Settings::default() };
        assert_eq!(network.connections().per_address, 9);
        assert!(from_toml("own-networks = [\"10.0.0.0\"]").is_err());
    }

    #[test]
    fn all_missing_settings_are_named_at_once() {
        let missing = |settings: Settings, flags: &str| {
            let error = settings.configure().unwrap_err().to_string();
            assert!(error.contains(&format!("are missing: {flags}. ")), "{error}");
        };
        let files = "--data-dir, --ca, --cert, --key";
        missing(Settings::default(), &format!("--bootstrap-expect, {files}"));
        let three = Settings { bootstrap_expect: Some(3), ..Settings::default() };
        let sources = "--discovery-dns, --discovery-host or --discovery-scan";
        missing(three, &format!("{sources}, {files}"));
        let directory = tempfile::tempdir().unwrap();
        let files = Files::of(directory.path());
        files.initialise(&[]).unwrap();
        let with_files = Settings {
            ca: Some(files.ca),
            cert: Some(files.cert),
            key: Some(files.key),
            node_id: Some(1),
            ..Settings::default()
        };
        missing(with_files.clone(), "--member, --data-dir");
        let whole = Settings {
            data_dir: Some("data".into()),
            members: vec!["1=a:7123/a:8123".parse().unwrap()],
            ..with_files
        };
        for both in [
            Settings { name: Some("a".into()), ..whole.clone() },
            Settings { advertise: Some("a".parse().unwrap()), ..whole.clone() },
        ] {
            assert!(matches!(both.configure(), Err(SettingsError::ListAndSearch)));
        }
        let config = whole.configure().unwrap();
        let ports = (config.node.listen.port(), config.rest_listen.port());
        assert_eq!(ports, (7123, 8123), "the ports of the list are listened at");
    }
}
