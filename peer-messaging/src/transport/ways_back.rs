//! List of the peers to which this messenger keeps a reverse connection.

use std::sync::Arc;

use tokio::sync::{Notify, Semaphore, watch};

/// Maximum number for a visible messenger. Each costs a socket, or attempts while the peer is away.
const MAX_WAYS_BACK: usize = 64;
/// Maximum number through relays: half of an account's circuits, so that it can still send.
const MAX_RELAYED: usize = 32;

/// Peers that may be unable to call us, the one reached last at the end.
pub(crate) struct WaysBack {
    list: watch::Sender<Vec<Arc<WayBack>>>,
    limit: usize,
    pub(crate) circuits: Semaphore,
}

/// Entry for one peer.
pub(crate) struct WayBack {
    pub(crate) peer: u64,
    /// Notified when the peer can probably be reached.
    pub(crate) is_there: Notify,
}

impl WaysBack {
    /// A hidden messenger has no other way to receive, and so no limit.
    pub(crate) fn new(is_hidden: bool) -> Self {
        let limit = if is_hidden { usize::MAX } else { MAX_WAYS_BACK };
        Self { list: watch::Sender::default(), limit, circuits: Semaphore::new(MAX_RELAYED) }
    }

    /// Adds a peer, or ends its pause. At the limit, the one that was reached longest ago leaves.
    pub(crate) fn keep(&self, peer: u64) {
        self.list.send_if_modified(|list| {
            if let Some(at) = list.iter().position(|way| way.peer == peer) {
                list[at].is_there.notify_one();
                list[at..].rotate_left(1);
                return false;
            }
            if list.len() >= self.limit {
                list.remove(0);
            }
            list.push(Arc::new(WayBack { peer, is_there: Notify::new() }));
            true
        });
    }

    pub(crate) fn remove(&self, peer: u64) {
        self.list.send_modify(|list| list.retain(|way| way.peer != peer));
    }

    pub(crate) fn get(&self, peer: u64) -> Option<Arc<WayBack>> {
        self.list.borrow().iter().find(|way| way.peer == peer).cloned()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Vec<Arc<WayBack>>> {
        self.list.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_the_limit_the_peer_leaves_that_was_reached_longest_ago() {
        let ways = WaysBack::new(false);
        (1..=64).chain([1, 65]).for_each(|peer| ways.keep(peer));
        let missing: Vec<u64> = (1..=65).filter(|peer| ways.get(*peer).is_none()).collect();
        assert_eq!(missing, [2]);
    }
}
