//! Rows as bytes, in numbered tables of one transaction.
//!
//! A row is the encoded pair of key and value. Its CRC32C follows it in the file, because redb
//! verifies its own checksums only when it opens, and damage must not reach a reply or a snapshot.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use raft_core::error::MachineError;

use crate::access::Access;
use crate::comparison::{Compare, comparing};
use crate::journal::{Journal, Slot};
use crate::layout::{Bounds, End, Pair, failed, insert_all, name, raw, rows};

/// Size of the rows that a scan holds at a time, in bytes, plus one row.
const CHUNK_BYTES: usize = 256 << 10;

/// Number of rows that a scan holds at most; enough to make the search for the first negligible.
const CHUNK_ROWS: usize = 256;

pub(crate) struct Transaction {
    access: Mutex<Access>,
    /// Number of changes, and the size of their keys and rows.
    pub(crate) changes: AtomicUsize,
    pub(crate) changed_bytes: AtomicUsize,
    is_strict: AtomicBool,
    journal: Mutex<Journal>,
    /// First error of a table. A transaction that has one is never committed.
    pub(crate) failure: OnceLock<String>,
}

impl Transaction {
    pub(crate) fn new(access: Access, is_strict: bool) -> Arc<Transaction> {
        let (changed_bytes, journal, failure) = Default::default();
        Arc::new(Transaction {
            access: access.into(),
            changes: AtomicUsize::new(0),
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
        self.access().get(slot, key)?.map(verified).transpose()
    }

    pub(crate) fn len(&self, slot: Slot) -> Result<u64, MachineError> {
        self.access().len(slot)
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
        let old = self.set(slot, &key, Some(row))?;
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
        let old = self.set(slot, &key, None)?;
        let read = old.as_deref().map(read);
        self.journal().record((slot, key, old), None);
        Ok(read)
    }

    fn set(
        &self,
        slot: Slot,
        key: &[u8],
        row: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, MachineError> {
        self.changes.fetch_add(1, Ordering::Relaxed);
        self.changed_bytes.fetch_add(key.len() + row.map_or(0, <[u8]>::len), Ordering::Relaxed);
        self.access().set(slot, key, row.map(with_crc))?.map(verified).transpose()
    }

    /// Adds keys with their rows [`with_crc`], without undo. Returns whether all keys were new.
    pub(crate) fn load(&self, slot: Slot, all: &[Pair]) -> Result<bool, MachineError> {
        let before = self.len(slot)?;
        let borrowed = Vec::from_iter(all.iter().map(|(key, stored)| (&**key, &**stored)));
        let mut access = self.access();
        let mut table = access.file()?.open_table(rows(&name(slot.number))).map_err(failed)?;
        comparing(slot.compare, || insert_all(&mut table, &borrowed))?;
        drop(table);
        Ok(access.len(slot)? == before + all.len() as u64)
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
        self.access().file()?.delete_table(raw(&name(number))).map(drop).map_err(failed)
    }

    /// Returns the changes to commit.
    pub(crate) fn finish(self: Arc<Self>) -> Result<Access, MachineError> {
        if let Some(why) = self.failure.get().or(self.journal().refusal.as_ref()) {
            return Err(MachineError::new(format!(
                "an error of a table was ignored (return it with `?`): {why}"
            )));
        }
        let Transaction { access, .. } = Arc::into_inner(self).ok_or_else(unbound)?;
        Ok(access.into_inner().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn access(&self) -> MutexGuard<'_, Access> {
        self.access.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Reads a range of rows in growing chunks, so that it borrows nothing between two steps.
pub(crate) struct Scan {
    slot: Slot,
    /// Range of the rows that are not fetched yet.
    bounds: Bounds,
    /// Rows fetched at each end, the outermost first.
    fetched: [VecDeque<Pair>; 2],
    chunk_rows: usize,
}

impl Scan {
    pub(crate) fn new(slot: Slot, bounds: Bounds) -> Scan {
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
            self.fetched[near] =
                of.access().scan(self.slot, &self.bounds, end, |it| self.fetch(it))?;
            self.chunk_rows = CHUNK_ROWS.min(self.chunk_rows * 4);
            if let Some((key, _)) = self.fetched[near].back() {
                self.bounds[near] = Bound::Excluded(key.clone());
            }
        }
        Ok(self.fetched[near].pop_front().or_else(|| self.fetched[far].pop_back()))
    }

    fn fetch(
        &self,
        rows: &mut dyn Iterator<Item = Result<Pair, MachineError>>,
    ) -> Result<VecDeque<Pair>, MachineError> {
        let (mut chunk, mut bytes) = (VecDeque::new(), 0);
        while chunk.len() < self.chunk_rows && bytes < CHUNK_BYTES {
            let Some((key, stored)) = rows.next().transpose()? else { break };
            bytes += key.len() + stored.len();
            chunk.push_back((key, verified(stored)?));
        }
        Ok(chunk)
    }
}

pub(crate) fn unbound() -> MachineError {
    MachineError::new("a table must be used only within the call that received it")
}

pub(crate) fn with_crc(row: &[u8]) -> Vec<u8> {
    [row, &crc32c::crc32c(row).to_be_bytes()].concat()
}

/// Returns the row, unless its CRC is wrong.
pub(crate) fn without_crc(stored: &[u8]) -> Result<&[u8], MachineError> {
    match stored.split_last_chunk() {
        Some((row, sum)) if crc32c::crc32c(row).to_be_bytes() == *sum => Ok(row),
        _ => Err(MachineError::new(
            "a row is damaged in this node's redb file; a restart rebuilds the tables. Check the \
             disk if this repeats",
        )),
    }
}

fn verified(mut stored: Vec<u8>) -> Result<Vec<u8>, MachineError> {
    stored.truncate(without_crc(&stored)?.len());
    Ok(stored)
}
