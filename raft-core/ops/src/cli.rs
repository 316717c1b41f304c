//! Parts of a command line: values of flags, signals and output.

pub mod assembly;
pub(crate) mod command_line;
pub mod confirmation;
pub mod output;
pub mod signals;

use std::net::SocketAddr;
use std::time::Duration;

use raft_core_base::input;
use raft_core_net::{OwnNetwork, OwnNetworkError};

pub fn duration(text: &str) -> Result<Duration, &'static str> {
    input::duration(text).ok_or("expected a time such as 250ms, 15s, 10min or 2d")
}

/// Parses a time from which deadlines are computed, so that they cannot overflow.
pub fn bounded_duration(text: &str) -> Result<Duration, &'static str> {
    let time = input::duration(text).filter(|it| *it <= Duration::from_hours(366 * 24));
    time.ok_or("expected a time of up to a year, such as 250ms, 15s, 10min or 30d")
}

pub fn count(text: &str) -> Result<usize, &'static str> {
    text.trim().parse().ok().filter(|count| *count > 0).ok_or("expected a number above zero")
}

pub fn size(text: &str) -> Result<u64, &'static str> {
    input::bytes(text).ok_or("expected a size, such as 500MB or 2GiB")
}

pub fn address<const PORT: u16>(text: &str) -> Result<SocketAddr, &'static str> {
    input::socket_address(text, PORT).ok_or("expected an IP address, such as 0.0.0.0:8000")
}

pub fn own_network(text: &str) -> Result<OwnNetwork, OwnNetworkError> {
    text.trim().to_ascii_lowercase().parse()
}
