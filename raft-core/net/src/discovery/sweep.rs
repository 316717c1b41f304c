//! The client side of the UDP sweep: sends a request to each address of a range.

use std::collections::HashSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::Arc;
use std::time::Duration;

use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tracing::debug;

use crate::discovery::candidate::{Candidate, Source};
use crate::discovery::datagram::{self, DATAGRAM_MAX_BYTES, Received};
use crate::discovery::error::DiscoveryError;
use crate::discovery::range::AddressRange;
use crate::discovery::system::concerns_one_datagram;

/// Number of requests to each address. A datagram may be lost, and the first one may only have made
/// the kernel resolve the hardware address.
const ROUNDS: u32 = 2;
/// Number of addresses queried between two pauses.
const CHUNK_ADDRESSES: usize = 32;
/// Pause between two chunks. It limits the sweep to 6,400 datagrams a second, so that 1,024
/// addresses take 160 ms and no queue on the way overflows.
const CHUNK_PAUSE: Duration = Duration::from_millis(5);
/// Number of addresses that share a socket. The kernel resolves the hardware address of each, and
/// keeps the datagrams for absent hosts for three seconds. They occupy the socket's send buffer,
/// which then accepts no datagram for any other host (Linux, 212,992 bytes by default: 256
/// datagrams).
const SOCKET_ADDRESSES: usize = 64;
/// Number of replies that wait to be read.
const REPLIES_WAITING: usize = 64;
/// Minimum and maximum duration of a sweep: a shorter one misses busy members, and a longer one
/// outlasts the callers of a search.
const BUDGET_BOUNDS: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(10));

/// Configuration of a sweep.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sweep {
    /// Addresses to query.
    pub range: AddressRange,
    /// UDP port of the members' responders.
    pub port: u16,
    /// Port of the service on members whose reply does not contain one.
    pub service_port: u16,
    /// Duration of the sweep: 50 ms to 10 s.
    pub budget: Duration,
}

impl Sweep {
    /// Default UDP port of the members' responders. mDNS uses it too, so choose another one on a
    /// desktop.
    pub const DEFAULT_PORT: u16 = 5353;

    /// Creates a sweep of `range` with the default port and a budget of 600 ms: two rounds on a
    /// local network. A distant range needs a budget above its round trip.
    pub fn new(range: AddressRange, service_port: u16) -> Sweep {
        let budget = Duration::from_millis(600);
        Sweep { range, port: Sweep::DEFAULT_PORT, service_port, budget }
    }

    pub(crate) fn validate(&self) -> Result<(), DiscoveryError> {
        let wrong =
            |setting, reason: &str| DiscoveryError::Setting { setting, reason: reason.to_owned() };
        if self.port == 0 || self.service_port == 0 {
            return Err(wrong("the discovery sweep's `port` and `service_port`", "must not be 0"));
        }
        let (shortest, longest) = BUDGET_BOUNDS;
        if self.budget < shortest || self.budget > longest {
            return Err(wrong(
                "the discovery sweep's time limit (`budget`)",
                "must be from 50 ms to 10 s",
            ));
        }
        Ok(())
    }

    /// Runs the sweep. Returns the members that answered, the fastest first.
    ///
    /// # Errors
    ///
    /// The error of the operating system if no UDP socket can be opened. Addresses that cannot be
    /// sent to are skipped.
    pub(crate) async fn run(&self) -> io::Result<Vec<Candidate>> {
        let (sender, replies) = mpsc::channel(REPLIES_WAITING);
        let addresses: Vec<Ipv4Addr> = self.range.addresses().collect();
        let (mut sockets, mut receivers) = (Vec::new(), JoinSet::new());
        for _ in addresses.chunks(SOCKET_ADDRESSES) {
            let socket = Arc::new(UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?);
            receivers.spawn(receive(Arc::clone(&socket), sender.clone()));
            sockets.push(socket);
        }
        let (answered, found) = (HashSet::new(), Vec::new());
        let mut hunt = Hunt { sweep: self, sockets, replies, answered, found };
        hunt.run(&addresses).await;
        Ok(hunt.found)
    }
}

/// Datagram with its sender. One byte more than allowed shows that it is too long.
type Datagram = (SocketAddr, Vec<u8>);

/// Passes on what a socket receives, until the sweep is over.
async fn receive(socket: Arc<UdpSocket>, replies: mpsc::Sender<Datagram>) {
    let mut buffer = vec![0_u8; DATAGRAM_MAX_BYTES + 1];
    loop {
        match socket.recv_from(&mut buffer).await {
            Ok((length, from)) => {
                let reply = buffer.get(..length).unwrap_or_default().to_vec();
                if replies.send((from, reply)).await.is_err() {
                    return;
                }
            }
            Err(error) if concerns_one_datagram(&error) => {}
            Err(error) => {
                debug!(%error, "receiving an answer to the sweep failed");
                tokio::time::sleep(CHUNK_PAUSE).await;
            }
        }
    }
}

/// A sweep in progress.
///
/// - Each address counts once, however many replies it sends.
struct Hunt<'a> {
    sweep: &'a Sweep,
    /// One for each [`SOCKET_ADDRESSES`] addresses.
    sockets: Vec<Arc<UdpSocket>>,
    replies: mpsc::Receiver<Datagram>,
    answered: HashSet<Ipv4Addr>,
    found: Vec<Candidate>,
}

impl Hunt<'_> {
    async fn run(&mut self, addresses: &[Ipv4Addr]) {
        let request = datagram::encode_request();
        let start = Instant::now();
        let deadline = start + self.sweep.budget;
        for round in 1..=ROUNDS {
            for (number, chunk) in addresses.chunks(CHUNK_ADDRESSES).enumerate() {
                let socket = self.sockets.get(number * CHUNK_ADDRESSES / SOCKET_ADDRESSES);
                let Some(socket) = socket.filter(|_| Instant::now() < deadline) else { return };
                let asking = self.ask(socket, chunk, &request);
                let _ = timeout_at(deadline, asking).await;
                self.listen_until(deadline.min(Instant::now() + CHUNK_PAUSE)).await;
            }
            self.listen_until(start + self.sweep.budget * round / ROUNDS).await;
            if self.answered.len() == addresses.len() {
                return;
            }
        }
    }

    async fn ask(&self, socket: &UdpSocket, addresses: &[Ipv4Addr], request: &[u8]) {
        for address in addresses.iter().filter(|address| !self.answered.contains(address)) {
            let to = SocketAddrV4::new(*address, self.sweep.port);
            if let Err(error) = socket.send_to(request, to).await {
                debug!(%error, %to, "failed to send a discovery request");
            }
        }
    }

    async fn listen_until(&mut self, deadline: Instant) {
        while let Ok(Some((from, reply))) = timeout_at(deadline, self.replies.recv()).await {
            // The timeout alone would not end the loop while datagrams keep arriving.
            if Instant::now() >= deadline {
                return;
            }
            self.hear(&reply, from);
        }
    }

    fn hear(&mut self, reply: &[u8], from: SocketAddr) {
        let IpAddr::V4(address) = from.ip() else { return };
        if !self.sweep.range.contains(address) || from.port() != self.sweep.port {
            return;
        }
        let Some(Received { port, cluster }) = datagram::decode_reply(reply) else {
            debug!(%from, "ignoring an invalid discovery reply");
            return;
        };
        if self.answered.insert(address) {
            let service = SocketAddrV4::new(address, port.unwrap_or(self.sweep.service_port));
            let mut candidate = Candidate::new(service.to_string(), Source::Sweep);
            candidate.cluster_hint = cluster;
            self.found.push(candidate);
        }
        debug_assert_eq!(self.answered.len(), self.found.len());
    }
}
