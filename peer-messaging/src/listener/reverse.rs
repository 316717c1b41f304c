//! Reverse connections, over which a messenger receives that is hidden or cannot be called.
//!
//! That end connects, and both prove their keys as always. Then the roles change: the end that
//! connected serves the calls of the other. No call differs from those on an ordinary connection.
//!
//! No address shows whether a firewall is in the way. So a visible messenger opens one to every
//! contact that it reaches, and the contact tries to call back. If that works, both give it up.

use std::sync::Arc;
use std::time::Duration;

use telegraph_proto::account::AccountId;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::either::Either;
use tokio_util::task::AbortOnDropHandle;

use crate::delivery::backoff::Backoff;
use crate::delivery::wake::WakeReason;
use crate::listener::peer_server::Caller;
use crate::listener::{IDLE_TIMEOUT, Listener};
use crate::model::reach::Path;
use crate::store::error::StoreError;
use crate::store::people::peer::Peer;
use crate::transport::connection::{self, HEAD_START, REDIAL_INTERVAL};
use crate::transport::tls::{ALPN, ALPN_REVERSE};
use crate::transport::ways_back::WayBack;

/// Maximum pause between two attempts of a hidden messenger, which learns of no return.
const MAX_PAUSE: Duration = Duration::from_secs(30);
/// Interval at which a stranger with a reverse connection is checked for having been accepted.
const ACCEPTANCE_INTERVAL: Duration = Duration::from_secs(1);

impl Listener {
    /// Keeps a task for each way back. Runs without end.
    pub(crate) async fn keep_ways_back(self: Arc<Self>) {
        let mut ways = self.context.ways_back.subscribe();
        let mut running: Vec<(Arc<WayBack>, AbortOnDropHandle<()>)> = Vec::new();
        loop {
            let wanted = ways.borrow_and_update().clone();
            running.retain(|(way, _)| wanted.iter().any(|it| Arc::ptr_eq(it, way)));
            for way in wanted {
                if !running.iter().any(|(it, _)| Arc::ptr_eq(it, &way)) {
                    let task = self.tasks.spawn(self.clone().stay_connected(way.clone()));
                    running.push((way, AbortOnDropHandle::new(task)));
                }
            }
            let _ = ways.changed().await;
        }
    }

    /// Lets the delivery to a caller use the connection that the caller has opened.
    pub(super) async fn offer_to_delivery(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        caller: Caller,
    ) {
        let (context, account) = (&self.context, caller.key.account_id());
        let begun = Box::pin(connection::over(stream, caller.path));
        let Ok(Ok(connection)) = timeout(context.config.handshake_timeout, begun).await else {
            return;
        };
        let liveness = connection.liveness.clone();
        context.paths.reverse.send_modify(|all| drop(all.insert(account, connection)));
        if let Ok(Some(peer)) = context.store.read_now(|view| view.peer_of(&account)) {
            self.delivery.wake(peer.number, WakeReason::PeerOnline);
        }
        tokio::select! {
            () = liveness.ended() => {}
            Some(()) = Box::pin(self.call_back(account)) => {}
            () = self.blocked(account) => {}
            () = self.stop.cancelled() => {}
        }
        // A newer connection of the same caller stays. This one closes after its last use.
        context.paths.reverse.send_modify(|all| all.retain(|_, it| it.liveness != liveness));
    }

    /// Makes a handshake at the addresses of a peer, once it is known: a stranger may name any.
    async fn call_back(&self, account: AccountId) -> Option<()> {
        let context = &self.context;
        let peer = loop {
            match context.store.read_now(|view| view.peer_of(&account)).ok()? {
                Some(peer) if peer.is_known && !peer.is_held() => break peer,
                _ => {}
            }
            sleep(ACCEPTANCE_INTERVAL).await;
        };
        let (key, limit) = (peer.public_key().ok()?, context.config.connect_timeout);
        let dialled = connection::dial_any(&context.identity, &key, &peer.addresses, ALPN, limit);
        dialled.await.ok().map(drop)
    }

    async fn stay_connected(self: Arc<Self>, way: Arc<WayBack>) {
        let (config, peer) = (&self.context.config, way.peer);
        let max_pause = if config.hidden { MAX_PAUSE } else { Duration::MAX };
        let mut backoff = Backoff::new(config.first_retry, config.max_retry.min(max_pause));
        let mut moved = self.context.paths.moved.subscribe();
        loop {
            let began = Instant::now();
            let is_needed = tokio::select! {
                is_needed = Box::pin(self.attempt(peer)) => is_needed,
                _ = moved.changed() => continue,
            };
            match is_needed {
                Ok(false) if !config.hidden => return self.context.ways_back.remove(peer),
                Ok(_) => {}
                Err(error) => {
                    tracing::debug!(peer, %error, "a reverse connection failed; will retry");
                }
            }
            // A crowded peer ends connections earlier, and is then called less and less often.
            if began.elapsed() > IDLE_TIMEOUT.min(max_pause) {
                backoff.reset();
            }
            tokio::select! {
                () = sleep(backoff.pause()) => {}
                () = way.is_there.notified() => backoff.reset(),
                _ = moved.changed() => backoff.reset(),
            }
        }
    }

    /// Serves a peer until its connection ends. Returns whether another one is needed then.
    async fn attempt(&self, number: u64) -> Result<bool, StoreError> {
        let context = &self.context;
        let read = || context.store.read_now(|view| view.peer(number));
        let peer = read()?;
        if peer.is_held() || peer.state.is_self {
            return Ok(false);
        }
        if !context.config.hidden && !context.needs_way_back(&peer) {
            return context.remember_way_back(&peer, false).await.map(|()| false);
        }
        if self.serve_reverse(&peer).await? {
            return Ok(true);
        }
        if !context.config.hidden && read()?.state.way_back_unix_ms == 0 {
            // The peer has called through a relay, and cannot be reached either.
            return Ok(false);
        }
        if let Some(name) = &peer.username
            && let Err(error) = context.look_up(name).await
        {
            tracing::debug!(%error, "failed to look up a peer");
        }
        let found = read()?;
        if found.addresses != peer.addresses && !found.is_held() {
            self.serve_reverse(&found).await?;
        }
        Ok(true)
    }

    /// Returns whether the peer was reached, once that connection has ended.
    async fn serve_reverse(&self, peer: &Peer) -> Result<bool, StoreError> {
        let (context, identity) = (&self.context, &self.context.identity);
        let (key, limit) = (peer.public_key()?, context.config.connect_timeout);
        let direct = connection::dial_any(identity, &key, &peer.addresses, ALPN_REVERSE, limit);
        let relayed = async {
            // A visible messenger is rung on its line instead.
            let relays = context.paths.relays.borrow().clone().filter(|_| context.config.hidden)?;
            let was_direct = context.paths.outcome(&peer.account_id()) == Some(Ok(Path::Direct));
            sleep(if was_direct { limit } else { HEAD_START }).await;
            let place = context.ways_back.circuits.try_acquire().ok()?;
            Some((
                connection::call(identity, &key, &relays, ALPN_REVERSE, limit).await.ok()?,
                place,
            ))
        };
        let (stream, network, path, _place) = tokio::select! {
            Ok((stream, address)) = Box::pin(direct) => {
                let network = self.known.limits().network(address.ip()).to_string();
                (Either::Left(stream), network, Path::Direct, None)
            }
            Some((stream, place)) = Box::pin(relayed) => {
                (Either::Right(stream), "relayed".to_owned(), Path::Relayed, Some(place))
            }
            else => return Ok(false),
        };
        if peer.state.way_back_unix_ms == 0 && context.needs_way_back(peer) {
            context.remember_way_back(peer, true).await?;
        }
        tokio::select! {
            () = Box::pin(self.serve(stream, Caller { key, network, path })) => {}
            () = Box::pin(self.find_direct_path(peer.account_id())), if path == Path::Relayed => {}
        }
        Ok(true)
    }

    /// Returns when a peer answers at its own address.
    async fn find_direct_path(&self, account: AccountId) {
        loop {
            sleep(REDIAL_INTERVAL).await;
            if self.call_back(account).await.is_some() {
                return self.context.paths.record(account, Ok(Path::Direct));
            }
        }
    }
}
