//! From an answer of the directory to a pinned key.

use crate::context::{LookupError, MessengerContext, invalid_answer, is_dialable};
use crate::model::directory::{Confirmation, Contact};
use crate::model::event::Event;
use crate::store::delivery::outbox::Origin;
use crate::store::people::peer::PinResult;

impl MessengerContext {
    /// Pins the key of a user, unless the name is pinned already. A pin needs no confirmation, and
    /// an answer that the directory refuses does not disturb it.
    pub(crate) async fn store_contact(&self, contact: Contact) -> Result<PinResult, LookupError> {
        let pinned = self.store.read_now(|view| view.peer_named(&contact.username))?;
        if pinned.as_ref().is_some_and(|it| it.account_id() == contact.account_id) {
            return self.pin(contact, Confirmation::Unchecked).await;
        }
        match (Box::pin(self.confirm_contact(contact)).await, pinned) {
            (Err(LookupError::Directory(_)), Some(peer)) => {
                Ok(PinResult::KeyChanged { peer, is_new_key: false })
            }
            (result, _) => result,
        }
    }

    /// Lets the directory judge a key, and then pins it.
    pub(crate) async fn confirm_contact(&self, contact: Contact) -> Result<PinResult, LookupError> {
        let (pinned, owner) = self.store.read_now(|view| {
            Ok((view.peer_named(&contact.username)?, view.peer_of(&contact.account_id)?))
        })?;
        if owner.is_some_and(|it| it.state.is_retired) {
            return Err(invalid_answer("the server names a key that its owner replaced").into());
        }
        let is_change = pinned.is_some_and(|it| it.account_id() != contact.account_id);
        let judgement = self.directory.confirm(&contact, is_change).await?;
        self.pin(contact, judgement).await
    }

    pub(crate) async fn pin(
        &self,
        mut contact: Contact,
        judgement: Confirmation,
    ) -> Result<PinResult, LookupError> {
        contact.addresses.retain(|address| is_dialable(*address));
        let (account_id, username, sender) =
            (contact.account_id, contact.username.clone(), self.sender);
        self.paths.record_presence(account_id, contact.is_online);
        let retires = !judgement.handovers().is_empty();
        let origin = Origin { sender, unix_ms: self.unix_ms() };
        let pin = self.store.write(move |view| {
            if account_id == sender.account_id {
                let mut own = view.peer_with_key(&contact.public_key)?;
                own.state.is_self = true;
                view.put_peer(&own)?;
            }
            view.pin_judged(origin, &contact, &judgement)
        });
        let (result, has_followed) = pin.await?;
        if retires {
            self.blocks.send_replace(());
            self.files_changed.notify_one();
            self.progress.recheck();
        }
        match &result {
            PinResult::Pinned { peer, .. } if has_followed && peer.is_contact() => {
                let (with, since_unix_ms) = (peer.correspondent(), peer.state.new_since_unix_ms);
                self.rekeyed.notify_one();
                self.events.send(&Event::ContactRekeyed { with, since_unix_ms });
                // The new key may have written as a stranger.
                self.events.send(&Event::ContactAccepted { account_id });
            }
            PinResult::Pinned { is_newly_named, .. } if *is_newly_named || has_followed => {
                self.events.send(&Event::ContactNamed { account_id, username });
            }
            PinResult::KeyChanged { is_new_key: true, .. } => {
                tracing::warn!(
                    %username,
                    "the server reports a new key; the saved one stays, so check this user's key \
                     with `telegraph verify`"
                );
                self.progress.recheck();
                self.events.send(&Event::ContactHeld { username, new_account_id: account_id });
            }
            PinResult::Pinned { .. } | PinResult::KeyChanged { .. } => {}
        }
        Ok(result)
    }
}
