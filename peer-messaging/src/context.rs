//! State that the parts of a messenger share.

mod clock;
mod pinning;
mod way_back;

use std::fmt;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::BoxFuture;
use prost::Message as _;
use telegraph_proto::account::{AccountId, DeviceId, PublicKey, Username};
use telegraph_proto::identity::{AddressBody, SignedStatement, StatementKind};
use telegraph_proto::statement::{self, StatementError};
use tokio::sync::{Notify, broadcast, watch};

use crate::config::MessengerConfig;
use crate::model::directory::{Contact, Directory, DirectoryError};
use crate::model::envelope::Sender;
use crate::model::event::{Event, Events};
use crate::model::message::{DeliveryStage, MessageId};
use crate::model::progress::Progress;
use crate::model::time::Time;
use crate::store::Store;
use crate::store::delivery::outbox::Origin;
use crate::store::devices::handover::Sighting;
use crate::store::error::StoreError;
use crate::store::people::peer::{Peer, PinResult};
use crate::transport::paths::Paths;
use crate::transport::tls::Identity;
use crate::transport::ways_back::WaysBack;

/// Shared state of one account's messenger on one device: its identity, its store, and the
/// directory that it queries.
pub(crate) struct MessengerContext {
    pub(crate) config: MessengerConfig,
    pub(crate) store: Store,
    pub(crate) identity: Identity,
    pub(crate) sender: Sender,
    pub(crate) cluster_id: [u8; 16],
    pub(crate) events: Events,
    pub(crate) directory: Arc<dyn Directory>,
    /// Notified when a conversation has followed to a new key.
    pub(crate) rekeyed: Notify,
    address_statement: Mutex<Option<SignedStatement>>,
    /// Addresses of a duplicate: another messenger with our own key, which has connected.
    duplicate: Mutex<Option<Vec<SocketAddr>>>,
    pub(crate) progress: Progress,
    /// Notified when a transfer may have to start or stop.
    pub(crate) files_changed: Notify,
    /// Numbers of peers that can be reached again, for downloads that wait; `None` for all.
    pub(crate) returned: broadcast::Sender<Option<u64>>,
    /// Changes whenever a user is blocked, whose connections have to end.
    pub(crate) blocks: watch::Sender<()>,
    pub(crate) ways_back: WaysBack,
    pub(crate) paths: Paths,
    time: Mutex<Time>,
}

/// Error of a failed lookup of a user.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LookupError {
    #[error(transparent)]
    Directory(#[from] DirectoryError),

    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Components of an [`MessengerContext`].
pub(crate) struct MessengerParts {
    pub(crate) config: MessengerConfig,
    pub(crate) store: Store,
    pub(crate) identity: Identity,
    pub(crate) sender: Sender,
    pub(crate) cluster_id: [u8; 16],
    pub(crate) directory: Arc<dyn Directory>,
    /// Last reading of the clock that the store has.
    pub(crate) time: Time,
}

impl MessengerContext {
    pub(crate) fn new(parts: MessengerParts) -> Self {
        let MessengerParts { config, store, identity, sender, cluster_id, directory, time } = parts;
        Self {
            ways_back: WaysBack::new(config.hidden),
            config,
            store,
            identity,
            sender,
            cluster_id,
            directory,
            events: Events::default(),
            address_statement: Mutex::default(),
            duplicate: Mutex::default(),
            progress: Progress::default(),
            files_changed: Notify::new(),
            rekeyed: Notify::new(),
            returned: broadcast::Sender::new(64),
            blocks: watch::Sender::default(),
            paths: Paths::default(),
            time: Mutex::new(time),
        }
    }

    /// Looks up a name in the directory, and stores the answer.
    pub(crate) async fn look_up(&self, name: &Username) -> Result<PinResult, LookupError> {
        let contact = self.query_name(name).await?;
        self.store_contact(contact).await
    }

    /// Asks the directory about a name. Stores nothing, and so is cancel safe.
    pub(crate) async fn query_name(&self, name: &Username) -> Result<Contact, LookupError> {
        let contact = self.query(self.directory.lookup(name)).await?;
        if contact.username != *name {
            return Err(invalid_answer("the server returned a different user").into());
        }
        Ok(contact)
    }

    /// Looks up an account in the directory, and stores the answer.
    pub(crate) async fn look_up_account(
        &self,
        account: &AccountId,
    ) -> Result<PinResult, LookupError> {
        let contact = self.query_account(account).await?;
        self.store_contact(contact).await
    }

    /// Asks the directory about an account. Stores nothing, and so is cancel safe.
    pub(crate) async fn query_account(&self, account: &AccountId) -> Result<Contact, LookupError> {
        let contact = self.query(self.directory.by_account(account)).await?;
        if contact.account_id != *account {
            return Err(invalid_answer("the server returned a different user").into());
        }
        Ok(contact)
    }

    async fn query(
        &self,
        answer: BoxFuture<'_, Result<Contact, DirectoryError>>,
    ) -> Result<Contact, LookupError> {
        let contact = answer.await?;
        if contact.account_id != contact.public_key.account_id() {
            return Err(invalid_answer("the returned account id does not match its key").into());
        }

        Ok(contact)
    }

    /// Returns our own signed address statement.
    pub(crate) fn address_statement(&self) -> Option<SignedStatement> {
        self.address_statement.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn set_address_statement(&self, statement: SignedStatement) {
        let addresses = addresses_in(&statement);
        let before = self
            .address_statement
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .replace(statement);
        if before.as_ref().map(addresses_in) != Some(addresses) {
            self.paths.record_move();
        }
    }

    /// Records that another messenger with our own key has connected, and the addresses it
    /// announced.
    pub(crate) fn record_duplicate(&self, addresses: Vec<SocketAddr>) {
        *self.duplicate.lock().unwrap_or_else(PoisonError::into_inner) = Some(addresses);
    }

    /// Returns the addresses of the last [`MessengerContext::record_duplicate`], and clears them.
    pub(crate) fn take_duplicate(&self) -> Option<Vec<SocketAddr>> {
        self.duplicate.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Verifies an address statement signed with `key`. Returns its usable addresses and its
    /// sequence number.
    pub(crate) fn verify_address(
        &self,
        statement: &SignedStatement,
        key: &PublicKey,
    ) -> Result<(Vec<SocketAddr>, u64), StatementError> {
        let kind = StatementKind::Address;
        let body: AddressBody = statement::verify(statement, &self.cluster_id, kind, key)?;
        let addresses = body.addresses.iter().filter_map(|address| address.parse().ok());
        Ok((addresses.filter(|address| is_dialable(*address)).collect(), statement.sequence))
    }

    /// Stores the addresses if they are newer than the known ones; otherwise does nothing.
    pub(crate) async fn update_address(
        &self,
        peer: u64,
        addresses: Vec<SocketAddr>,
        sequence: u64,
    ) -> Result<(), StoreError> {
        let update = self.store.write(move |view| {
            let mut peer = view.peer(peer)?;
            if sequence > peer.address_sequence {
                peer.set_addresses(&addresses, sequence);
                view.put_peer(&peer)?;
            }
            Ok(())
        });
        update.await
    }

    /// Records the device that a verified address statement names, unless a newer one is known.
    /// Returns whether that is the peer's present device.
    pub(crate) async fn meet(
        &self,
        peer: u64,
        statement: &SignedStatement,
        has_accepted: bool,
    ) -> Result<bool, StoreError> {
        let body = AddressBody::decode(&statement.body[..]).unwrap_or_default();
        let Ok(device) = DeviceId::from_slice(&body.device_id) else { return Ok(false) };
        let seen = Sighting { device, since_unix_ms: body.issued_unix_ms, has_accepted };
        let (known, origin) = (self.store.read_now(|view| view.peer(peer))?, self.origin());
        let is_present = statement.sequence >= known.address_sequence;
        if is_present && seen.is_news(&known) {
            self.store.write(move |view| view.meet(origin, peer, seen)).await?;
        }
        Ok(is_present)
    }

    /// Records whether a contact's account is gone, and reports it if that is new.
    pub(crate) async fn set_gone(&self, peer: &Peer, is_gone: bool) -> Result<(), StoreError> {
        if peer.is_known && peer.state.is_gone != is_gone {
            let number = peer.number;
            let set = move |peer: &mut Peer| {
                peer.state.is_gone = is_gone;
                Ok(())
            };
            self.store.write(move |view| view.update_peer(number, set)).await?;
            if is_gone {
                self.events.send(&Event::ContactGone { with: peer.correspondent() });
            }
        }
        Ok(())
    }

    /// Reports the new stage of a message to `peer`.
    pub(crate) fn report_stage(
        &self,
        peer: u64,
        id: MessageId,
        stage: DeliveryStage,
        is_request: bool,
    ) {
        self.progress.report(peer, id, (stage.clone(), is_request));
        self.events.send(&Event::StageChanged { id, stage });
    }

    /// Accepts and unblocks a user.
    pub(crate) async fn accept(&self, peer: u64) -> Result<Peer, StoreError> {
        let (origin, is_hidden) = (self.origin(), self.config.hidden);
        let accept = self.store.write(move |view| {
            view.update_peer(peer, |peer| {
                (peer.is_blocked, peer.state.controls) = (false, 0);
                peer.state.is_deleted = false;
                view.make_known(peer)?;
                if is_hidden { Ok(()) } else { view.share_profile(origin, peer) }
            })
        });
        let peer = accept.await?;
        self.events.send(&Event::ContactAccepted { account_id: peer.account_id() });
        Ok(peer)
    }

    /// Records that a peer has accepted our user, if it says so and that is new.
    pub(crate) async fn record_acceptance(
        &self,
        peer: &Peer,
        has_accepted: bool,
    ) -> Result<(), StoreError> {
        let number = peer.number;
        if has_accepted && peer.state.awaits_acceptance {
            self.store.write(move |view| view.set_awaiting(number, false)).await?;
        }
        Ok(())
    }

    /// Returns `false` if a connection would reveal a hidden user who has sent nothing to `peer`.
    pub(crate) fn may_connect(&self, peer: u64) -> bool {
        let is_open = !self.config.hidden || self.ways_back.get(peer).is_some();
        is_open || self.store.read_now(|view| view.has_users_envelopes(peer)).unwrap_or(false)
    }

    /// Lets a hidden messenger receive from `peer` from now on.
    pub(crate) fn receive_from(&self, peer: u64) {
        if self.config.hidden {
            self.ways_back.keep(peer);
        }
    }

    pub(crate) fn unix_ms(&self) -> u64 {
        self.time().latest()
    }

    pub(crate) fn origin(&self) -> Origin {
        Origin { sender: self.sender, unix_ms: self.unix_ms() }
    }
}

impl fmt::Debug for MessengerContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MessengerContext").field("sender", &self.sender).finish_non_exhaustive()
    }
}

/// Returns `true` if an address can belong to a single peer: not if its port is 0, or if it is an
/// unspecified or multicast address.
fn is_dialable(address: SocketAddr) -> bool {
    address.port() != 0 && !address.ip().is_unspecified() && !address.ip().is_multicast()
}

fn addresses_in(statement: &SignedStatement) -> Vec<String> {
    AddressBody::decode(&statement.body[..]).unwrap_or_default().addresses
}

fn invalid_answer(what: &str) -> DirectoryError {
    DirectoryError::Unavailable(format!("{what}; tell the server's operator"))
}
