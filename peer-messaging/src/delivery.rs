//! Delivery of everything that has to be sent. Each peer with pending work has one task, which is
//! woken by events and, after a failure, by a timer.

pub(crate) mod backoff;
pub(crate) mod error;
mod lookup;
mod pace;
mod registry;
mod route;
pub(crate) mod send;
pub(crate) mod session;
pub(crate) mod wake;
mod worker;

use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::context::MessengerContext;
use crate::delivery::registry::WorkerRegistry;
use crate::delivery::wake::WakeReason;
use crate::delivery::worker::DeliveryWorker;
use crate::store::error::{StoreError, StoreHealth};

/// Number of contacts, most recently met first, that are notified when our address changes.
const RECENT: usize = 64;

/// Delivery tasks of one messenger. Clones share the same tasks.
#[derive(Debug, Clone)]
pub(crate) struct Delivery {
    registry: Arc<WorkerRegistry>,
    tasks: TaskTracker,
    stop: CancellationToken,
}

impl Delivery {
    pub(crate) fn new(
        context: Arc<MessengerContext>,
        tasks: TaskTracker,
        stop: CancellationToken,
    ) -> Self {
        Self { registry: Arc::new(WorkerRegistry::new(context)), tasks, stop }
    }

    /// Resumes the work that the previous process left unfinished.
    pub(crate) async fn resume(&self) -> Result<(), StoreError> {
        let store = &self.registry.context.store;
        for peer in store.read(|view| view.peers_to_reach()).await? {
            self.wake(peer, WakeReason::NewWork);
        }
        let accepts_all = self.registry.context.config.accept_all;
        let undecided = store.read(move |view| match accepts_all {
            true => view.newest_peers(usize::MAX, |peer| !peer.is_known || peer.username.is_none()),
            false => view.newest_peers(RECENT, |peer| peer.username.is_none()),
        });
        for peer in undecided.await? {
            self.wake(peer.number, WakeReason::FindName);
        }
        Ok(())
    }

    /// Catches up whenever the store can write again after a failure. Retries all pending
    /// deliveries, and announces our address to the contacts, so that they send what was refused in
    /// the meantime.
    pub(crate) async fn follow_store(self) {
        let mut health = self.registry.context.store.health();
        // Ends when the store is closed.
        while health.changed().await.is_ok() {
            let is_healthy = matches!(&*health.borrow_and_update(), StoreHealth::Healthy);
            if is_healthy {
                self.catch_up().await;
            }
        }
    }

    /// Delivers the messages that have moved to a contact's new key. Runs without end.
    pub(crate) async fn follow_new_keys(self) {
        loop {
            self.registry.context.rekeyed.notified().await;
            self.catch_up().await;
        }
    }

    /// Retries all pending deliveries at once, and announces our address, after an absence of ours.
    pub(crate) async fn catch_up(&self) {
        _ = self.registry.context.returned.send(None);
        let waiting = self.registry.context.store.read(|view| view.peers_to_reach()).await;
        // The failure was ours, not the peer's. `PeerOnline` skips the current pause.
        waiting.into_iter().flatten().for_each(|peer| self.wake(peer, WakeReason::PeerOnline));
        self.announce().await;
    }

    /// Retries the deliveries that have failed for want of a relay.
    pub(crate) fn retry_relayed(&self) {
        let context = &self.registry.context;
        for account in context.paths.lacking_relay() {
            if let Ok(Some(peer)) = context.store.read_now(|view| view.peer_of(&account)) {
                self.wake(peer.number, WakeReason::PeerOnline);
            }
        }
    }

    /// Wakes the delivery task of `peer`, or starts one.
    pub(crate) fn wake(&self, peer: u64, reason: WakeReason) {
        if self.stop.is_cancelled() {
            return;
        }
        if matches!(reason, WakeReason::PeerOnline | WakeReason::PeerMoved) {
            _ = self.registry.context.returned.send(Some(peer));
        }
        if reason == WakeReason::PeerMoved
            && let Some(way) = self.registry.context.ways_back.get(peer)
        {
            way.is_there.notify_one();
        }
        if let Some(signal) = self.registry.wake(peer, reason) {
            let worker = DeliveryWorker::new(self.registry.clone(), peer, signal);
            self.tasks.spawn(worker.run(self.stop.clone()));
        }
    }

    /// Announces our new address to the contacts met last, even if nothing else is pending for
    /// them.
    pub(crate) async fn announce(&self) {
        if self.registry.context.config.hidden {
            return;
        }
        let store = &self.registry.context.store;
        // Only known contacts, so that no number of strangers can displace them.
        let recent = store.read(|view| view.newest_peers(RECENT, |p| p.is_known && !p.is_held()));
        let Ok(recent) = recent.await else { return };
        for peer in recent {
            self.wake(peer.number, WakeReason::AnnounceDirectly);
        }
    }
}
