//! Values of settings, as they are written on the command line and in the file.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::str::FromStr;

use raft_core::membership::ClusterId;
use raft_core_net::discovery::Sweep;
use raft_core_ops::internal::cli::assembly::REST_PORT;

/// Address for discovery; `None` if discovery is off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DiscoveryListen(pub(crate) Option<SocketAddr>);

impl FromStr for DiscoveryListen {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        if raft_core_base::input::is_word(text, "off") {
            return Ok(Self(None));
        }
        let address = raft_core_base::input::socket_address(text, Sweep::DEFAULT_PORT)
            .ok_or_else(|| format!("{text:?} is neither IP:PORT nor `off`"))?;
        Ok(Self(Some(address)))
    }
}

/// Id of a cluster, 32 hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ClusterFlag(pub(crate) ClusterId);

impl FromStr for ClusterFlag {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        text.trim()
            .parse()
            .map(Self)
            .map_err(|error| format!("{text:?} is not a cluster id: {error}"))
    }
}

/// Completes the address at which a manager serves clients. A wrong one fails when it is used.
pub(crate) fn manager(text: &str) -> Result<String, Infallible> {
    Ok(raft_core_base::input::address(text, REST_PORT))
}
