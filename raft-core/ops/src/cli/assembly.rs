//! Settings of a node that finds its cluster by itself, in the syntax of the command line.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::str::FromStr;

use raft_core::membership::Assembly;
use raft_core_base::input::Host;
use raft_core_net::discovery::{AddressRange, Discovery, DnsAlias, Sweep};

/// Port for other nodes' calls, unless another one is given.
pub const RAFT_PORT: u16 = 7000;
/// Port for clients, unless another one is given.
pub const REST_PORT: u16 = 8000;

/// Host with an optional port: `node-1`, `10.0.0.1:7001`, `::1` or `[::1]:7001`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostFlag(Host);

impl HostFlag {
    /// Returns `true` if a port was given.
    pub fn has_port(&self) -> bool {
        self.0.port.is_some()
    }

    /// Returns the host with the name of a node.
    pub fn named(name: &str) -> Self {
        Self(Host::named(name))
    }

    /// Returns `host:port`, with `port` if no other one was given.
    pub fn address(&self, port: u16) -> String {
        self.0.address(port)
    }
}

impl FromStr for HostFlag {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let host = Host::parse(text).map(Self).ok_or_else(|| match text.split_once(':') {
            Some((_, port)) if !port.contains([':', '/']) && port.parse::<u16>().is_err() => {
                format!("{port:?} is not a port")
            }
            _ => format!("{text:?} is not HOST or HOST:PORT"),
        })?;
        let sound = Discovery::fixed([host.address(RAFT_PORT)]).validate();
        sound.map_err(|error| format!("{text:?} is not a host: {error}"))?;
        Ok(host)
    }
}

/// Range of IPv4 addresses: `10.0.0.0/24` or `10.0.0.1-10.0.0.9`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScanFlag(AddressRange);

impl FromStr for ScanFlag {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.trim().parse().map(Self).map_err(|error| format!("{error}"))
    }
}

/// Returns the name of this machine, which is the default name of a node.
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// Sources of the addresses of other nodes.
#[derive(Debug, Clone, Default)]
pub(crate) struct Sources {
    pub(crate) hosts: Vec<HostFlag>,
    pub(crate) dns: Option<HostFlag>,
    pub(crate) scan: Option<ScanFlag>,
}

/// Returns the settings of the node `name`, which others reach at `host` and at the ports of the
/// two addresses it listens on. Those ports are also the default for the others.
pub(crate) fn assembly(
    name: String,
    host: &HostFlag,
    bootstrap_expect: u32,
    sources: Sources,
    (raft_listen, rest_listen): (SocketAddr, SocketAddr),
) -> Assembly {
    let port = raft_listen.port();
    let sweep =
        sources.scan.as_ref().map(|ScanFlag(range)| Sweep { port, ..Sweep::new(*range, port) });
    let dns = sources
        .dns
        .map(|HostFlag(host)| DnsAlias { name: host.name, port: host.port.unwrap_or(port) });
    Assembly {
        name,
        address: host.address(port),
        service_address: host.address(rest_listen.port()),
        discovery: Discovery {
            static_list: sources.hosts.iter().map(|host| host.address(port)).collect(),
            dns,
            sweep,
            cache_file: None,
        },
        bootstrap_expect,
        // Nodes that search the network expect to be searched for.
        answer_sweeps_at: sources.scan.map(|_| SocketAddr::new(for_sweeps(raft_listen.ip()), port)),
        ..Assembly::default()
    }
}

/// Returns the address at which sweeps arrive, which are sent over IPv4.
fn for_sweeps(listen: IpAddr) -> IpAddr {
    if listen.is_unspecified() { Ipv4Addr::UNSPECIFIED.into() } else { listen }
}

#[cfg(test)]
mod tests {
    use std::fmt::Display;
    use std::net::Ipv6Addr;

    use super::*;

    fn parse<T: FromStr<Err: Display>>(text: &str) -> Result<T, String> {
        text.parse().map_err(|error: T::Err| error.to_string())
    }

    #[test]
    fn a_host_is_a_name_or_an_address_of_either_kind_with_or_without_a_port() {
        for (text, address) in [
            ("manager-1", "manager-1:7000"),
            ("tasks.tg_manager:7001", "tasks.tg_manager:7001"),
            ("10.0.0.1", "10.0.0.1:7000"),
            ("::1", "[::1]:7000"),
            ("[fd00::2]", "[fd00::2]:7000"),
            ("[fd00::2]:7001", "[fd00::2]:7001"),
        ] {
            assert_eq!(
                parse::<HostFlag>(text).map(|host| host.address(RAFT_PORT)),
                Ok(address.into())
            );
        }
        for text in ["", ":7000", "a:0", "a:b", "a b", "[::1", "a:1:2"] {
            assert!(parse::<HostFlag>(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_wrong_range_says_what_to_write() {
        assert!(parse::<ScanFlag>("10.0.0.1-10.0.0.9").is_ok());
        for text in ["10.0.0", "10.0.0.0/24:7001"] {
            assert!(parse::<ScanFlag>(text).is_err(), "{text}");
        }
    }

    #[test]
    fn the_ports_of_this_manager_are_those_of_the_others() {
        let sources = Sources {
            hosts: vec!["a".parse().unwrap(), "b:9".parse().unwrap()],
            dns: Some("managers".parse().unwrap()),
            scan: Some("10.0.0.0/30".parse().unwrap()),
        };
        let listen = (
            SocketAddr::from((Ipv6Addr::UNSPECIFIED, 7100)),
            SocketAddr::from((Ipv6Addr::UNSPECIFIED, 8100)),
        );
        let assembly = assembly("m".into(), &"fd00::1".parse().unwrap(), 3, sources, listen);
        assert_eq!(assembly.address, "[fd00::1]:7100");
        assert_eq!(assembly.service_address, "[fd00::1]:8100");
        assert_eq!(assembly.discovery.static_list, ["a:7100", "b:9"]);
        assert_eq!(assembly.discovery.dns.map(|dns| dns.port), Some(7100));
        assert_eq!(
            assembly.discovery.sweep.map(|sweep| (sweep.port, sweep.service_port)),
            Some((7100, 7100))
        );
        assert_eq!(
            assembly.answer_sweeps_at,
            Some(SocketAddr::from((Ipv4Addr::UNSPECIFIED, 7100)))
        );
    }
}
