//! Journal of the changes to messages and conversations, written in the same commits as these.
//!
//! An entry is a kind and a number, without content. Only a compaction drops old entries, so a
//! reader can resume after any absence, and no reader costs memory.

use crate::model::conversation::{Subject, Update, UpdateKind};
use crate::store::error::StoreError;
use crate::store::people::peer::Peer;
use crate::store::rows::record::JournalRow;
use crate::store::rows::table::{Order, Rows, Table, WritableRows, number};
use crate::store::rows::view::{View, decode_record};

/// Key in [`Table::Meta`] of the last cursor that was dropped.
const DROPPED: &[u8] = b"journal";
/// Number of the newest entries that a compaction keeps at least.
const KEPT: u64 = if cfg!(test) { 10 } else { 10_000 };

impl<R: Rows> View<'_, R> {
    /// Returns the entries with cursors above `after`, up to `last`.
    pub(crate) fn updates(&self, mut after: u64, last: u64) -> Result<Vec<Update>, StoreError> {
        let mut updates = Vec::new();
        while after < last
            && let Some((key, value)) = self.rows_from(Table::Journal, after + 1, 1)?.pop()
        {
            let row: JournalRow = decode_record(&value)?;
            let end = number(&key)?;
            let cursors = end.saturating_sub(row.subjects.len() as u64) + 1..=last;
            for (cursor, (kind, subject)) in cursors.zip(row.kinds.iter().zip(row.subjects)) {
                if cursor > after {
                    let kind = UpdateKind::try_from(*kind)
                        .map_err(|_| StoreError::Damaged("a journal entry has an unknown type"))?;
                    updates.push(Update { cursor, kind, subject: self.subject(kind, subject)? });
                }
            }
            after = end;
        }
        Ok(updates)
    }

    pub(crate) fn first_cursor(&self) -> Result<u64, StoreError> {
        Ok(self.number(Table::Meta, DROPPED)?.unwrap_or(0))
    }

    fn subject(&self, kind: UpdateKind, number: u64) -> Result<Subject, StoreError> {
        if kind == UpdateKind::Conversation {
            return Ok(Subject::Conversation(self.conversation(&self.peer(number)?)?.into()));
        }
        Ok(self.message(number)?.map_or(Subject::Gone(number), |it| Subject::Message(it.into())))
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Records a change, unless it belongs to a request.
    pub(crate) fn journal_message(&self, kind: UpdateKind, peer: &Peer, row: u64) {
        if peer.is_known {
            self.append(kind, row);
        }
    }

    pub(crate) fn journal_conversation(&self, peer: &Peer) {
        self.append(UpdateKind::Conversation, peer.number);
    }

    /// Writes the entries of this transaction. Returns the last cursor.
    pub(crate) fn write_journal(&self) -> Result<u64, StoreError> {
        let row = self.journal.take();
        let cursor = self.highest(Table::Journal)? + row.kinds.len() as u64;
        if !row.kinds.is_empty() {
            self.put_record(Table::Journal, &cursor.to_be_bytes(), &row)?;
        }
        Ok(cursor)
    }

    /// Drops a number of old entries. Returns `false` if there are none.
    pub(crate) fn trim_journal(&self) -> Result<bool, StoreError> {
        let last = self.highest(Table::Journal)?.saturating_sub(KEPT).to_be_bytes();
        let old = self.rows.scan(Table::Journal, &[], &last, Order::Ascending, 16_384)?;
        for (key, _) in &old {
            self.rows.remove(Table::Journal, key)?;
            self.rows.put(Table::Meta, DROPPED, key)?;
        }
        Ok(!old.is_empty())
    }

    fn append(&self, kind: UpdateKind, subject: u64) {
        let mut journal = self.journal.borrow_mut();
        journal.kinds.push(kind.into());
        journal.subjects.push(subject);
    }
}
