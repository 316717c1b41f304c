//! The responder to UDP sweeps, run by every member.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::net::UdpSocket;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tracing::{debug, info, warn};

use crate::discovery::datagram::{self, DATAGRAM_MAX_BYTES, DiscoveryReply};
use crate::discovery::rate::RateLimit;
use crate::discovery::system::concerns_one_datagram;

/// Pause after an error of the socket itself, so that a persistent error does not cause a busy
/// loop.
const ERROR_PAUSE: Duration = Duration::from_millis(100);

/// Answers `{"action":"discover"}` on a UDP port until it is shut down or dropped.
///
/// - A reply is never longer than its request.
/// - Datagrams that are not requests are dropped without a reply.
/// - One source gets a burst of at most 8 replies and then 8 a second; all sources together get a
///   burst of 256 and then 200 a second.
#[derive(Debug)]
pub struct Responder {
    local_addr: SocketAddr,
    answer: watch::Sender<DiscoveryReply>,
    counters: Arc<Counters>,
    /// Dropping it stops the task.
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

/// Numbers of datagrams since the responder was bound, by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResponderStats {
    /// Requests that were answered.
    pub answered: u64,
    /// Datagrams that were not requests, that were too short for a reply, or whose reply could not
    /// be sent.
    pub ignored: u64,
    /// Requests that were dropped by the rate limit.
    pub limited: u64,
}

impl Responder {
    /// Binds `listen` (port 0 picks a free one) and starts to answer. Must be called from within a
    /// tokio runtime.
    ///
    /// # Errors
    ///
    /// The error of the operating system if the address cannot be bound. Port 5353 is often in use
    /// by an mDNS service.
    pub async fn bind(listen: SocketAddr, answer: DiscoveryReply) -> io::Result<Responder> {
        let socket = UdpSocket::bind(listen).await?;
        let local_addr = socket.local_addr()?;
        let counters = Arc::new(Counters::default());
        let (stop, stopped) = oneshot::channel();
        let (answer, current) = watch::channel(answer);
        let actor = Actor {
            socket,
            answer: current,
            rate: RateLimit::new(Instant::now()),
            counters: Arc::clone(&counters),
        };
        let task = tokio::spawn(actor.run(stopped));
        info!(%local_addr, "answering discovery requests");
        Ok(Responder { local_addr, answer, counters, stop, task })
    }

    /// Address that the responder is bound to.
    pub fn local_addr(&self) -> SocketAddr {
        self.local_addr
    }

    /// Replaces the answer to all further requests.
    pub fn announce(&self, answer: DiscoveryReply) {
        self.answer.send_replace(answer);
    }

    /// Current counters.
    pub fn stats(&self) -> ResponderStats {
        ResponderStats {
            answered: self.counters.answered.load(Ordering::Relaxed),
            ignored: self.counters.ignored.load(Ordering::Relaxed),
            limited: self.counters.limited.load(Ordering::Relaxed),
        }
    }

    /// Stops the responder and releases its port.
    pub async fn shutdown(self) {
        drop(self.stop);
        if let Err(error) = self.task.await {
            warn!(
                %error,
                "the discovery responder did not shut down cleanly; it has stopped, so no action \
                 is needed"
            );
        }
    }
}

#[derive(Debug, Default)]
struct Counters {
    answered: AtomicU64,
    ignored: AtomicU64,
    limited: AtomicU64,
}

struct Actor {
    socket: UdpSocket,
    answer: watch::Receiver<DiscoveryReply>,
    rate: RateLimit,
    counters: Arc<Counters>,
}

impl Actor {
    async fn run(mut self, mut stopped: oneshot::Receiver<()>) {
        let mut buffer = vec![0_u8; DATAGRAM_MAX_BYTES + 1];
        let mut is_reported = false;
        loop {
            let received = tokio::select! {
                // Also resolves when the handle is dropped.
                _ = &mut stopped => return,
                received = self.socket.recv_from(&mut buffer) => received,
            };
            match received {
                Ok((length, from)) => {
                    is_reported = false;
                    let request = buffer.get(..length).unwrap_or_default();
                    self.respond(request, from).await;
                }
                Err(error) if concerns_one_datagram(&error) => {}
                Err(error) => {
                    if !std::mem::replace(&mut is_reported, true) {
                        warn!(
                            %error,
                            "failed to receive discovery requests; will retry, check the network \
                             interface if this repeats"
                        );
                    }
                    tokio::time::sleep(ERROR_PAUSE).await;
                }
            }
        }
    }

    async fn respond(&mut self, request: &[u8], from: SocketAddr) {
        // A reply is not a valid request, so two responders never answer each other in a loop.
        let answerable = from.port() != 0 && request.len() <= DATAGRAM_MAX_BYTES;
        let reply = match answerable && datagram::is_request(request) {
            true => self.answer.borrow().encode_within(request.len()),
            false => None,
        };
        let Some(reply) = reply else {
            self.counters.ignored.fetch_add(1, Ordering::Relaxed);
            return;
        };
        if !self.rate.allow(from.ip().to_canonical(), Instant::now()) {
            self.counters.limited.fetch_add(1, Ordering::Relaxed);
            return;
        }
        assert!(reply.len() <= request.len(), "a reply must not amplify its request");
        match self.socket.send_to(&reply, from).await {
            Ok(_) => self.counters.answered.fetch_add(1, Ordering::Relaxed),
            Err(error) => {
                debug!(%error, %from, "a discovery reply was not sent");
                self.counters.ignored.fetch_add(1, Ordering::Relaxed)
            }
        };
    }
}
