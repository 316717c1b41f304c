//! Connections of the listener: their callers, and whether they are still in use.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raft_core_net::{Admission, Busy, Full, Slot};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

/// Connection, as seen by its requests.
#[derive(Debug)]
pub struct Connection {
    /// Address of the caller; IPv4-mapped addresses are converted to IPv4.
    pub from: SocketAddr,
    pub purpose: Purpose,
    slot: Arc<Slot>,
    usage: Mutex<Usage>,
}

/// Requests that a connection may make.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// All requests of the clients' port.
    Clients,
    /// Health checks at the clients' port, where no other slot was free.
    HealthChecks,
    /// Requests of the operators' port.
    Operations,
}

/// Activity of a connection. Received bytes alone do not count, because a client that requests
/// nothing can send pings forever.
#[derive(Debug)]
struct Usage {
    /// Number of requests being processed.
    processing: usize,
    /// Time at which we last stopped processing a request, or sent a chunk of a response.
    last_active: Instant,
    /// Chunks of responses that are not sent yet, oldest first, each with the time since which it
    /// waits.
    unsent: BTreeMap<u64, Instant>,
    /// Total number of chunks so far.
    chunk_count: u64,
}

impl Usage {
    /// Returns the time since which the connection has been idle.
    fn idle_since(&self) -> Instant {
        match self.unsent.first_key_value() {
            // Further requests do not count while the client does not read the responses to earlier
            // ones.
            Some((_, since)) => *since,
            None if self.processing > 0 => Instant::now(),
            None => self.last_active,
        }
    }
}

impl Connection {
    pub fn new(from: SocketAddr, slot: Arc<Slot>, purpose: Purpose) -> Arc<Self> {
        let (processing, last_active) = (0, Instant::now());
        let usage =
            Mutex::new(Usage { processing, last_active, unsent: BTreeMap::new(), chunk_count: 0 });
        Arc::new(Self { from, purpose, slot, usage })
    }

    /// Records that a chunk of a response waits to be sent, until the guard is dropped.
    fn track_chunk(self: &Arc<Self>) -> UnsentChunk {
        let mut usage = self.usage();
        usage.chunk_count += 1;
        let number = usage.chunk_count;
        usage.unsent.insert(number, Instant::now());
        UnsentChunk { connection: Arc::clone(self), number }
    }

    /// Waits until the connection has been idle for `timeout`: the client requested nothing, or did
    /// not read a response.
    pub async fn wait_until_idle(&self, timeout: Duration) {
        loop {
            let since = self.usage().idle_since();
            if since.elapsed() >= timeout {
                return;
            }
            tokio::time::sleep_until(since + timeout).await;
        }
    }

    fn usage(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Request, from its head until its response is sent. It occupies a slot among all current
/// requests, if it needs one, and counts as activity of its connection.
///
/// - While we process the request, neither its slot nor that of its connection can be evicted.
///   While we wait for the caller, to send the body or to read the response, both can be. The
///   connection is then closed.
#[derive(Debug)]
pub struct ActiveRequest {
    connection: Arc<Connection>,
    slot: Option<Slot>,
    share: Option<OwnedSemaphorePermit>,
    /// Guards against eviction; `None` while we wait for the caller.
    processing: Mutex<Option<[Option<Busy>; 2]>>,
    /// Slots that stand for the bytes of its response.
    unread: Mutex<Vec<Slot>>,
}

impl ActiveRequest {
    /// Creates a request that needs no slot.
    pub fn unlimited(connection: &Arc<Connection>) -> Self {
        Self::new(connection, None)
    }

    /// Creates a request with a slot among all others. Fails if there is none.
    pub fn admit(all: &Admission, connection: &Arc<Connection>) -> Result<Self, Full> {
        let displaced = connection.slot.displaced().clone();
        let slot = all.admit_with(connection.from.ip(), displaced)?;
        Ok(Self::new(connection, Some(slot)))
    }

    fn new(connection: &Arc<Connection>, slot: Option<Slot>) -> Self {
        Self {
            connection: Arc::clone(connection),
            slot,
            share: None,
            processing: Mutex::default(),
            unread: Mutex::default(),
        }
    }

    /// Holds a place in the caller's own share for as long as the slot.
    #[must_use]
    pub fn with_share(mut self, share: Option<OwnedSemaphorePermit>) -> Self {
        self.share = share;
        self
    }

    /// Takes so many slots for the bytes of the response, instead of the earlier ones. They can be
    /// evicted only while the caller does not read. If there are too few, it holds none.
    pub fn hold_unread(&self, all: &Admission, slots: usize) -> Result<(), Full> {
        let Connection { from, slot, .. } = &*self.connection;
        let take = |_| all.admit_with(from.ip(), slot.displaced().clone());

        let mut unread = self.unread();
        unread.clear();
        *unread = (0..slots).map(take).collect::<Result<_, _>>()?;
        Ok(())
    }

    /// Marks the request as being processed.
    pub fn mark_processing(&self) {
        let mut processing = self.processing.lock().unwrap_or_else(PoisonError::into_inner);
        if processing.is_none() {
            *processing =
                Some([Some(self.connection.slot.busy()), self.slot.as_ref().map(Slot::busy)]);
            self.connection.usage().processing += 1;
        }
    }

    /// Marks the request as waiting for the caller.
    pub fn mark_waiting(&self) {
        let mut processing = self.processing.lock().unwrap_or_else(PoisonError::into_inner);
        if processing.take().is_some() {
            let mut usage = self.connection.usage();
            usage.processing -= 1;
            usage.last_active = Instant::now();
        }
    }

    /// Records that a chunk of the response waits to be sent, until the guard is dropped.
    pub(crate) fn track_chunk(&self) -> UnsentChunk {
        // The connection asks for a chunk when the caller has read earlier ones.
        self.unread().iter().for_each(Slot::moved);
        self.connection.track_chunk()
    }

    fn unread(&self) -> MutexGuard<'_, Vec<Slot>> {
        self.unread.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        self.mark_waiting();
    }
}

/// Guard of a chunk of a response that waits to be sent.
#[derive(Debug)]
pub struct UnsentChunk {
    connection: Arc<Connection>,
    number: u64,
}

impl Drop for UnsentChunk {
    fn drop(&mut self) {
        let mut usage = self.connection.usage();
        usage.unsent.remove(&self.number);
        usage.last_active = Instant::now();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_core_net::Limits;
    use tokio::time::sleep;

    const TIMEOUT: Duration = Duration::from_secs(30);

    fn connection() -> Arc<Connection> {
        let from: SocketAddr = "192.0.2.1:1".parse().unwrap();
        let slot = Admission::new(Limits::of(1)).admit(from.ip()).unwrap();
        Connection::new(from, Arc::new(slot), Purpose::Clients)
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_is_idle_once_nothing_was_asked_or_taken_for_long() {
        let (started, connection) = (Instant::now(), connection());
        let request = ActiveRequest::unlimited(&connection);
        request.mark_processing();
        let use_it = async {
            sleep(TIMEOUT * 3).await;
            request.mark_waiting();
            sleep(TIMEOUT / 2).await;
            let chunk = connection.track_chunk();
            sleep(TIMEOUT / 2).await;
            drop(chunk);
        };
        tokio::join!(use_it, connection.wait_until_idle(TIMEOUT));
        assert_eq!(started.elapsed(), TIMEOUT * 5);
    }

    #[tokio::test(start_paused = true)]
    async fn a_large_answer_gives_way_to_another_only_once_its_caller_stops_reading() {
        let all = Admission::with_min_idle(Limits::of(1), TIMEOUT);
        let first = ActiveRequest::unlimited(&connection());
        let second = ActiveRequest::unlimited(&connection());
        first.hold_unread(&all, 1).unwrap();

        sleep(TIMEOUT * 2).await;
        drop(first.track_chunk());
        assert_eq!(second.hold_unread(&all, 1), Err(Full));

        sleep(TIMEOUT * 2).await;
        assert_eq!(second.hold_unread(&all, 1), Ok(()));
        assert!(first.connection.slot.displaced().is_cancelled());
    }

    #[tokio::test(start_paused = true)]
    async fn one_answer_that_is_not_taken_ends_it_whatever_else_is_asked() {
        let (started, connection) = (Instant::now(), connection());
        let _unread = connection.track_chunk();
        let ask_on = async {
            loop {
                ActiveRequest::unlimited(&connection).mark_processing();
                drop(connection.track_chunk());
                sleep(TIMEOUT / 10).await;
            }
        };
        tokio::select! {
            () = ask_on => {}
            () = connection.wait_until_idle(TIMEOUT) => {}
        }
        assert_eq!(started.elapsed(), TIMEOUT);
    }
}
