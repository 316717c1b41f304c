//! Question to the directory about the address of a peer, and about a change of its key.

use crate::context::{LookupError, MessengerContext};
use crate::delivery::error::DeliveryError;
use crate::model::directory::{Contact, DirectoryError};
use crate::store::people::peer::Peer;

/// Asks the directory. Stores nothing, and so is cancel safe.
pub(super) async fn ask(context: &MessengerContext, peer: Peer) -> Result<Contact, LookupError> {
    match &peer.username {
        Some(name) => context.query_name(name).await,
        None => context.query_account(&peer.account_id()).await,
    }
}

/// Stores the answer, and updates `peer`. Without an answer, the known data stays in use.
pub(super) async fn learn(
    context: &MessengerContext,
    peer: &mut Peer,
    answer: Result<Contact, LookupError>,
) -> Result<(), DeliveryError> {
    match answer {
        Ok(contact) => drop(context.store_contact(contact).await?),
        Err(LookupError::Directory(DirectoryError::Unknown)) if peer.username.is_some() => {
            context.set_gone(peer, true).await?;
        }
        Err(error) => {
            tracing::debug!(peer = peer.number, %error, "failed to look up a peer");
        }
    }
    *peer = context.store.read_now(|view| view.peer(peer.number))?;
    Ok(())
}
