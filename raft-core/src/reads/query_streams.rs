//! Bounds what the streams of queries hold, also when their clients do not read them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use raft_core_wire::rpc::query::{MESSAGE_BYTES, WINDOW};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum size of the large messages that wait for their clients, in bytes.
const UNREAD_BYTES: usize = 256 << 20;

/// The share of one connection in that size.
const UNREAD_BYTES_PER_CONNECTION: usize = UNREAD_BYTES / 8;

/// The streams of all clients of a member.
#[derive(Debug)]
pub(crate) struct QueryStreams {
    /// Maximum number of streams on one connection. `raft-core-client` needs one.
    pub(crate) per_connection: u16,
    connections: Mutex<BTreeMap<SocketAddr, Weak<Share>>>,
    unread: Arc<Semaphore>,
}

/// What the streams of one connection have together.
#[derive(Debug)]
pub(crate) struct Share {
    /// Places for unanswered queries.
    pub(crate) window: Arc<Semaphore>,
    streams: Arc<Semaphore>,
    /// Room for unread bytes: the connection's, and the member's.
    unread: [Arc<Semaphore>; 2],
}

/// Room that a message takes until it has been passed to the connection.
pub(crate) type Room = [OwnedSemaphorePermit; 2];

impl QueryStreams {
    pub(crate) fn new(per_connection: u16) -> QueryStreams {
        let unread = Semaphore::new(UNREAD_BYTES).into();
        QueryStreams { per_connection, connections: Mutex::default(), unread }
    }

    /// Admits a stream for as long as the permit lives, unless its connection has too many.
    pub(crate) fn admit(
        &self,
        connection: Option<SocketAddr>,
    ) -> Option<(Arc<Share>, OwnedSemaphorePermit)> {
        let mut all = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        let share = connection.and_then(|it| all.get(&it)?.upgrade()).unwrap_or_else(|| {
            let [window, streams, unread] =
                [WINDOW as usize, self.per_connection.into(), UNREAD_BYTES_PER_CONNECTION]
                    .map(|permits| Arc::new(Semaphore::new(permits)));
            let share = Arc::new(Share { window, streams, unread: [unread, self.unread.clone()] });
            all.retain(|_, share| share.strong_count() > 0);
            all.extend(connection.map(|address| (address, Arc::downgrade(&share))));
            share
        });
        let permit = Arc::clone(&share.streams).try_acquire_owned().ok()?;
        Some((share, permit))
    }
}

impl Share {
    /// Takes room for a message. A small one always has room, so that it never depends on others.
    pub(crate) fn room_for(&self, bytes: usize) -> Option<Room> {
        let counted = u32::try_from(bytes.saturating_sub(2 * MESSAGE_BYTES)).ok()?;
        let [own, shared] = self.unread.clone().map(|it| it.try_acquire_many_owned(counted).ok());
        Some([own?, shared?])
    }
}
