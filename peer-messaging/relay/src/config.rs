//! Configuration of a relay, with the reason for each default.

use std::io;
use std::net::SocketAddr;

use raft_core_net::{Limits, OwnNetwork, descriptors, everywhere};
use telegraph_circuit::DEFAULT_PORT;

/// Largest number of connections of a kind: the most files that Linux usually allows a process.
const MAX_CONNECTIONS: usize = 1_000_000;
/// Lowest rate in bytes a second, at which a turn takes a sixth of a second.
const MIN_RATE: u64 = 100_000;

/// Configuration of a relay. Of handshakes, lines and circuits, one network gets half and one
/// address a quarter. Numbers are between 1 and a million; rates are at least 100,000, or 0 for no
/// limit.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RelayConfig {
    /// Address for clients. Default: port 7443 on all IPv4 and IPv6 addresses.
    pub listen: SocketAddr,
    /// Address for `/livez`, `/readyz` and `/metrics`, in plain HTTP. Default: none.
    pub operations_listen: Option<SocketAddr>,
    /// Connections that have shown no pass yet. Default: 256, as each takes two round trips.
    pub max_handshakes: usize,
    /// Lines, one for each account that is online. Default: 8,192, twice a manager's clients.
    pub max_lines: usize,
    /// Circuits, including calls that still ring. Default: 2,048, for half of those people.
    pub max_circuits: usize,
    /// Circuits that one account has called for; never more than a quarter of all. Default: 64.
    pub max_circuits_per_account: usize,
    /// Unanswered calls to one account: half from one network, a quarter from one caller. Default:
    /// 16, as most are answered within a second.
    pub max_rings: usize,
    /// Calls of one account in a minute, to people who have a line and may have to answer. Default:
    /// 240, enough to reach all contacts at a start and fetch an album of pictures.
    pub account_calls_per_minute: usize,
    /// Bytes a second through all circuits. Default: 50 million, less than half of a gigabit.
    pub bytes_per_second: u64,
    /// Bytes a second that one account sends. Default: 4 million, a home's uplink.
    pub account_bytes_per_second: u64,
    /// Networks whose callers count differently, such as a gateway that all share. Default: none.
    pub own_networks: Vec<OwnNetwork>,
}

/// Reason for which a relay does not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RelayError {
    /// A setting is out of range.
    #[error("{field} must be {range}")]
    Config {
        /// Name of the field.
        field: &'static str,
        /// Permitted values.
        range: &'static str,
    },
    /// An address is in use, or not this machine's.
    #[error("cannot listen at {address}; choose another address or port")]
    Bind {
        /// The address.
        address: SocketAddr,
        /// Error from the operating system.
        source: io::Error,
    },
    /// A bug in this program.
    #[error("the relay failed to start: TLS cannot be set up, which is a bug to report")]
    Tls(#[source] io::Error),
}

impl Default for RelayConfig {
    fn default() -> Self {
        Self::at(everywhere(DEFAULT_PORT))
    }
}

impl RelayConfig {
    /// Returns the defaults for a relay at this address. With port 0, the system chooses a port.
    pub fn at(listen: SocketAddr) -> Self {
        Self {
            listen,
            operations_listen: None,
            max_handshakes: 256,
            max_lines: 8192,
            max_circuits: 2048,
            max_circuits_per_account: 64,
            max_rings: 16,
            account_calls_per_minute: 240,
            bytes_per_second: 50_000_000,
            account_bytes_per_second: 4_000_000,
            own_networks: Vec::new(),
        }
    }

    /// Fails with [`RelayError::Config`] for the first field that is out of range.
    pub fn validate(&self) -> Result<(), RelayError> {
        for (field, number) in [
            ("max_handshakes", self.max_handshakes),
            ("max_lines", self.max_lines),
            ("max_circuits", self.max_circuits),
            ("max_circuits_per_account", self.max_circuits_per_account),
            ("max_rings", self.max_rings),
            ("account_calls_per_minute", self.account_calls_per_minute),
        ] {
            if !(1..=MAX_CONNECTIONS).contains(&number) {
                return Err(RelayError::Config { field, range: "between 1 and 1000000" });
            }
        }
        for (field, rate) in [
            ("bytes_per_second", self.bytes_per_second),
            ("account_bytes_per_second", self.account_bytes_per_second),
        ] {
            if (1..MIN_RATE).contains(&rate) {
                let range = "at least 100000, or 0 for no limit";
                return Err(RelayError::Config { field, range });
            }
        }
        Ok(())
    }

    /// Reduces the totals to what this process may open. A circuit takes two files.
    pub(crate) fn affordable(mut self) -> Self {
        let files = descriptors::raise();
        for (name, total, percent) in [
            ("handshakes", &mut self.max_handshakes, 5),
            ("lines", &mut self.max_lines, 55),
            ("circuits", &mut self.max_circuits, 15),
        ] {
            let affordable = descriptors::affordable(*total, percent);
            if std::mem::replace(total, affordable) > affordable {
                tracing::warn!(
                    files,
                    affordable,
                    "the open file limit allows fewer {name} than configured: raise `ulimit -n`"
                );
            }
        }
        self.max_circuits_per_account =
            self.max_circuits_per_account.min(self.max_circuits.div_ceil(4));
        self
    }

    /// Returns the shares of networks and addresses in `total` slots.
    pub(crate) fn shares_of(&self, total: usize) -> Limits {
        let mut limits = Limits::of(total);
        // The first match applies.
        limits.own_networks.splice(0..0, self.own_networks.iter().copied());
        limits
    }
}
