//! Port that the router forwards to this client: by PCP (RFC 6887), NAT-PMP (RFC 6886) or UPnP.

use std::error::Error;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::num::NonZeroU16;
use std::time::Duration;

use crab_nat::{InternetProtocol, PortMappingOptions, PortMappingType, TimeoutConfig};
use igd_next::aio::Gateway;
use igd_next::aio::tokio::{Tokio, search_gateway};
use igd_next::{PortMappingProtocol, SearchOptions};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::account::unix_ms;
use crate::presence::address::own_ip_towards;

/// Lifetime of a mapping. That of a killed program ends after it.
const LEASE_SECONDS: u32 = 600;
/// Interval between two requests to the router, which may have restarted or got another address. It
/// is measured on the wall clock, which also runs while the machine sleeps.
const RENEWAL_MS: u64 = 60_000;
/// Interval at which the route is compared with that of the mapping.
const ROUTE_INTERVAL: Duration = Duration::from_secs(2);
/// Time limit for finding a router by UPnP, and for giving a mapping back.
const ROUTER_TIMEOUT: Duration = Duration::from_secs(3);
/// Repetitions of a request by PCP or NAT-PMP: fewer than the RFCs allow, so that UPnP is tried
/// soon.
const RETRIES: TimeoutConfig = TimeoutConfig {
    initial_timeout: Duration::from_millis(250),
    max_retries: 2,
    max_retry_timeout: None,
};

type Failure = Box<dyn Error + Send + Sync>;

/// State of the port mapping.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "state", rename_all = "kebab-case")]
pub(crate) enum PortMapping {
    Off,
    Searching,
    Mapped {
        address: SocketAddr,
        protocol: String,
    },
    /// The router is asked again every minute.
    Failed {
        why: String,
    },
}

/// Task that keeps a mapping. It ends with [`PortMapper::stop`], or with the last clone.
#[derive(Debug, Clone)]
pub(crate) struct PortMapper {
    state: watch::Receiver<PortMapping>,
    stop: CancellationToken,
}

/// Mapping that a router has granted.
enum Lease {
    Pmp(crab_nat::PortMapping),
    Upnp(Box<Gateway<Tokio>>, u16),
}

/// Default gateway, and the address at which it reaches this client.
type Route = (Ipv4Addr, SocketAddr);

impl PortMapper {
    /// Starts to map a port to the `listening` address. Without one, nothing is sent.
    pub(crate) fn start(listening: Option<SocketAddr>) -> Self {
        let (sender, state) =
            watch::channel(listening.map_or(PortMapping::Off, |_| PortMapping::Searching));
        let stop = CancellationToken::new();
        if let Some(listening) = listening {
            let stop = stop.clone();
            tokio::spawn(async move {
                let mut lease = None;
                tokio::select! {
                    () = Box::pin(keep(listening, &mut lease, &sender)) => {}
                    () = stop.cancelled() => {}
                    () = sender.closed() => {}
                }
                if let Some(lease) = lease {
                    // Otherwise the mapping runs out.
                    let _ = timeout(ROUTER_TIMEOUT, Box::pin(lease.release())).await;
                }
            });
        }
        Self { state, stop }
    }

    pub(crate) fn state(&self) -> PortMapping {
        self.state.borrow().clone()
    }

    /// Returns the address at which the router accepts connections for this client.
    pub(crate) fn address(&self) -> Option<SocketAddr> {
        if let PortMapping::Mapped { address, .. } = self.state() { Some(address) } else { None }
    }

    /// Gives the mapping back.
    pub(crate) async fn stop(mut self) {
        self.stop.cancel();
        while self.state.changed().await.is_ok() {}
    }
}

async fn keep(
    listening: SocketAddr,
    lease: &mut Option<Lease>,
    state: &watch::Sender<PortMapping>,
) {
    loop {
        let (asked, current) = (unix_ms(), route(listening));
        let mapped = map(current, lease).await;
        state.send_replace(
            mapped.unwrap_or_else(|why| PortMapping::Failed { why: why.to_string() }),
        );
        while route(listening) == current && unix_ms().abs_diff(asked) < RENEWAL_MS {
            sleep(ROUTE_INTERVAL).await;
        }
        if route(listening) != current {
            *lease = None;
            state.send_replace(PortMapping::Searching);
        }
    }
}

/// Renews the lease, or obtains a new one.
async fn map(route: Option<Route>, lease: &mut Option<Lease>) -> Result<PortMapping, Failure> {
    let (gateway, local) = route.ok_or("this client listens on no IPv4 route to a router")?;
    if let Some(held) = lease
        && held.renew(local).await.is_ok()
    {
        return held.describe().await;
    }
    lease.insert(Lease::obtain(gateway, local).await?).describe().await
}

impl Lease {
    async fn obtain(gateway: Ipv4Addr, local: SocketAddr) -> Result<Self, Failure> {
        let port = NonZeroU16::try_from(local.port())?;
        let options = PortMappingOptions {
            external_port: Some(port),
            lifetime_seconds: Some(LEASE_SECONDS),
            timeout_config: Some(RETRIES),
        };
        match crab_nat::PortMapping::new(
            gateway.into(),
            local.ip(),
            InternetProtocol::Tcp,
            port,
            options,
        )
        .await
        {
            Ok(mapping) => return Ok(Self::Pmp(mapping)),
            Err(error) => tracing::debug!(%error, "no mapping by PCP or NAT-PMP"),
        }
        let mut search = SearchOptions::default();
        search.bind_addr = SocketAddr::new(local.ip(), 0);
        search.timeout = Some(ROUTER_TIMEOUT);
        // Any machine of the network can answer a search.
        search.allowed_gateway_ips = vec![gateway.into()];
        let router = search_gateway(search).await?;
        let port = router
            .add_any_port(PortMappingProtocol::TCP, local, LEASE_SECONDS, "telegraph")
            .await?;
        Ok(Self::Upnp(router.into(), port))
    }

    async fn renew(&mut self, local: SocketAddr) -> Result<(), Failure> {
        match self {
            Self::Pmp(mapping) => Ok(mapping.renew().await?),
            Self::Upnp(router, port) => Ok(router
                .add_port(PortMappingProtocol::TCP, *port, local, LEASE_SECONDS, "telegraph")
                .await?),
        }
    }

    async fn describe(&self) -> Result<PortMapping, Failure> {
        let (protocol, ip, port): (_, IpAddr, _) = match self {
            Self::Upnp(router, port) => ("UPnP", router.get_external_ip().await?, *port),
            Self::Pmp(it) => match it.mapping_type() {
                PortMappingType::Pcp { external_ip, .. } => {
                    ("PCP", external_ip, it.external_port().get())
                }
                PortMappingType::NatPmp => {
                    let ip =
                        crab_nat::natpmp::external_address(it.gateway(), Some(RETRIES)).await?;
                    ("NAT-PMP", ip.into(), it.external_port().get())
                }
            },
        };
        let address = SocketAddr::new(ip.to_canonical(), port);
        if address.ip().is_unspecified() || address.ip().is_loopback() {
            return Err("the router has no outside address".into());
        }
        Ok(PortMapping::Mapped { address, protocol: protocol.to_owned() })
    }

    async fn release(self) -> Result<(), Failure> {
        match self {
            Self::Pmp(mapping) => Ok(mapping.try_drop().await.map_err(|(error, _)| error)?),
            Self::Upnp(router, port) => {
                Ok(router.remove_port(PortMappingProtocol::TCP, port).await?)
            }
        }
    }
}

/// Returns the preferred default route of Linux, if `listening` is on it.
fn route(listening: SocketAddr) -> Option<Route> {
    let table = std::fs::read_to_string("/proc/net/route").ok()?;
    let gateway =
        table.lines().find_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
            [_, _, gateway, _, _, _, _, "00000000", ..] => u32::from_str_radix(gateway, 16).ok(),
            _ => None,
        });
    let gateway = Ipv4Addr::from(gateway.filter(|it| *it != 0)?.to_ne_bytes());
    let own = own_ip_towards((gateway, listening.port()).into())?;
    (listening.ip().is_unspecified() || listening.ip() == own)
        .then_some((gateway, SocketAddr::new(own, listening.port())))
}
