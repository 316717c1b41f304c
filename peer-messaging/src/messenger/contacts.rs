//! Control over who can leave messages here, and how many: known users, strangers and blocked
//! users.

use telegraph_proto::account::{AccountId, Username};

use crate::context::LookupError;
use crate::delivery::wake::WakeReason;
use crate::messenger::Messenger;
use crate::messenger::error::MessengerError;
use crate::messenger::timers;
use crate::model::content::{ContentError, MAX_TEXT_BYTES, check_label};
use crate::model::conversation::{Conversation, Preferences};
use crate::model::directory::{Confirmation, Contact, DirectoryError};
use crate::model::event::Event;
use crate::model::link::ContactLink;
use crate::model::message::Correspondent;
use crate::store::error::StoreError;
use crate::store::people::peer::{Peer, PinResult};

/// Minimum number of digits that identify an account by its id: as many as are displayed.
const SHORTEST_ID: usize = 8;

impl Messenger {
    /// Returns the conversations with all users, of every standing: pinned ones first, then by
    /// their last message, newest first. Deleted ones are left out, unless the user is blocked.
    pub async fn conversations(&self) -> Result<Vec<Conversation>, MessengerError> {
        self.list(false).await
    }

    /// Like [`Messenger::conversations`], with the contacts whose conversation is deleted.
    pub async fn contacts(&self) -> Result<Vec<Conversation>, MessengerError> {
        self.list(true).await
    }

    /// Removes the messages with a user like [`Messenger::delete_for_me`], and the draft. Key,
    /// verification, standing, nickname, muting and timer stay. The conversation is listed again
    /// after a message, a key that must be accepted, [`Messenger::accept`] or
    /// [`Messenger::set_preferences`].
    ///
    /// If this is interrupted, the running or the next messenger finishes it. Fails like
    /// [`Messenger::conversation`].
    pub async fn delete_conversation(&self, whom: &str) -> Result<(), MessengerError> {
        let unknown = || MessengerError::UnknownContact(whom.to_owned());
        let peer = self.find_stored(whom).await?.ok_or_else(unknown)?.number;
        let context = &self.inner.context;
        context.store.write(move |view| view.begin_deletion(peer)).await?;
        timers::finish_deletions(context).await?;
        context.files_changed.notify_one();
        self.inner.delivery.wake(peer, WakeReason::NewWork);
        Ok(())
    }

    /// Returns `true` if the conversation with a user was deleted, and not taken up again.
    pub fn is_conversation_deleted(&self, account: &AccountId) -> bool {
        let is_deleted = self.inner.context.store.read_now(|view| {
            view.peer_of(account)?.map_or(Ok(false), |peer| view.is_deleted(&peer))
        });
        is_deleted.unwrap_or(false)
    }

    async fn list(&self, with_deleted: bool) -> Result<Vec<Conversation>, MessengerError> {
        let context = &self.inner.context;
        let mut all = context.store.read(move |view| view.conversations(with_deleted)).await?;
        all.iter_mut()
            .flat_map(|it| &mut it.last_message)
            .for_each(|it| context.progress.complete(it));
        Ok(all)
    }

    /// Returns the conversation with a user, who may only have been looked up. Fails like
    /// [`Messenger::accept`], but does not ask the directory.
    pub async fn conversation(&self, whom: &str) -> Result<Conversation, MessengerError> {
        let context = &self.inner.context;
        let peer = self
            .find_stored(whom)
            .await?
            .ok_or_else(|| MessengerError::UnknownContact(whom.to_owned()))?;
        let mut found = context.store.read_now(|view| view.conversation(&peer))?;
        found.last_message.iter_mut().for_each(|it| context.progress.complete(it));
        Ok(found)
    }

    /// Returns `true` if the user `who` was written to or accepted. A message received from a user
    /// does not make the user known.
    pub fn is_known(&self, who: &Username) -> bool {
        matches!(self.peer_named(who), Ok(Some(peer)) if peer.is_known)
    }

    /// Returns `true` if the directory did not know a user any more at the last attempt to deliver.
    /// See [`Event::ContactGone`].
    pub fn is_gone(&self, account: &AccountId) -> bool {
        let peer = self.inner.context.store.read_now(|view| view.peer_of(account));
        matches!(peer, Ok(Some(peer)) if peer.state.is_gone)
    }

    /// Allows a user to continue writing, as an answer does, and unblocks the user. `whom` is a
    /// name, or at least the first eight digits of the account id.
    ///
    /// Fails with [`MessengerError::UnknownContact`] if no user here matches and the directory does
    /// not know the name, and with [`MessengerError::Ambiguous`] if several users match.
    pub async fn accept(&self, whom: &str) -> Result<Correspondent, MessengerError> {
        let peer = self.inner.context.accept(self.find_contact(whom).await?.number).await?;
        // The user may have messages that exceeded the quota. They can be sent now.
        self.inner.delivery.wake(peer.number, WakeReason::Announce);
        Ok(peer.correspondent())
    }

    /// Puts a request aside without notifying its sender. Fails like [`Messenger::accept`], and
    /// with [`MessengerError::NotARequest`] for a known user.
    pub async fn ignore(&self, whom: &str) -> Result<Correspondent, MessengerError> {
        match self.decide(whom, |peer| peer.state.is_ignored = !peer.is_known).await? {
            peer if peer.is_known => Err(MessengerError::NotARequest(whom.to_owned())),
            peer => Ok(peer.correspondent()),
        }
    }

    /// Blocks a user: no more messages are accepted from the user, and none are sent. Stored
    /// messages stay. The user is not notified. `whom` and the errors are those of
    /// [`Messenger::accept`].
    pub async fn block(&self, whom: &str) -> Result<Correspondent, MessengerError> {
        let peer = self.decide(whom, |peer| peer.is_blocked = true).await?;
        // Connections in both directions end, as they do when a user goes offline.
        self.inner.context.blocks.send_replace(());
        self.inner.delivery.wake(peer.number, WakeReason::PeerOnline);
        self.inner.context.progress.recheck();
        Ok(peer.correspondent())
    }

    /// Reverses [`Messenger::block`]. The user's earlier standing applies again.
    pub async fn unblock(&self, whom: &str) -> Result<Correspondent, MessengerError> {
        let peer = self
            .decide(whom, |peer| (peer.is_blocked, peer.state.is_deleted) = (false, false))
            .await?;
        if peer.is_known {
            self.notify_accepted(&peer);
        }
        Ok(peer.correspondent())
    }

    /// Returns the link with which others add our user, whose name is `username`.
    pub fn link(&self, username: Username) -> ContactLink {
        let context = &self.inner.context;
        ContactLink {
            username,
            public_key: context.identity.public_key,
            cluster_id: context.cluster_id,
        }
    }

    /// Pins the key of a link without asking the directory, and accepts the user. If the directory
    /// names another key later, messages are held. Fails with [`MessengerError::ForeignLink`], and
    /// with [`MessengerError::LinkMismatch`] if the name or the key is pinned otherwise.
    pub async fn add_contact(&self, link: ContactLink) -> Result<Correspondent, MessengerError> {
        let context = &self.inner.context;
        let ContactLink { username, public_key, cluster_id } = link;
        if cluster_id != context.cluster_id {
            return Err(MessengerError::ForeignLink);
        }
        let account_id = public_key.account_id();
        let (named, owner) = context
            .store
            .read_now(|view| Ok((view.peer_named(&username)?, view.peer_of(&account_id)?)))?;
        if named.is_some_and(|peer| peer.account_id() != account_id)
            || owner.as_ref().is_some_and(|peer| peer.state.is_retired)
            || owner.and_then(|peer| peer.username).is_some_and(|name| name != username)
        {
            return Err(MessengerError::LinkMismatch(username.to_string()));
        }
        let contact = Contact {
            account_id,
            username,
            public_key,
            addresses: Vec::new(),
            address_sequence: 0,
            is_online: false,
        };
        context
            .pin(contact, Confirmation::Unchecked)
            .await
            .map_err(|error| not_found(error, ""))?;
        self.accept(&account_id.to_string()).await
    }

    /// Changes settings of a conversation, and returns it. Fails like [`Messenger::accept`], and
    /// with [`MessengerError::Content`] if the nickname or the draft is too long.
    pub async fn set_preferences(
        &self,
        whom: &str,
        new: Preferences,
    ) -> Result<Conversation, MessengerError> {
        check_label(new.nickname.as_deref().unwrap_or_default())?;
        if let Some(draft) = new.draft.as_ref().filter(|draft| draft.len() > MAX_TEXT_BYTES) {
            return Err(ContentError::TooLong(draft.len()).into());
        }
        let (store, peer) = (&self.inner.context.store, self.find_contact(whom).await?.number);
        Ok(store.write(move |view| view.conversation(&view.set_preferences(peer, &new)?)).await?)
    }

    /// Returns the display name of our user; empty if there is none.
    pub fn display_name(&self) -> Result<String, MessengerError> {
        Ok(self.inner.context.store.read_now(|view| view.display_name())?)
    }

    /// Sets the display name of our user. Each contact receives it with the next message, and a
    /// stranger when accepted. Fails with [`MessengerError::Content`] beyond 64 bytes.
    pub async fn set_display_name(&self, name: String) -> Result<(), MessengerError> {
        check_label(&name)?;
        Ok(self.inner.context.store.write(move |view| view.set_display_name(&name)).await?)
    }

    /// Reports to a contact that our user is typing, if the contact can be reached now. Repeat it
    /// every few seconds. Nothing is stored or retried.
    pub fn report_typing(&self, to: &Username) {
        let context = &self.inner.context;
        if let Ok(Some(peer)) = context.store.read_now(|view| view.peer_named(to))
            && peer.is_contact()
            && context.config.typing
        {
            self.inner.delivery.wake(peer.number, WakeReason::Typing);
        }
    }

    /// Tries at once to deliver all that waits for a user. A hidden messenger also receives from
    /// the user from now on. Fails like [`Messenger::accept`].
    pub async fn retry_all(&self, whom: &str) -> Result<Correspondent, MessengerError> {
        let peer = self.find_contact(whom).await?;
        self.inner.context.receive_from(peer.number);
        self.inner.delivery.wake(peer.number, WakeReason::PeerMoved);
        Ok(peer.correspondent())
    }

    /// Applies a decision other than acceptance. It frees the space that a request takes from
    /// others.
    async fn decide(&self, whom: &str, change: fn(&mut Peer)) -> Result<Peer, MessengerError> {
        let Peer { number, state, .. } = self.find_contact(whom).await?;
        if state.is_self {
            return Err(MessengerError::OwnAccount);
        }
        let decide = self.inner.context.store.write(move |view| {
            view.update_peer(number, |peer| {
                change(peer);
                view.release_shared_quota(peer)
            })
        });
        Ok(decide.await?)
    }

    /// Reports that a user can write here again, or write more, and announces our address to the
    /// user.
    pub(super) fn notify_accepted(&self, peer: &Peer) {
        let account_id = peer.account_id();
        self.inner.context.events.send(&Event::ContactAccepted { account_id });
        // The user may have messages that exceeded the quota. They can be sent now.
        self.inner.delivery.wake(peer.number, WakeReason::Announce);
    }

    /// Finds a user in the store, or else in the directory.
    pub(super) async fn find_contact(&self, whom: &str) -> Result<Peer, MessengerError> {
        if let Some(peer) = self.find_stored(whom).await? {
            return Ok(peer);
        }
        let name =
            Username::parse(whom).map_err(|_| MessengerError::UnknownContact(whom.to_owned()))?;
        match self.inner.context.look_up(&name).await.map_err(|error| not_found(error, whom))? {
            PinResult::Pinned { peer, .. } | PinResult::KeyChanged { peer, .. } => Ok(peer),
        }
    }

    pub(crate) fn peer_named(&self, who: &Username) -> Result<Option<Peer>, StoreError> {
        self.inner.context.store.read_now(|view| view.peer_named(who))
    }

    /// Finds the user with this name, or whose account id begins with these digits.
    pub(super) async fn find_stored(&self, whom: &str) -> Result<Option<Peer>, MessengerError> {
        let name = Username::parse(whom).ok();
        let id = whom.to_ascii_lowercase();
        let is_id = id.len() >= SHORTEST_ID && id.bytes().all(|digit| digit.is_ascii_hexdigit());
        let matches = self.inner.context.store.read(move |view| {
            let mut matches: Vec<Peer> = Vec::new();
            if is_id {
                let is_meant = |peer: &Peer| peer.account_id().to_string().starts_with(&id);
                matches = view.newest_peers(2, is_meant)?;
            }
            let named = name.map(|name| view.peer_named(&name)).transpose()?.flatten();
            matches.extend(
                named.filter(|named| matches.iter().all(|peer| peer.number != named.number)),
            );
            Ok::<_, StoreError>(matches)
        });
        let mut matches = matches.await?;
        if matches.len() > 1 {
            Err(MessengerError::Ambiguous(whom.to_owned()))
        } else {
            Ok(matches.pop())
        }
    }
}

pub(super) fn not_found(error: LookupError, whom: &str) -> MessengerError {
    match error {
        LookupError::Store(error) => error.into(),
        LookupError::Directory(DirectoryError::Unavailable(why)) => {
            MessengerError::DirectoryUnavailable(why)
        }
        LookupError::Directory(DirectoryError::Unknown) => {
            MessengerError::UnknownContact(whom.to_owned())
        }
    }
}
