//! Rows as bytes, in numbered tables of one transaction.
//!
//! A row is the encoded pair of key and value. Its CRC32C follows it in the file, because redb
//! verifies its own checksums only when it opens, and damage must not reach a reply or a snapshot.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use raft_core::error::MachineError;
use redb::{
    ReadTransaction, ReadableTable, ReadableTableMetadata as _, TableDefinition, WriteTransaction,
};

/// Size of the rows that a scan holds at a time, in bytes, plus one row.
const CHUNK_BYTES: usize = 256 << 10;

/// Number of rows that a scan holds at most; enough to make the search for the first negligible.
const CHUNK_ROWS: usize = 256;

/// Size of a page, in bytes. Even the smallest change writes one.
pub(crate) const PAGE_BYTES: usize = 4096;

pub(crate) type Raw = &'static [u8];

/// A sort key and its row.
type Pair = (Vec<u8>, Vec<u8>);

pub(crate) enum Access {
    /// Tables without rows, before the first write to the file.
    Empty,
    Read(Box<ReadTransaction>),
    Write(Box<Mutex<WriteTransaction>>),
}

pub(crate) struct Transaction {
    access: Access,
    changed_bytes: AtomicUsize,
    /// First error of a table. A transaction that has one is never committed.
    pub(crate) failure: OnceLock<String>,
}

/// Evaluates an expression on a table, whose type depends on the kind of access.
macro_rules! reading {
    ($transaction:expr, $number:expr, |$table:ident| $read:expr) => {
        match &$transaction.access {
            Access::Empty => Ok(Default::default()),
            Access::Read(open) => {
                let $table = &open.open_table(raw(&name($number))).map_err(failed)?;
                $read
            }
            Access::Write(_) => $transaction.writing($number, |table| {
                let $table = &*table;
                $read
            }),
        }
    };
}

impl Transaction {
    pub(crate) fn new(access: Access) -> Arc<Transaction> {
        Arc::new(Transaction { access, changed_bytes: 0.into(), failure: OnceLock::new() })
    }

    pub(crate) fn get(&self, number: u32, key: &[u8]) -> Result<Option<Vec<u8>>, MachineError> {
        reading!(self, number, |table| {
            table.get(key).map_err(failed)?.map(|row| verified(row.value())).transpose()
        })
    }

    pub(crate) fn len(&self, number: u32) -> Result<u64, MachineError> {
        reading!(self, number, |table| table.len().map_err(failed))
    }

    /// Returns whether the key is new.
    pub(crate) fn insert(&self, number: u32, key: &[u8], row: &[u8]) -> Result<bool, MachineError> {
        self.changed_bytes.fetch_add(PAGE_BYTES + key.len() + row.len(), Ordering::Relaxed);
        let stored = [row, &crc32c::crc32c(row).to_be_bytes()].concat();
        self.writing(number, |table| Ok(table.insert(key, &*stored).map_err(failed)?.is_none()))
    }

    pub(crate) fn remove(&self, number: u32, key: &[u8]) -> Result<Option<Vec<u8>>, MachineError> {
        self.changed_bytes.fetch_add(PAGE_BYTES, Ordering::Relaxed);
        self.writing(number, |table| {
            table.remove(key).map_err(failed)?.map(|row| verified(row.value())).transpose()
        })
    }

    /// Returns the transaction to commit, and the approximate size of its changes in bytes.
    pub(crate) fn finish(self: Arc<Self>) -> Result<(WriteTransaction, usize), MachineError> {
        if let Some(why) = self.failure.get() {
            return Err(MachineError::new(format!("an error of a table was ignored: {why}")));
        }
        match Arc::into_inner(self) {
            Some(Transaction { access: Access::Write(open), changed_bytes, .. }) => {
                let open = open.into_inner().unwrap_or_else(PoisonError::into_inner);
                Ok((open, changed_bytes.into_inner()))
            }
            _ => Err(unbound()),
        }
    }

    fn writing<T>(
        &self,
        number: u32,
        work: impl FnOnce(&mut redb::Table<'_, Raw, Raw>) -> Result<T, MachineError>,
    ) -> Result<T, MachineError> {
        let Access::Write(open) = &self.access else {
            return Err(MachineError::new("a table can be changed only by a command"));
        };
        let open = open.lock().unwrap_or_else(PoisonError::into_inner);
        work(&mut open.open_table(raw(&name(number))).map_err(failed)?)
    }
}

/// The end of a scan from which a row is taken.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Front,
    Back,
}

/// Reads a range of rows in growing chunks, so that it borrows nothing between two steps.
pub(crate) struct Scan {
    number: u32,
    /// Range of the rows that are not fetched yet.
    bounds: [Bound<Vec<u8>>; 2],
    /// Rows fetched at each end, the outermost first.
    fetched: [VecDeque<Pair>; 2],
    chunk_rows: usize,
}

impl Scan {
    pub(crate) fn new(number: u32, bounds: [Bound<Vec<u8>>; 2]) -> Scan {
        Scan { number, bounds, fetched: Default::default(), chunk_rows: 1 }
    }

    pub(crate) fn all(number: u32) -> Scan {
        Scan::new(number, [Bound::Unbounded, Bound::Unbounded])
    }

    pub(crate) fn step(
        &mut self,
        of: &Transaction,
        end: End,
    ) -> Result<Option<Pair>, MachineError> {
        let (near, far) = if end == End::Front { (0, 1) } else { (1, 0) };
        if self.fetched[near].is_empty() {
            self.fetched[near] = reading!(of, self.number, |table| self.fetch(table, end))?;
            self.chunk_rows = CHUNK_ROWS.min(self.chunk_rows * 2);
            if let Some((key, _)) = self.fetched[near].back() {
                self.bounds[near] = Bound::Excluded(key.clone());
            }
        }
        Ok(self.fetched[near].pop_front().or_else(|| self.fetched[far].pop_back()))
    }

    fn fetch(
        &self,
        table: &impl ReadableTable<Raw, Raw>,
        end: End,
    ) -> Result<VecDeque<Pair>, MachineError> {
        let [from, to] = self.bounds.each_ref().map(|bound| bound.as_ref().map(Vec::as_slice));
        let mut range = table.range::<&[u8]>((from, to)).map_err(failed)?;
        let (mut chunk, mut bytes) = (VecDeque::new(), 0);
        while chunk.len() < self.chunk_rows && bytes < CHUNK_BYTES {
            let next = if end == End::Front { range.next() } else { range.next_back() };
            let Some((key, row)) = next.transpose().map_err(failed)? else { break };
            bytes += key.value().len() + row.value().len();
            chunk.push_back((key.value().to_vec(), verified(row.value())?));
        }
        Ok(chunk)
    }
}

/// Returns the name of a table in the file.
pub(crate) fn name(number: u32) -> String {
    number.to_string()
}

pub(crate) const fn raw(name: &str) -> TableDefinition<'_, Raw, Raw> {
    TableDefinition::new(name)
}

/// Converts an error of redb, and keeps the kind of an I/O error visible.
pub(crate) fn failed(error: impl Into<redb::Error>) -> MachineError {
    match error.into() {
        redb::Error::Io(error) => error.into(),
        error => MachineError::new(error.to_string()),
    }
}

/// Returns the text of an error without the words that every `MachineError` begins with.
pub(crate) fn cause(error: &MachineError) -> String {
    std::error::Error::source(error).map(ToString::to_string).unwrap_or_default()
}

pub(crate) fn unbound() -> MachineError {
    MachineError::new("a table works only within the call that received it")
}

fn verified(stored: &[u8]) -> Result<Vec<u8>, MachineError> {
    match stored.split_last_chunk() {
        Some((row, sum)) if crc32c::crc32c(row).to_be_bytes() == *sum => Ok(row.to_vec()),
        _ => Err(MachineError::new("a row is damaged; a restart rebuilds the tables")),
    }
}
