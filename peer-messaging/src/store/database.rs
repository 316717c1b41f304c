//! Database file. This is the only module that uses redb.

use std::fs::{self, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;

use raft_core_disk::{Disk as _, FileLock, RealDisk};
use redb::{
    Durability, ReadTransaction, ReadableDatabase, ReadableTable, StorageBackend, TableDefinition,
    WriteTransaction,
};

use crate::store::error::StoreError;
use crate::store::table::{Order, Row, Rows, Table, WritableRows};

/// Size of the page cache of a store, in bytes. It is small because a messenger is one of many
/// programs on a user's computer.
const CACHE_BYTES: usize = 16 << 20;
/// Free space, in bytes, that is required before a full disk counts as usable again. It equals the
/// maximum size of one call from another messenger.
const MIN_FREE_BYTES: usize = 1 << 20;

type Definition<'a> = TableDefinition<'a, &'static [u8], &'static [u8]>;
type Scanned<'a> = Result<
    (redb::AccessGuard<'a, &'static [u8]>, redb::AccessGuard<'a, &'static [u8]>),
    redb::StorageError,
>;

/// Database file, locked against all other owners until the last clone is dropped. The lock remains
/// while no [`Database`] is open on the file.
#[derive(Debug, Clone)]
pub(crate) struct LockedFile(Arc<dyn StorageBackend>);

/// File on the machine's disk.
#[derive(Debug)]
struct RealFile(FileLock);

/// Open database.
///
/// - After one failed read or write of the file, redb refuses all operations until the file is
///   reopened.
#[derive(Debug)]
pub(crate) struct Database(redb::Database);

/// Read transaction. It contains what was committed when it began.
pub(crate) struct Reading(ReadTransaction);

/// Write transaction. If it is dropped without [`Writing::commit`], its changes are discarded.
pub(crate) struct Writing(WriteTransaction);

impl LockedFile {
    /// Opens and locks the file `path`. Creates it if necessary, accessible only to this user.
    /// Fails with [`StoreError::InUse`] if another owner has locked it.
    pub(crate) fn open(path: &Path) -> Result<Self, StoreError> {
        let is_missing =
            || path.symlink_metadata().is_err_and(|it| it.kind() == ErrorKind::NotFound);
        if is_missing() {
            // redb 4.6 refuses for ever a file whose creation was interrupted, so the file gets its
            // name afterwards.
            let unfinished = path.with_added_extension("new");
            let file = Self::lock(&unfinished)?;
            // Another owner may have completed it meanwhile.
            if is_missing() {
                file.set_len(0).map_err(StoreError::disk)?;
                drop(Database::open(&file)?);
                fs::rename(&unfinished, path).map_err(StoreError::disk)?;
            }
        }
        let file = Self::lock(path)?;
        // The directory entry must survive a crash, like the contents.
        RealDisk.sync_dir(path.parent().unwrap_or(path)).map_err(StoreError::disk)?;
        Ok(file)
    }

    fn lock(path: &Path) -> Result<Self, StoreError> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(path)
            .map_err(redb::Error::Io)
            .map_err(failed)?;
        let lock = FileLock::new(file).map_err(StoreError::disk)?.ok_or(StoreError::InUse)?;
        Ok(Self::new(RealFile(lock)))
    }

    /// Uses another file than one of the machine.
    pub(crate) fn new(file: impl StorageBackend) -> Self {
        Self(Arc::new(file))
    }

    /// Checks that [`MIN_FREE_BYTES`] more can be written. Writes them to the end of the file and
    /// removes them again. Fails with [`StoreError::Full`] if there is not enough space. No change
    /// may be in progress.
    pub(crate) fn check_free_space(&self) -> Result<(), StoreError> {
        let tried = self.len().and_then(|end| {
            let written = self.write(end, &vec![0; MIN_FREE_BYTES]);
            self.set_len(end).and(written)
        });
        tried.map_err(redb::Error::Io).map_err(failed)
    }
}

/// Leaves out the locks of redb, because they would end with each [`Database`].
impl StorageBackend for LockedFile {
    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.0.read(offset, out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.0.write(offset, data)
    }
}

impl StorageBackend for RealFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.0.read_exact_at(out, offset)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.0.write_all_at(data, offset)
    }
}

impl Database {
    /// Opens the database in `file`, or creates it. After a crash or a failed write, it is restored
    /// to its last commit.
    pub(crate) fn open(file: &LockedFile) -> Result<Self, StoreError> {
        let mut builder = redb::Database::builder();
        builder.set_cache_size(CACHE_BYTES);
        // Reads the whole file once and refuses a damaged one. Without this check, redb may panic
        // on damaged data later.
        builder.set_check_integrity_on_open(true);
        let database = Self(builder.create_with_backend(file.clone()).map_err(failed)?);
        let writing = database.write()?;
        for table in Table::ALL {
            writing.0.open_table(definition(table)).map_err(failed)?;
        }
        writing.commit()?;
        Ok(database)
    }

    pub(crate) fn read(&self) -> Result<Reading, StoreError> {
        Ok(Reading(self.0.begin_read().map_err(failed)?))
    }

    /// Starts a write transaction. Blocks until the previous one has ended.
    pub(crate) fn write(&self) -> Result<Writing, StoreError> {
        let mut transaction = self.0.begin_write().map_err(failed)?;
        transaction.set_durability(Durability::Immediate).map_err(failed)?;
        Ok(Writing(transaction))
    }
}

impl Writing {
    /// Returns when the changes are on disk (fdatasync). After an error it is unknown whether they
    /// are.
    pub(crate) fn commit(self) -> Result<(), StoreError> {
        self.0.commit().map_err(failed)
    }
}

impl Rows for Reading {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let table = self.0.open_table(definition(table)).map_err(failed)?;
        let found = table.get(key).map_err(failed)?;
        Ok(found.map(|value| value.value().to_vec()))
    }

    fn scan(
        &self,
        table: Table,
        first: &[u8],
        last: &[u8],
        order: Order,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        let table = self.0.open_table(definition(table)).map_err(failed)?;
        collect(&table, first, last, order, limit)
    }
}

impl Rows for Writing {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let table = self.0.open_table(definition(table)).map_err(failed)?;
        let found = table.get(key).map_err(failed)?;
        Ok(found.map(|value| value.value().to_vec()))
    }

    fn scan(
        &self,
        table: Table,
        first: &[u8],
        last: &[u8],
        order: Order,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        let table = self.0.open_table(definition(table)).map_err(failed)?;
        collect(&table, first, last, order, limit)
    }
}

impl WritableRows for Writing {
    fn put(&self, table: Table, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        let mut table = self.0.open_table(definition(table)).map_err(failed)?;
        table.insert(key, value).map_err(failed)?;
        Ok(())
    }

    fn remove(&self, table: Table, key: &[u8]) -> Result<(), StoreError> {
        let mut table = self.0.open_table(definition(table)).map_err(failed)?;
        table.remove(key).map_err(failed)?;
        Ok(())
    }
}

fn failed(error: impl Into<redb::Error>) -> StoreError {
    let error = error.into();
    match &error {
        redb::Error::Io(cause) if is_disk_full(cause) => StoreError::Full(Arc::new(error)),
        _ => StoreError::disk(error),
    }
}

fn is_disk_full(error: &io::Error) -> bool {
    use ErrorKind::{FileTooLarge, OutOfMemory, QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge | OutOfMemory)
}

fn definition(table: Table) -> Definition<'static> {
    TableDefinition::new(table.name())
}

fn collect(
    table: &impl ReadableTable<&'static [u8], &'static [u8]>,
    first: &[u8],
    last: &[u8],
    order: Order,
    limit: usize,
) -> Result<Vec<Row>, StoreError> {
    // redb treats a range that ends before it begins as an error.
    if first > last {
        return Ok(Vec::new());
    }
    let range = table.range(first..=last).map_err(failed)?;
    let own = |row: Scanned<'_>| {
        let (key, value) = row.map_err(failed)?;
        Ok((key.value().to_vec(), value.value().to_vec()))
    };
    match order {
        Order::Ascending => range.take(limit).map(own).collect(),
        Order::Descending => range.rev().take(limit).map(own).collect(),
    }
}
