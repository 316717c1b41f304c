//! The store's logic over rows in memory, for `tests/fuzz`: without a file or a thread.

use std::cell::RefCell;

use prost::Message as _;
use telegraph_proto::account::PublicKey;
use telegraph_proto::peer::ReadReceipt;

use crate::model::message::Message;
use crate::store::engine::memtable::{Memtable, Overlay};
use crate::store::error::StoreError;
use crate::store::export::Records;
use crate::store::rows::sealer::Sealer;
use crate::store::rows::table::{Order, Row, Rows, Table, WritableRows, number};
use crate::store::rows::view::View;

pub(crate) const NOW_UNIX_MS: u64 = 1_800_000_000_000;

/// Decodes the plain bytes of a record of the store's log, or of a backup's rows.
pub fn log_record(encoded: &[u8]) -> bool {
    let Some(once) = Memtable::decode(encoded).map(|changes| changes.encode()) else {
        return false;
    };
    assert!(once.len() <= encoded.len(), "changes grow when they are read");
    assert_eq!(Memtable::decode(&once).map(|changes| changes.encode()), Some(once));
    true
}

/// A message store. Its methods panic if foreign bytes have left rows that it cannot read.
pub struct MemoryStore {
    rows: MemoryRows,
    sealer: Sealer,
}

pub(crate) struct MemoryRows(RefCell<Memtable>);

struct NoRows;

impl Default for MemoryStore {
    fn default() -> Self {
        Self { rows: MemoryRows(RefCell::default()), sealer: Sealer::new(&[7; 32]) }
    }
}

impl std::fmt::Debug for MemoryStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MemoryStore").finish_non_exhaustive()
    }
}

impl MemoryStore {
    /// Imports a page of an export; returns `true` if it was accepted.
    pub fn import(&self, records: &[u8]) -> bool {
        Records::decode(records).is_ok_and(|it| self.write(|view| view.import(&it)).is_ok())
    }

    /// Receives read receipts; returns `true` if one of them has marked a message.
    pub fn mark_read(&self, receipts: &[ReadReceipt], caller: &PublicKey) -> bool {
        let marked = self.write(|view| match view.peer_of(&caller.account_id())? {
            Some(peer) => view.mark_read(peer.number, receipts, NOW_UNIX_MS),
            None => Ok(Vec::new()),
        });
        !marked.expect("receipts are stored or left").is_empty()
    }

    /// Reads everything as a program that starts would, and returns the messages.
    pub fn messages(&self) -> Vec<Message> {
        let read = self.write(|view| {
            view.interpret_unknown()?;
            view.extend_index()?;
            view.conversations(false)?;
            view.export(1)?;
            let rows = view.rows_from(Table::Messages, 0, usize::MAX)?;
            rows.iter()
                .filter_map(|row| number(&row.0).and_then(|it| view.message(it)).transpose())
                .collect()
        });
        read.expect("the store reads all that it has accepted")
    }

    /// Makes a change as the writer does: as a whole, or not at all.
    pub(crate) fn write<T>(
        &self,
        change: impl FnOnce(&View<'_, &MemoryRows>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let (before, view) = (self.rows.0.borrow().clone(), View::new(&self.rows, &self.sealer));
        let result = change(&view)
            .and_then(|it| view.write_postings().and_then(|()| view.write_journal()).map(|_| it));
        result.inspect_err(|_| *self.rows.0.borrow_mut() = before)
    }
}

impl Rows for NoRows {
    fn get(&self, _: Table, _: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(None)
    }

    fn scan(
        &self,
        _: Table,
        _: &[u8],
        _: &[u8],
        _: Order,
        _: usize,
    ) -> Result<Vec<Row>, StoreError> {
        Ok(Vec::new())
    }
}

impl Rows for MemoryRows {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Overlay(&self.0.borrow(), &NoRows).get(table, key)
    }

    fn scan(
        &self,
        table: Table,
        first: &[u8],
        last: &[u8],
        order: Order,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        Overlay(&self.0.borrow(), &NoRows).scan(table, first, last, order, limit)
    }
}

impl WritableRows for MemoryRows {
    fn put(&self, table: Table, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        self.0.borrow_mut().set(table, key, Some(value));
        Ok(())
    }

    fn remove(&self, table: Table, key: &[u8]) -> Result<(), StoreError> {
        self.0.borrow_mut().set(table, key, None);
        Ok(())
    }
}
