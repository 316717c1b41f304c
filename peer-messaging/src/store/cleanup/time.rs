//! The last reading of the clock, and the disappearing messages that a doubted clock hides.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use crate::model::time::Time;
use crate::store::Store;
use crate::store::error::StoreError;
use crate::store::history::message::CHUNK;
use crate::store::rows::table::{Order, Rows, Table, WritableRows, pair, second};
use crate::store::rows::view::View;

/// Keys of the fields of a [`Time`] in [`Table::Meta`].
const KEYS: [&[u8]; 3] = [b"clock", b"clock-believed", b"clock-highest"];

impl Store {
    /// Hides the messages that expire up to a time, or none for 0. Their conversations get an entry
    /// in the journal, so that user interfaces draw them again.
    pub(crate) async fn hide_until(&self, unix_ms: u64) -> Result<(), StoreError> {
        let before = self.inner.hidden_until.swap(unix_ms, Ordering::Relaxed);
        if before == unix_ms {
            return Ok(());
        }
        let rows = self.read_now(|view| view.expiring(before.min(unix_ms), before.max(unix_ms)))?;
        for rows in rows.chunks(CHUNK).map(Vec::from) {
            self.write(move |view| view.journal_conversations_of(&rows)).await?;
        }
        Ok(())
    }

    /// Starts the timers again that would run for longer than their own length, because a clock
    /// that was ahead has started them.
    pub(crate) async fn correct_timers(&self, now_unix_ms: u64) -> Result<(), StoreError> {
        let rows = self.read(move |view| view.expiring(now_unix_ms, u64::MAX)).await?;
        for rows in rows.chunks(CHUNK).map(Vec::from) {
            self.write(move |view| {
                rows.iter().try_for_each(|row| view.correct_timer(*row, now_unix_ms))
            })
            .await?;
        }
        Ok(())
    }
}

impl<R: Rows> View<'_, R> {
    pub(crate) fn saved_time(&self) -> Result<Option<Time>, StoreError> {
        let [wall, believed, highest] = KEYS.map(|key| self.number(Table::Meta, key));
        let fields = wall?.zip(believed?).zip(highest?);
        Ok(fields.map(|((wall, believed), highest)| Time { wall, believed, highest }))
    }

    /// Returns the saved reading. In a store without one, the newest message stands in for it.
    pub(crate) fn time(&self, now_unix_ms: u64) -> Result<Time, StoreError> {
        if let Some(saved) = self.saved_time()? {
            return Ok(saved);
        }
        // Damage to that message is reported when it is read, and must not prevent the start.
        let newest = self.highest(Table::Messages).and_then(|row| self.message_row(row));
        let added = newest.ok().flatten().and_then(|it| it.added_unix_ms().ok());
        let last = added.unwrap_or(now_unix_ms);
        // That date can raise a doubt, but is no reason to shorten an earlier release's timers.
        Ok(Time { wall: last, believed: last, highest: now_unix_ms })
    }

    /// Returns `true` if time deletes anything here: a retention is set, or a timer runs.
    pub(crate) fn depends_on_clock(&self) -> Result<bool, StoreError> {
        Ok(self.retention()? != Default::default()
            || !self.rows_from(Table::Expiries, 0, 1)?.is_empty())
    }

    /// Returns `true` if a message has expired by a clock that is not believed yet.
    pub(crate) fn is_hidden(&self, row: u64) -> Result<bool, StoreError> {
        let expired = 1..=self.hidden_until;
        Ok(!expired.is_empty()
            && self.message_row(row)?.is_some_and(|it| expired.contains(&it.expires_unix_ms)))
    }

    fn expiring(&self, after: u64, until: u64) -> Result<Vec<u64>, StoreError> {
        let (first, last) = (pair(after, u64::MAX), pair(until, u64::MAX));
        let rows = self.rows.scan(Table::Expiries, &first, &last, Order::Ascending, usize::MAX)?;
        rows.iter().map(|(key, _)| second(key)).collect()
    }
}

impl<C: WritableRows> View<'_, C> {
    pub(crate) fn save_time(&self, time: Time) -> Result<(), StoreError> {
        let mut fields = KEYS.into_iter().zip([time.wall, time.believed, time.highest]);
        fields.try_for_each(|(key, value)| self.put_number(Table::Meta, key, value))
    }

    fn journal_conversations_of(&self, rows: &[u64]) -> Result<(), StoreError> {
        let mut peers = BTreeSet::new();
        for row in rows {
            peers.extend(self.message_row(*row)?.map(|it| it.peer));
        }
        peers.into_iter().try_for_each(|it| self.peer(it).map(|it| self.journal_conversation(&it)))
    }

    fn correct_timer(&self, row: u64, now_unix_ms: u64) -> Result<(), StoreError> {
        let Some(mut record) = self.message_row(row)? else { return Ok(()) };
        let length_ms = u64::from(record.open()?.1.expires_after_seconds) * 1000;
        if length_ms == 0 || record.expires_unix_ms <= now_unix_ms.saturating_add(length_ms) {
            return Ok(());
        }
        self.rows
            .remove(Table::Expiries, &pair(std::mem::take(&mut record.expires_unix_ms), row))?;
        self.start_timer(row, &mut record, now_unix_ms)?;
        self.put_record(Table::Messages, &row.to_be_bytes(), &record)
    }
}
