//! Values of settings, as they are written on the command line and in the file.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::str::FromStr;
use std::time::Duration;

use clap::ValueEnum;
use raft_core::membership::ClusterId;
use raft_core_net::discovery::Sweep;
use raft_core_net::{OwnNetwork, OwnNetworkError};
use raft_core_ops::cli::assembly::REST_PORT;
use serde::{Deserialize, Deserializer};

use crate::settings::members::MemberFlag;

/// Duration, parsed from a number with a unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct DurationFlag(pub(crate) Duration);

impl FromStr for DurationFlag {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("{text:?} is not a time such as 250ms, 15s, 10min, 1h30m or 30d");
        raft_core_base::input::duration(text).map(Self).ok_or_else(wrong)
    }
}

/// Address for discovery; `None` if discovery is off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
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
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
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

/// Network, and how its callers count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct OwnNetworkFlag(pub(crate) OwnNetwork);

impl FromStr for OwnNetworkFlag {
    type Err = OwnNetworkError;
    fn from_str(text: &str) -> Result<Self, OwnNetworkError> {
        text.trim().to_ascii_lowercase().parse().map(Self)
    }
}

/// Completes the address at which a manager serves clients. A wrong one fails when it is used.
pub(crate) fn manager(text: &str) -> Result<String, Infallible> {
    Ok(raft_core_base::input::address(text, REST_PORT))
}

/// Reads one of a list of words from the file, in any case.
pub(crate) fn word<'de, D: Deserializer<'de>, T: ValueEnum>(
    from: D,
) -> Result<Option<T>, D::Error> {
    let text = String::deserialize(from)?;
    T::from_str(text.trim(), true).map(Some).map_err(|_| {
        let words = T::value_variants().iter().filter_map(T::to_possible_value);
        let words: Vec<_> = words.map(|word| word.get_name().to_owned()).collect();
        serde::de::Error::custom(format!("{text:?} is not one of {}", words.join(", ")))
    })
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
from_string!(ClusterFlag, DiscoveryListen, DurationFlag, MemberFlag, OwnNetworkFlag);

/// Reads a list of texts, or a single one.
pub(crate) fn one_or_many<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "expected a text, or a list of texts")]
    enum Texts {
        One(String),
        Many(Vec<String>),
    }
    Ok(match Texts::deserialize(from)? {
        Texts::One(text) => vec![text],
        Texts::Many(texts) => texts,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_need_a_number_and_a_unit() {
        assert_eq!("250ms".parse(), Ok(DurationFlag(Duration::from_millis(250))));
        assert_eq!("30d".parse(), Ok(DurationFlag(Duration::from_secs(30 * 86_400))));
        for bad in ["", "15", "s", "6M", "-1s", "99999999999999999999d", "9s9"] {
            assert!(bad.parse::<DurationFlag>().is_err(), "{bad:?}");
        }
    }
}
