//! A relay, through which alone two further clients reach each other.

use telegraph_service::testing::{Process, built, shown};
use telegraph_system_tests::managers::{Managers, at_host};

use super::firewall::inside;

pub(crate) const HOST: u8 = 10;

/// Hosts of its clients.
pub(crate) const CLIENTS: [u8; 2] = [8, 9];

pub(crate) fn process(managers: &Managers) -> Process {
    let key = format!("--key={}", managers.path("certs/relay.key"));
    let line = vec![built("telegraph-relay").display().to_string(), "serve".into(), key];
    at_host(HOST, line, managers.path("relay.log").into())
}

/// Returns the numbers of circuits and bytes that it has carried.
pub(crate) fn carried() -> [u64; 2] {
    let metrics =
        shown(&inside(HOST).arg(built("telegraph-relay")).arg("metrics").output().unwrap());
    ["telegraph_relay_circuits_total ", "telegraph_relay_bytes_total "].map(|name| {
        metrics.lines().find_map(|line| line.strip_prefix(name)?.parse().ok()).expect(&metrics)
    })
}
