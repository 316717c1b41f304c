//! The settings that every node has. The doc comments of the flags are the program's help.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgMatches, Args, value_parser};
use raft_core::membership::Member;
use raft_core::{Config, Tls};
use raft_core_net::everywhere;
use telegraph_proto::admin::KeyFlags;

use crate::backup::scheduler::BackupPlan;
use crate::backup::scheduler::plain_backups::BackupSchedule;
use crate::cli::assembly::{HostFlag, RAFT_PORT, Sources, assembly, host_name};
use crate::embedded::error::{WrongSettings, require};
use crate::embedded::switches::{BACKUP_LOG_EVERY, BACKUP_RECIPIENTS, BACKUP_URL, SERVER_NAME};
use crate::program::Program;

/// The data directory, unless another one is given.
const DATA_DIR: &str = "data";

/// The flags with which a program runs a node, apart from the switches.
pub trait ServeFlags: Args {
    fn cluster(&self) -> &ClusterFlags;

    /// Checks the settings of the HTTP API, if there is one, and returns its address.
    fn http_address(&self) -> Result<Option<SocketAddr>, WrongSettings> {
        Ok(None)
    }

    /// Returns the configuration of the node, with its credentials.
    fn config(&self, program: Program, switches: &ArgMatches) -> Result<Config, WrongSettings> {
        let config = self.cluster().config_without_tls(self.http_address()?)?;
        Ok(Config { tls: self.cluster().tls(program, switches)?, ..config })
    }
}

#[derive(Clone, Debug, Args)]
#[group(skip)]
pub struct DataDir {
    /// Directory with all data of the node [default: data].
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
}

impl DataDir {
    pub fn path(&self) -> PathBuf {
        self.data_dir.clone().unwrap_or_else(|| DATA_DIR.into())
    }
}

#[derive(Clone, Debug, Args)]
#[group(skip)]
#[command(next_help_heading = "Cluster")]
pub struct NodeSettings {
    #[command(flatten)]
    pub data: DataDir,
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
struct Credentials {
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
    fn read(&self, program: Program, server_name: Option<&str>) -> Result<Tls, WrongSettings> {
        let server_name = server_name.unwrap_or(program.name);
        let command = program.command;
        Tls::from_files(&self.ca, &self.cert, &self.key, server_name).map_err(|error| {
            WrongSettings(format!(
                "failed to read the TLS files: {error}. Create them with `{command} certs init`, \
                 or name them with --ca, --cert and --key"
            ))
        })
    }
}

#[derive(Clone, Debug, Args)]
#[group(skip)]
pub struct ClusterFlags {
    /// Run a single node for development, without TLS.
    #[arg(long)]
    pub dev: bool,
    #[command(flatten)]
    pub node: NodeSettings,
    /// Time for which a node that is asked to stop goes on while the quorum needs it.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration)]
    pub(crate) stop_wait: Duration,
    #[command(flatten)]
    credentials: Credentials,
    /// Have room for this many idempotency keys. Divided by --idempotency-ttl, it is the rate of
    /// new keys. Without both flags, the room grows for up to 3,000 a second. This sets the limit
    /// of the whole cluster, which stays when the flag is removed, and is set or lowered only when
    /// all voters have the flag.
    #[arg(long, value_name = "NUMBER", help_heading = "Limits")]
    #[arg(value_parser = value_parser!(u32).range(1..=1 << 25))]
    pub(crate) idempotency_keys: Option<u32>,
    /// Shortest time for which each of the --idempotency-keys is kept. A longer one lowers the rate
    /// of new keys [default: 1h].
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Limits")]
    pub idempotency_ttl: Option<Duration>,
    /// Directory for scheduled backups. Each node needs its own.
    #[arg(long, value_name = "DIR", help_heading = "Backups")]
    pub(crate) backup_dir: Option<PathBuf>,
    /// Time between two backups; at least a minute [default: 1d].
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Backups")]
    backup_every: Option<Duration>,
    /// Number of backups that are kept [default: 7].
    #[arg(long, value_name = "NUMBER", value_parser = count, help_heading = "Backups")]
    backup_keep: Option<usize>,
}

impl NodeSettings {
    /// Returns the configuration of a member of a cluster, without its credentials.
    fn config(&self, http: Option<SocketAddr>) -> Result<Config, WrongSettings> {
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
        let ports = (listen, http.unwrap_or(listen));
        let mut assembly = assembly(name, &host, expect, Sources { hosts, dns, scan: None }, ports);
        if http.is_none() {
            assembly.service_address.clear();
        }
        assembly.dead_after = self.dead_after;
        let (assembly, data_dir) = (Some(assembly), self.data.path());
        let mut config = Config { assembly, data_dir, listen, ..Config::default() };
        config.fit_round_trip(self.max_round_trip);
        Ok(config)
    }
}

impl ServeFlags for ClusterFlags {
    fn cluster(&self) -> &ClusterFlags {
        self
    }
}

impl ClusterFlags {
    pub(crate) fn config_without_tls(
        &self,
        http: Option<SocketAddr>,
    ) -> Result<Config, WrongSettings> {
        if let Some(ttl) = self.idempotency_ttl {
            require(self.idempotency_keys.is_some(), "--idempotency-ttl needs --idempotency-keys")?;
            require(ttl > Duration::from_secs(1), "--idempotency-ttl must be longer than 1s")?;
        }
        if !self.dev {
            return self.node.config(http);
        }

        let is_alone = self.node.bootstrap_expect.is_none();
        require(is_alone, "--dev runs a single node, so leave out --bootstrap-expect")?;
        Ok(Config {
            node_id: 1,
            // The only member is never called, and listens at a free port of the loopback address.
            members: vec![Member::new(1, "127.0.0.1:7000")],
            data_dir: self.node.data.path(),
            allow_plaintext: true,
            ..Config::default()
        })
    }

    pub fn tls(
        &self,
        program: Program,
        switches: &ArgMatches,
    ) -> Result<Option<Tls>, WrongSettings> {
        if self.dev {
            return Ok(None);
        }
        self.credentials.read(program, SERVER_NAME.text(switches)).map(Some)
    }

    /// Returns the limits of idempotency keys that these flags ask for.
    pub fn key_flags(&self) -> Option<KeyFlags> {
        let ttl = self.idempotency_ttl.unwrap_or(Duration::from_hours(1));
        let ttl_seconds = ttl.as_secs() + u64::from(ttl.subsec_nanos() > 0);
        Some(KeyFlags { keys: self.idempotency_keys?, ttl_seconds })
    }

    pub(crate) fn backups(&self, flags: &ArgMatches) -> Result<BackupPlan, WrongSettings> {
        let every = self.backup_every.unwrap_or(Duration::from_hours(24));
        let keep = self.backup_keep.unwrap_or(7);
        let schedule = |directory| BackupSchedule { directory, every, keep };
        let local = self.backup_dir.clone().map(schedule);
        let uploads = BACKUP_URL.text(flags).map(PathBuf::from).map(schedule);
        let plan = BackupPlan::new(
            local,
            uploads,
            &BACKUP_RECIPIENTS.texts(flags),
            BACKUP_LOG_EVERY.time(flags),
        )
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

pub fn duration(text: &str) -> Result<Duration, &'static str> {
    let time =
        raft_core_base::input::duration(text).filter(|it| *it <= Duration::from_hours(366 * 24));
    time.ok_or("expected a time of up to a year, such as 250ms, 15s, 10min or 30d")
}

pub fn count(text: &str) -> Result<usize, &'static str> {
    text.trim().parse().ok().filter(|count| *count > 0).ok_or("expected a number above zero")
}

pub fn address<const PORT: u16>(text: &str) -> Result<SocketAddr, &'static str> {
    raft_core_base::input::socket_address(text, PORT)
        .ok_or("expected an IP address, such as 0.0.0.0:8000")
}
