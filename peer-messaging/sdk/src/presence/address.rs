//! Choice of the address to announce.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use peer_messaging::reach::Proxy;

/// Address that no host uses (RFC 5737). This machine's ordinary IPv4 route leads there.
const ANYWHERE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), 9);

/// Returns the address to announce: `advertise` if given, otherwise the listening address. If that
/// is every interface, it is the address that this machine uses towards `manager`. A client that
/// only listens on IPv4 gets an IPv4 address, even if an IPv6 address leads to the manager.
///
/// Returns `None` if others could not use the address. A loopback address leads other machines to
/// themselves. It is only announced if the managers are on this machine, as all other clients are
/// then here, too.
pub(crate) fn advertised(
    listening: SocketAddr,
    advertise: Option<SocketAddr>,
    manager: Option<SocketAddr>,
) -> Option<SocketAddr> {
    if let Some(mut given) = advertise {
        if given.port() == 0 {
            given.set_port(listening.port());
        }
        return Some(given);
    }
    let is_here = manager.is_some_and(is_loopback);
    let own = if listening.ip().is_unspecified() {
        let is_served = |to: &SocketAddr| listening.is_ipv6() || to.is_ipv4();
        let found = own_ip_towards(manager.filter(is_served).unwrap_or(ANYWHERE));
        SocketAddr::new(found.unwrap_or(Ipv4Addr::LOCALHOST.into()), listening.port())
    } else {
        listening
    };
    (is_here || !is_loopback(own)).then_some(own)
}

/// Returns the address of a manager as seen from this machine: the first of `believed` that is on
/// another machine, or one on this machine if all are. Names are resolved.
pub(crate) async fn towards_managers(believed: &[String]) -> Option<SocketAddr> {
    let mut here = None;
    // With a proxy, this machine may have no route to anything else.
    let proxy = Proxy::current().map(|it| it.address().to_owned());
    for address in proxy.iter().chain(believed) {
        let found = raft_core_net::resolve(address).await.unwrap_or_default();
        match found.iter().find(|address| !is_loopback(**address)) {
            Some(elsewhere) => return Some(*elsewhere),
            None => here = here.or(found.first().copied()),
        }
    }
    here
}

fn is_loopback(address: SocketAddr) -> bool {
    address.ip().to_canonical().is_loopback()
}

/// Returns the source address that the system would use. No packet is sent: connecting a UDP socket
/// is a local operation.
pub(super) fn own_ip_towards(target: SocketAddr) -> Option<IpAddr> {
    let any: SocketAddr = if target.is_ipv4() {
        (Ipv4Addr::UNSPECIFIED, 0).into()
    } else {
        (Ipv6Addr::UNSPECIFIED, 0).into()
    };
    let socket = UdpSocket::bind(any).ok()?;
    socket.connect(target).ok()?;
    socket.local_addr().ok().map(|own| own.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    #[test]
    fn what_is_told_to_others_is_what_they_can_reach() {
        let here = Some(at("127.0.0.1:8000"));
        assert_eq!(advertised(at("10.1.2.3:7"), None, here), Some(at("10.1.2.3:7")));
        assert_eq!(advertised(at("0.0.0.0:7"), None, here), Some(at("127.0.0.1:7")));
        assert_eq!(advertised(at("[::]:7"), None, here), Some(at("127.0.0.1:7")));
        let given = Some(at("203.0.113.9:70"));
        assert_eq!(advertised(at("0.0.0.0:7"), given, here), given);
        let at_ipv6 = Some(at("[::1]:8000"));
        let told = advertised(at("0.0.0.0:7"), None, at_ipv6).unwrap();
        assert!(told.is_ipv4(), "nobody listens at IPv6");
        let same_port = Some(at("203.0.113.9:0"));
        assert_eq!(advertised(at("0.0.0.0:7"), same_port, here), Some(at("203.0.113.9:7")));
    }

    #[test]
    fn loopback_is_told_to_nobody_when_the_managers_are_elsewhere_or_unknown() {
        for manager in [Some(at("192.0.2.7:8000")), Some(at("[2001:db8::7]:8000")), None] {
            assert_eq!(advertised(at("127.0.0.1:7"), None, manager), None, "{manager:?}");
            assert_eq!(advertised(at("[::1]:7"), None, manager), None, "{manager:?}");
            for listening in ["0.0.0.0:7", "[::]:7"] {
                let told = advertised(at(listening), None, manager);
                assert!(told.is_none_or(|told| !is_loopback(told)), "{manager:?}: {told:?}");
            }
        }
    }

    #[tokio::test]
    async fn a_manager_on_this_machine_does_not_hide_those_elsewhere() {
        let believed = |all: &[&str]| all.iter().map(|&one| one.to_owned()).collect::<Vec<_>>();
        let mixed = believed(&["127.0.0.1:8000", "192.0.2.7:8000"]);
        assert_eq!(towards_managers(&mixed).await, Some(at("192.0.2.7:8000")));
        let here = believed(&["[::1]:8000", "127.0.0.1:8000"]);
        assert_eq!(towards_managers(&here).await, Some(at("[::1]:8000")));
        assert_eq!(towards_managers(&[]).await, None);
    }
}
