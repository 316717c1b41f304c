//! Going online and offline.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::BoxFuture;
use peer_messaging::{MessageQuota, Messenger, MessengerConfig, Store};
use raft_core_net::discovery::Discovery;
use tokio::sync::Mutex;

use crate::account::Account;
use crate::client::{Client, ClientInternals, Inner, State};
use crate::directory::ManagerDirectory;
use crate::error::ClientError;
use crate::event::{ClientEvent, EventSender};
use crate::options::{self, Options};
use crate::presence::Presence;
use crate::presence::address::towards_managers;
use crate::presence::heartbeat::PresenceContext;
use crate::presence::port_mapping::{PortMapper, PortMapping};
use crate::presence::reachability::Reachability;
use crate::presence::relays::PassKeeper;
use crate::profile::settings::Settings;

/// Time limit for resolving names of managers when going online. If it is exceeded, this machine's
/// own address is guessed. Known contacts need no name server, so the start must not wait long.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum pause between two attempts of a hidden client, which learns of no return.
const HIDDEN_MAX_RETRY: Duration = Duration::from_secs(30);

impl Client {
    /// Accepts messages at `listen`, announces this address (or `advertise`, if given), and keeps
    /// the lease. From now on, the messages in the outbox are sent.
    ///
    /// Works without a reachable manager: the address is announced later. Returns the announced
    /// address, or the listening address while no address is known that others could use. The
    /// announced address follows this machine's address. Changes are reported as
    /// [events](Client::events).
    ///
    /// Fails with [`ClientError::NotLoggedIn`] without a session, with [`ClientError::Locked`]
    /// before [`Client::unlock`] or [`Client::login`], and if this client cannot listen at
    /// `listen`.
    pub async fn go_online(
        &self,
        listen: SocketAddr,
        advertise: Option<SocketAddr>,
    ) -> Result<SocketAddr, ClientError> {
        self.go_online_boxed(listen, advertise).await
    }

    fn go_online_boxed(
        &self,
        listen: SocketAddr,
        advertise: Option<SocketAddr>,
    ) -> BoxFuture<'_, Result<SocketAddr, ClientError>> {
        Box::pin(async move {
            let mut state = self.state().await;
            let account = state.account()?.clone();
            if account.token()?.is_none() {
                return Err(ClientError::NotLoggedIn);
            }
            disconnect(&mut state).await?;
            let (messenger, directory, pass) = self.open_messenger(&account, listen).await?;
            let manager = self.manager_address(&state.settings).await;
            let Options { hidden, port_mapping, .. } = *self.options();
            let is_mapped = port_mapping && !hidden && advertise.is_none();
            let keys = self.key_watch(&account, &directory, &messenger)?;
            state.directory = Some(directory.clone());
            let context = PresenceContext {
                is_hidden: hidden,
                mapper: PortMapper::start(
                    is_mapped.then(|| messenger.local_addr()),
                    &account.data_key(),
                ),
                advertise,
                account,
                managers: self.managers().clone(),
                directory,
                messenger: messenger.clone(),
                events: self.inner.events.clone(),
            };
            match Box::pin(Presence::start(context, manager, pass, keys)).await {
                Ok(presence) => {
                    let address = presence.address().unwrap_or(messenger.local_addr());
                    state.messenger = Some(messenger);
                    state.presence = Some(presence);
                    Ok(address)
                }
                Err(error) => {
                    messenger.shutdown().await;
                    Err(error)
                }
            }
        })
    }

    /// Stops the heartbeats and the messenger, and notifies the managers if they answer at once.
    /// Otherwise the lease runs out. Undelivered messages stay in the outbox. Succeeds if this
    /// client is already offline.
    pub async fn go_offline(&self) -> Result<(), ClientError> {
        disconnect(&mut *self.state().await).await
    }

    /// Sets whether the cluster's relays are used where there is no direct way, as they are by
    /// default. A messenger that runs keeps its setting until [`Client::go_online`]. Not saved.
    pub fn set_relay(&self, is_on: bool) {
        self.inner.uses_relay.store(is_on, Ordering::Relaxed);
    }

    /// Returns the setting of [`Client::set_relay`].
    pub fn uses_relay(&self) -> bool {
        self.inner.uses_relay.load(Ordering::Relaxed)
    }

    /// Returns how others reach this client, as far as it is known here.
    pub async fn reachability(&self) -> Reachability {
        let state = self.state().await;
        match state.presence.as_ref().zip(state.messenger.as_ref()) {
            None => Reachability::Offline,
            Some(_) if self.options().hidden => Reachability::Hidden,
            Some((presence, messenger)) => presence.reachability(&messenger.homes()),
        }
    }

    /// Stops at once, like a killed process: nothing is finished or flushed.
    pub async fn halt(&self) {
        let mut state = self.state().await;
        let presence = state.presence.take();
        if let Some(messenger) = state.messenger.take() {
            messenger.halt().await;
        }
        if let Some(presence) = presence {
            presence.halt().await;
        }
    }

    /// Returns the messenger. If this client is online, it is the one that others reach. Otherwise
    /// it gives access to the history and keeps messages to be sent, and its address is not
    /// announced.
    pub async fn messenger(&self) -> Result<Messenger, ClientError> {
        self.messenger_boxed().await
    }

    fn messenger_boxed(&self) -> BoxFuture<'_, Result<Messenger, ClientError>> {
        Box::pin(async move {
            let mut state = self.state().await;
            if let Some(messenger) = &state.messenger {
                return Ok(messenger.clone());
            }
            let account = state.account()?.clone();
            let (messenger, directory, _) =
                self.open_messenger(&account, (Ipv4Addr::LOCALHOST, 0).into()).await?;
            state.directory = Some(directory);
            state.messenger = Some(messenger.clone());
            Ok(messenger)
        })
    }

    async fn open_messenger(
        &self,
        account: &Arc<Account>,
        listen: SocketAddr,
    ) -> Result<(Messenger, ManagerDirectory, PassKeeper), ClientError> {
        let directory = ManagerDirectory::new(
            self.managers().clone(),
            account.cluster_id,
            self.inner.events.clone(),
            self.profile(),
        );
        let path = self.profile().store_file();
        let key = account.data_key();
        // Opening may repair a store that was not closed, so it runs off the async threads.
        let store = tokio::task::spawn_blocking(move || Store::open(&path, key)).await;
        let store = store.map_err(|_| ClientError::Stopped)??;
        let store = store.with_former_keys(&self.former_keys(account)?);
        let Options { accept_all, hidden, read_receipts, typing, .. } = *self.options();
        let mut config = MessengerConfig {
            accept_all,
            hidden,
            read_receipts,
            typing,
            clock: self.options().clock.clone(),
            listen,
            first_retry: self.options().first_retry,
            max_retry: self.options().max_retry,
            ..MessengerConfig::default()
        };
        // A long way to the managers is most likely the line of this machine.
        config.connect_timeout = self.managers().distance().extend(config.connect_timeout);
        if hidden {
            config.max_retry = config.max_retry.min(HIDDEN_MAX_RETRY).max(config.first_retry);
        }
        if self.options().refuse_strangers {
            config.quota_per_stranger = MessageQuota::default();
        }
        let messenger = Messenger::bind(
            config,
            store,
            account.key.clone(),
            account.device_id,
            Arc::new(directory.clone()),
            account.cluster_id,
        )
        .await?;
        let profile = self.uses_relay().then(|| self.profile().clone());
        let pass = PassKeeper::new(self.managers().clone(), messenger.clone(), profile);
        Ok((messenger, directory, pass))
    }

    /// Returns the assumed address of a manager. It shows which of this machine's addresses leads
    /// there. No manager is asked, as known contacts can be reached without one.
    async fn manager_address(&self, settings: &Settings) -> Option<SocketAddr> {
        let find = async {
            let mut believed = self.managers().addresses();
            if believed.is_empty() {
                let cache = self.profile().managers_file();
                let find = options::discovery(settings, cache).ok()?;
                let found = Discovery { sweep: None, ..find }.find().await;
                believed.extend(found.into_iter().map(|candidate| candidate.address));
            }
            towards_managers(&believed).await
        };
        tokio::time::timeout(ADDRESS_TIMEOUT, find).await.ok().flatten()
    }
}

impl ClientInternals<'_> {
    /// Goes offline, and hands profile and account over to a client with other options for messages
    /// and presence. This one is locked afterwards.
    pub async fn reconfigure(self, options: Options) -> Result<Client, ClientError> {
        let mut old = self.state().await;
        disconnect(&mut old).await?;
        let state = State {
            settings: old.settings.clone(),
            account: old.account.take(),
            messenger: None,
            directory: None,
            presence: None,
            keeps_code: old.keeps_code,
        };
        let (profile, managers) = (self.profile().clone(), self.managers().clone());
        Ok(Client {
            inner: Arc::new(Inner {
                options,
                profile,
                managers,
                events: EventSender::new(),
                state: Mutex::new(state),
                uses_relay: self.uses_relay().into(),
            }),
        })
    }

    /// Returns the state of the port mapping at the router.
    pub async fn port_mapping(self) -> PortMapping {
        self.state().await.presence.as_ref().map_or(PortMapping::Off, Presence::port_mapping)
    }

    /// Returns [`ClientEvent::ManagersAway`] or [`ClientEvent::NotAnnounced`], while one holds.
    pub async fn presence_problem(self) -> Option<ClientEvent> {
        self.state().await.presence.as_ref()?.problem()
    }

    /// Returns [`Messenger::clock_jump_ms`] if a messenger is open, without opening one.
    pub async fn clock_jump_ms(self) -> Option<i64> {
        self.state().await.messenger.as_ref()?.clock_jump_ms()
    }
}

/// Stops the heartbeats, and then the messenger, which they use.
pub(crate) async fn disconnect(state: &mut State) -> Result<(), ClientError> {
    if let Some(presence) = state.presence.take() {
        presence.stop().await;
    }
    if let Some(messenger) = state.messenger.take() {
        messenger.shutdown().await;
    }
    Ok(())
}
