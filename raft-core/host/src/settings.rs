//! The settings of a node. The doc comments of the flags are the program's help.

pub(crate) mod switches;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgMatches, Args, ValueEnum, value_parser};
use raft_core::membership::Member;
use raft_core::{Config, Tls};
use raft_core_net::{OwnNetwork, everywhere};
use raft_core_ops::backup::plan::BackupPlan;
use raft_core_ops::backup::schedule::BackupSchedule;
use raft_core_ops::cli::assembly::{HostFlag, RAFT_PORT, REST_PORT, Sources, assembly, host_name};

use crate::settings::switches::{BACKUP_RECIPIENTS, BACKUP_URL, SERVER_NAME};

/// The data directory, unless another one is given.
const DATA_DIR: &str = "data";

/// The log filter, unless another one is given.
pub(crate) const DEFAULT_LOG: &str = "info";

/// Error of settings that cannot work, for which the program ends with code 2.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct WrongSettings(pub(crate) String);

#[derive(Clone, Debug, Args)]
#[group(skip)]
pub(crate) struct DataDir {
    /// Directory with all data of the node [default: data].
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
}

impl DataDir {
    pub(crate) fn path(&self) -> PathBuf {
        self.data_dir.clone().unwrap_or_else(|| DATA_DIR.into())
    }
}

#[derive(Clone, Debug, Args)]
#[group(skip)]
#[command(next_help_heading = "Cluster")]
pub(crate) struct NodeSettings {
    #[command(flatten)]
    pub(crate) data: DataDir,
    /// Name of this node. A node with an empty directory replaces the member of its name [default:
    /// the host name].
    #[arg(long)]
    name: Option<String>,
    /// Host name or IP address at which the others reach this node [default: its name].
    #[arg(long, value_name = "HOST")]
    advertise: Option<HostFlag>,
    /// Number of nodes that form the cluster, and that vote in it. Further nodes are standbys.
    #[arg(long, value_name = "NUMBER", value_parser = value_parser!(u32).range(1..=31))]
    bootstrap_expect: Option<u32>,
    /// DNS name that resolves to the nodes, such as tasks.SERVICE in Docker Swarm.
    #[arg(long, value_name = "NAME[:PORT]")]
    discovery_dns: Option<HostFlag>,
    /// Addresses of other nodes, separated by commas.
    #[arg(long, value_name = "HOST[:PORT]", value_delimiter = ',')]
    discovery_host: Vec<HostFlag>,
    /// Address for the other nodes [default: port 7000 of all interfaces].
    #[arg(long, value_name = "IP:PORT", value_parser = address::<RAFT_PORT>)]
    raft_listen: Option<SocketAddr>,
    /// Address of the HTTP API [default: port 8000 of all interfaces; with --dev, of 127.0.0.1].
    #[arg(long, value_name = "IP:PORT", value_parser = address::<REST_PORT>)]
    rest_listen: Option<SocketAddr>,
    /// Time after which a standby gets the vote of a silent node.
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = duration)]
    dead_after: Duration,
    /// Longest round trip between two nodes. All timeouts scale with it.
    #[arg(long, value_name = "TIME", default_value = "150ms", value_parser = duration)]
    max_round_trip: Duration,
    /// Leadership moves to the voter with the highest priority, from 0 to 255.
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    pub(crate) leader_priority: u8,
}

#[derive(Clone, Debug, Args)]
#[group(skip)]
pub(crate) struct Credentials {
    /// Certificate of the cluster's CA.
    #[arg(long, value_name = "FILE", default_value = "certs/ca.pem", help_heading = "Security")]
    ca: PathBuf,
    /// Certificate of the nodes. A renewed one is used without a restart.
    #[arg(long, value_name = "FILE", default_value = "certs/node.pem", help_heading = "Security")]
    cert: PathBuf,
    /// Private key of that certificate.
    #[arg(long, value_name = "FILE", default_value = "certs/node.key", help_heading = "Security")]
    key: PathBuf,
}

impl Credentials {
    /// Reads the credentials of the program `name`.
    pub(crate) fn read(&self, name: &str, server_name: Option<&str>) -> Result<Tls, WrongSettings> {
        let server_name = server_name.unwrap_or(name);
        Tls::from_files(&self.ca, &self.cert, &self.key, server_name).map_err(|error| {
            WrongSettings(format!(
                "failed to read the TLS files: {error}. Create them with `{name} certs init`, or \
                 name them with --ca, --cert and --key"
            ))
        })
    }
}

#[derive(Clone, Debug, Args)]
#[group(skip)]
pub(crate) struct Settings {
    /// Run a single node for development, with plain HTTP on loopback and without tokens. Its data
    /// is deleted at the end, unless you give --data-dir.
    #[arg(long)]
    pub(crate) dev: bool,
    #[command(flatten)]
    pub(crate) node: NodeSettings,
    /// Time for which a node that is asked to stop goes on while the quorum needs it.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    pub(crate) stop_wait: Duration,
    #[command(flatten)]
    credentials: Credentials,
    /// File with the callers' tokens, from `token add`. It is read again every second.
    #[arg(long, value_name = "FILE", help_heading = "Security")]
    tokens: Option<PathBuf>,
    /// Let anyone who reaches the HTTP port read and write.
    #[arg(long, help_heading = "Security")]
    no_auth: bool,
    /// Maximum number of HTTP connections. One address may have half of this and the next two.
    #[arg(long, value_name = "NUMBER", default_value_t = 4096, help_heading = "Limits")]
    #[arg(value_parser = count)]
    pub(crate) max_connections: usize,
    /// Maximum number of requests in progress.
    #[arg(long, value_name = "NUMBER", default_value_t = 512, help_heading = "Limits")]
    #[arg(value_parser = count)]
    pub(crate) max_requests: usize,
    /// Maximum number of open change feeds.
    #[arg(long, value_name = "NUMBER", default_value_t = 64, help_heading = "Limits")]
    #[arg(value_parser = count)]
    pub(crate) max_feeds: usize,
    /// Networks in which each address counts as a caller of its own, such as 10.0.0.0/24. Write
    /// ADDRESS/32=unlimited for a proxy, which may then use all slots.
    #[arg(long, value_name = "NETWORK", value_delimiter = ',', help_heading = "Limits")]
    pub(crate) own_network: Vec<OwnNetwork>,
    /// Time that a command or query may take.
    #[arg(long, value_name = "TIME", default_value = "10s", help_heading = "Limits")]
    #[arg(value_parser = duration)]
    pub(crate) request_timeout: Duration,
    /// Have room for this many idempotency keys. This sets the limit of the whole cluster, which
    /// stays when the flag is removed, and is set or lowered only when all voters have the flag.
    #[arg(long, value_name = "NUMBER", help_heading = "Limits")]
    #[arg(value_parser = value_parser!(u32).range(1..=1 << 25))]
    pub(crate) idempotency_keys: Option<u32>,
    /// Shortest time for which each of those keys is kept [default: 1h].
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Limits")]
    pub(crate) idempotency_ttl: Option<Duration>,
    /// Directory for scheduled backups. Each node needs its own.
    #[arg(long, value_name = "DIR", help_heading = "Backups")]
    backup_dir: Option<PathBuf>,
    /// Time between two backups; at least a minute [default: 1d].
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Backups")]
    backup_every: Option<Duration>,
    /// Number of backups that are kept [default: 7].
    #[arg(long, value_name = "NUMBER", value_parser = count, help_heading = "Backups")]
    backup_keep: Option<usize>,
    /// Log filter, such as `info,raft_core=debug`.
    #[arg(long, value_name = "FILTER", default_value = DEFAULT_LOG, help_heading = "Logs")]
    pub(crate) log: String,
    /// Format of the log on standard error.
    #[arg(long, value_name = "FORMAT", default_value = "text", help_heading = "Logs")]
    pub(crate) log_format: LogFormat,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum LogFormat {
    Text,
    Json,
}

impl NodeSettings {
    /// Returns the configuration of a member of a cluster, without its credentials.
    pub(crate) fn config(&self) -> Result<Config, WrongSettings> {
        let expect = self.bootstrap_expect.unwrap_or_default();
        let usual = "--bootstrap-expect is missing. Give the number of nodes, such as 3, or try \
                     the service with `serve --dev`";
        require(expect > 0, usual)?;
        let (hosts, dns) = (self.discovery_host.clone(), self.discovery_dns.clone());
        let can_find = expect == 1 || dns.is_some() || !hosts.is_empty();
        require(
            can_find,
            "give --discovery-dns or --discovery-host, so that the nodes can find each other",
        )?;
        let name = self.name.clone().unwrap_or_else(host_name);
        let host = self.advertise.clone().unwrap_or_else(|| HostFlag::named(&name));
        require(!host.has_port(), "--advertise must have no port, because --raft-listen sets it")?;
        let listen = self.raft_listen.unwrap_or_else(|| everywhere(RAFT_PORT));
        let ports = (listen, self.rest_listen.unwrap_or_else(|| everywhere(REST_PORT)));
        let mut assembly = assembly(name, &host, expect, Sources { hosts, dns, scan: None }, ports);
        assembly.dead_after = self.dead_after;
        let (assembly, data_dir) = (Some(assembly), self.data.path());
        let mut config = Config { assembly, data_dir, listen, ..Config::default() };
        config.fit_round_trip(self.max_round_trip);
        Ok(config)
    }
}

impl Settings {
    /// Returns the configuration of the node, with the credentials of the program `name`.
    pub(crate) fn config(&self, name: &str, flags: &ArgMatches) -> Result<Config, WrongSettings> {
        let ttl = self.idempotency_ttl;
        let has_table = ttl.is_none() || self.idempotency_keys.is_some();
        require(has_table, "--idempotency-ttl needs --idempotency-keys")?;
        let lasts = ttl.is_none_or(|ttl| ttl > self.request_timeout.max(Duration::from_secs(1)));
        require(
            lasts,
            "--idempotency-ttl must be longer than --request-timeout, and longer than 1s",
        )?;
        require(!self.request_timeout.is_zero(), "--request-timeout must be above zero")?;
        if self.dev {
            let is_alone = self.node.bootstrap_expect.is_none();
            require(is_alone, "--dev runs a single node, so leave out --bootstrap-expect")?;
            // The only member is never called, and listens at a free port of the loopback address.
            let (members, data_dir) =
                (vec![Member::new(1, "127.0.0.1:7000")], self.node.data.path());
            let allow_plaintext = true;
            return Ok(Config {
                node_id: 1,
                members,
                data_dir,
                allow_plaintext,
                ..Config::default()
            });
        }
        let config = self.node.config()?;
        Ok(Config { tls: Some(self.credentials.read(name, SERVER_NAME.text(flags))?), ..config })
    }

    /// Returns the address of the HTTP API.
    pub(crate) fn rest_listen(&self) -> Result<SocketAddr, WrongSettings> {
        let usual =
            if self.dev { (Ipv4Addr::LOCALHOST, REST_PORT).into() } else { everywhere(REST_PORT) };
        let address = self.node.rest_listen.unwrap_or(usual);
        let why = "--dev has neither TLS nor tokens, so --rest-listen must be a loopback address";
        require(!self.dev || address.ip().is_loopback(), why).and(Ok(address))
    }

    /// Returns the file of tokens, or `None` if callers need none.
    pub(crate) fn tokens(&self) -> Result<Option<PathBuf>, WrongSettings> {
        let why = "give either --tokens with a file from `token add`, or --no-auth";
        require(self.dev || self.tokens.is_some() != self.no_auth, why)?;
        Ok(self.tokens.clone())
    }

    pub(crate) fn backups(&self, flags: &ArgMatches) -> Result<BackupPlan, WrongSettings> {
        let every = self.backup_every.unwrap_or(Duration::from_hours(24));
        let keep = self.backup_keep.unwrap_or(7);
        let schedule = |directory| BackupSchedule { directory, every, keep };
        let local = self.backup_dir.clone().map(schedule);
        let uploads = BACKUP_URL.text(flags).map(PathBuf::from).map(schedule);
        let plan = BackupPlan::new(local, uploads, &BACKUP_RECIPIENTS.texts(flags))
            .and_then(BackupPlan::with_credentials);
        let plan = plan.map_err(|error| WrongSettings(error.to_string()))?;
        let wants_none = self.backup_every.is_none() && self.backup_keep.is_none();
        require(
            wants_none || !plan.is_empty(),
            "scheduled backups need --backup-dir or --backup-url",
        )?;
        require(every >= Duration::from_mins(1), "--backup-every must be at least a minute")?;
        Ok(plan)
    }
}

pub(crate) fn require(holds: bool, otherwise: &str) -> Result<(), WrongSettings> {
    holds.then_some(()).ok_or_else(|| WrongSettings(otherwise.into()))
}

pub(crate) fn duration(text: &str) -> Result<Duration, &'static str> {
    let time = raft_core_input::duration(text).filter(|it| *it <= Duration::from_hours(366 * 24));
    time.ok_or("expected a time of up to a year, such as 250ms, 15s, 10min or 30d")
}

fn count(text: &str) -> Result<usize, &'static str> {
    text.trim().parse().ok().filter(|count| *count > 0).ok_or("expected a number above zero")
}

fn address<const PORT: u16>(text: &str) -> Result<SocketAddr, &'static str> {
    raft_core_input::socket_address(text, PORT)
        .ok_or("expected an IP address, such as 0.0.0.0:8000")
}
