//! Edits, deletions and reactions that were undelivered at an export. The importing device sends
//! them under their old ids, so a contact who has got one since then ignores it.

use prost::Message as _;
use telegraph_proto::account::AccountId;
use telegraph_proto::peer::Content;
use telegraph_proto::peer::content::Kind;

use crate::model::content::{self, of_kind};
use crate::model::message::MessageId;
use crate::store::delivery::outbox::{Origin, Queued};
use crate::store::error::StoreError;
use crate::store::history::message::OWN;
use crate::store::people::peer::Peer;
use crate::store::rows::record::{content_of, decode};
use crate::store::rows::table::{Rows, Table, WritableRows};
use crate::store::rows::view::View;

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct UnsentChange {
    /// Account of the recipient.
    #[prost(bytes = "vec", tag = "1")]
    to: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    id: Vec<u8>,
    /// Content without its text, which may be that of a disappearing message.
    #[prost(message, required, tag = "3")]
    content: Content,
}

impl<R: Rows> View<'_, R> {
    /// Returns the changes in the outbox.
    pub(crate) fn unsent_changes(&self) -> Result<Vec<UnsentChange>, StoreError> {
        let mut found = Vec::new();
        for peer in self.peers_in(Table::Outbox)? {
            let to = self.peer(peer)?.account_id().as_bytes().to_vec();
            for Queued { id, entry, .. } in
                self.queued(peer, |it| it.entry.is_control && !it.entry.is_repetition)?
            {
                let id = id.to_vec();
                match content_of(&decode(&entry.envelope)?)?.kind {
                    // It only fills the number of a replaced envelope.
                    Some(Kind::DeletionOf(target)) if target == id => {}
                    Some(kind @ (Kind::DeletionOf(_) | Kind::EditOf(_) | Kind::Reaction(_))) => {
                        found.push(UnsentChange { to: to.clone(), id, content: of_kind(kind) });
                    }
                    _ => {}
                }
            }
        }
        Ok(found)
    }

    /// Returns the row that a change concerns, and the change with the text or reaction that holds
    /// here, which may be a later one. Only a deletion is sent for a missing or unsent message.
    fn as_of_now(
        &self,
        peer: &Peer,
        change: &Content,
    ) -> Result<Option<(u64, Content)>, StoreError> {
        let found = match &change.kind {
            Some(Kind::DeletionOf(_)) => return Ok(Some((0, change.clone()))),
            Some(Kind::EditOf(id)) => self.find_in(peer, OWN, id)?,
            Some(Kind::Reaction(it)) => {
                let author = if it.is_own_message { OWN } else { peer.number };
                self.find_in(peer, author, &it.message_id)?
            }
            _ => None,
        };
        let found = found.filter(|(_, it)| !it.is_deleted && it.delivered_unix_ms > 0);
        let Some((row, record)) = found else { return Ok(None) };
        let mut change = change.clone();
        if let Some(Kind::Reaction(reaction)) = &mut change.kind {
            reaction.emoji = record.own_reaction;
        } else {
            let Content { text, spans, .. } = record.open()?.1;
            (change.text, change.spans) = (text, spans);
        }
        Ok(Some((row, change)))
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Queues each valid change of an export once. Returns their recipients.
    pub(crate) fn send_changes(
        &self,
        origin: Origin,
        changes: &[UnsentChange],
    ) -> Result<Vec<u64>, StoreError> {
        let mut recipients = Vec::new();
        for change in changes {
            if let Ok(to) = AccountId::from_slice(&change.to)
                && let Ok(id) = MessageId::from_slice(&change.id)
                && let Some(mut peer) = self.peer_of(&to)?
                && peer.is_known
                && !peer.state.is_superseded
                && self.row_of(OWN, id)?.is_none()
                && let Some((row, current)) = self.as_of_now(&peer, &change.content)?
                && content::parse(&current.encode_to_vec()).is_ok()
            {
                self.enqueue(origin, &mut peer, row, id, &current)?;
                self.put_number(Table::Ids, &self.id_key(OWN, id), 0)?;
                self.put_peer(&peer)?;
                recipients.push(peer.number);
            }
        }
        Ok(recipients)
    }
}
