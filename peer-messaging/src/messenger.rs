//! Handle through which a program sends and receives messages.

mod archive;
mod contacts;
pub(crate) mod error;
mod files;
pub(crate) mod history;
mod messages;
mod reach;
pub(crate) mod timers;
mod trust;

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use telegraph_proto::account::{AccountId, DeviceId, Username};
use telegraph_proto::identity::SignedStatement;
use telegraph_proto::peer::KnockRequest;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use crate::config::MessengerConfig;
use crate::context::{MessengerContext, MessengerParts};
use crate::crypto::key::AccountKey;
use crate::delivery::Delivery;
use crate::delivery::wake::WakeReason;
use crate::listener::{Listener, StopTokens, limited_listener};
use crate::messenger::error::MessengerError;
use crate::model::directory::Directory;
use crate::model::envelope::{PROTOCOL_VERSION, Sender};
use crate::model::event::EventStream;
use crate::store::Store;
use crate::store::error::StoreHealth;
use crate::transfer;
use crate::transport::connection;
use crate::transport::tls::Identity;

/// Messenger of one account on one device. It accepts messages for other users, delivers them, and
/// receives messages.
///
/// - Clones share the same messenger. It ends with [`Messenger::shutdown`], [`Messenger::halt`], or
///   when the last clone is dropped.
/// - Accepted messages are on disk. If the process ends for any reason, the next messenger on the
///   same store delivers them, each only once.
#[derive(Clone)]
pub struct Messenger {
    inner: Arc<Inner>,
}

struct Inner {
    context: Arc<MessengerContext>,
    delivery: Delivery,
    local_addr: SocketAddr,
    tasks: TaskTracker,
    stop: CancellationToken,
    kill: CancellationToken,
    _end: [DropGuard; 2],
}

impl Messenger {
    /// Starts a messenger for the owner of `key`. It listens at `config.listen`, and resumes the
    /// unfinished work in `store`.
    ///
    /// Fails if the address is not available, if a setting is invalid, and with
    /// [`crate::StoreError::Foreign`] if the store belongs to another account, device or cluster.
    pub async fn bind(
        config: MessengerConfig,
        store: Store,
        key: AccountKey,
        device_id: DeviceId,
        directory: Arc<dyn Directory>,
        cluster_id: [u8; 16],
    ) -> Result<Self, MessengerError> {
        Self::bind_boxed(config, store, key, device_id, directory, cluster_id).await
    }

    fn bind_boxed(
        config: MessengerConfig,
        store: Store,
        key: AccountKey,
        device_id: DeviceId,
        directory: Arc<dyn Directory>,
        cluster_id: [u8; 16],
    ) -> BoxFuture<'static, Result<Self, MessengerError>> {
        Box::pin(async move {
            config.validate().map_err(MessengerError::Config)?;
            let sender = Sender { account_id: key.account_id(), device_id };
            let (own, former) = (key.public_key(), store.former_keys.clone());
            let claim = store.write(move |view| {
                view.inherit(sender, &former)?;
                view.claim(sender, cluster_id)?;
                view.retire_own(sender, &own, &former)
            });
            claim.await?;
            let time = store.read_now(|view| view.time(config.clock.unix_ms()))?;
            let address = config.listen;
            let listen = |source| MessengerError::Listen { address, source };
            let bind = || limited_listener(raft_core_net::listen(address)?, config.connections);
            let incoming = (!config.hidden).then(bind).transpose().map_err(listen)?;
            let nowhere = Ok(SocketAddr::new(address.ip(), 0));
            let local_addr =
                incoming.as_ref().map_or(nowhere, |it| it.local_addr()).map_err(listen)?;
            let identity = Identity::new(&key)?;
            let parts =
                MessengerParts { config, store, identity, sender, cluster_id, directory, time };
            let context = Arc::new(MessengerContext::new(parts));
            let tasks = TaskTracker::new();
            let (stop, kill) = (CancellationToken::new(), CancellationToken::new());
            let delivery = Delivery::new(context.clone(), tasks.clone(), stop.clone());
            let tokens = StopTokens { stop: stop.clone(), kill: kill.clone() };
            let listener = Listener::new(context.clone(), delivery.clone(), tasks.clone(), tokens)?;
            // First, so that no message of a half deleted conversation is sent.
            timers::start(&context).await;
            delivery.resume().await?;
            tasks.spawn(
                stop.clone().run_until_cancelled_owned(listener.clone().keep_ways_back()).boxed(),
            );
            if let Some(incoming) = incoming {
                tasks.spawn(
                    stop.clone().run_until_cancelled_owned(listener.clone().keep_lines()).boxed(),
                );
                tasks.spawn(listener.run(incoming).boxed());
            }
            let timers = timers::run(context.clone(), delivery.clone(), context.unix_ms());
            tasks.spawn(stop.clone().run_until_cancelled_owned(timers).boxed());
            let transfers = transfer::run(context.clone(), delivery.clone(), tasks.clone());
            tasks.spawn(stop.clone().run_until_cancelled_owned(transfers).boxed());
            tasks.spawn(
                stop.clone().run_until_cancelled_owned(delivery.clone().follow_new_keys()).boxed(),
            );
            let (ended, follow) = (stop.clone(), delivery.clone().follow_store());
            tasks.spawn(async move { ended.run_until_cancelled(follow).await }.boxed());
            let end = [stop.clone().drop_guard(), kill.clone().drop_guard()];
            let inner = Inner { context, delivery, local_addr, tasks, stop, kill, _end: end };
            Ok(Self { inner: Arc::new(inner) })
        })
    }

    /// Returns the address of the listener. A hidden messenger has none, and returns port 0.
    pub fn local_addr(&self) -> SocketAddr {
        self.inner.local_addr
    }

    /// Returns the account of this messenger.
    pub fn account_id(&self) -> AccountId {
        self.inner.context.sender.account_id
    }

    /// Subscribes to all events from now on.
    pub fn events(&self) -> EventStream {
        self.inner.context.events.subscribe()
    }

    /// Returns the health of the store. The store rejects changes while the disk is full, and
    /// permanently if the file is damaged or can no longer be written. No messages are received
    /// then.
    pub fn store_health(&self) -> watch::Receiver<StoreHealth> {
        self.inner.context.store.health()
    }

    /// Reports that a user is online again or has moved, according to the directory. Looks up the
    /// user and retries delivery immediately.
    pub fn report_online(&self, who: &Username) {
        let peer = self.inner.context.store.read_now(|view| view.peer_named(who));
        if let Ok(Some(peer)) = peer {
            self.inner.delivery.wake(peer.number, WakeReason::PeerMoved);
        }
    }

    /// Sets our signed address statement. Sends it to the contacts met last, and to all others on
    /// the next connection with them.
    ///
    /// Must be called within a Tokio runtime.
    pub fn announce(&self, statement: SignedStatement) {
        if self.inner.context.config.hidden {
            return;
        }
        self.inner.context.set_address_statement(statement);
        let (delivery, stop) = (self.inner.delivery.clone(), self.inner.stop.clone());
        let context = self.inner.context.clone();
        self.inner.tasks.spawn(stop.run_until_cancelled_owned(async move {
            delivery.catch_up().await;
            context.resume_ways_back().await;
        }));
    }

    /// Returns `true` if a messenger with the same account key answers at `address`. If this is not
    /// our own listener, another program has a copy of the key. That program is notified of this
    /// one through [`Messenger::take_duplicate`]. Takes at most the time limits for connecting and
    /// for one call.
    pub async fn has_duplicate_at(&self, address: SocketAddr) -> bool {
        let context = &self.inner.context;
        let own_key = &context.identity.public_key;
        let timeout_after = context.config.connect_timeout;
        let connected =
            connection::connect(&context.identity, own_key, address, timeout_after).await;
        let Ok(connection) = connected else { return false };
        let (mut client, address) = (connection.client.clone(), context.address_statement());
        let request =
            KnockRequest { protocol_version: PROTOCOL_VERSION, address, ..KnockRequest::default() };
        // In TLS 1.3, a rejection by the server is visible only at the first call.
        matches!(timeout(context.config.call_timeout, client.knock(request)).await, Ok(Ok(_)))
    }

    /// Returns the addresses that another messenger with the same account key has announced since
    /// the last call of this method. The list may be empty. Returns `None` if there was no such
    /// messenger.
    pub fn take_duplicate(&self) -> Option<Vec<SocketAddr>> {
        self.inner.context.take_duplicate()
    }

    /// Returns the number of messages that are neither delivered nor failed; 0 after the messenger
    /// has ended.
    pub fn pending(&self) -> usize {
        let pending = self.inner.context.store.read_now(|view| view.pending_total());
        usize::try_from(pending.unwrap_or(0)).unwrap_or(usize::MAX)
    }

    /// Returns the users that pending messages or read receipts are for, or that a file is expected
    /// from. The program should watch for them to come online.
    pub fn waiting_for(&self) -> Vec<Username> {
        let names = self.inner.context.store.read_now(|view| {
            let mut names = Vec::new();
            for number in view.peers_to_reach()? {
                let peer = view.peer(number)?;
                names.extend(peer.username.clone().filter(|_| !peer.is_held()));
            }
            names.extend(view.transfers()?.into_iter().filter_map(|it| it.peer.username));
            let mut seen = HashSet::new();
            names.retain(|name| seen.insert(name.clone()));
            Ok(names)
        });
        names.unwrap_or_default()
    }

    /// Returns `true` while something waits for a user that was not found to be unreachable. A
    /// program that is about to end can wait for this to be over.
    pub fn is_delivering(&self) -> bool {
        let context = &self.inner.context;
        let peers = context
            .store
            .read_now(|view| view.peers_to_reach()?.into_iter().map(|it| view.peer(it)).collect());
        let peers: Vec<_> = peers.unwrap_or_default();
        peers.iter().any(|peer| {
            !peer.is_held()
                && context.may_connect(peer.number)
                && !context.progress.is_paused(&peer.account_id())
        })
    }

    /// Ends the messenger. Finishes incoming calls in progress (2 s at most), closes all
    /// connections, and releases the store. Undelivered messages stay in the store.
    pub async fn shutdown(&self) {
        self.inner.stop.cancel();
        self.inner.tasks.close();
        self.inner.tasks.wait().await;
        self.inner.kill.cancel();
        self.inner.context.store.sweep().await;
        self.inner.context.store.close().await;
    }

    /// Returns when the messenger is ending, for any reason.
    pub async fn ended(&self) {
        self.inner.stop.cancelled().await;
    }

    /// Ends the messenger like a killed process: connections are cut, and changes that are not on
    /// disk are lost. The store is released afterwards.
    pub async fn halt(&self) {
        self.inner.kill.cancel();
        self.inner.stop.cancel();
        self.inner.context.paths.reverse.send_modify(HashMap::clear);
        self.inner.context.store.halt().await;
        self.inner.tasks.close();
        self.inner.tasks.wait().await;
    }
}

impl fmt::Debug for Messenger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Messenger")
            .field("account_id", &self.account_id())
            .field("local_addr", &self.inner.local_addr)
            .finish_non_exhaustive()
    }
}
