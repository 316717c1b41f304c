//! Journal of the changes to messages and conversations, written in the same commits as these.
//!
//! An entry is a kind and a number, without content. Entries are never dropped, so a reader can
//! resume after any absence, and no reader costs memory.

use crate::conversation::{Subject, Update, UpdateKind};
use crate::store::error::StoreError;
use crate::store::peer::Peer;
use crate::store::record::JournalRow;
use crate::store::table::{Rows, Table, WritableRows, number};
use crate::store::view::{View, decode_record};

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
                        .map_err(|_| StoreError::Damaged("an entry of the journal"))?;
                    updates.push(Update { cursor, kind, subject: self.subject(kind, subject)? });
                }
            }
            after = end;
        }
        Ok(updates)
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

    fn append(&self, kind: UpdateKind, subject: u64) {
        let mut journal = self.journal.borrow_mut();
        journal.kinds.push(kind.into());
        journal.subjects.push(subject);
    }
}
