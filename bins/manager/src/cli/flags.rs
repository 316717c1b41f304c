//! Values of settings, as they are written on the command line and in the file.

use std::net::SocketAddr;
use std::str::FromStr;

use raft_core::membership::ClusterId;
use raft_core_net::{OwnNetwork, OwnNetworkError};
use serde::Deserialize;

use crate::cli::assembly::{HostFlag, ScanFlag};
use crate::cli::duration::DurationFlag;
use crate::cli::members::MemberFlag;

/// Address for discovery; `None` if discovery is off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct DiscoveryListen(pub(crate) Option<SocketAddr>);

impl FromStr for DiscoveryListen {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        if text == "off" {
            return Ok(Self(None));
        }
        let address = text.parse().map_err(|_| format!("{text:?} is neither IP:PORT nor `off`"))?;
        Ok(Self(Some(address)))
    }
}

/// Id of a cluster, 32 hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct ClusterFlag(pub(crate) ClusterId);

impl FromStr for ClusterFlag {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        text.parse().map(Self).map_err(|error| format!("{text:?} is no cluster id: {error}"))
    }
}

/// Network, and how its callers count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct OwnNetworkFlag(pub(crate) OwnNetwork);

impl FromStr for OwnNetworkFlag {
    type Err = OwnNetworkError;
    fn from_str(text: &str) -> Result<Self, OwnNetworkError> {
        text.parse().map(Self)
    }
}

/// Lets the file contain the same texts as the command line.
macro_rules! from_string {
    ($($flag:ty),+) => {
        $(impl TryFrom<String> for $flag {
            type Error = <Self as FromStr>::Err;
            fn try_from(text: String) -> Result<Self, Self::Error> {
                text.parse()
            }
        })+
    };
}
from_string!(
    ClusterFlag,
    DiscoveryListen,
    DurationFlag,
    HostFlag,
    MemberFlag,
    OwnNetworkFlag,
    ScanFlag
);
