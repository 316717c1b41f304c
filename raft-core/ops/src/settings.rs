//! The settings of every node, in host, embedder and manager. The doc comments of the flags are the
//! programs' help.
//!
//! A new setting is a field of [`NodeFlags`] and the line that applies it. `sources.rs` gives it a
//! variable and a key in the file.

pub mod backups;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::builder::BoolishValueParser;
use clap::{Arg, Args, value_parser};
use raft_core::{Config, Tls};
use raft_core_net::everywhere;

use crate::backup::restore::reach::Locations;
use crate::backup::scheduler::plain_backups::BackupSchedule;
use crate::certs::Files;
use crate::cli::assembly::{HostFlag, RAFT_PORT, ScanFlag, Sources, assembly, host_name};
use crate::cli::{address, bounded_duration, count, duration};
use crate::exit::{WrongSettings, require};
use crate::program::Program;
use crate::settings::backups::Backups;

/// The data directory, unless another one is given.
const DATA_DIR: &str = "data";

/// The directory of the certificates, unless other files are given.
pub(crate) const CERTS_DIR: &str = "certs";

/// The default of `--max-round-trip`.
const ROUND_TRIP: Duration = Duration::from_millis(150);

/// The default of `--stop-wait`. A container's default grace period is 10 seconds.
const STOP_WAIT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default, Args)]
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

// No flag has a default that clap knows, so that a value always shows that it was given.
#[derive(Clone, Debug, Default, Args)]
#[group(skip)]
pub struct NodeFlags {
    #[command(flatten)]
    pub data: DataDir,
    /// Name of this node, different from all others: letters, digits, dots, dashes and underscores.
    /// A node with an empty data directory takes the place of the member of its name [default: the
    /// host name].
    #[arg(long, value_name = "NAME", help_heading = "Cluster")]
    pub name: Option<String>,
    /// Host name or IP address at which the others reach this node [default: its name].
    #[arg(long, value_name = "HOST", help_heading = "Cluster")]
    pub advertise: Option<HostFlag>,
    /// Number of nodes that form the cluster, and that vote in it. Further nodes are standbys. Give
    /// all nodes the same.
    #[arg(long, value_name = "NUMBER", help_heading = "Cluster")]
    #[arg(value_parser = value_parser!(u32).range(1..=31))]
    pub bootstrap_expect: Option<u32>,
    /// DNS name that resolves to the nodes, such as tasks.SERVICE in Docker Swarm. The port is that
    /// of --raft-listen unless given.
    #[arg(long, value_name = "NAME[:PORT]", help_heading = "Cluster")]
    pub discovery_dns: Option<HostFlag>,
    /// Addresses of other nodes, separated by commas. The port is that of --raft-listen unless
    /// given.
    #[arg(long = "discovery-host", value_name = "HOST[:PORT]", help_heading = "Cluster")]
    #[arg(value_delimiter = ',')]
    pub discovery_hosts: Vec<HostFlag>,
    /// IPv4 range to search by UDP when nothing else leads to a node: 10.0.0.0/24 or FIRST-LAST.
    /// Only nodes with this option answer.
    #[arg(long, value_name = "RANGE", help_heading = "Cluster")]
    pub discovery_scan: Option<ScanFlag>,
    /// Address for the other nodes [default: port 7000 of all interfaces].
    #[arg(long, value_name = "IP:PORT", help_heading = "Cluster")]
    #[arg(value_parser = address::<RAFT_PORT>)]
    pub raft_listen: Option<SocketAddr>,
    /// Stay a standby: form no cluster, and never get a vote [default: false].
    #[arg(long, alone_means = "true", help_heading = "Cluster")]
    pub never_votes: Option<bool>,
    /// Serve callers even if this node's data differs from a majority's, so that its answers may be
    /// wrong [default: false].
    #[arg(long, alone_means = "true", help_heading = "Cluster")]
    pub no_fence: Option<bool>,
    /// Time after which a standby gets the vote of a silent node, which is a standby when it
    /// returns [default: 5m].
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Failover")]
    pub dead_after: Option<Duration>,
    /// Time for which a node that is asked to stop goes on while the quorum needs it [default: 5s].
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Failover")]
    pub stop_wait: Option<Duration>,
    /// Longest round trip between two nodes. All timeouts grow with it, and so does the time to
    /// replace a silent leader. Give all nodes the same; `doctor` names the value to use [default:
    /// 150ms].
    #[arg(long, value_name = "TIME", value_parser = bounded_duration, help_heading = "Failover")]
    pub max_round_trip: Option<Duration>,
    /// Leadership moves to the healthy voter with the highest priority, from 0 to 255 [default: 0].
    #[arg(long, value_name = "NUMBER", help_heading = "Failover")]
    pub leader_priority: Option<u8>,
    /// Certificate of the cluster's CA [default: certs/ca.pem].
    #[arg(long, value_name = "FILE", help_heading = "Security")]
    pub ca: Option<PathBuf>,
    /// Certificate of the nodes. A renewed one is used without a restart [default: the one that
    /// `certs init` writes to certs].
    #[arg(long, value_name = "FILE", help_heading = "Security")]
    pub cert: Option<PathBuf>,
    /// Private key of that certificate [default: the one that `certs init` writes to certs].
    #[arg(long, value_name = "FILE", help_heading = "Security")]
    pub key: Option<PathBuf>,
    /// Directory for scheduled backups. Each node needs its own.
    #[arg(long, value_name = "DIR", help_heading = "Backups")]
    pub backup_dir: Option<PathBuf>,
    /// Upload scheduled backups to `s3://BUCKET/PREFIX`, with the usual AWS variables. All nodes
    /// share it.
    #[arg(long, value_name = "URL", help_heading = "Backups")]
    pub backup_url: Option<String>,
    /// Encrypt all backups to these public keys from `age-keygen`, separated by commas. An empty
    /// bucket needs such keys, or `none` for plain backups.
    #[arg(long, value_name = "PUBLIC_KEYS", help_heading = "Backups")]
    pub backup_recipients: Vec<String>,
    /// Time between two backups; at least a minute [default: 1d].
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Backups")]
    pub backup_every: Option<Duration>,
    /// Also archive the log at this interval, such as 10s, so that `restore` can reach any moment
    /// between the backups.
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Backups")]
    pub backup_log_every: Option<Duration>,
    /// Number of periods whose backups are kept [default: 7].
    #[arg(long, value_name = "NUMBER", value_parser = count, help_heading = "Backups")]
    pub backup_keep: Option<usize>,
    /// Form no new cluster while --backup-dir or --backup-url holds backups. A node without data
    /// then waits for a running or restored cluster [default: true].
    #[arg(long, alone_means = "true", help_heading = "Backups")]
    pub wait_for_restore: Option<bool>,
}

/// Offers `alone_means` to `#[arg(…)]`.
pub trait OptionalBoolean {
    /// Lets a flag take a word such as `false` or `yes`, or stand alone for `value`.
    #[must_use]
    fn alone_means(self, value: &'static str) -> Self;
}

impl OptionalBoolean for Arg {
    fn alone_means(self, value: &'static str) -> Arg {
        let flag = self.value_name("BOOLEAN").num_args(0..=1).default_missing_value(value);
        flag.value_parser(BoolishValueParser::new()).hide_possible_values(true)
    }
}

impl NodeFlags {
    /// Returns whether something leads to other nodes.
    pub fn has_discovery(&self) -> bool {
        self.discovery_dns.is_some()
            || !self.discovery_hosts.is_empty()
            || self.discovery_scan.is_some()
    }

    /// Lets the node find its cluster by itself. `http` is the address for its callers.
    pub fn assemble(
        &self,
        config: &mut Config,
        http: Option<SocketAddr>,
    ) -> Result<(), WrongSettings> {
        let missing = "--bootstrap-expect is missing. Give the number of nodes, such as 3, or try \
                       the service with `serve --dev`";
        let expect = self.bootstrap_expect.ok_or_else(|| WrongSettings::new(missing))?;
        require(
            expect == 1 || self.has_discovery(),
            "give --discovery-dns, --discovery-host or --discovery-scan, so that the nodes can \
             find each other",
        )?;
        let name = self.name.clone().unwrap_or_else(host_name);
        let host = self.advertise.clone().unwrap_or_else(|| HostFlag::named(&name));
        require(!host.has_port(), "--advertise must have no port, because --raft-listen sets it")?;

        config.listen = self.raft_listen.unwrap_or_else(|| everywhere(RAFT_PORT));
        let ports = (config.listen, http.unwrap_or(config.listen));
        let sources = Sources {
            hosts: self.discovery_hosts.clone(),
            dns: self.discovery_dns.clone(),
            scan: self.discovery_scan.clone(),
        };
        let mut assembly = assembly(name, &host, expect, sources, ports);
        if http.is_none() {
            assembly.service_address.clear();
        }
        assembly.dead_after = self.dead_after.unwrap_or(assembly.dead_after);
        config.assembly = Some(assembly);
        config.fit_round_trip(self.max_round_trip.unwrap_or(ROUND_TRIP));
        Ok(())
    }

    /// Applies the settings that hold however the node finds its cluster.
    pub fn configure(&self, config: &mut Config) {
        config.data_dir = self.data.path();
        config.never_votes = self.never_votes == Some(true);
        config.no_fence = self.no_fence == Some(true);
        config.leader_priority = self.leader_priority.unwrap_or(0);
    }

    /// Returns the paths of the certificates.
    pub fn files(&self, program: Program) -> Files {
        let usual = Files::of(program, Path::new(CERTS_DIR));
        Files {
            ca: self.ca.clone().unwrap_or(usual.ca),
            cert: self.cert.clone().unwrap_or(usual.cert),
            key: self.key.clone().unwrap_or(usual.key),
            ..usual
        }
    }

    pub fn tls(&self, program: Program) -> Result<Tls, WrongSettings> {
        let command = program.command;
        self.files(program).read().map_err(|error| {
            WrongSettings(format!(
                "failed to read the TLS files: {error}. Create them with `{command} certs init`, \
                 or name them with --ca, --cert and --key"
            ))
        })
    }

    pub fn backups(&self) -> Result<Backups, WrongSettings> {
        let Locations { backup_dir, backup_url, .. } = self.locations();
        let has_location = backup_dir.is_some() || backup_url.is_some();
        let has_schedule = self.backup_every.is_some() || self.backup_keep.is_some();
        require(
            has_location || !has_schedule,
            "scheduled backups need --backup-dir or --backup-url",
        )?;
        require(
            has_location || self.wait_for_restore != Some(true),
            "--wait-for-restore needs --backup-dir or --backup-url",
        )?;

        let every = self.backup_every.unwrap_or(Duration::from_hours(24));
        let keep = self.backup_keep.unwrap_or(7);
        let schedule = |directory| BackupSchedule { directory, every, keep };
        Ok(Backups {
            local: backup_dir.map(schedule),
            uploads: backup_url.map(schedule),
            recipients: self.backup_recipients.clone(),
            log_every: self.backup_log_every,
            forms_beside_them: self.wait_for_restore == Some(false),
        })
    }

    pub fn locations(&self) -> Locations {
        let url = self.backup_url.as_deref().map(str::trim).filter(|url| !url.is_empty());
        Locations {
            backup_dir: self.backup_dir.clone(),
            backup_url: url.map(PathBuf::from),
            archives_log: self.backup_log_every.is_some(),
        }
    }

    pub fn stop_wait(&self) -> Duration {
        self.stop_wait.unwrap_or(STOP_WAIT)
    }
}
