//! An in-memory network with the faults of a real one.
//!
//! It carries streams like TCP. Data sent over a cut link neither arrives nor fails. It waits until
//! the link is healed or the caller's timeout expires, as with a firewall that drops packets. Lost
//! packets are sent again and delay all later ones. A process that ends closes its connections, and
//! the other end learns of it when the link permits.

mod link;
mod pipe;
mod rules;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fmt, io};

use futures_util::future::BoxFuture;
use tokio::sync::{Mutex as AsyncMutex, mpsc};

use crate::testing::network::link::Link;
use crate::testing::network::rules::{HostId, Rules};
use crate::transport::{Acceptor, AnyConnection, Transport};

/// Maximum number of connections that wait for one listener to accept them. Further ones are
/// refused, as by a system whose queue is full.
const BACKLOG: usize = 128;

/// First port for listeners that request any port.
const FIRST_PORT: u16 = 49_152;

type Arrival = (AnyConnection, SocketAddr);

/// A network. Clones share it. Each host has a name and an address in `10.0.0.0/16`.
#[derive(Clone)]
pub struct Network {
    rules: Arc<Rules>,
    hosts_and_listeners: Arc<Mutex<HostsAndListeners>>,
}

#[derive(Default)]
struct HostsAndListeners {
    hosts: BTreeMap<String, HostId>,
    listeners: BTreeMap<(HostId, u16), mpsc::Sender<Arrival>>,
    last_port: u16,
}

impl Network {
    /// Creates a network without hosts and faults; all random choices follow from `seed`.
    #[must_use]
    pub fn new(seed: u64) -> Network {
        Network { rules: Arc::new(Rules::new(seed)), hosts_and_listeners: Arc::default() }
    }

    /// Returns the network as seen by one host, which is added if it is new.
    #[must_use]
    pub fn host(&self, name: &str) -> Arc<dyn Transport> {
        Arc::new(Host { network: self.clone(), id: self.id(name) })
    }

    /// Blocks all data from one host to another until the link is healed. The other direction still
    /// works, but a new connection needs both.
    pub fn cut(&self, from: &str, to: &str) {
        self.rules.cut(self.id(from), self.id(to));
    }

    /// Restores the link from one host to another.
    pub fn mend(&self, from: &str, to: &str) {
        self.rules.mend(self.id(from), self.id(to));
    }

    /// Removes all cuts, delays and losses.
    pub fn heal(&self) {
        self.rules.heal();
    }

    /// Delays each packet by a random time in this range; zero at first.
    pub fn delay(&self, range: RangeInclusive<Duration>) {
        self.rules.delay(range);
    }

    /// Loses this many of a thousand packets. They are sent again after 200 ms, 400 ms and so on.
    /// None at first.
    pub fn lose(&self, per_mille: u16) {
        self.rules.lose(per_mille);
    }

    /// Moves a host away: each packet from or to it takes a further random time in this range.
    /// Between two such hosts, the longer range applies. This is no fault, so healing keeps it.
    pub fn set_distance(&self, host: &str, one_way: RangeInclusive<Duration>) {
        self.rules.with_site(self.id(host), |site| site.distance = one_way.into_inner());
    }

    /// Limits the rate at which a host receives, over all connections; 0, as at first, for no
    /// limit. Small packets pass the queue, as with fair queueing. Healing keeps the limit.
    pub fn set_bandwidth(&self, host: &str, bits_per_second: u64) {
        self.rules.with_site(self.id(host), |site| site.bits_per_second = bits_per_second);
    }

    /// Returns the number of bytes that were sent to a host so far.
    #[must_use]
    pub fn bytes_to(&self, host: &str) -> u64 {
        self.rules.with_site(self.id(host), |site| site.bytes)
    }

    /// Resets all connections between two hosts, immediately and at both ends.
    pub fn reset(&self, one: &str, other: &str) {
        self.rules.reset(self.id(one), self.id(other));
    }

    /// Switches a host off. It neither receives nor sends anything, not even the end of its
    /// connections.
    pub fn switch_off(&self, host: &str) {
        self.rules.switch_off(self.id(host));
    }

    /// Switches a host on again. It has lost its earlier connections, and resets them.
    pub fn switch_on(&self, host: &str) {
        self.rules.switch_on(self.id(host));
    }

    fn id(&self, name: &str) -> HostId {
        let mut hosts_and_listeners = self.hosts_and_listeners();
        let next = u16::try_from(hosts_and_listeners.hosts.len() + 1).unwrap_or(u16::MAX);
        *hosts_and_listeners.hosts.entry(name.to_owned()).or_insert(next)
    }

    fn hosts_and_listeners(&self) -> MutexGuard<'_, HostsAndListeners> {
        self.hosts_and_listeners.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the host in `host:port`, by name or IP address; fails if it is unknown.
    fn find(&self, address: &str) -> io::Result<HostId> {
        let (host, _) = split(address)?;
        let hosts_and_listeners = self.hosts_and_listeners();
        let named = hosts_and_listeners.hosts.get(host).copied();
        let numbered =
            || hosts_and_listeners.hosts.values().find(|id| ip(**id).to_string() == host).copied();
        named.or_else(numbered).ok_or_else(|| {
            io::Error::new(
                io::ErrorKind::NotFound,
                format!("the simulated network has no host {host}"),
            )
        })
    }

    async fn connect(self, from: HostId, address: String) -> io::Result<AnyConnection> {
        let to = self.find(&address)?;
        let (_, port) = split(&address)?;
        self.rules.round_trip(from, to).await;
        let listener = self.hosts_and_listeners().listeners.get(&(to, port)).cloned();
        let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
        let listener = listener.ok_or_else(refused)?;
        let (ours, theirs) = Link::pair(&self.rules, from, to);
        let arrival: Arrival = (Box::new(theirs), SocketAddr::new(ip(from), FIRST_PORT));
        listener.try_send(arrival).map_err(|_| refused())?;
        Ok(Box::new(ours))
    }

    fn listen(&self, at: HostId, port: u16) -> io::Result<Listener> {
        let (sender, arrivals) = mpsc::channel(BACKLOG);
        let mut hosts_and_listeners = self.hosts_and_listeners();
        hosts_and_listeners.listeners.retain(|_, listener| !listener.is_closed());
        let port = if port == 0 {
            hosts_and_listeners.last_port = hosts_and_listeners.last_port.max(FIRST_PORT - 1) + 1;
            hosts_and_listeners.last_port
        } else {
            port
        };
        if hosts_and_listeners.listeners.contains_key(&(at, port)) {
            return Err(io::ErrorKind::AddrInUse.into());
        }
        hosts_and_listeners.listeners.insert((at, port), sender);
        Ok(Listener { address: SocketAddr::new(ip(at), port), arrivals: AsyncMutex::new(arrivals) })
    }
}

impl fmt::Debug for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Network")
            .field("hosts", &self.hosts_and_listeners().hosts)
            .finish_non_exhaustive()
    }
}

#[derive(Debug)]
struct Host {
    network: Network,
    id: HostId,
}

impl Transport for Host {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<AnyConnection>> {
        Box::pin(self.network.clone().connect(self.id, address.to_owned()))
    }

    fn listen(&self, address: SocketAddr) -> BoxFuture<'static, io::Result<Box<dyn Acceptor>>> {
        let listener = self.network.listen(self.id, address.port());
        Box::pin(async move { Ok(Box::new(listener?) as Box<dyn Acceptor>) })
    }
}

#[derive(Debug)]
struct Listener {
    address: SocketAddr,
    arrivals: AsyncMutex<mpsc::Receiver<Arrival>>,
}

impl Acceptor for Listener {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }

    fn accept(&self) -> BoxFuture<'_, io::Result<Arrival>> {
        Box::pin(async move {
            let mut arrivals = self.arrivals.lock().await;
            arrivals.recv().await.ok_or_else(|| io::ErrorKind::ConnectionAborted.into())
        })
    }
}

fn ip(host: HostId) -> IpAddr {
    let [high, low] = host.to_be_bytes();
    Ipv4Addr::new(10, 0, high, low).into()
}

fn split(address: &str) -> io::Result<(&str, u16)> {
    let parts = address.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    parts.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "an address must be host:port"))
}
