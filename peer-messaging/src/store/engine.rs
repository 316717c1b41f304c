//! Transactions over the database and its write-ahead log.
//!
//! A commit of the database writes some thirty scattered pages, and their sync takes five times as
//! long as that of one. A transaction is therefore one record of the log (`store/engine/wal.rs`),
//! and its rows stay in memory (`store/engine/memtable.rs`). When the log is full, and when the
//! store is closed, a checkpoint moves them into the database.

pub(crate) mod blob;
pub(super) mod database;
pub(super) mod memtable;
pub(super) mod priority;
#[cfg(test)]
pub(crate) mod simulated_file;
pub(super) mod wal;

use std::cell::RefCell;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};

use crate::store::engine::database::{Database, Files, Snapshot};
use crate::store::engine::memtable::{Memtable, Overlay};
use crate::store::engine::wal::Wal;
use crate::store::error::StoreError;
use crate::store::rows::sealer::Sealer;
use crate::store::rows::table::{Order, Row, Rows, Table, WritableRows, number};

/// Key in [`Table::Meta`] of the generation of the log that follows the database.
const GENERATION: &[u8] = b"generation";

/// Number of removed rows from which a checkpoint is made. Until then, every scan has to skip them.
const MAX_TOMBSTONES: usize = 512;

/// Open engine, or the reason why there is none.
pub(crate) type Slot = Arc<RwLock<Result<Engine, StoreError>>>;

/// Open files of a store. After an error of one of them, they have to be opened again.
pub(crate) struct Engine {
    current: RwLock<Version>,
    wal: Mutex<Wal>,
    database: Database,
}

/// All rows as of one commit. A clone is cheap, and no later commit changes it.
#[derive(Clone)]
pub(crate) struct Version {
    memtable: Memtable,
    snapshot: Arc<Snapshot>,
    tombstones: usize,
}

/// Read transaction.
pub(crate) type Reading<'a> = Overlay<'a, Snapshot>;

/// Write transaction.
pub(crate) struct Writing<'a> {
    changes: RefCell<Memtable>,
    committed: Reading<'a>,
}

/// Way in which a commit reaches the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Commit {
    /// Together with the next synced commit. Readers see it at once.
    Deferred,
    /// Before it returns, and before readers see it.
    Synced,
    /// Like `Synced`, but in the database.
    Checkpoint,
    /// Like `Checkpoint`. The writer then replaces the database by a copy, before it answers.
    Rewrite,
}

impl Engine {
    /// Opens the files as of the last synced commit. With a wrong key, the log appears empty.
    pub(crate) fn open(files: &Files, sealer: &Arc<Sealer>) -> Result<Self, StoreError> {
        let database = Database::open_for_log(&files.database)?;
        let snapshot = Arc::new(database.snapshot(sealer.clone())?);
        let generation = snapshot.get(Table::Meta, GENERATION)?.map_or(Ok(0), |it| number(&it))?;
        let (wal, changes) = Wal::open(files.wal.clone(), sealer.clone(), generation)?;
        let mut memtable = Memtable::default();
        let tombstones = memtable.absorb(
            Memtable::decode(&changes).ok_or(StoreError::Damaged("its log cannot be decoded"))?,
            &*snapshot,
        );
        Ok(Self {
            current: Version { memtable, snapshot, tombstones }.into(),
            wal: wal.into(),
            database,
        })
    }

    /// Returns the last commit. The next one waits for the guard, so a long reader clones it.
    pub(crate) fn current(&self) -> RwLockReadGuard<'_, Version> {
        self.current.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `change` in a transaction, and commits it unless it fails. After an error of the commit
    /// it is unknown whether the changes are on disk.
    pub(crate) fn write<T>(
        &self,
        commit: Commit,
        change: impl FnOnce(&Writing<'_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let mut wal = self.wal();
        let (result, changes) = self.current().prepare(change)?;
        let encoded = changes.encode();
        let fits = wal.has_room(&encoded) && self.current().tombstones <= MAX_TOMBSTONES;
        match commit {
            Commit::Deferred if fits => wal.defer(&encoded),
            Commit::Synced if fits => wal.append(&encoded)?,
            _ => return self.checkpoint(&mut wal, changes).map(|()| result),
        }
        let current = &mut *self.current.write().unwrap_or_else(PoisonError::into_inner);
        current.tombstones += current.memtable.absorb(changes, &*current.snapshot);
        Ok(result)
    }

    /// Leaves everything in the database, and the log empty.
    pub(crate) fn close(&self) -> Result<(), StoreError> {
        let mut wal = self.wal();
        if !wal.is_empty() {
            self.checkpoint(&mut wal, Memtable::default())?;
        }
        wal.truncate()?;
        self.database.release_log()
    }

    fn checkpoint(&self, wal: &mut Wal, mut changes: Memtable) -> Result<(), StoreError> {
        changes.set(Table::Meta, GENERATION, Some(&(wal.generation() + 1).to_be_bytes()));
        let Version { memtable, snapshot, .. } = self.current().clone();
        self.database.commit(&[&memtable, &changes], Some(&snapshot.sealer))?;
        wal.restart();
        let snapshot = self.database.snapshot(snapshot.sealer.clone())?.into();
        *self.current.write().unwrap_or_else(PoisonError::into_inner) =
            Version { memtable: Memtable::default(), snapshot, tombstones: 0 };
        Ok(())
    }

    fn wal(&self) -> MutexGuard<'_, Wal> {
        self.wal.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Uses the engine, which is not reopened or closed meanwhile.
pub(crate) fn with_engine<T>(
    slot: &Slot,
    act: impl FnOnce(&Engine) -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    act(slot.read().unwrap_or_else(PoisonError::into_inner).as_ref().map_err(StoreError::clone)?)
}

impl Version {
    /// Runs `change`, and returns its changes instead of committing them.
    pub(crate) fn prepare<T>(
        &self,
        change: impl FnOnce(&Writing<'_>) -> Result<T, StoreError>,
    ) -> Result<(T, Memtable), StoreError> {
        let writing = Writing { changes: RefCell::default(), committed: self.rows() };
        Ok((change(&writing)?, writing.changes.into_inner()))
    }

    pub(crate) fn rows(&self) -> Reading<'_> {
        Overlay(&self.memtable, &self.snapshot)
    }
}

impl Writing<'_> {
    /// Adds changes from [`Version::prepare`].
    pub(crate) fn apply(&self, changes: Memtable) {
        self.changes.borrow_mut().absorb(changes, &self.committed);
    }
}

impl Rows for Writing<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Overlay(&self.changes.borrow(), &self.committed).get(table, key)
    }

    fn scan(
        &self,
        table: Table,
        first: &[u8],
        last: &[u8],
        order: Order,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        Overlay(&self.changes.borrow(), &self.committed).scan(table, first, last, order, limit)
    }
}

impl WritableRows for Writing<'_> {
    fn put(&self, table: Table, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        self.changes.borrow_mut().set(table, key, Some(value));
        Ok(())
    }

    fn remove(&self, table: Table, key: &[u8]) -> Result<(), StoreError> {
        self.changes.borrow_mut().set(table, key, None);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use raft_core_base::disk::sim::{Crash, Fault, SimDisk};
    use redb::StorageBackend as _;

    use super::*;
    use crate::store::engine::simulated_file::simulated_files;
    use crate::tests::harness::{draw, seed};

    type Model = BTreeMap<Vec<u8>, Vec<u8>>;

    fn open(disk: &SimDisk) -> Result<Engine, StoreError> {
        Engine::open(
            &simulated_files(disk).map_err(StoreError::disk)?,
            &Sealer::new(&[1; 32]).into(),
        )
    }

    fn all(engine: &Engine) -> Model {
        let rows = engine.current().rows().scan(Table::Drafts, &[], &[255], Order::Ascending, 255);
        rows.unwrap().into_iter().collect()
    }

    /// Changes a few rows of both, and compares a scan.
    fn change(seed: &mut u64, rows: &Writing<'_>, model: &mut Model) -> Result<(), StoreError> {
        for _ in 0..draw(seed, 5) {
            let key = vec![draw(seed, 16) as u8];
            if draw(seed, 3) == 0 {
                rows.remove(Table::Drafts, &key)?;
                model.remove(&key);
            } else {
                let value = vec![draw(seed, 256) as u8; 1 << draw(seed, 13)];
                rows.put(Table::Drafts, &key, &value)?;
                model.insert(key, value);
            }
        }
        let (first, limit) = (draw(seed, 16) as u8, draw(seed, 6) as usize);
        let mut expected: Vec<Row> = model.clone().split_off(&vec![first]).into_iter().collect();
        for order in [Order::Ascending, Order::Descending] {
            let found = rows.scan(Table::Drafts, &[first], &[15], order, limit)?;
            assert!(found.iter().eq(expected.iter().take(limit)));
            expected.reverse();
        }
        Ok(())
    }

    #[test]
    fn a_power_loss_at_any_write_leaves_the_last_synced_commit_or_a_later_one() {
        assert!(Table::ALL.iter().zip(0..).all(|(table, number)| *table as u8 == number));
        let mut seed = seed();
        let (disk, mut possible) = (SimDisk::new(seed), vec![Model::new()]);
        open(&disk).unwrap();
        for _ in 0..40 {
            disk.fail_after(draw(&mut seed, 150), Fault::PowerOff);
            if let Ok(engine) = open(&disk)
                && disk.has_power()
            {
                let mut model = all(&engine);
                assert!(possible.contains(&model));
                possible = vec![model.clone()];
                loop {
                    let commit = [Commit::Deferred, Commit::Synced][draw(&mut seed, 2) as usize];
                    let outcome = engine.write(commit, |rows| change(&mut seed, rows, &mut model));
                    if outcome.is_ok() && commit == Commit::Synced {
                        possible.clear();
                    }
                    possible.push(model.clone());
                    if outcome.is_err() {
                        break;
                    }
                }
            }
            disk.crash([Crash::PowerNothing, Crash::PowerTorn][draw(&mut seed, 2) as usize]);
        }
    }

    #[test]
    fn damage_before_the_last_record_of_the_log_is_refused() {
        let disk = SimDisk::new(1);
        let engine = open(&disk).unwrap();
        for key in 0..3 {
            engine.write(Commit::Synced, |rows| rows.put(Table::Drafts, &[key], b"x")).unwrap();
        }
        drop(engine);
        let (wal, mut byte) = (simulated_files(&disk).unwrap().wal, [0]);
        for at in [7, 15, 50, 4096, 4096 + 8, 4096 + 20] {
            wal.read(at, &mut byte).unwrap();
            wal.write(at, &[byte[0] ^ 1]).unwrap();
            assert!(matches!(open(&disk), Err(StoreError::Damaged(_))), "{at}");
            wal.write(at, &byte).unwrap();
        }
        assert_eq!(all(&open(&disk).unwrap()).len(), 3);
    }

    #[test]
    fn a_lost_log_is_reported_unless_the_store_was_closed() {
        let folder = tempfile::tempdir().unwrap();
        let (path, log) = (folder.path().join("store"), folder.path().join("store.wal"));
        let sealer = Arc::new(Sealer::new(&[1; 32]));
        let open = || Engine::open(&Files::open(&path).unwrap(), &sealer).unwrap();
        open().write(Commit::Synced, |rows| rows.put(Table::Drafts, &[1], b"x")).unwrap();
        let changes = std::fs::read(&log).unwrap();
        std::fs::remove_file(&log).unwrap();
        for _ in 0..2 {
            assert!(Files::open(&path).unwrap_err().is_log_missing());
        }
        std::fs::write(&log, changes).unwrap();
        open().close().unwrap();
        std::fs::remove_file(&log).unwrap();
        assert_eq!(all(&open()).len(), 1);
    }
}
