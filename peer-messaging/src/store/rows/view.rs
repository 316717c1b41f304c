//! Typed view of the rows, used by the rest of the store.

use std::cell::RefCell;

use prost::Message;

use crate::store::error::StoreError;
use crate::store::rows::postings::Posting;
use crate::store::rows::record::JournalRow;
use crate::store::rows::sealer::Sealer;
use crate::store::rows::table::{Order, Row, Rows, Table, WritableRows, first, number, pair};

/// Rows of one transaction.
pub(crate) struct View<'a, R> {
    pub(crate) rows: R,
    pub(crate) sealer: &'a Sealer,
    /// Messages that expire up to this time are not shown. It is 0 while the clock is believed.
    pub(crate) hidden_until: u64,
    /// Entries of the journal, collected until the end of the transaction.
    pub(crate) journal: RefCell<JournalRow>,
    /// Changes of the search index, collected until the end of the transaction.
    pub(crate) postings: RefCell<Vec<Posting>>,
}

impl<'a, R> View<'a, R> {
    pub(crate) fn new(rows: R, sealer: &'a Sealer) -> Self {
        Self {
            rows,
            sealer,
            hidden_until: 0,
            journal: RefCell::default(),
            postings: RefCell::default(),
        }
    }
}

impl<R: Rows> View<'_, R> {
    /// Returns a record that is stored encrypted.
    pub(crate) fn record<M: Message + Default>(
        &self,
        table: Table,
        key: &[u8],
    ) -> Result<Option<M>, StoreError> {
        self.rows.get(table, key)?.map(|value| decode_record(&value)).transpose()
    }

    /// Returns the first `limit` rows whose key is a pair of `peer` and a number of at least
    /// `from`.
    pub(crate) fn rows_of(
        &self,
        table: Table,
        peer: u64,
        from: u64,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        self.rows.scan(table, &pair(peer, from), &pair(peer, u64::MAX), Order::Ascending, limit)
    }

    /// Returns the first `limit` rows whose key begins with a number of at least `from`.
    pub(crate) fn rows_from(
        &self,
        table: Table,
        from: u64,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        self.rows.scan(table, &from.to_be_bytes(), &[0xff; 16], Order::Ascending, limit)
    }

    /// Returns the different numbers with which the keys of a table begin.
    pub(crate) fn peers_in(&self, table: Table) -> Result<Vec<u64>, StoreError> {
        let mut peers = Vec::new();
        while let Some((key, _)) =
            self.rows_from(table, peers.last().map_or(0, |it| it + 1), 1)?.pop()
        {
            peers.push(first(&key)?);
        }
        Ok(peers)
    }

    /// Returns a number that is stored unencrypted.
    pub(crate) fn number(&self, table: Table, key: &[u8]) -> Result<Option<u64>, StoreError> {
        self.rows.get(table, key)?.map(|value| number(&value)).transpose()
    }

    /// Returns the highest number that is a key of `table`, or 0 if the table is empty.
    pub(crate) fn highest(&self, table: Table) -> Result<u64, StoreError> {
        let last = self.rows.scan(table, &[0; 8], &[0xff; 8], Order::Descending, 1)?;
        last.first().map_or(Ok(0), |(key, _)| number(key))
    }
}

impl<R: WritableRows> View<'_, R> {
    pub(crate) fn put_record<M: Message>(
        &self,
        table: Table,
        key: &[u8],
        record: &M,
    ) -> Result<(), StoreError> {
        assert!(table.is_sealed(), "records are secret");
        self.rows.put(table, key, &record.encode_to_vec())
    }

    pub(crate) fn put_number(
        &self,
        table: Table,
        key: &[u8],
        value: u64,
    ) -> Result<(), StoreError> {
        self.rows.put(table, key, &value.to_be_bytes())
    }
}

pub(crate) fn decode_record<M: Message + Default>(value: &[u8]) -> Result<M, StoreError> {
    M::decode(value).map_err(|_| StoreError::Damaged("a record cannot be decoded"))
}
