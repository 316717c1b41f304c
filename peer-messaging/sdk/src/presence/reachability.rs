//! Estimate of whether others can call this client.

use std::net::IpAddr;

/// Way on which others reach a client. Contacts that it reaches itself can answer in any case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reachability {
    /// The client is not online.
    Offline,
    /// Hidden, and taking no calls.
    Hidden,
    /// No obstacle is known. A firewall is not noticed.
    Direct,
    /// Behind a router, and waiting for callers at a relay.
    Relayed,
    /// Behind a router without a working relay, or without an address.
    Unreachable,
}

/// Returns `true` if the managers see another address than the announced one. Addresses of two
/// families, or of managers on this machine, say nothing.
pub(super) fn is_behind_router(announced: IpAddr, seen: IpAddr) -> bool {
    let (announced, seen) = (announced.to_canonical(), seen.to_canonical());
    // No router turns a public address into a private one, but a load balancer does.
    let is_private = |ip| match ip {
        IpAddr::V4(ip) => ip.is_private(),
        IpAddr::V6(ip) => ip.is_unique_local(),
    };
    let is_balancer = is_private(seen) && !is_private(announced);
    !is_balancer
        && announced != seen
        && announced.is_ipv4() == seen.is_ipv4()
        && !seen.is_loopback()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_private_address_in_front_of_a_public_one_is_a_load_balancer() {
        let (public, private) = ([192, 0, 2, 1].into(), [10, 0, 0, 1].into());
        assert!(is_behind_router(private, public) && !is_behind_router(public, private));
    }
}
