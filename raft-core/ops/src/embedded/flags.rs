//! The settings of a service's node: those of every node, and those that the manager lacks. The doc
//! comments of the flags are the program's help.

use std::net::SocketAddr;
use std::time::Duration;

use clap::{Args, value_parser};
use raft_core::membership::Member;
use raft_core::{Config, Tls};
use telegraph_proto::admin::KeyFlags;

use crate::cli::{bounded_duration, size};
use crate::commands::particulars::{Destination, NewNode};
use crate::exit::{WrongSettings, require};
use crate::program::Program;
use crate::settings::NodeFlags;

/// The flags with which a program runs a node.
pub trait ServeFlags: Args {
    fn cluster(&self) -> &ClusterFlags;

    /// Checks the settings of the HTTP API, if there is one, and returns its address.
    fn http_address(&self) -> Result<Option<SocketAddr>, WrongSettings> {
        Ok(None)
    }

    /// Returns the configuration of the node, with its credentials.
    fn config(&self, program: Program) -> Result<Config, WrongSettings> {
        let mut config = self.cluster().config_without_tls(self.http_address()?)?;
        config.tls = self.cluster().tls(program)?;
        Ok(config)
    }
}

impl<F: ServeFlags> Destination for F {
    fn read(&self, program: Program) -> anyhow::Result<NewNode> {
        let cluster = self.cluster();
        let mut config = cluster.config_without_tls(self.http_address()?)?;
        // The certificates are needed only if something answers.
        config.tls = cluster.tls(program).unwrap_or_default();
        Ok(NewNode { config, attempt: 0, locations: cluster.node.locations() })
    }
}

#[derive(Clone, Debug, Args)]
#[group(skip)]
pub struct ClusterFlags {
    /// Run a single node for development, without TLS.
    #[arg(long)]
    pub dev: bool,
    #[command(flatten)]
    pub node: NodeFlags,
    /// DNS name that the certificates of all nodes have [default: the program's name].
    #[arg(long, value_name = "DNS_NAME", help_heading = "Security")]
    server_name: Option<String>,
    /// Have room for this many idempotency keys. Divided by --idempotency-ttl, it is the rate of
    /// new keys. Without both flags, the room grows for up to 3,000 a second. This sets the limit
    /// of the whole cluster, which stays when the flag is removed, and is set or lowered only when
    /// all voters have the flag.
    #[arg(long, value_name = "NUMBER", help_heading = "Limits")]
    #[arg(value_parser = value_parser!(u32).range(1..=1 << 25))]
    idempotency_keys: Option<u32>,
    /// Shortest time for which each of the --idempotency-keys is kept. A longer one lowers the rate
    /// of new keys [default: 1h].
    #[arg(long, value_name = "TIME", value_parser = bounded_duration, help_heading = "Limits")]
    pub idempotency_ttl: Option<Duration>,
    /// Keep at least this much log behind the last snapshot, so that feeds can resume later
    /// [default: 0].
    #[arg(long, value_name = "SIZE", value_parser = size, help_heading = "Limits")]
    keep_log_bytes: Option<u64>,
    /// Disk space for the replies to the commands in the log, which feeds deliver [default: 256MB].
    #[arg(long, value_name = "SIZE", value_parser = size, help_heading = "Limits")]
    keep_reply_bytes: Option<u64>,
}

impl ServeFlags for ClusterFlags {
    fn cluster(&self) -> &ClusterFlags {
        self
    }
}

impl ClusterFlags {
    /// Returns the limits of idempotency keys that these flags ask for.
    pub fn key_flags(&self) -> Option<KeyFlags> {
        let ttl = self.idempotency_ttl.unwrap_or(Duration::from_hours(1));
        let ttl_seconds = ttl.as_secs() + u64::from(ttl.subsec_nanos() > 0);
        Some(KeyFlags { keys: self.idempotency_keys?, ttl_seconds })
    }

    fn config_without_tls(&self, http: Option<SocketAddr>) -> Result<Config, WrongSettings> {
        if let Some(ttl) = self.idempotency_ttl {
            require(self.idempotency_keys.is_some(), "--idempotency-ttl needs --idempotency-keys")?;
            require(ttl > Duration::from_secs(1), "--idempotency-ttl must be longer than 1s")?;
        }

        let mut config = Config::default();
        self.node.configure(&mut config);
        config.keep_log_bytes = self.keep_log_bytes.unwrap_or(config.keep_log_bytes);
        config.keep_reply_bytes = self.keep_reply_bytes.unwrap_or(config.keep_reply_bytes);
        if !self.dev {
            self.node.assemble(&mut config, http)?;
            return Ok(config);
        }

        let is_alone = self.node.bootstrap_expect.is_none();
        require(is_alone, "--dev runs a single node, so leave out --bootstrap-expect")?;
        require(!config.never_votes, "--dev runs a single node, so leave out --never-votes")?;
        config.node_id = 1;
        // The only member is never called, and listens at a free port of the loopback address.
        config.members = vec![Member::new(1, "127.0.0.1:7000")];
        config.allow_plaintext = true;
        Ok(config)
    }

    fn tls(&self, program: Program) -> Result<Option<Tls>, WrongSettings> {
        if self.dev {
            return Ok(None);
        }
        let mut tls = self.node.tls(program)?;
        if let Some(name) = self.server_name.as_deref().map(str::trim).filter(|it| !it.is_empty()) {
            tls.server_name = name.into();
        }
        Ok(Some(tls))
    }
}
