//! Changes to a message that reach this device apart from it: before its import, or in an export
//! of a message that is here. The later edit or reaction wins, and a deletion for both always does.

use prost::Message as _;
use telegraph_proto::peer::Content;
use telegraph_proto::peer::content::Kind;

use crate::model::conversation::UpdateKind;
use crate::model::message::MessageId;
use crate::store::amendment::is_changeable;
use crate::store::error::StoreError;
use crate::store::history::message::{CHUNK, OWN};
use crate::store::people::peer::Peer;
use crate::store::rows::record::{MessageRow, with_content};
use crate::store::rows::table::{Order, Table, WritableRows};
use crate::store::rows::view::{View, decode_record};

/// Beginning of the keys of [`Changes`] in [`Table::Meta`].
pub(in crate::store) const CHANGES: &[u8] = b"changes";
/// Size of a kept edit that counts as one further control message.
const CONTROL_BYTES: u64 = 128;
/// Number of control messages from which no receipt is kept. Receipts have no other limit.
const MAX_RECEIPTS: u64 = 10_000;

/// Changes to a message that is not here. Times are those of their arrival, or 0.
#[derive(Clone, PartialEq, prost::Message)]
struct Changes {
    #[prost(bool, tag = "1")]
    is_deleted: bool,
    #[prost(message, optional, tag = "2")]
    edit: Option<Content>,
    #[prost(uint64, tag = "3")]
    edited_unix_ms: u64,
    #[prost(string, tag = "4")]
    reaction: String,
    #[prost(uint64, tag = "5")]
    reacted_unix_ms: u64,
    #[prost(uint64, tag = "6")]
    read_unix_ms: u64,
}

impl<C: WritableRows> View<'_, C> {
    /// Keeps a change from `peer` for the import of its message. The caller has to save the peer.
    pub(crate) fn keep_change(
        &self,
        peer: &mut Peer,
        (author, id): (u64, &[u8]),
        content: &Content,
        now_unix_ms: u64,
    ) -> Result<(), StoreError> {
        let Ok(id) = MessageId::from_slice(id) else { return Ok(()) };
        // No text is kept of a message that was removed here, or that may have to disappear.
        let keeps_text = peer.state.timer_seconds == 0 && self.row_of(author, id)?.is_none();
        self.update_changes(&self.changes_key(peer.number, author, id), |it| match &content.kind {
            Some(Kind::DeletionOf(_)) => *it = Changes { is_deleted: true, ..Changes::default() },
            Some(Kind::Reaction(new)) => {
                (it.reaction, it.reacted_unix_ms) = (new.emoji.clone(), now_unix_ms);
            }
            _ if keeps_text => {
                peer.state.controls += content.encoded_len() as u64 / CONTROL_BYTES;
                (it.edit, it.edited_unix_ms) = (Some(content.clone()), now_unix_ms);
            }
            _ => {}
        })
    }

    /// Keeps a read receipt for the import of its message, and saves the peer.
    pub(crate) fn keep_receipt(
        &self,
        peer: &mut Peer,
        id: &[u8],
        unix_ms: u64,
    ) -> Result<(), StoreError> {
        if let Ok(id) = MessageId::from_slice(id)
            && peer.state.controls < MAX_RECEIPTS
            && self.row_of(OWN, id)?.is_none()
        {
            let key = self.changes_key(peer.number, OWN, id);
            self.update_changes(&key, |it| it.read_unix_ms = unix_ms)?;
            peer.state.controls += 1;
            self.put_peer(peer)?;
        }
        Ok(())
    }

    /// Keeps the deletion of a message whose place is removed, so that no import brings its text.
    pub(crate) fn keep_deletion(&self, record: &MessageRow) -> Result<(), StoreError> {
        let deleted = Changes { is_deleted: true, ..Changes::default() };
        self.update_changes(&self.changes_key_of(record)?, |it| *it = deleted)
    }

    /// Removes the kept edits that arrived before `limit`, from a key on. Returns the next key if
    /// more may follow.
    pub(crate) fn remove_old_edits(
        &self,
        from: &[u8],
        limit: u64,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let last = [CHANGES, [0xff_u8; 64].as_slice()].concat();
        let rows = self.rows.scan(Table::Meta, from, &last, Order::Ascending, CHUNK)?;
        for (key, _) in &rows {
            if self.changes(key)?.is_some_and(|it| it.edit.is_some() && it.edited_unix_ms < limit) {
                self.update_changes(key, |it| it.edit = None)?;
            }
        }
        Ok(rows.get(CHUNK - 1).map(|(key, _)| key.clone()))
    }

    /// Applies the changes that were kept for a message which is about to be imported.
    pub(crate) fn apply_kept(&self, record: &mut MessageRow) -> Result<(), StoreError> {
        let key = self.changes_key_of(record)?;
        let Some(kept) = self.changes(&key)? else { return Ok(()) };
        self.rows.remove(Table::Meta, &key)?;
        adopt_stage(record, kept.read_unix_ms, kept.read_unix_ms);
        if !is_changeable(record)? {
            return Ok(());
        }
        if kept.is_deleted {
            record.envelope = with_content(&record.envelope, &Content::default())?;
            record.set_deleted(0);
        }
        if let Some(Content { text, spans, .. }) = kept.edit
            && kept.edited_unix_ms > record.edited_unix_ms
            && !record.is_unknown
        {
            let content = Content { text, spans, ..record.open()?.1 };
            record.envelope = with_content(&record.envelope, &content)?;
            record.edited_unix_ms = kept.edited_unix_ms;
        }
        if kept.reacted_unix_ms > record.their_reaction_unix_ms {
            record.their_reaction = kept.reaction;
            record.their_reaction_unix_ms = kept.reacted_unix_ms;
        }
        Ok(())
    }

    /// Merges an exported message into the one in `row`, and sends nothing. Returns whether that
    /// has changed, and whether its text or a reaction still differs.
    pub(crate) fn merge_message(
        &self,
        row: u64,
        before: &MessageRow,
        other: &MessageRow,
    ) -> Result<(bool, bool), StoreError> {
        let (peer, mut record) = (self.peer(before.peer)?, before.clone());
        adopt_stage(&mut record, other.delivered_unix_ms, other.read_unix_ms);
        if before.is_unread() && !record.is_unread() {
            record.is_read_privately = other.is_read_privately;
            self.set_unread(peer.number, row, false)?;
        }
        if record != *before {
            self.save_message(UpdateKind::Stage, &peer, row, &record)?;
        }
        if is_changeable(&record)? {
            self.merge_content(&peer, row, &mut record, other)?;
        }
        if record.is_outgoing && record.envelope != before.envelope {
            self.replace_queued(row, &record)?;
        }
        let differs = record.open()?.1.text != other.open()?.1.text
            || record.own_reaction != other.own_reaction
            || record.their_reaction != other.their_reaction;
        Ok((record != *before, differs))
    }

    fn merge_content(
        &self,
        peer: &Peer,
        row: u64,
        record: &mut MessageRow,
        other: &MessageRow,
    ) -> Result<(), StoreError> {
        if other.is_deleted {
            record.is_cancelled |= record.is_outgoing && record.delivered_unix_ms == 0;
            return self.delete(peer, row, record, other.read_unix_ms);
        }
        // A message that has arrived here after the edit came with its new text.
        if other.edited_unix_ms > record.edited_unix_ms
            && other.edited_unix_ms >= record.added_unix_ms()?
            && !(record.is_unknown || other.is_unknown)
        {
            self.edit(peer, row, record, &other.open()?.1, other.edited_unix_ms)?;
        }
        let own = adopt_reaction(
            (&mut record.own_reaction, &mut record.own_reaction_unix_ms),
            (&other.own_reaction, other.own_reaction_unix_ms),
        );
        let theirs = adopt_reaction(
            (&mut record.their_reaction, &mut record.their_reaction_unix_ms),
            (&other.their_reaction, other.their_reaction_unix_ms),
        );
        if own || theirs {
            self.save_message(UpdateKind::Reacted, peer, row, record)?;
        }
        Ok(())
    }

    fn changes_key(&self, peer: u64, author: u64, id: MessageId) -> Vec<u8> {
        [CHANGES, &self.id_key(author, id), &peer.to_be_bytes()].concat()
    }

    fn changes_key_of(&self, record: &MessageRow) -> Result<Vec<u8>, StoreError> {
        let author = if record.is_outgoing { OWN } else { record.peer };
        Ok(self.changes_key(record.peer, author, record.id()?))
    }

    fn changes(&self, key: &[u8]) -> Result<Option<Changes>, StoreError> {
        let sealed = self.rows.get(Table::Meta, key)?;
        sealed.map(|it| decode_record(&self.sealer.open(Table::Meta, key, &it)?)).transpose()
    }

    fn update_changes(
        &self,
        key: &[u8],
        update: impl FnOnce(&mut Changes),
    ) -> Result<(), StoreError> {
        let mut changes = self.changes(key)?.unwrap_or_default();
        if !changes.is_deleted {
            update(&mut changes);
        }
        self.rows.put(
            Table::Meta,
            key,
            &self.sealer.seal(Table::Meta, key, &changes.encode_to_vec())?,
        )
    }
}

/// Advances a message to a stage that it has reached elsewhere.
fn adopt_stage(record: &mut MessageRow, delivered_unix_ms: u64, read_unix_ms: u64) {
    if record.delivered_unix_ms == 0 && delivered_unix_ms > 0 && !record.is_cancelled {
        record.delivered_unix_ms = delivered_unix_ms;
        record.failed.clear();
    }
    if record.read_unix_ms == 0 && read_unix_ms > 0 {
        record.read_at(read_unix_ms);
    }
}

/// Takes the other reaction if it is later. One without a time only fills a blank.
fn adopt_reaction((emoji, unix_ms): (&mut String, &mut u64), other: (&str, u64)) -> bool {
    let is_later = (other.1, !other.0.is_empty()) > (*unix_ms, !emoji.is_empty());
    if is_later {
        (*emoji, *unix_ms) = (other.0.to_owned(), other.1);
    }
    is_later
}
