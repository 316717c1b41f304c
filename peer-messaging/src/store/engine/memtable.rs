//! Changed rows in memory, which lie over older ones.

use std::collections::BTreeMap;
use std::ops::Bound::Included;
use std::sync::Arc;

use prost::encoding::{decode_varint, encode_varint};

use crate::store::error::StoreError;
use crate::store::rows::table::{Order, Row, Rows, Table};

type Bytes = Arc<[u8]>;

/// New values, and `None` for removed rows. A clone shares each table until that changes.
#[derive(Clone, Default)]
pub(crate) struct Memtable([Arc<BTreeMap<Bytes, Option<Bytes>>>; Table::ALL.len()]);

/// Rows of `R` as a memtable has changed them.
pub(crate) struct Overlay<'a, R>(pub(crate) &'a Memtable, pub(crate) &'a R);

impl Memtable {
    pub(crate) fn set(&mut self, table: Table, key: &[u8], value: Option<&[u8]>) {
        Arc::make_mut(&mut self.0[table as usize]).insert(key.into(), value.map(Into::into));
    }

    pub(crate) fn rows(&self, table: Table) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        self.0[table as usize].iter().map(|(key, value)| (&**key, value.as_deref()))
    }

    /// Adds newer changes. The removal of a row that `below` lacks leaves nothing for scans to
    /// skip. Returns the number of the other removals.
    pub(crate) fn absorb(&mut self, newer: Self, below: &impl Rows) -> usize {
        let mut tombstones = 0;
        for (table, newer) in Table::ALL.into_iter().zip(newer.0).filter(|(_, it)| !it.is_empty()) {
            let rows = Arc::make_mut(&mut self.0[table as usize]);
            for (key, value) in Arc::unwrap_or_clone(newer) {
                if value.is_none() && matches!(below.get(table, &key), Ok(None)) {
                    rows.remove(&key);
                } else {
                    tombstones += usize::from(value.is_none());
                    rows.insert(key, value);
                }
            }
        }
        tombstones
    }

    /// Encodes each row as a byte (twice the number of its table, plus 1 if it has a value), its
    /// key and its value. Both follow their lengths.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut encoded = Vec::new();
        for table in Table::ALL {
            for (key, value) in self.rows(table) {
                encoded.push(table as u8 * 2 + u8::from(value.is_some()));
                for bytes in [key].into_iter().chain(value) {
                    encode_varint(bytes.len() as u64, &mut encoded);
                    encoded.extend_from_slice(bytes);
                }
            }
        }
        encoded
    }

    /// Decodes any number of encodings in a row.
    pub(crate) fn decode(mut encoded: &[u8]) -> Option<Self> {
        let mut changes = Self::default();
        while let Some(tag) = encoded.split_off_first() {
            let mut next = || {
                let length = usize::try_from(decode_varint(&mut encoded).ok()?).ok()?;
                encoded.split_off(..length)
            };
            let (key, value) = (next()?, if tag % 2 == 1 { Some(next()?) } else { None });
            changes.set(*Table::ALL.get(usize::from(tag / 2))?, key, value);
        }
        Some(changes)
    }
}

impl<R: Rows> Rows for Overlay<'_, R> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        match self.0.0[table as usize].get(key) {
            Some(value) => Ok(value.as_deref().map(Vec::from)),
            None => self.1.get(table, key),
        }
    }

    fn scan(
        &self,
        table: Table,
        first: &[u8],
        last: &[u8],
        order: Order,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        if first > last || limit == 0 {
            return Ok(Vec::new());
        }
        let changed = &self.0.0[table as usize];
        let mut range = changed.range::<[u8], _>((Included(first), Included(last)));
        let mut next = || if order == Order::Ascending { range.next() } else { range.next_back() };
        let (mut rows, mut removed) = (Vec::new(), 0);
        while rows.len() < limit
            && let Some((key, value)) = next()
        {
            match value {
                Some(value) => rows.push((key.to_vec(), value.to_vec())),
                None => removed += 1,
            }
        }
        // Older rows matter only up to the last of these.
        let (first, last) = match (rows.get(limit - 1), order) {
            (None, _) => (first, last),
            (Some((key, _)), Order::Ascending) => (first, key.as_slice()),
            (Some((key, _)), Order::Descending) => (key.as_slice(), last),
        };
        let older = self.1.scan(table, first, last, order, limit.saturating_add(removed))?;
        rows.extend(older.into_iter().filter(|(key, _)| !changed.contains_key(key.as_slice())));
        rows.sort_by(|a, b| if order == Order::Ascending { a.0.cmp(&b.0) } else { b.0.cmp(&a.0) });
        rows.truncate(limit);
        Ok(rows)
    }
}
