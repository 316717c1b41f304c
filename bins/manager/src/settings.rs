//! The settings of `serve`: those of every node, and those that only a manager has.

pub(crate) mod args;
pub(crate) mod flags;
pub(crate) mod list;
pub(crate) mod members;
pub(crate) mod relays;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, Args};
use raft_core_net::{Limits, OwnNetwork, everywhere};
use raft_core_ops::internal::cli::assembly::REST_PORT;
use raft_core_ops::internal::cli::{address, duration, own_network};
use raft_core_ops::internal::exit::{WrongSettings, require};
use raft_core_ops::internal::settings::NodeFlags;
use telegraph_service::internal::operator::particulars::MANAGER;
use telegraph_service::internal::telemetry::LogFormat;
use telegraph_service::{ConfigError, ManagerConfig, RegistrationPolicy};

use crate::settings::flags::{ClusterFlag, DiscoveryListen};
use crate::settings::members::MemberFlag;

/// Beginning of the variables of all settings.
pub(crate) const PREFIX: &str = "TELEGRAPH";

// No flag has a default that clap knows, so that such a value is known to come from the file.
#[derive(Debug, Clone, Default, Args)]
#[group(skip)]
#[command(mut_args = with_own_variable)]
pub(crate) struct Settings {
    #[command(flatten)]
    pub(crate) node: NodeFlags,
    /// Address at which people reach a manager, if they cannot use the voters' own. Clients and
    /// invitation links get only these, so give all managers the same. Repeatable; in the
    /// environment separated by commas, in the file a list named `client-addresses`.
    #[arg(long = "client-address", env = "TELEGRAPH_CLIENT_ADDRESSES", value_name = "HOST[:PORT]")]
    #[arg(value_delimiter = ',', help_heading = "Addresses")]
    pub(crate) client_addresses: Vec<String>,
    /// Address for clients' HTTPS requests [default: all interfaces, port 8000 or that
    /// in the list].
    #[arg(long, value_name = "IP:PORT", help_heading = "Addresses")]
    #[arg(value_parser = address::<REST_PORT>)]
    pub(crate) rest_listen: Option<SocketAddr>,
    /// Address for operators' HTTPS requests: /metrics, /cluster, /livez and /readyz. No other
    /// address serves /metrics.
    #[arg(long, value_name = "IP:PORT", help_heading = "Addresses")]
    pub(crate) operations_listen: Option<SocketAddr>,
    /// Address for UDP discovery, or `off` [default: 0.0.0.0:5353].
    #[arg(long, value_name = "IP:PORT", help_heading = "Addresses")]
    pub(crate) discovery_listen: Option<DiscoveryListen>,
    /// Directory for a second admin socket, which can be shared without exposing the data.
    #[arg(long, value_name = "DIR", help_heading = "Addresses")]
    pub(crate) socket_dir: Option<PathBuf>,
    /// Number of this manager in the static list of --member, which also gives the ports at which
    /// it listens.
    #[arg(long, value_name = "ID", help_heading = "Static member list")]
    pub(crate) node_id: Option<u64>,
    /// Manager of a cluster with a static list: ID=RAFT_HOST:PORT/REST_HOST:PORT, instead of --name
    /// and --bootstrap-expect. Repeat this for every manager, including this one. All managers need
    /// the same list. In the environment, separate the members by commas; in the file, use a list
    /// named `members`.
    #[arg(long = "member", env = "TELEGRAPH_MEMBERS", value_name = "ID=RAFT/REST")]
    #[arg(value_delimiter = ',', help_heading = "Static member list")]
    pub(crate) members: Vec<MemberFlag>,
    /// Id of the running cluster that this manager joins, after `member add` has admitted it. Only
    /// with a static list, which needs this manager and at least one other.
    #[arg(long, value_name = "ID", help_heading = "Static member list")]
    pub(crate) join_cluster: Option<ClusterFlag>,
    /// Time without a heartbeat after which a user is offline [default: 15s].
    #[arg(long, value_name = "TIME", help_heading = "Accounts and sessions")]
    #[arg(value_parser = duration)]
    pub(crate) lease: Option<Duration>,
    /// Time after which an unused session ends [default: 30d].
    #[arg(long, value_name = "TIME", help_heading = "Accounts and sessions")]
    #[arg(value_parser = duration)]
    pub(crate) session_lifetime: Option<Duration>,
    /// Cost of bcrypt, 2^COST rounds [default: 12].
    #[arg(long, value_name = "COST", help_heading = "Accounts and sessions")]
    pub(crate) bcrypt_cost: Option<u32>,
    /// Number of passwords that are hashed at a time, each on a core at low priority [default: 1].
    #[arg(long, value_name = "NUMBER", help_heading = "Accounts and sessions")]
    pub(crate) password_threads: Option<usize>,
    /// Callers who can register at this manager. Give all managers the same [default: invite, or
    /// open for --dev on a loopback address].
    #[arg(long, value_name = "WHO", help_heading = "Accounts and sessions")]
    pub(crate) registration: Option<RegistrationPolicy>,
    /// Number of log entries after which a snapshot is written and the log before it is purged
    /// [default: 50000].
    #[arg(long, value_name = "ENTRIES", help_heading = "Limits")]
    pub(crate) snapshot_after: Option<u64>,
    /// Maximum number of client connections. When all are in use, a new one replaces the longest
    /// idle one of the network with the most connections [default: 4096, and at most half of the
    /// files that the process may open].
    #[arg(long, value_name = "NUMBER", help_heading = "Limits")]
    pub(crate) max_connections: Option<usize>,
    /// Maximum number of connections from one network: 24 bits of an IPv4 address, 64 of an IPv6
    /// address [default: half of all].
    #[arg(long, value_name = "NUMBER", help_heading = "Limits")]
    pub(crate) max_connections_per_network: Option<usize>,
    /// Maximum number of connections from one IPv4 address [default: a quarter of all].
    #[arg(long, value_name = "NUMBER", help_heading = "Limits")]
    pub(crate) max_connections_per_address: Option<usize>,
    /// Network with many users behind its addresses, such as a container overlay or a gateway.
    /// 10.0.0.0/8 gives each of its addresses a share of its own; 192.0.2.7/32=unlimited sets no
    /// limit. Repeatable; in the environment separated by commas, in the file a list named
    /// `own-networks`.
    #[arg(long = "own-network", env = "TELEGRAPH_OWN_NETWORKS", value_name = "NETWORK")]
    #[arg(value_delimiter = ',', value_parser = own_network, help_heading = "Limits")]
    pub(crate) own_networks: Vec<OwnNetwork>,
    /// Maximum number of wrong passwords and registrations in a row from one network. After that,
    /// one is allowed every two seconds [default: 30].
    #[arg(long, value_name = "NUMBER", help_heading = "Limits")]
    pub(crate) attempts_per_network: Option<u32>,
    /// Address at which people reach a `telegraph-relay`; the port is 7443 unless given. Give all
    /// managers the same. Repeatable; in the environment separated by commas, in the file a list
    /// named `relays`.
    #[arg(long = "relay", env = "TELEGRAPH_RELAYS", value_name = "HOST[:PORT]")]
    #[arg(value_delimiter = ',', help_heading = "Relays")]
    pub(crate) relays: Vec<String>,
    /// The key that relays and managers share [default: relay.key beside --key].
    #[arg(long, value_name = "FILE", help_heading = "Relays")]
    pub(crate) relay_key: Option<PathBuf>,
    /// Format of the logs: lines for people, or JSON [default: pretty].
    #[arg(long, value_name = "FORMAT", help_heading = "Logs and telemetry")]
    pub(crate) log_format: Option<LogFormat>,
    /// Filter for the logs, for example `info,telegraph_manager=debug` [default: info for
    /// Telegraph, warn for other libraries].
    #[arg(long, value_name = "FILTER", help_heading = "Logs and telemetry")]
    pub(crate) log: Option<String>,
    /// OpenTelemetry collector for traces and metrics, by gRPC: http://HOST:4317. Needs a build
    /// with the feature `otlp`.
    #[arg(long, value_name = "URL", help_heading = "Logs and telemetry")]
    pub(crate) otlp_endpoint: Option<String>,
}

/// Names the variables of shared flags that do not follow from their names.
fn with_own_variable(flag: Arg) -> Arg {
    match flag.get_long() {
        // `TELEGRAPH_ADVERTISE` is a setting of the client.
        Some("advertise") => flag.env("TELEGRAPH_ADVERTISE_HOST"),
        Some("discovery-host") => flag.env("TELEGRAPH_DISCOVERY_HOSTS"),
        _ => flag,
    }
}

impl Settings {
    /// Reads the credentials, and returns a validated configuration.
    pub(crate) fn configure(&self) -> Result<ManagerConfig, WrongSettings> {
        let mut config = ManagerConfig {
            backups: self.node.backups()?,
            client_addresses: self.client_addresses.clone(),
            socket_dir: self.socket_dir.clone(),
            operations_listen: self.operations_listen,
            needs_discovery: self.discovery_listen.is_some(),
            connections: self.connections(),
            ..ManagerConfig::default()
        };
        self.node.configure(&mut config.node);
        if self.node_id.is_some() || !self.members.is_empty() || self.join_cluster.is_some() {
            self.list_members(&mut config)?;
        } else {
            set(&mut config.rest_listen, self.rest_listen);
            let has_port = config.rest_listen.port() != 0;
            require(has_port, "--rest-listen needs a fixed port to advertise, not 0")?;
            self.node.assemble(&mut config.node, Some(config.rest_listen))?;
        }
        self.node.max_round_trip.into_iter().for_each(|time| config.fit_round_trip(time));
        config.node.tls = Some(self.node.tls(MANAGER.program)?);

        set(&mut config.discovery_listen, self.discovery_listen.map(|DiscoveryListen(at)| at));
        set(&mut config.lease, self.lease);
        set(&mut config.session_lifetime, self.session_lifetime);
        set(&mut config.bcrypt_cost, self.bcrypt_cost);
        set(&mut config.password_threads, self.password_threads);
        set(&mut config.network_limit.burst, self.attempts_per_network);
        if let Some(entries) = self.snapshot_after {
            require(entries > 0, "--snapshot-after must not be 0")?;
            config.node.snapshot_after_entries = entries;
            config.node.keep_entries = config.node.keep_entries.min(entries);
        }

        set(&mut config.registration, self.registration);

        config.validate().map_err(by_setting)?;
        Ok(config)
    }

    /// Configures a manager of a static list. It listens at the ports of the list.
    fn list_members(&self, config: &mut ManagerConfig) -> Result<(), WrongSettings> {
        let node = &self.node;
        let searches = node.name.is_some()
            || node.bootstrap_expect.is_some()
            || node.advertise.is_some()
            || node.dead_after.is_some()
            || node.has_discovery();
        require(
            !searches,
            "--node-id and --member belong to a static list of managers; --name, \
             --bootstrap-expect, --advertise and --discovery-… to one that finds the others by \
             itself: give only those of one kind",
        )?;
        let is_whole = self.node_id.is_some() && !self.members.is_empty();
        require(is_whole, "a static list of managers needs both --node-id and --member")?;
        require(
            !config.node.never_votes || self.join_cluster.is_some(),
            "--never-votes needs --join-cluster, because all first members of a list vote",
        )?;

        config.node.node_id = self.node_id.unwrap_or_default();
        config.node.cluster_id = self.join_cluster.map(|ClusterFlag(id)| id);
        config.node.members = self.members.iter().map(|MemberFlag(it)| it.clone()).collect();
        let own = config.node.this_member().cloned().unwrap_or_default();
        let listed = |address: &str| address.rsplit_once(':')?.1.parse().ok().map(everywhere);
        config.node.listen =
            node.raft_listen.or(listed(&own.address)).unwrap_or_else(|| everywhere(0));
        set(&mut config.rest_listen, self.rest_listen.or(listed(&own.service_address)));
        Ok(())
    }

    fn connections(&self) -> Limits {
        let mut limits =
            self.max_connections.map_or(ManagerConfig::default().connections, Limits::of);
        set(&mut limits.per_network, self.max_connections_per_network);
        // A network limit below the default limit for addresses applies to both.
        limits.per_address = limits.per_address.min(limits.per_network);
        set(&mut limits.per_address, self.max_connections_per_address);
        // The first match applies, so the given networks come before the default ones.
        limits.own_networks.splice(0..0, self.own_networks.iter().copied());
        limits
    }
}

/// Names the setting in place of the field of raft-core that it fills.
fn by_setting(error: ConfigError) -> WrongSettings {
    let field = match error.field {
        "assembly.address" | "assembly.service_address" => "advertise",
        field => field.trim_start_matches("assembly."),
    };
    WrongSettings::new(ConfigError { field, ..error })
}

fn set<T>(field: &mut T, to: Option<T>) {
    if let Some(value) = to {
        *field = value;
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use clap::{Command, FromArgMatches as _};
    use raft_core_ops::internal::sources;
    use telegraph_service::certs::Files;
    use tempfile::TempDir;

    use super::*;
    use crate::settings::list::settings_of;

    /// Parses flags of `serve` together with a file.
    fn parse(flags: &str, text: &str) -> anyhow::Result<Settings> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        let line = format!("serve --config {} {flags}", file.path().display());
        let line = Vec::from_iter(line.split_whitespace().map(OsString::from));
        let command =
            Command::new("test").subcommand(Settings::augment_args(Command::new("serve")));
        // No variable of the machine has this prefix.
        let found = sources::parse(command, "settings-test", &line)?;
        Ok(Settings::from_arg_matches(found.subcommand_matches("serve").unwrap())?)
    }

    /// Returns certificates with the flags that name them.
    fn certificates() -> (TempDir, String) {
        let directory = tempfile::tempdir().unwrap();
        let files = Files::of(directory.path());
        files.initialise(&[]).unwrap();
        let [ca, cert, key] = [&files.ca, &files.cert, &files.key].map(|path| path.display());
        let flags = format!("--ca {ca} --cert {cert} --key {key}");
        (directory, flags)
    }

    #[test]
    fn a_file_says_what_flags_say_and_flags_win() {
        let file = "node-id = 1\nlease = '20s'\nmembers = ['1=a:7000/a:8000']\n\
                    discovery-listen = 'Off'\nlog-format = 'JSON'\n";
        let both = parse("--node-id 2", file).unwrap();
        assert_eq!(both.node_id, Some(2));
        assert_eq!(both.members.len(), 1);
        assert_eq!(both.discovery_listen, Some(DiscoveryListen(None)));
        assert_eq!(both.log_format, Some(LogFormat::Json));
    }

    #[test]
    fn an_empty_flag_turns_off_neither_the_uploads_nor_the_encryption_of_the_file() {
        let file = "backup-url = 's3://b/p'\nbackup-recipients = ['age1']";
        let node = parse("--backup-url= --backup-recipients=", file).unwrap().node;
        assert_eq!(node.backup_url.as_deref(), Some("s3://b/p"));
        assert_eq!(node.backup_recipients, ["age1"]);
    }

    #[test]
    fn an_unknown_key_names_the_nearest_known_one() {
        for (key, nearest) in [
            ("nodeid", "node-id"),
            ("DATA_DIR", "data-dir"),
            ("leese", "lease"),
            ("max-conections", "max-connections"),
        ] {
            let error = parse("", &format!("{key} = 1")).unwrap_err().to_string();
            assert!(
                error.ends_with(&format!("`{key}`; the nearest known one is `{nearest}`")),
                "{error}"
            );
        }
    }

    #[test]
    fn the_defaults_in_the_help_are_the_defaults() {
        let (_directory, files) = certificates();
        let required = format!("--bootstrap-expect 1 --name a --backup-dir backups {files}");
        let configured = |file: &str| {
            let settings = parse(&required, file).unwrap();
            format!("{:?}", (settings.configure().unwrap(), settings.node.stop_wait()))
        };
        let mut compared = 0;
        for setting in settings_of::<Settings>(PREFIX) {
            let Some(value) = setting.default.filter(|text| !text.contains(' ')) else { continue };
            // An address that is given must be free, which the default need not be. The default
            // number of entries is that of the engine for a store that does not pace its snapshots.
            if setting.key != "discovery-listen" && setting.key != "snapshot-after" {
                let given = configured(&format!("{} = '{value}'", setting.key));
                assert_eq!(given, configured(""), "{}", setting.key);
                compared += 1;
            }
        }
        assert!(compared > 10, "{compared}");
    }

    #[test]
    fn only_a_given_number_of_entries_reaches_the_engine_and_shortens_the_kept_log() {
        let (_directory, files) = certificates();
        let required = format!("--bootstrap-expect 1 --name a {files}");
        let entries = |file: &str| {
            let node = parse(&required, file).unwrap().configure().ok()?.node;
            Some((node.snapshot_after_entries, node.keep_entries))
        };
        assert_eq!(entries(""), Some((0, 10_000)));
        assert_eq!(entries("snapshot-after = 50000"), Some((50_000, 10_000)));
        assert_eq!(entries("snapshot-after = 25"), Some((25, 25)));
        assert_eq!(entries("snapshot-after = 0"), None);
    }

    #[test]
    fn wrong_values_are_errors() {
        let twice = "discovery-host = ['a']\ndiscovery-hosts = ['b']";
        for text in ["lease", "lease = 20", "discovery-listen = 'on'", "members = ['a']", twice] {
            assert!(parse("", text).unwrap_err().is::<WrongSettings>(), "{text}");
        }
    }

    #[test]
    fn shares_follow_the_number_of_connections_unless_they_are_given() {
        let file = "max-connections = 100\nown-networks = ['10.0.0.0/8=unlimited']\n";
        let limits = parse("--max-connections-per-address 7", file).unwrap().connections();
        assert_eq!((limits.total, limits.per_network, limits.per_address), (100, 50, 7));
        assert!(!limits.caller("10.1.2.3".parse().unwrap()).is_limited);
        let network = parse("--max-connections-per-network 9", "").unwrap();
        assert_eq!(network.connections().per_address, 9);
        assert!(parse("", "own-networks = ['10.0.0.0']").is_err());
    }

    #[test]
    fn a_manager_has_a_fixed_list_or_finds_the_others() {
        let (_directory, files) = certificates();
        let configure = |flags: &str| parse(&format!("{files} {flags}"), "").unwrap().configure();
        let list = "--node-id 1 --member 1=a:7123/a:8123";
        for (flags, words) in [
            ("", "--bootstrap-expect is missing"),
            ("--bootstrap-expect 3", "--discovery-dns, --discovery-host or --discovery-scan"),
            ("--node-id 1", "both --node-id and --member"),
            (&format!("{list} --name a"), "only those of one kind"),
            (&format!("{list} --advertise a"), "only those of one kind"),
        ] {
            let error = configure(flags).unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }

        let config = configure(list).unwrap();
        let ports = (config.node.listen.port(), config.rest_listen.port());
        assert_eq!(ports, (7123, 8123), "the ports of the list are listened at");
    }
}
