//! The addresses at which people outside of the managers' network reach a manager.

use std::net::IpAddr;

use raft_core_base::input::Host;
use raft_core_ops::internal::cli::assembly::REST_PORT;
use telegraph_proto::invitation::MAX_ENTRIES;

/// Length of the longest DNS name, in bytes.
const MAX_NAME_BYTES: usize = 253;

/// Returns the addresses as `host:port`, or the reason why they cannot be used.
pub(crate) fn checked(addresses: &[String]) -> Result<Vec<String>, String> {
    let is_usable = |host: &Host| {
        host.port != Some(0)
            && host.name.len() <= MAX_NAME_BYTES
            && host.name.parse::<u32>().is_err()
            && !host.name.parse::<IpAddr>().is_ok_and(|it| it.is_unspecified())
    };
    let complete = |text: &String| match Host::parse(text).filter(is_usable) {
        Some(host) => Ok(host.address(REST_PORT).to_lowercase()),
        None => Err(format!("{text:?} is not a HOST[:PORT] that clients can connect to")),
    };
    if addresses.len() > MAX_ENTRIES {
        return Err(format!(
            "too many addresses: an invitation link can hold at most {MAX_ENTRIES} \
                 addresses"
        ));
    }
    addresses.iter().filter(|it| !it.trim().is_empty()).map(complete).collect()
}
