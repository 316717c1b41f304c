//! Deletion of messages and files by their age.

use telegraph_proto::peer::file_status::Decision;

use crate::model::conversation::{Retention, UpdateKind};
use crate::model::file::TransferState;
use crate::store::Store;
use crate::store::amendment::merge::CHANGES;
use crate::store::error::StoreError;
use crate::store::history::message::CHUNK;
use crate::store::rows::record::{FileRow, MessageRow};
use crate::store::rows::table::{Rows, Table, WritableRows, number};
use crate::store::rows::view::{View, decode_record};

/// Keys of the two ages in [`Table::Meta`].
const MESSAGES: &[u8] = b"keep-messages";
const FILES: &[u8] = b"keep-files";

impl Store {
    /// Deletes all that is too old, in changes of bounded size.
    pub(crate) async fn apply_retention(&self, now_unix_ms: u64) -> Result<(), StoreError> {
        let Retention { messages_seconds, files_seconds } =
            self.read_now(|view| view.retention())?;
        let limit = |seconds: u32| {
            (seconds > 0).then(|| now_unix_ms.saturating_sub(u64::from(seconds) * 1000))
        };
        let mut next = Some(0);
        while let (Some(from), Some(limit)) = (next, limit(messages_seconds)) {
            next =
                self.write(move |view| view.remove_old_messages(from, limit, now_unix_ms)).await?;
        }
        let mut next = Some(CHANGES.to_vec());
        while let (Some(from), Some(limit)) = (next, limit(messages_seconds)) {
            next = self.write(move |view| view.remove_old_edits(&from, limit)).await?;
        }
        let Some(limit) = limit(files_seconds) else { return Ok(()) };
        let files = self.read(|view| view.files_with_blobs()).await?;
        let old: Vec<_> = files
            .iter()
            .filter(|it| (1..limit).contains(&it.1.stored_unix_ms))
            .map(|it| it.0)
            .collect();
        for rows in old.chunks(CHUNK).map(Vec::from) {
            self.write(move |view| {
                rows.iter().try_for_each(|row| view.remove_old_file(*row, limit))
            })
            .await?;
        }
        Ok(())
    }
}

impl<R: Rows> View<'_, R> {
    pub(crate) fn retention(&self) -> Result<Retention, StoreError> {
        let seconds = |key| self.number(Table::Meta, key).map(|it| it.unwrap_or(0) as u32);
        Ok(Retention { messages_seconds: seconds(MESSAGES)?, files_seconds: seconds(FILES)? })
    }

    /// Returns `true` if nothing has happened to a message since `limit`, and nothing has to.
    fn is_settled_before(
        &self,
        row: u64,
        record: &MessageRow,
        limit: u64,
    ) -> Result<bool, StoreError> {
        use TransferState::{Paused, PausedByPeer, Waiting};
        let last = if record.is_outgoing { record.delivered_unix_ms } else { record.read_unix_ms };
        let is_in_use = self.offer(row)?.is_some_and(|it| {
            it.file.stored_unix_ms >= limit
                || (!it.is_outgoing && matches!(it.decided(), Waiting | Paused | PausedByPeer))
        });
        Ok(record.added_unix_ms()?.max(last) < limit
            && !record.is_pending()
            && !record.is_unread()
            && !is_in_use)
    }
}

impl<C: WritableRows> View<'_, C> {
    pub(crate) fn set_retention(&self, new: Retention) -> Result<(), StoreError> {
        self.put_number(Table::Meta, MESSAGES, new.messages_seconds.into())?;
        self.put_number(Table::Meta, FILES, new.files_seconds.into())
    }

    /// Removes old messages from a row on. Returns the next row, unless only younger ones follow.
    fn remove_old_messages(
        &self,
        from: u64,
        limit: u64,
        now_unix_ms: u64,
    ) -> Result<Option<u64>, StoreError> {
        let (mut next, imported) = (None, self.last_imported()?);
        for (key, value) in self.rows_from(Table::Messages, from, CHUNK)? {
            let (row, record) = (number(&key)?, decode_record::<MessageRow>(&value)?);
            // Imports, and times from a clock that was ahead, are out of order.
            if row > imported && (limit..=now_unix_ms).contains(&record.added_unix_ms()?) {
                return Ok(None);
            }
            if self.is_settled_before(row, &record, limit)? {
                self.remove_message(row)?;
            }
            next = Some(row + 1);
        }
        Ok(next)
    }

    /// Removes a file without notifying the other side, to which a hidden user must not connect.
    fn remove_old_file(&self, row: u64, limit: u64) -> Result<(), StoreError> {
        if let Some(record) = self.message_row(row)?
            && self.is_settled_before(row, &record, limit)?
        {
            self.set_file(
                row,
                Some(&FileRow { ours: Decision::Removed.into(), ..FileRow::default() }),
            )?;
            self.journal_message(UpdateKind::File, &self.peer(record.peer)?, row);
        }
        Ok(())
    }
}
