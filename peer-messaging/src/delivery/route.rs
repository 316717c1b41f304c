//! Choice of the path to a peer: a reverse connection that it has opened, else its addresses, else
//! a circuit. The addresses have a head start, and are tried on while a circuit is in use.

use std::collections::HashMap;
use std::future::pending;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use telegraph_proto::account::AccountId;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use crate::context::{LookupError, MessengerContext};
use crate::delivery::error::DeliveryError;
use crate::delivery::lookup;
use crate::model::directory::Contact;
use crate::model::reach::{Obstacle, Path};
use crate::store::error::StoreError;
use crate::store::people::peer::Peer;
use crate::transport::connection::{self, ConnectError, Connection, HEAD_START, REDIAL_INTERVAL};
use crate::transport::monitored_stream::Liveness;
use crate::transport::tls::ALPN;

/// Time for which an open circuit waits for the directory, which may be away.
const LOOKUP_GRACE: Duration = Duration::from_secs(1);

/// Attempts at a direct path to one peer.
#[derive(Default)]
pub(super) struct Route {
    /// A task, so that it goes on while a circuit carries calls.
    dial: Option<AbortOnDropHandle<Result<Connection, ConnectError>>>,
    dialled: Option<(Vec<SocketAddr>, Instant)>,
    /// Reverse connection that was handed out last.
    reverse: Option<Liveness>,
}

/// One search for a connection.
pub(super) struct Search<'a> {
    context: &'a MessengerContext,
    began: Instant,
    may_look_up: bool,
    lookup: Option<BoxFuture<'a, Result<Contact, LookupError>>>,
    /// Whether the reason for the search justifies no circuit.
    is_direct_only: bool,
    circuit: Option<BoxFuture<'a, Result<Connection, Obstacle>>>,
    /// Reason to give if the search fails. `None` until a circuit is asked for.
    obstacle: Option<Obstacle>,
    error: Option<ConnectError>,
}

impl Route {
    /// Begins anew, without a connection that has just failed but may still be on offer.
    pub(super) fn avoiding(failed: Option<Connection>) -> Self {
        Self { reverse: failed.map(|it| it.liveness), ..Self::default() }
    }

    /// Returns `true` if the peer has opened `connection`.
    pub(super) fn is_reverse(&self, connection: &Connection) -> bool {
        self.reverse.as_ref() == Some(&connection.liveness)
    }

    /// Returns a connection that should take the place of `current`. Never waits.
    pub(super) fn better(
        &mut self,
        context: &MessengerContext,
        peer: &Peer,
        current: &Connection,
    ) -> Result<Option<Connection>, StoreError> {
        let is_reverse = self.is_reverse(current);
        if current.path == Path::Direct && !is_reverse {
            return Ok(None);
        }
        // A peer opens a second reverse connection when it has lost the first.
        let newer = self.take_reverse(&context.paths.reverse.borrow(), peer);
        if newer.is_some() || is_reverse {
            return Ok(newer);
        }
        if let Some(Ok(Ok(connection))) = finish(&mut self.dial).now_or_never() {
            return Ok(Some(connection));
        }
        self.dialled.take_if(|(_, at)| self.dial.is_none() && at.elapsed() > REDIAL_INTERVAL);
        self.dial_new_addresses(context, peer).map(|()| None)
    }

    fn take_reverse(
        &mut self,
        offered: &HashMap<AccountId, Connection>,
        peer: &Peer,
    ) -> Option<Connection> {
        let connection = offered.get(&peer.account_id()).filter(|it| !self.is_reverse(it))?;
        self.reverse = Some(connection.liveness.clone());
        Some(connection.clone())
    }

    fn dial_new_addresses(
        &mut self,
        context: &MessengerContext,
        peer: &Peer,
    ) -> Result<(), StoreError> {
        if self.dialled.as_ref().is_some_and(|(addresses, _)| *addresses == peer.addresses) {
            return Ok(());
        }
        let (identity, limit) = (context.identity.clone(), context.config.connect_timeout);
        let (key, addresses) = (peer.public_key()?, peer.addresses.clone());
        self.dialled = Some((addresses.clone(), Instant::now()));
        self.dial = Some(AbortOnDropHandle::new(tokio::spawn(async move {
            let (stream, _) =
                connection::dial_any(&identity, &key, &addresses, ALPN, limit).await?;
            connection::over(stream, Path::Direct).await
        })));
        Ok(())
    }
}

impl<'a> Search<'a> {
    pub(super) fn new(
        context: &'a MessengerContext,
        may_look_up: bool,
        is_direct_only: bool,
    ) -> Self {
        Self {
            context,
            began: Instant::now(),
            may_look_up,
            lookup: None,
            is_direct_only,
            circuit: None,
            obstacle: None,
            error: None,
        }
    }

    /// Returns the next connection on which the peer has proven its key, or `None` if the peer is
    /// held by now. Fails when all paths were tried.
    pub(super) async fn next(
        &mut self,
        route: &mut Route,
        peer: &mut Peer,
    ) -> Result<Option<Connection>, DeliveryError> {
        let context = self.context;
        let mut reverse = context.paths.reverse.subscribe();
        loop {
            *peer = context.store.read_now(|view| view.peer(peer.number))?;
            if peer.is_held() {
                return Ok(None);
            }
            if let Some(connection) = route.take_reverse(&reverse.borrow_and_update(), peer) {
                return Ok(Some(connection));
            }
            route.dial_new_addresses(context, peer)?;
            if route.dial.is_none() {
                self.look_up(peer);
            }
            let has_failed = route.dial.is_none() && self.lookup.is_none();
            if has_failed || self.began.elapsed() >= HEAD_START {
                self.call_relay(peer)?;
            }
            if has_failed && self.circuit.is_none() {
                if !self.is_direct_only {
                    let obstacle = self.obstacle.unwrap_or(Obstacle::NoRelay);
                    context.paths.record(peer.account_id(), Err(obstacle));
                }
                return Err(DeliveryError::Unreachable(self.error.take()));
            }
            tokio::select! {
                biased;
                dialled = finish(&mut route.dial) => match dialled {
                    Ok(Ok(connection)) => return Ok(Some(connection)),
                    failed => self.error = failed.ok().and_then(Result::err),
                },
                answer = finish(&mut self.lookup) => lookup::learn(context, peer, answer).await?,
                called = finish(&mut self.circuit) => match called {
                    Ok(connection) => return self.confirm(peer, connection).await,
                    Err(obstacle) => self.obstacle = Some(obstacle),
                },
                _ = reverse.changed() => {}
                // New addresses, relays and messages are noticed at this pace, too.
                () = sleep(HEAD_START) => {}
            }
        }
    }

    fn look_up(&mut self, peer: &Peer) {
        if std::mem::take(&mut self.may_look_up) {
            self.lookup = Some(lookup::ask(self.context, peer.clone()).boxed());
        }
    }

    /// Returns a circuit unless the name has another key by now. A relay finds the holder of an old
    /// key anywhere, so no failure would ever lead to that question.
    async fn confirm(
        &mut self,
        peer: &mut Peer,
        circuit: Connection,
    ) -> Result<Option<Connection>, DeliveryError> {
        if self.lookup.is_some()
            && let Ok(answer) = timeout(LOOKUP_GRACE, finish(&mut self.lookup)).await
        {
            lookup::learn(self.context, peer, answer).await?;
        }
        Ok((!peer.is_held()).then_some(circuit))
    }

    /// Asks for a circuit, once, if there are relays and a reason.
    fn call_relay(&mut self, peer: &Peer) -> Result<(), StoreError> {
        let context = self.context;
        self.is_direct_only &= !context.store.read_now(|view| view.has_work(peer))?;
        if self.is_direct_only || self.obstacle.is_some() {
            return Ok(());
        }
        let Some(relays) = context.paths.relays.borrow().clone() else { return Ok(()) };
        let (key, limit) = (peer.public_key()?, context.config.connect_timeout);
        self.look_up(peer);
        self.obstacle = Some(Obstacle::NotAtRelay);
        self.circuit = Some(Box::pin(async move {
            let stream = connection::call(&context.identity, &key, &relays, ALPN, limit).await?;
            connection::over(stream, Path::Relayed).await.map_err(|_| Obstacle::NotAtRelay)
        }));
        Ok(())
    }
}

/// Waits for the future in `slot`, and removes it. Waits for ever if there is none. Cancel safe.
async fn finish<F: Future + Unpin>(slot: &mut Option<F>) -> F::Output {
    let Some(future) = slot else { return pending().await };
    let output = future.await;
    *slot = None;
    output
}
