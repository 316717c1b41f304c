//! The settings of a hosted node. The doc comments of the flags are the program's help.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::RangedI64ValueParser;
use clap::{Args, ValueEnum, value_parser};
use raft_core_net::{OwnNetwork, everywhere};
use raft_core_ops::internal::cli::assembly::REST_PORT;
use raft_core_ops::internal::cli::{address, bounded_duration, count, own_network, size};
use raft_core_ops::internal::embedded::flags::{ClusterFlags, ServeFlags};
use raft_core_ops::internal::exit::{WrongSettings, require};
use raft_core_ops::internal::settings::OptionalBoolean as _;

/// The log filter, unless another one is given.
pub(crate) const DEFAULT_LOG: &str = "info";

const FOR_EACH_TOKEN: &str = "Limits of each token at this node, which are off by default";

#[derive(Clone, Debug, Args)]
#[group(skip)]
pub(crate) struct Settings {
    #[command(flatten)]
    pub(crate) cluster: ClusterFlags,
    /// Address of the HTTP API [default: port 8000 of all interfaces; with --dev, of 127.0.0.1].
    #[arg(long, value_name = "IP:PORT", value_parser = address::<REST_PORT>)]
    rest_listen: Option<SocketAddr>,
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
    #[arg(value_parser = own_network)]
    pub(crate) own_network: Vec<OwnNetwork>,
    /// Time that a command or query may take.
    #[arg(long, value_name = "TIME", default_value = "10s", help_heading = "Limits")]
    #[arg(value_parser = bounded_duration)]
    pub(crate) request_timeout: Duration,
    /// Maximum number of waiting queries. One address may have half of them [default: half of
    /// --max-connections].
    #[arg(long, value_name = "NUMBER", value_parser = limit(), help_heading = "Limits")]
    pub(crate) max_waits: Option<u32>,
    #[command(flatten)]
    pub(crate) tables: TableMemory,
    #[command(flatten)]
    pub(crate) quotas: TokenLimits,
    /// Log caller, route, status, position and duration of each request.
    #[arg(long, alone_means = "true", help_heading = "Logs")]
    pub(crate) access_log: Option<bool>,
    /// Log filter, such as `info,raft_core=debug`.
    #[arg(long, value_name = "FILTER", default_value = DEFAULT_LOG, help_heading = "Logs")]
    pub(crate) log: String,
    /// Format of the log on standard error.
    #[arg(long, value_name = "FORMAT", default_value = "text", help_heading = "Logs")]
    pub(crate) log_format: LogFormat,
}

#[derive(Clone, Copy, Debug, Args)]
#[group(skip)]
pub(crate) struct TableMemory {
    /// Memory for the pages of the tables, if the service has tables [default: 16MiB].
    #[arg(long, value_name = "SIZE", value_parser = size, help_heading = "Limits")]
    pub(crate) table_cache_bytes: Option<u64>,
    /// Memory for changes on their way to the tables. More makes scattered writes faster, and the
    /// start after a kill slower; 0 turns the buffer off [default: with the cache, a sixteenth of
    /// the memory and at most 320MiB, but 48MiB or more].
    #[arg(long, value_name = "SIZE", value_parser = size, help_heading = "Limits")]
    pub(crate) table_buffer_bytes: Option<u64>,
}

#[derive(Clone, Copy, Debug, Args)]
#[group(skip)]
pub(crate) struct TokenLimits {
    /// Requests a second. As many may come at once.
    #[arg(long, value_name = "NUMBER", value_parser = limit(), help_heading = FOR_EACH_TOKEN)]
    pub(crate) token_rate: Option<u32>,
    /// Requests in progress.
    #[arg(long, value_name = "NUMBER", value_parser = limit(), help_heading = FOR_EACH_TOKEN)]
    pub(crate) token_requests: Option<u32>,
    /// Waiting queries.
    #[arg(long, value_name = "NUMBER", value_parser = limit(), help_heading = FOR_EACH_TOKEN)]
    pub(crate) token_waits: Option<u32>,
    /// Open change feeds.
    #[arg(long, value_name = "NUMBER", value_parser = limit(), help_heading = FOR_EACH_TOKEN)]
    pub(crate) token_feeds: Option<u32>,
    /// New idempotency keys within the shortest life of a key: five minutes, or --idempotency-ttl.
    #[arg(long, value_name = "NUMBER", value_parser = limit(), help_heading = FOR_EACH_TOKEN)]
    pub(crate) token_keys: Option<u32>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum LogFormat {
    #[value(alias = "pretty")]
    Text,
    Json,
}

fn limit() -> RangedI64ValueParser<u32> {
    value_parser!(u32).range(1..=100_000_000)
}

impl ServeFlags for Settings {
    fn cluster(&self) -> &ClusterFlags {
        &self.cluster
    }

    fn http_address(&self) -> Result<Option<SocketAddr>, WrongSettings> {
        require(!self.request_timeout.is_zero(), "--request-timeout must be above zero")?;
        require(
            self.cluster.idempotency_ttl.is_none_or(|ttl| ttl > self.request_timeout),
            "--idempotency-ttl must be longer than --request-timeout, and longer than 1s",
        )?;
        self.rest_listen().map(Some)
    }
}

impl Settings {
    /// Returns the address of the HTTP API.
    pub(crate) fn rest_listen(&self) -> Result<SocketAddr, WrongSettings> {
        let usual = if self.cluster.dev {
            (Ipv4Addr::LOCALHOST, REST_PORT).into()
        } else {
            everywhere(REST_PORT)
        };
        let address = self.rest_listen.unwrap_or(usual);
        let why = "--dev has neither TLS nor tokens, so --rest-listen must be a loopback address";
        require(!self.cluster.dev || address.ip().is_loopback(), why).and(Ok(address))
    }

    /// Returns the file of tokens, or `None` if callers need none.
    pub(crate) fn tokens(&self) -> Result<Option<PathBuf>, WrongSettings> {
        let why = "give either --tokens with a file from `token add`, or --no-auth";
        require(self.cluster.dev || self.tokens.is_some() != self.no_auth, why)?;
        Ok(self.tokens.clone())
    }
}
