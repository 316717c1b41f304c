//! Rows as bytes, in numbered tables of one transaction.
//!
//! A row is the encoded pair of key and value. Its CRC32C follows it in the file, because redb
//! verifies its own checksums only when it opens, and damage must not reach a reply or a snapshot.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use raft_core::error::MachineError;
use redb::{
    ReadTransaction, ReadableTable, ReadableTableMetadata as _, TableDefinition, WriteTransaction,
};

use crate::comparison::{Compare, TableKey, comparing};
use crate::journal::{Journal, Slot};

/// Size of the rows that a scan holds at a time, in bytes, plus one row.
const CHUNK_BYTES: usize = 256 << 10;

/// Number of rows that a scan holds at most; enough to make the search for the first negligible.
const CHUNK_ROWS: usize = 256;

/// Size of a page, in bytes. Even the smallest change writes one.
pub(crate) const PAGE_BYTES: usize = 4096;

pub(crate) type Raw = &'static [u8];

/// A sort key and its row.
pub(crate) type Pair = (Vec<u8>, Vec<u8>);

pub(crate) enum Access {
    /// Tables without rows, before the first write to the file.
    Empty,
    Read(Box<ReadTransaction>),
    Write(Box<Mutex<WriteTransaction>>),
}

pub(crate) struct Transaction {
    access: Access,
    changed_bytes: AtomicUsize,
    is_strict: AtomicBool,
    journal: Mutex<Journal>,
    /// First error of a table. A transaction that has one is never committed.
    pub(crate) failure: OnceLock<String>,
}

/// Evaluates an expression on a table, whose type depends on the kind of access.
macro_rules! reading {
    ($transaction:expr, $slot:expr, |$table:ident| $read:expr) => {
        match &$transaction.access {
            Access::Empty => Ok(Default::default()),
            Access::Read(open) => comparing($slot.compare, || {
                let $table = &open.open_table(rows(&name($slot.number))).map_err(failed)?;
                $read
            }),
            Access::Write(_) => $transaction.writing($slot, |table| {
                let $table = &*table;
                $read
            }),
        }
    };
}

impl Transaction {
    pub(crate) fn new(access: Access, is_strict: bool) -> Arc<Transaction> {
        let (changed_bytes, journal, failure) = Default::default();
        Arc::new(Transaction {
            access,
            changed_bytes,
            is_strict: is_strict.into(),
            journal,
            failure,
        })
    }

    pub(crate) fn is_strict(&self) -> bool {
        self.is_strict.load(Ordering::Relaxed)
    }

    pub(crate) fn make_strict(&self) {
        self.is_strict.store(true, Ordering::Relaxed);
    }

    /// Returns how to reach a table whose keys need `compare` in strict mode.
    pub(crate) fn slot(&self, number: u32, compare: Option<Compare>) -> Slot {
        Slot { number, compare: compare.filter(|_| self.is_strict()) }
    }

    pub(crate) fn journal(&self) -> MutexGuard<'_, Journal> {
        self.journal.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn get(&self, slot: Slot, key: &[u8]) -> Result<Option<Vec<u8>>, MachineError> {
        reading!(self, slot, |table| {
            table.get(key).map_err(failed)?.map(|row| verified(row.value())).transpose()
        })
    }

    pub(crate) fn len(&self, slot: Slot) -> Result<u64, MachineError> {
        reading!(self, slot, |table| table.len().map_err(failed))
    }

    /// Returns whether the key is new.
    pub(crate) fn insert(
        &self,
        slot: Slot,
        key: Vec<u8>,
        row: &[u8],
    ) -> Result<bool, MachineError> {
        Ok(self.replace(slot, key, row, |_| ())?.is_none())
    }

    /// Sets the row of a key, and returns what `read` makes of its former one.
    pub(crate) fn replace<T>(
        &self,
        slot: Slot,
        key: Vec<u8>,
        row: &[u8],
        read: impl FnOnce(&[u8]) -> T,
    ) -> Result<Option<T>, MachineError> {
        self.changed_bytes.fetch_add(PAGE_BYTES + key.len() + row.len(), Ordering::Relaxed);
        let stored = [row, &crc32c::crc32c(row).to_be_bytes()].concat();
        let old = self.writing(slot, |table| {
            let old = table.insert(&*key, &*stored).map_err(failed)?;
            old.map(|row| verified(row.value())).transpose()
        })?;
        let read = old.as_deref().map(read);
        self.journal().record((slot, key, old), Some(row));
        Ok(read)
    }

    /// Removes a key, and returns what `read` makes of its row.
    pub(crate) fn remove<T>(
        &self,
        slot: Slot,
        key: Vec<u8>,
        read: impl FnOnce(&[u8]) -> T,
    ) -> Result<Option<T>, MachineError> {
        self.changed_bytes.fetch_add(PAGE_BYTES, Ordering::Relaxed);
        let old = self.writing(slot, |table| {
            table.remove(&*key).map_err(failed)?.map(|row| verified(row.value())).transpose()
        })?;
        let read = old.as_deref().map(read);
        self.journal().record((slot, key, old), None);
        Ok(read)
    }

    /// Undoes the present command. Returns `false` if it has changed too much for that.
    pub(crate) fn undo(&self) -> Result<bool, MachineError> {
        let Some(changes) = self.journal().take_undo() else { return Ok(false) };
        for (slot, key, old) in changes.into_iter().rev() {
            match old {
                Some(row) => self.insert(slot, key, &row).map(drop)?,
                None => self.remove(slot, key, |_| ()).map(drop)?,
            }
        }
        Ok(true)
    }

    pub(crate) fn delete_table(&self, number: u32) -> Result<(), MachineError> {
        self.open()?.delete_table(raw(&name(number))).map(drop).map_err(failed)
    }

    /// Returns the transaction to commit, and the approximate size of its changes in bytes.
    pub(crate) fn finish(self: Arc<Self>) -> Result<(WriteTransaction, usize), MachineError> {
        if let Some(why) = self.failure.get().or(self.journal().refusal.as_ref()) {
            return Err(MachineError::new(format!(
                "an error of a table was ignored (return it with `?`): {why}"
            )));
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
        slot: Slot,
        work: impl FnOnce(&mut redb::Table<'_, TableKey, Raw>) -> Result<T, MachineError>,
    ) -> Result<T, MachineError> {
        comparing(slot.compare, || {
            work(&mut self.open()?.open_table(rows(&name(slot.number))).map_err(failed)?)
        })
    }

    fn open(&self) -> Result<MutexGuard<'_, WriteTransaction>, MachineError> {
        let Access::Write(open) = &self.access else {
            return Err(MachineError::new(
                "the table is read-only here; it must be changed only by a command",
            ));
        };
        Ok(open.lock().unwrap_or_else(PoisonError::into_inner))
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
    slot: Slot,
    /// Range of the rows that are not fetched yet.
    bounds: [Bound<Vec<u8>>; 2],
    /// Rows fetched at each end, the outermost first.
    fetched: [VecDeque<Pair>; 2],
    chunk_rows: usize,
}

impl Scan {
    pub(crate) fn new(slot: Slot, bounds: [Bound<Vec<u8>>; 2]) -> Scan {
        Scan { slot, bounds, fetched: Default::default(), chunk_rows: 1 }
    }

    pub(crate) fn all(slot: Slot) -> Scan {
        Scan::new(slot, [Bound::Unbounded, Bound::Unbounded])
    }

    pub(crate) fn step(
        &mut self,
        of: &Transaction,
        end: End,
    ) -> Result<Option<Pair>, MachineError> {
        let (near, far) = if end == End::Front { (0, 1) } else { (1, 0) };
        if self.fetched[near].is_empty() {
            self.fetched[near] = reading!(of, self.slot, |table| self.fetch(table, end))?;
            self.chunk_rows = CHUNK_ROWS.min(self.chunk_rows * 2);
            if let Some((key, _)) = self.fetched[near].back() {
                self.bounds[near] = Bound::Excluded(key.clone());
            }
        }
        Ok(self.fetched[near].pop_front().or_else(|| self.fetched[far].pop_back()))
    }

    fn fetch(
        &self,
        table: &impl ReadableTable<TableKey, Raw>,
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

const fn rows(name: &str) -> TableDefinition<'_, TableKey, Raw> {
    TableDefinition::new(name)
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
    MachineError::new("a table must be used only within the call that received it")
}

fn verified(stored: &[u8]) -> Result<Vec<u8>, MachineError> {
    match stored.split_last_chunk() {
        Some((row, sum)) if crc32c::crc32c(row).to_be_bytes() == *sum => Ok(row.to_vec()),
        _ => Err(MachineError::new(
            "a row is damaged in this node's redb file; a restart rebuilds the tables. Check the \
             disk if this repeats",
        )),
    }
}
