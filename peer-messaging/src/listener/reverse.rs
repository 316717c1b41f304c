//! Reverse connections, over which a hidden messenger receives.
//!
//! The hidden end connects, and both prove their keys as always. Then the roles change: the end
//! that connected serves the calls of the other. No call differs from those on an ordinary
//! connection.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use telegraph_proto::account::AccountId;
use tokio::time::{Instant, timeout};

use crate::delivery::backoff::Backoff;
use crate::delivery::wake::WakeReason;
use crate::listener::{Listener, Stream};
use crate::store::error::StoreError;
use crate::transport::connection;
use crate::transport::tls::ALPN_REVERSE;

/// Maximum pause between two attempts. A peer that returns cannot notify a hidden user.
const MAX_PAUSE: Duration = Duration::from_secs(30);

impl Listener {
    /// Keeps a reverse connection to each peer that this hidden messenger has reached.
    pub(crate) async fn run_hidden(self: Arc<Self>) {
        let (mut reached, mut started) = (self.context.reached.subscribe(), BTreeSet::new());
        loop {
            let peers = reached.borrow_and_update().clone();
            for peer in peers.into_iter().filter(|peer| started.insert(*peer)) {
                let stay = Box::pin(self.clone().stay_connected(peer));
                self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(stay));
            }
            if self.stop.run_until_cancelled(reached.changed()).await.is_none() {
                return;
            }
        }
    }

    /// Lets the delivery to a hidden caller use the connection that the caller has opened.
    pub(super) async fn offer_to_delivery(&self, stream: Stream, account: AccountId) {
        let begun = timeout(self.context.config.handshake_timeout, connection::over(stream));
        let Ok(Ok(connection)) = begun.await else { return };
        let liveness = connection.liveness.clone();
        self.context.reverse_connections().insert(account, connection);
        if let Ok(Some(peer)) = self.context.store.read_now(|view| view.peer_of(&account)) {
            self.delivery.wake(peer.number, WakeReason::PeerOnline);
        }
        tokio::select! {
            () = liveness.ended() => {}
            () = self.blocked(account) => {}
            () = self.stop.cancelled() => {}
        }
        // A newer connection of the same caller stays.
        let is_replaced = |it: &connection::Connection| liveness.has_ended() && it.is_open();
        self.context.reverse_connections().retain(|of, it| *of != account || is_replaced(it));
    }

    async fn stay_connected(self: Arc<Self>, peer: u64) {
        let config = &self.context.config;
        let mut backoff = Backoff::new(config.first_retry, config.max_retry.min(MAX_PAUSE));
        let mut reached = self.context.reached.subscribe();
        loop {
            let began = Instant::now();
            if let Err(error) = Box::pin(self.serve_reverse(peer)).await {
                tracing::debug!(peer, %error, "no reverse connection");
            }
            if began.elapsed() > MAX_PAUSE {
                backoff.reset();
            }
            // A delivery shows that a peer can be reached again.
            let _ = timeout(backoff.pause(), reached.changed()).await;
        }
    }

    /// Serves a peer until its connection ends, or looks up its address for the next attempt.
    async fn serve_reverse(&self, peer: u64) -> Result<(), StoreError> {
        let context = &self.context;
        let peer = context.store.read_now(|view| view.peer(peer))?;
        if peer.is_held() || peer.state.is_self {
            return Ok(());
        }
        let (key, limit) = (peer.public_key()?, context.config.connect_timeout);
        for address in &peer.addresses {
            if let Ok(stream) =
                connection::dial(&context.identity, &key, *address, ALPN_REVERSE, limit).await
            {
                let network = self.known.limits().network(address.ip()).to_string();
                self.serve(stream, (key, network)).await;
                return Ok(());
            }
        }
        if let Some(name) = &peer.username
            && let Err(error) = context.look_up(name).await
        {
            tracing::debug!(%error, "not found in the directory");
        }
        Ok(())
    }
}
