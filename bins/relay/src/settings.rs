//! Settings, from flags and the environment.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use raft_core_net::OwnNetwork;
use telegraph_relay::{RelayConfig, RelayKey};

/// Error of settings that cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct SettingsError(String);

#[derive(Debug, Args)]
pub(crate) struct Settings {
    /// The file relay.key of `telegraph-manager certs init`, which the managers have too.
    #[arg(long, env = "TELEGRAPH_RELAY_KEY", value_name = "FILE")]
    key: PathBuf,
    /// Address for people's connections.
    #[arg(long, env = "TELEGRAPH_RELAY_LISTEN", value_name = "IP:PORT")]
    #[arg(default_value_t = RelayConfig::default().listen, value_parser = listen)]
    listen: SocketAddr,
    #[command(flatten)]
    operations: Operations,
    /// Maximum number of connections that have shown no pass yet. Here and in the next two, one
    /// network gets half and one address a quarter.
    #[arg(long, env = "TELEGRAPH_RELAY_MAX_HANDSHAKES", value_name = "NUMBER")]
    #[arg(default_value_t = RelayConfig::default().max_handshakes)]
    max_handshakes: usize,
    /// Maximum number of people who can be called.
    #[arg(long, env = "TELEGRAPH_RELAY_MAX_LINES", value_name = "NUMBER")]
    #[arg(default_value_t = RelayConfig::default().max_lines)]
    max_lines: usize,
    /// Maximum number of connections between two people.
    #[arg(long, env = "TELEGRAPH_RELAY_MAX_CIRCUITS", value_name = "NUMBER")]
    #[arg(default_value_t = RelayConfig::default().max_circuits)]
    max_circuits: usize,
    /// Maximum number of those that one account has called for; at most a quarter of all.
    #[arg(long, env = "TELEGRAPH_RELAY_MAX_CIRCUITS_PER_ACCOUNT", value_name = "NUMBER")]
    #[arg(default_value_t = RelayConfig::default().max_circuits_per_account)]
    max_circuits_per_account: usize,
    /// Maximum number of unanswered calls to one person: half from one network, a quarter from one
    /// caller.
    #[arg(long, env = "TELEGRAPH_RELAY_MAX_RINGS", value_name = "NUMBER")]
    #[arg(default_value_t = RelayConfig::default().max_rings)]
    max_rings: usize,
    /// Maximum number of calls that one account makes in a minute.
    #[arg(long, env = "TELEGRAPH_RELAY_ACCOUNT_CALLS_PER_MINUTE", value_name = "NUMBER")]
    #[arg(default_value_t = RelayConfig::default().account_calls_per_minute)]
    account_calls_per_minute: usize,
    /// Bytes a second for all together, such as 50M; 0 for no limit.
    #[arg(long, env = "TELEGRAPH_RELAY_BYTES_PER_SECOND", value_name = "BYTES")]
    #[arg(default_value_t = RelayConfig::default().bytes_per_second, value_parser = bytes)]
    bytes_per_second: u64,
    /// Bytes a second that one account may send; 0 for no limit.
    #[arg(long, env = "TELEGRAPH_RELAY_ACCOUNT_BYTES_PER_SECOND", value_name = "BYTES")]
    #[arg(default_value_t = RelayConfig::default().account_bytes_per_second, value_parser = bytes)]
    account_bytes_per_second: u64,
    /// Network with many people behind its addresses. 10.0.0.0/8 gives each of its addresses a
    /// share of its own; 192.0.2.7/32=unlimited sets no limit. Repeatable, or separated by commas.
    #[arg(long = "own-network", env = "TELEGRAPH_RELAY_OWN_NETWORKS", value_name = "NETWORK")]
    #[arg(value_delimiter = ',')]
    own_networks: Vec<OwnNetwork>,
    /// Format of the logs: lines for people, or JSON.
    #[arg(long, env = "TELEGRAPH_LOG_FORMAT", value_name = "FORMAT")]
    #[arg(default_value = "pretty", ignore_case = true)]
    pub(crate) log_format: LogFormat,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum LogFormat {
    Pretty,
    Json,
}

#[derive(Debug, Args)]
pub(crate) struct Operations {
    /// Address of /metrics, /livez and /readyz in plain HTTP, or `off`.
    #[arg(long, env = "TELEGRAPH_RELAY_OPERATIONS_LISTEN", value_name = "IP:PORT")]
    #[arg(default_value = "127.0.0.1:7444", value_parser = address_or_off)]
    operations_listen: AddressOrOff,
}

/// An alias, because clap takes an `Option` for a flag that may be missing.
type AddressOrOff = Option<SocketAddr>;

impl Settings {
    /// Reads the key, and returns it with a validated configuration.
    pub(crate) fn configure(&self) -> Result<(RelayConfig, RelayKey), SettingsError> {
        let mut config = RelayConfig::at(self.listen);
        config.operations_listen = self.operations.operations_listen;
        config.max_handshakes = self.max_handshakes;
        config.max_lines = self.max_lines;
        config.max_circuits = self.max_circuits;
        config.max_circuits_per_account = self.max_circuits_per_account;
        config.max_rings = self.max_rings;
        config.account_calls_per_minute = self.account_calls_per_minute;
        config.bytes_per_second = self.bytes_per_second;
        config.account_bytes_per_second = self.account_bytes_per_second;
        config.own_networks.clone_from(&self.own_networks);
        config.validate().map_err(|error| SettingsError(format!("--{error}").replace('_', "-")))?;
        Ok((config, RelayKey::read(&self.key).map_err(|error| SettingsError(error.to_string()))?))
    }
}

impl Operations {
    pub(crate) fn required(&self) -> Result<SocketAddr, SettingsError> {
        let off = || {
            SettingsError(
                "cannot query the relay: --operations-listen is off; set it to the same IP:PORT \
                 for the relay and for this command"
                    .into(),
            )
        };
        self.operations_listen.ok_or_else(off)
    }
}

fn listen(text: &str) -> Result<SocketAddr, &'static str> {
    let port = RelayConfig::default().listen.port();
    raft_core_base::input::socket_address(text, port).ok_or("must be IP:PORT, such as 0.0.0.0:7443")
}

fn address_or_off(text: &str) -> Result<AddressOrOff, &'static str> {
    if raft_core_base::input::is_word(text, "off") {
        return Ok(None);
    }
    raft_core_base::input::socket_address(text, 7444).map(Some).ok_or("must be IP:PORT or `off`")
}

fn bytes(text: &str) -> Result<u64, &'static str> {
    raft_core_base::input::bytes(text).ok_or("must be a number of bytes, such as 500k or 4M")
}
