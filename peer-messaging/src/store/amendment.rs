//! Edits, deletions and reactions, by our user and by others.
//!
//! A pending message may have reached its recipient already: the answer can be lost, or the process
//! killed before it is recorded. A change to it therefore does two things. It replaces what waits
//! in the outbox, so that the old text does not leave any more, and it sends a control message,
//! which has no effect on a recipient that never had the old text.

pub(super) mod merge;

use telegraph_proto::peer::content::Kind;
use telegraph_proto::peer::file_status::Decision;
use telegraph_proto::peer::{Content, Reaction};

use crate::model::content::of_kind;
use crate::model::conversation::UpdateKind;
use crate::model::message::MessageId;
use crate::store::delivery::outbox::Origin;
use crate::store::error::StoreError;
use crate::store::history::message::OWN;
use crate::store::people::peer::Peer;
use crate::store::rows::record::{MessageRow, content_of, decode, id_of, with_content};
use crate::store::rows::table::WritableRows;
use crate::store::rows::view::View;

/// Number of control messages that a change of an indexed message counts for, because it rewrites a
/// part of the index.
const INDEXED_CHANGE_COST: u64 = 100;

/// Change that our user makes to a message.
#[derive(Clone)]
pub(crate) enum Amendment {
    /// Replaces text and formatting by those of this content.
    Edit(Box<Content>),
    React(String),
    Cancel,
    DeleteForBoth,
    DeleteForMe,
}

/// Reason why a message cannot be changed. Nothing was changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AmendError {
    /// The other user wrote the message.
    #[error("you cannot change somebody else's message: you can delete it for yourself")]
    NotAuthor,
    /// The message was deleted, or sets the timer.
    #[error("a deleted message, or one that sets the timer, cannot be changed: send a new one")]
    Unchangeable,
    /// The message is no longer pending.
    #[error(
        "the message is delivered already: you can delete it for both, but no longer cancel it"
    )]
    Delivered,
    /// The other user is a stranger, or is blocked.
    #[error("cannot send this to a stranger or to a blocked user: accept them first")]
    NotAContact,
    /// The message was exchanged with a key that one of the two no longer has.
    #[error(
        "the message belongs to a former key, and can no longer be changed or resent: you can \
         delete it for yourself"
    )]
    KeyReplaced,
}

impl<C: WritableRows> View<'_, C> {
    /// Applies a change of our user to the message in `row`, and sends it.
    pub(crate) fn amend(
        &self,
        origin: Origin,
        (row, mut record): (u64, MessageRow),
        amendment: &Amendment,
    ) -> Result<Result<(), AmendError>, StoreError> {
        let (mut peer, id) = (self.peer(record.peer)?, record.id()?.to_vec());
        let (envelope, own) = (decode(&record.envelope)?, origin.sender.account_id);
        let is_inherited = ![envelope.from_account_id, envelope.to_account_id]
            .iter()
            .any(|it| it == own.as_bytes());
        let control = match amendment {
            Amendment::DeleteForMe => {
                // One that has failed here may have been delivered by the device that exported it.
                if record.is_pending() {
                    // A message that cannot be cancelled is removed all the same.
                    let _ = self.amend(origin, (row, record), &Amendment::Cancel)?;
                }
                if let Some(offer) = self.offer(row)? {
                    self.decide_file(origin, offer, Decision::Removed)?;
                }
                return self.remove_message(row).map(Ok);
            }
            _ if peer.state.is_superseded || is_inherited => {
                return Ok(Err(AmendError::KeyReplaced));
            }
            _ if !is_changeable(&record)? => return Ok(Err(AmendError::Unchangeable)),
            Amendment::React(_) if !peer.is_contact() => return Ok(Err(AmendError::NotAContact)),
            Amendment::React(emoji) => {
                record.own_reaction.clone_from(emoji);
                record.own_reaction_unix_ms = origin.unix_ms;
                self.save_message(UpdateKind::Reacted, &peer, row, &record)?;
                let (is_own_message, emoji) = (record.is_outgoing, emoji.clone());
                of_kind(Kind::Reaction(Reaction { message_id: id, is_own_message, emoji }))
            }
            _ if !record.is_outgoing => return Ok(Err(AmendError::NotAuthor)),
            Amendment::Edit(new) => {
                self.edit(&peer, row, &mut record, new, origin.unix_ms)?;
                self.replace_queued(row, &record)?;
                Content { kind: Some(Kind::EditOf(id)), ..(**new).clone() }
            }
            Amendment::Cancel if record.delivered_unix_ms > 0 => {
                return Ok(Err(AmendError::Delivered));
            }
            Amendment::Cancel | Amendment::DeleteForBoth => {
                record.is_cancelled = record.delivered_unix_ms == 0;
                self.delete(&peer, row, &mut record, origin.unix_ms)?;
                self.replace_queued(row, &record)?;
                of_kind(Kind::DeletionOf(id))
            }
        };
        self.enqueue(origin, &mut peer, row, MessageId::generate(), &control)?;
        self.put_peer(&peer).map(Ok)
    }

    /// Applies the effect that a content from `peer` has on other data. A change to a message that
    /// the peer may not change has none, and one to a missing message waits for an import. The
    /// caller has to save the peer.
    pub(crate) fn apply_incoming(
        &self,
        peer: &mut Peer,
        content: &Content,
        now_unix_ms: u64,
    ) -> Result<(), StoreError> {
        let (author, id) = match &content.kind {
            Some(Kind::EditOf(id) | Kind::DeletionOf(id)) => (peer.number, id),
            Some(Kind::Reaction(it)) => {
                (if it.is_own_message { peer.number } else { OWN }, &it.message_id)
            }
            Some(Kind::FileStatus(it)) => {
                let found = self.find_in(
                    peer,
                    if it.is_own_message { peer.number } else { OWN },
                    &it.message_id,
                )?;
                return found.map_or(Ok(()), |(row, _)| self.record_decision(row, it.decision()));
            }
            Some(Kind::Profile(profile)) => {
                peer.state.display_name.clone_from(&profile.display_name);
                self.journal_message(UpdateKind::Conversation, peer, peer.number);
                return Ok(());
            }
            Some(Kind::Timer(timer)) => {
                let state = &mut peer.state;
                (state.timer_revision, state.timer_seconds) = (timer.revision, timer.seconds)
                    .max((state.timer_revision, state.timer_seconds));
                self.journal_message(UpdateKind::Conversation, peer, peer.number);
                return Ok(());
            }
            Some(Kind::File(_) | Kind::ContactRequest(_)) | None => return Ok(()),
        };
        let Some((row, mut record)) = self.find_in(peer, author, id)? else {
            return self.keep_change(peer, (author, id), content, now_unix_ms);
        };
        if row <= self.indexed()? && !matches!(content.kind, Some(Kind::Reaction(_))) {
            peer.state.controls += INDEXED_CHANGE_COST;
        }
        match &content.kind {
            _ if !is_changeable(&record)? => Ok(()),
            Some(Kind::Reaction(reaction)) => {
                record.their_reaction.clone_from(&reaction.emoji);
                record.their_reaction_unix_ms = now_unix_ms;
                self.save_message(UpdateKind::Reacted, peer, row, &record)
            }
            Some(Kind::DeletionOf(_)) => self.delete(peer, row, &mut record, now_unix_ms),
            // The edit of a newer content has that version itself.
            _ if record.is_unknown => Ok(()),
            _ => self.edit(peer, row, &mut record, content, now_unix_ms),
        }
    }

    pub(super) fn edit(
        &self,
        peer: &Peer,
        row: u64,
        record: &mut MessageRow,
        new: &Content,
        now_unix_ms: u64,
    ) -> Result<(), StoreError> {
        let (_, old) = record.open()?;
        if (&old.text, &old.spans) == (&new.text, &new.spans) {
            return Ok(());
        }
        let content = Content { text: new.text.clone(), spans: new.spans.clone(), ..old };
        self.replace_content(row, record, &content)?;
        record.edited_unix_ms = now_unix_ms;
        self.save_message(UpdateKind::Edited, peer, row, record)
    }

    /// Leaves only the place of a message in the history.
    pub(super) fn delete(
        &self,
        peer: &Peer,
        row: u64,
        record: &mut MessageRow,
        now_unix_ms: u64,
    ) -> Result<(), StoreError> {
        if record.is_unread() {
            self.set_unread(peer.number, row, false)?;
        }
        self.start_timer(row, record, now_unix_ms)?;
        self.set_file(row, None)?;
        self.replace_content(row, record, &Content::default())?;
        record.set_deleted(now_unix_ms);
        self.save_message(UpdateKind::Deleted, peer, row, record)
    }

    /// Removes all former texts of a message from the outbox. Envelopes keep their numbers, so that
    /// the recipient sees no gap.
    pub(super) fn replace_queued(&self, row: u64, record: &MessageRow) -> Result<(), StoreError> {
        for (sequence, mut entry) in self.queued_for(row, record)? {
            let envelope = decode(&entry.envelope)?;
            let id = id_of(&envelope)?;
            let is_edit = matches!(content_of(&envelope)?.kind, Some(Kind::EditOf(_)));
            let content = if record.is_deleted || is_edit {
                self.count_pending(record.peer, -i64::from(!entry.is_control))?;
                entry.is_control = true;
                of_kind(Kind::DeletionOf(id.to_vec()))
            } else if entry.is_control && id != record.id()? {
                continue;
            } else {
                record.open()?.1
            };
            entry.envelope = with_content(&entry.envelope, &content)?;
            self.put_queued(record.peer, sequence, &entry)?;
        }
        Ok(())
    }
}

/// A change of the timer stays visible, so that neither side can make one unnoticed.
pub(super) fn is_changeable(record: &MessageRow) -> Result<bool, StoreError> {
    Ok(!record.is_deleted && !matches!(record.open()?.1.kind, Some(Kind::Timer(_))))
}
