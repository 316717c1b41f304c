//! Files of a store, and the database in one of them.

use std::fs::{self, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raft_core_base::disk::{Disk as _, FileLock, RealDisk, Replacement, remove_unsynced};
use redb::{
    BackendError, CompactionMode, ReadOnlyTable, ReadableDatabase, ReadableTable as _,
    ReadableTableMetadata, StorageBackend, TableDefinition,
};

use crate::store::engine::blob::Blobs;
use crate::store::engine::memtable::Memtable;
use crate::store::error::{LOST_LOG, StoreError, is_disk_full};
use crate::store::rows::sealer::Sealer;
use crate::store::rows::table::{Order, Row, Rows, Table};

/// Size of the page cache of a store, in bytes. It is small because a messenger is one of many
/// programs on a user's computer.
const CACHE_BYTES: usize = 16 << 20;
/// Free space, in bytes, that is required before a full disk counts as usable again. It suffices
/// for a checkpoint. The text of [`StoreError::Full`] names it.
const MIN_FREE_BYTES: usize = 16 << 20;

/// Size from which a batch of copied rows is complete.
const BATCH_BYTES: usize = if cfg!(test) { 16 << 10 } else { 4 << 20 };

/// Empty table that exists while the log may have changes. It is no row, so no copy inherits it.
const LOG_IN_USE: Definition<'static> = Definition::new("log-in-use");

type Definition<'a> = TableDefinition<'a, &'static [u8], &'static [u8]>;
type Scanned<'a> = Result<
    (redb::AccessGuard<'a, &'static [u8]>, redb::AccessGuard<'a, &'static [u8]>),
    redb::StorageError,
>;

/// Database, and its write-ahead log.
#[derive(Debug)]
pub(crate) struct Files {
    pub(crate) database: LockedFile,
    pub(crate) wal: LockedFile,
    pub(crate) blobs: Blobs,
    /// Name of the database, after following links.
    pub(crate) path: PathBuf,
}

/// File that is locked against all other owners until the last clone is dropped. The lock remains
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

/// Rows of the database as of one checkpoint, decrypted when they are read.
pub(crate) struct Snapshot {
    tables: Vec<ReadOnlyTable<&'static [u8], &'static [u8]>>,
    pub(crate) sealer: Arc<Sealer>,
}

impl Files {
    /// Opens and locks `path` and `path.wal`. Creates them if necessary, accessible only to this
    /// user. Fails with [`StoreError::InUse`] if another owner has locked it.
    pub(crate) fn open(path: &Path) -> Result<Self, StoreError> {
        // A store gets its name only once it has contents, but redb would begin a new one here.
        if fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() == 0) {
            return Err(StoreError::Damaged("its file is empty"));
        }

        let wal = path.with_added_extension("wal");
        if path.exists()
            && !wal.try_exists().map_err(StoreError::disk)?
            && Database::open(&LockedFile::lock(path)?)?.needs_log()?
        {
            return Err(StoreError::Damaged(LOST_LOG));
        }
        let wal = LockedFile::lock(&wal)?;
        if path.symlink_metadata().is_err_and(|it| it.kind() == ErrorKind::NotFound) {
            // redb refuses for ever a file whose creation was interrupted, so the file gets its
            // name afterwards.
            let unfinished = path.with_added_extension("new");
            let file = LockedFile::lock(&unfinished)?;
            // A log that is left belongs to a database that was removed.
            wal.set_len(0).and_then(|()| wal.sync_data()).map_err(StoreError::disk)?;
            file.set_len(0).map_err(StoreError::disk)?;
            drop(Database::open(&file)?);
            fs::rename(&unfinished, path).map_err(StoreError::disk)?;
        }
        let database = LockedFile::lock(path)?;
        // The directory entry must survive a crash, like the contents.
        RealDisk.sync_dir(path.parent().unwrap_or(path)).map_err(StoreError::disk)?;
        // An interrupted compaction has left rows that later deletions would not reach.
        let target = RealDisk.resolve(path).unwrap_or_else(|_| path.to_owned());
        for left in
            [target.with_added_extension(Replacement::EXTENSION), path.with_added_extension("new")]
        {
            remove_unsynced(&RealDisk, &left).map_err(StoreError::disk)?;
        }
        if target != path {
            RealDisk.sync_dir(target.parent().unwrap_or(&target)).map_err(StoreError::disk)?;
        }
        let blobs = Blobs::new(Arc::new(RealDisk), path.with_added_extension("files"));
        Ok(Self { database, wal, blobs, path: target })
    }

    /// Writes `rows` into a new database, which takes the name of the old one, and returns the old
    /// file. The directory has yet to be synced. After an error, nothing has changed.
    ///
    /// A compaction by redb works in place, and does not promise to overwrite what was deleted.
    pub(crate) fn rewrite(
        &mut self,
        rows: &impl Rows,
        sealer: &Sealer,
    ) -> Result<LockedFile, StoreError> {
        let replacement = Replacement::begin(&RealDisk, &self.path).map_err(failed)?;
        let new = LockedFile::lock(&replacement.path())?;
        let mut copy = Database::open(&new)?;
        for_each_batch(rows, sealer, |batch| copy.commit(&[batch], None))?;
        copy.0.compact(CompactionMode::Balanced).map_err(failed)?;
        drop(copy);
        // Opening needs room, and checks every page.
        drop(Database::open(&new)?);
        new.sync_data().map_err(failed)?;
        replacement.commit_unsynced().map_err(failed)?;
        Ok(std::mem::replace(&mut self.database, new))
    }

    pub(crate) fn sync_names(&self) -> Result<(), StoreError> {
        self.blobs.disk.sync_dir(self.path.parent().unwrap_or(&self.path)).map_err(failed)
    }
}

impl LockedFile {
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

    /// Overwrites the file with zeros, and empties it.
    pub(crate) fn shred(&self) -> io::Result<()> {
        let (zeros, length) = (vec![0; 1 << 20], self.len()?);
        for at in (0..length).step_by(zeros.len()) {
            self.write(at, &zeros[..(length - at).min(zeros.len() as u64) as usize])?;
        }
        self.sync_data()?;
        Ok(self.set_len(0)?)
    }

    /// Checks that [`MIN_FREE_BYTES`] more can be written. Writes them to the end of the file and
    /// removes them again. Fails with [`StoreError::Full`] if there is not enough space. No change
    /// may be in progress.
    pub(crate) fn check_free_space(&self) -> Result<(), StoreError> {
        let tried = self.len().and_then(|end| {
            let written = self.write(end, &vec![0; MIN_FREE_BYTES]);
            self.set_len(end).and(written)
        });
        tried.map_err(failed)
    }
}

/// Leaves out the locks of redb, because they would end with each [`Database`].
impl StorageBackend for LockedFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.0.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.0.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.0.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.0.write(offset, data)
    }
}

impl StorageBackend for RealFile {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.metadata()?.len())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        Ok(self.0.read_exact_at(out, offset)?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        Ok(self.0.set_len(len)?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(self.0.sync_data()?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.0.write_all_at(data, offset)?)
    }
}

impl Database {
    /// Opens the database in `file`, or creates it. After a crash or a failed write, it is restored
    /// to its last commit.
    pub(crate) fn open(file: &LockedFile) -> Result<Self, StoreError> {
        Self::open_with(file, None)
    }

    /// Works like [`Database::open`], and records that the database is incomplete without its log.
    pub(crate) fn open_for_log(file: &LockedFile) -> Result<Self, StoreError> {
        Self::open_with(file, Some(LOG_IN_USE))
    }

    fn open_with(file: &LockedFile, mark: Option<Definition<'static>>) -> Result<Self, StoreError> {
        let mut builder = redb::Database::builder();
        builder.set_cache_size(CACHE_BYTES);
        // Reads the whole file once and refuses a damaged one. Without this check, redb may panic
        // on damaged data later.
        builder.set_check_integrity_on_open(true);
        let database = builder.create_with_backend(file.clone()).map_err(failed)?;
        let transaction = database.begin_write().map_err(failed)?;
        for table in Table::ALL.into_iter().map(definition).chain(mark) {
            transaction.open_table(table).map_err(failed)?;
        }
        transaction.commit().map_err(failed)?;
        Ok(Self(database))
    }

    fn needs_log(&self) -> Result<bool, StoreError> {
        let transaction = self.0.begin_read().map_err(failed)?;
        match transaction.open_table(LOG_IN_USE) {
            Err(redb::TableError::TableDoesNotExist(_)) => Ok(false),
            found => found.map(|_| true).map_err(failed),
        }
    }

    /// Records that the database has everything, so that it opens without its log.
    pub(crate) fn release_log(&self) -> Result<(), StoreError> {
        let transaction = self.0.begin_write().map_err(failed)?;
        transaction.delete_table(LOG_IN_USE).map_err(failed)?;
        transaction.commit().map_err(failed)
    }

    pub(crate) fn snapshot(&self, sealer: Arc<Sealer>) -> Result<Snapshot, StoreError> {
        let transaction = self.0.begin_read().map_err(failed)?;
        let tables = Table::ALL.into_iter().map(|table| transaction.open_table(definition(table)));
        Ok(Snapshot { tables: tables.collect::<Result<_, _>>().map_err(failed)?, sealer })
    }

    /// Applies changes in their order, all or none. Returns when they are on disk (fdatasync).
    /// Without a sealer, the values are sealed already.
    pub(crate) fn commit(
        &self,
        changes: &[&Memtable],
        sealer: Option<&Sealer>,
    ) -> Result<(), StoreError> {
        let transaction = self.0.begin_write().map_err(failed)?;
        // The first commit to a store of format 1 is its upgrade.
        for name in Table::RETIRED {
            transaction.delete_table(Definition::new(name)).map_err(failed)?;
        }
        for table in Table::ALL {
            let mut open = transaction.open_table(definition(table)).map_err(failed)?;
            for (key, value) in changes.iter().flat_map(|changes| changes.rows(table)) {
                let outcome = match (value, sealer.filter(|_| table.is_sealed())) {
                    (Some(plain), Some(sealer)) => {
                        open.insert(key, &*sealer.seal(table, key, plain)?)
                    }
                    (Some(value), None) => open.insert(key, value),
                    (None, _) => open.remove(key),
                };
                outcome.map_err(failed)?;
            }
        }
        transaction.commit().map_err(failed)
    }
}

impl Snapshot {
    /// Returns the size of all pages of a table in bytes, including their unused parts.
    pub(crate) fn size_bytes(&self, table: Table) -> Result<u64, StoreError> {
        let stats = self.tables[table as usize].stats().map_err(failed)?;
        Ok(stats.stored_bytes() + stats.metadata_bytes() + stats.fragmented_bytes())
    }

    fn plain(&self, table: Table, key: &[u8], value: &[u8]) -> Result<Vec<u8>, StoreError> {
        Ok(if table.is_sealed() {
            std::mem::take(&mut *self.sealer.open(table, key, value)?)
        } else {
            value.to_vec()
        })
    }
}

impl Rows for Snapshot {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let found = self.tables[table as usize].get(key).map_err(failed)?;
        found.map(|value| self.plain(table, key, value.value())).transpose()
    }

    fn scan(
        &self,
        table: Table,
        first: &[u8],
        last: &[u8],
        order: Order,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        let range = self.tables[table as usize].range(first..=last).map_err(failed)?;
        let own = |row: Scanned<'_>| {
            let (key, value) = row.map_err(failed)?;
            Ok((key.value().to_vec(), self.plain(table, key.value(), value.value())?))
        };
        match order {
            Order::Ascending => range.take(limit).map(own).collect(),
            Order::Descending => range.rev().take(limit).map(own).collect(),
        }
    }
}

pub(crate) fn failed(error: impl Into<redb::Error>) -> StoreError {
    let error = error.into();
    match &error {
        redb::Error::Io(cause) if is_disk_full(cause) => StoreError::Full(Arc::new(error)),
        _ => StoreError::disk(error),
    }
}

/// Passes all rows on as the database holds them, a few MiB at a time.
pub(crate) fn for_each_batch<E: From<StoreError>>(
    rows: &impl Rows,
    sealer: &Sealer,
    mut take: impl FnMut(&Memtable) -> Result<(), E>,
) -> Result<(), E> {
    let (mut batch, mut bytes) = (Memtable::default(), 0);
    for table in Table::ALL {
        let mut first = Vec::new();
        while let page = rows.scan(table, &first, &[0xff; 64], Order::Ascending, 256)?
            && let Some((last, _)) = page.last()
        {
            first = [last.as_slice(), &[0]].concat();
            for (key, value) in page {
                let value = if table.is_sealed() {
                    sealer.seal(table, &key, &value).map_err(StoreError::from)?
                } else {
                    value
                };
                bytes += key.len() + value.len();
                batch.set(table, &key, Some(&value));
            }
            if bytes >= BATCH_BYTES {
                take(&std::mem::take(&mut batch))?;
                bytes = 0;
            }
        }
    }
    take(&batch)
}

fn definition(table: Table) -> Definition<'static> {
    TableDefinition::new(table.name())
}
