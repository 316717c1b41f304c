//! Requests to a router, in each of the three protocols.

use std::error::Error;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::num::NonZeroU16;
use std::time::Duration;

use crab_nat::InternetProtocol::Tcp;
use crab_nat::{PortMappingOptions, PortMappingType, TimeoutConfig, natpmp, pcp};
use hkdf::Hkdf;
use igd_next::PortMappingProtocol::TCP;
use igd_next::aio::Gateway;
use igd_next::aio::tokio::{Tokio, search_gateway};
use igd_next::{AddAnyPortError, RequestError, SearchOptions};
use sha2::{Digest, Sha256};

/// Lifetime that is asked for. Renewals at half of it notice within a minute that the router has
/// restarted or got another address. The mapping of a killed program ends after it.
const LEASE_SECONDS: u32 = 120;
/// Longest lifetime that is relied on, for the same reason.
const MAX_LEASE_SECONDS: u32 = 600;
/// Time limit for finding a router by UPnP. It may wait 3 s before it answers, and two descriptions
/// are fetched from it after that.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(8);
/// Repetitions of a request by PCP or NAT-PMP: fewer than the RFCs allow, so that the next protocol
/// is tried soon.
const RETRIES: TimeoutConfig = TimeoutConfig {
    initial_timeout: Duration::from_millis(250),
    max_retries: 2,
    max_retry_timeout: None,
};
/// Name of the mapping in the router's list.
const DESCRIPTION: &str = "telegraph";

type Failure = Box<dyn Error + Send + Sync>;

/// Default gateway, and the address at which it reaches this client.
pub(super) type Route = (Ipv4Addr, SocketAddr);

/// Source of new mappings.
pub(super) struct Routers {
    nonce_key: [u8; 32],
    /// Address to which a search by UPnP is sent.
    pub(super) search_at: SocketAddr,
}

/// Mapping that a router has granted.
pub(super) struct Lease {
    pub(super) route: Route,
    /// Outside address.
    pub(super) address: SocketAddr,
    pub(super) seconds: u32,
    grant: Grant,
}

#[derive(Clone)]
enum Grant {
    Pmp(crab_nat::PortMapping),
    /// With 0 seconds, the mapping is permanent.
    Upnp {
        router: Box<Gateway<Tokio>>,
        port: u16,
        seconds: u32,
    },
}

impl Routers {
    pub(super) fn new(secret: &[u8]) -> Self {
        let (key, _) = Hkdf::<Sha256>::extract(Some(b"telegraph/pcp-nonce/v1"), secret);
        Self { nonce_key: key.into(), search_at: SearchOptions::default().broadcast_address }
    }

    /// Tries each protocol. Fails with the reasons of all.
    pub(super) async fn obtain(&self, route: Route) -> Result<Lease, String> {
        let (gateway, local) = route;
        let port = NonZeroU16::new(local.port()).ok_or("this client listens on no port")?;
        let options = PortMappingOptions {
            external_port: Some(port),
            lifetime_seconds: Some(LEASE_SECONDS),
            timeout_config: Some(RETRIES),
        };
        let request = pcp::BaseMapRequest::new(gateway.into(), local.ip(), Tcp, port);
        let grant = match pcp::port_mapping(request, Some(self.nonce(route)), None, options).await {
            Ok(mapping) => Grant::Pmp(mapping),
            // Some routers ignore PCP, instead of naming the version that they speak.
            Err(pcp) => match natpmp::port_mapping(gateway.into(), Tcp, port, options).await {
                Ok(mapping) => Grant::Pmp(mapping),
                Err(pmp) => Box::pin(self.by_upnp(route))
                    .await
                    .map_err(|upnp| format!("PCP: {pcp}; NAT-PMP: {pmp}; UPnP: {upnp}"))?,
            },
        };
        Lease::new(route, grant).await.map_err(|error| error.to_string())
    }

    /// Returns the same nonce for the same route, also after a restart: a router refuses another
    /// one until the mapping ends (RFC 6887, section 11.3).
    fn nonce(&self, (gateway, local): Route) -> pcp::Nonce {
        let hash = Sha256::new_with_prefix(self.nonce_key)
            .chain_update(format!("{gateway} {local}"))
            .finalize();
        [0, 4, 8].map(|at| u32::from_be_bytes([hash[at], hash[at + 1], hash[at + 2], hash[at + 3]]))
    }

    async fn by_upnp(&self, (gateway, local): Route) -> Result<Grant, Failure> {
        let mut search = SearchOptions::default();
        search.bind_addr = SocketAddr::new(local.ip(), 0);
        search.broadcast_address = self.search_at;
        search.timeout = Some(SEARCH_TIMEOUT);
        // An answer may point to its own sender, or to the gateway.
        search.allowed_gateway_ips = vec![gateway.into()];
        let router = Box::new(search_gateway(search).await?);
        // Asked first, so that a router without a line collects no permanent mappings.
        outside(router.get_external_ip().await?)?;
        match router.add_any_port(TCP, local, LEASE_SECONDS, DESCRIPTION).await {
            Err(
                AddAnyPortError::OnlyPermanentLeasesSupported
                | AddAnyPortError::RequestError(RequestError::ErrorCode(725, _)),
            ) => {}
            port => return Ok(Grant::Upnp { router, port: port?, seconds: LEASE_SECONDS }),
        }
        // The same port outside replaces the permanent mapping that a killed program has left.
        let port = match router.add_port(TCP, local.port(), local, 0, DESCRIPTION).await {
            Ok(()) => local.port(),
            Err(_) => router.add_any_port(TCP, local, 0, DESCRIPTION).await?,
        };
        Ok(Grant::Upnp { router, port, seconds: 0 })
    }
}

impl Lease {
    async fn new(route: Route, grant: Grant) -> Result<Self, Failure> {
        let (ip, port, seconds) = match &grant {
            Grant::Upnp { router, port, .. } => {
                (router.get_external_ip().await?, *port, LEASE_SECONDS)
            }
            Grant::Pmp(it) => {
                let ip = match it.mapping_type() {
                    PortMappingType::Pcp { external_ip, .. } => external_ip,
                    PortMappingType::NatPmp => {
                        natpmp::external_address(it.gateway(), Some(RETRIES)).await?.into()
                    }
                };
                (ip, it.external_port().get(), it.lifetime().min(MAX_LEASE_SECONDS))
            }
        };
        if seconds == 0 {
            return Err("the router offered a mapping that expires at once".into());
        }
        Ok(Self { route, address: SocketAddr::new(outside(ip)?, port), seconds, grant })
    }

    pub(super) fn protocol(&self) -> &'static str {
        match &self.grant {
            Grant::Upnp { .. } => "UPnP",
            Grant::Pmp(it) if matches!(it.mapping_type(), PortMappingType::NatPmp) => "NAT-PMP",
            Grant::Pmp(_) => "PCP",
        }
    }

    pub(super) async fn renewed(&self) -> Result<Self, Failure> {
        let mut grant = self.grant.clone();
        match &mut grant {
            Grant::Pmp(mapping) => mapping.renew().await?,
            Grant::Upnp { router, port, seconds } => {
                router.add_port(TCP, *port, self.route.1, *seconds, DESCRIPTION).await?;
            }
        }
        Self::new(self.route, grant).await
    }

    pub(super) async fn release(self) -> Result<(), Failure> {
        match self.grant {
            Grant::Pmp(mapping) => Ok(mapping.try_drop().await.map_err(|(error, _)| error)?),
            Grant::Upnp { router, port, .. } => Ok(router.remove_port(TCP, port).await?),
        }
    }
}

fn outside(ip: IpAddr) -> Result<IpAddr, &'static str> {
    let is_usable = |ip: &IpAddr| !ip.is_unspecified() && !ip.is_loopback();
    Some(ip.to_canonical()).filter(is_usable).ok_or("the router has no outside address")
}
