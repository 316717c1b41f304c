//! Port that the router forwards to this client: by PCP (RFC 6887), NAT-PMP (RFC 6886) or UPnP.

mod router;

use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::account::unix_ms;
use crate::log_target::LOG;
use crate::presence::address::own_ip_towards;
use crate::presence::port_mapping::router::{Lease, Route, Routers};
use crate::system;

/// Pause after a router has granted nothing. It may be restarted or set up meanwhile.
const RETRY_MS: u64 = 60_000;
/// Minimum pause between two renewals (RFC 6887, section 11.2.1).
const MIN_RENEWAL_MS: u64 = 4_000;
/// Interval at which the route is compared with that of the mapping.
const ROUTE_INTERVAL: Duration = Duration::from_secs(2);
/// Time limit for giving a mapping back, which delays the end of the program.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(3);

/// State of the port mapping.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "state", rename_all = "kebab-case")]
#[expect(missing_docs, reason = "comments here would become part of the published schema")]
pub enum PortMapping {
    Off,
    Searching,
    Mapped {
        address: SocketAddr,
        protocol: String,
    },
    /// The router is asked again every minute.
    Failed {
        why: String,
        /// Outside address of a router that is itself behind a NAT.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        private_address: Option<IpAddr>,
    },
}

/// Task that keeps a mapping. It ends with [`PortMapper::stop`], or with the last clone.
#[derive(Debug, Clone)]
pub(crate) struct PortMapper {
    state: watch::Receiver<PortMapping>,
    stop: CancellationToken,
}

impl PortMapper {
    /// Starts to map a port to the `listening` address. Without one, nothing is sent. A program
    /// with the same `secret` can take the mapping over.
    pub(crate) fn start(listening: Option<SocketAddr>, secret: &[u8]) -> Self {
        let (sender, state) =
            watch::channel(listening.map_or(PortMapping::Off, |_| PortMapping::Searching));
        let stop = CancellationToken::new();
        if let Some(listening) = listening {
            let (stop, mut keeper) =
                (stop.clone(), Keeper::new(Routers::new(secret), sender.clone()));
            tokio::spawn(async move {
                tokio::select! {
                    () = Box::pin(keeper.run(listening)) => {}
                    () = stop.cancelled() => {}
                    () = sender.closed() => {}
                }
                keeper.release().await;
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

/// Schedule of the requests to the router. Times are those of the wall clock, which also runs while
/// the machine sleeps.
struct Keeper {
    routers: Routers,
    state: watch::Sender<PortMapping>,
    route: Option<Route>,
    /// Last mapping. It is kept while its route is away, because the router keeps it, too.
    lease: Option<Lease>,
    /// Times at which the mapping is known to exist.
    valid: Range<u64>,
    /// Times at which the router is not asked.
    pause: Range<u64>,
}

impl Keeper {
    fn new(routers: Routers, state: watch::Sender<PortMapping>) -> Self {
        Self { routers, state, route: None, lease: None, valid: 0..0, pause: 0..0 }
    }

    async fn run(&mut self, listening: SocketAddr) {
        loop {
            self.step(route(listening), unix_ms()).await;
            sleep(ROUTE_INTERVAL).await;
        }
    }

    /// Asks the router if that is due at `now`.
    async fn step(&mut self, route: Option<Route>, now: u64) {
        let has_run_out = !self.valid.is_empty() && !self.valid.contains(&now);
        if route != self.route || has_run_out {
            (self.route, self.valid, self.pause) = (route, 0..0, 0..0);
            self.state.send_replace(PortMapping::Searching);
        }
        if self.pause.contains(&now) {
            return;
        }
        let failed = |why, private_address| PortMapping::Failed { why, private_address };
        match Box::pin(self.ask()).await {
            Ok(lease) if is_private(lease.address.ip()) => {
                let ip = lease.address.ip();
                (self.lease, self.valid) = (Some(lease), 0..0);
                let why = format!("another NAT is ahead of the router, whose address is {ip}");
                self.state.send_replace(failed(why, Some(ip)));
                self.release().await;
            }
            Ok(lease) => {
                let (address, protocol) = (lease.address, lease.protocol().to_owned());
                self.valid = now..now + (u64::from(lease.seconds) * 1000).max(MIN_RENEWAL_MS);
                self.lease = Some(lease);
                self.state.send_replace(PortMapping::Mapped { address, protocol });
            }
            Err(why) if self.valid.is_empty() => drop(self.state.send_replace(failed(why, None))),
            Err(why) => {
                tracing::debug!(target: LOG, why, "failed to renew the port mapping; will retry");
            }
        }
        // At a half, three quarters and seven eighths of the lifetime (RFC 6887, section 11.2.1).
        let left = self.valid.end.checked_sub(now).filter(|left| *left > 0);
        self.pause = now..now + left.map_or(RETRY_MS, |left| (left / 2).max(MIN_RENEWAL_MS));
    }

    /// Renews the mapping. Asks for a new one unless the old one is still valid.
    async fn ask(&self) -> Result<Lease, String> {
        let route = self.route.ok_or(system::NO_ROUTE)?;
        if let Some(held) = self.lease.as_ref().filter(|held| held.route == route) {
            let renewed = held.renewed().await.map_err(|error| error.to_string());
            if renewed.is_ok() || !self.valid.is_empty() {
                return renewed;
            }
        }
        self.routers.obtain(route).await
    }

    /// Gives the mapping back if its router answers. Otherwise it runs out.
    async fn release(&mut self) {
        if let Some(lease) = self.lease.take().filter(|held| Some(held.route) == self.route) {
            let _ = timeout(RELEASE_TIMEOUT, Box::pin(lease.release())).await;
        }
    }
}

/// Returns `true` for an address that cannot be reached from the internet: also one of a carrier's
/// NAT (RFC 6598) or of DS-Lite (RFC 6333).
fn is_private(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => {
            ip.is_private()
                || ip.is_link_local()
                || matches!(ip.octets(), [100, 64..=127, ..] | [192, 0, 0, _])
        }
        IpAddr::V6(ip) => ip.is_unique_local() || ip.is_unicast_link_local(),
    }
}

/// Returns the preferred default route, if `listening` is on it.
fn route(listening: SocketAddr) -> Option<Route> {
    let gateway = system::default_gateway()?;
    let own = own_ip_towards((gateway, listening.port()).into())?;
    (listening.ip().is_unspecified() || listening.ip() == own)
        .then_some((gateway, SocketAddr::new(own, listening.port())))
}

#[cfg(test)]
mod tests;
