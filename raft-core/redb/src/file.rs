//! Opens the tables of a redb file, and begins and commits their transactions.

use std::error::Error as _;
use std::io;
use std::ops::Bound::Unbounded;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::JoinHandle;

use raft_core::Position;
use raft_core::command::schema::Schema;
use raft_core::error::MachineError;
use raft_core::state_machine::Records;
use raft_core_base::disk::Disk;
use redb::{
    Database, Durability, ReadTransaction, ReadableDatabase as _, ReadableTableMetadata as _,
    Savepoint, TableHandle as _, WriteTransaction,
};
use serde::de::DeserializeOwned;

use crate::access::Access;
use crate::binding::{RowType, bind};
use crate::buffer::{Buffer, Flushed};
use crate::comparison::comparing;
use crate::journal::TableSum;
use crate::layout::{
    ABOUT, End, Head, PAGE_BYTES, RECORDS, SCHEMA, UNSYNCED_BYTES, about, cause, conclude, failed,
    keep_tables, put_about, read_head, remove_about,
};
use crate::memory::BufferSize;
use crate::transaction::{Transaction, unbound};
use crate::verification::{SEAL, Seal, verify_table};

/// What a change adds to the replay of a buffer besides its key and row, in bytes.
const CHANGE_BYTES: usize = 64;

/// The flush decodes keys to compare them, however deeply they are nested.
const FLUSH_STACK_BYTES: usize = 16 << 20;

/// Key and value of each record.
pub(crate) type AllRecords = Vec<(Vec<u8>, Vec<u8>)>;

/// The tables as one transaction sees them.
pub(crate) struct View {
    pub(crate) transaction: Arc<Transaction>,
    pub(crate) head: Head,
}

impl View {
    fn new(head: Head, is_strict: bool, access: Access) -> View {
        View { transaction: Transaction::new(access, is_strict), head }
    }

    pub(crate) fn of(open: ReadTransaction) -> Result<View, MachineError> {
        let (head, is_strict) = read_head(&open.open_table(ABOUT).map_err(failed)?)?;
        Ok(View::new(head, is_strict, Access::Read(open.into())))
    }

    fn records(&self) -> Result<AllRecords, MachineError> {
        self.transaction
            .access()
            .scan(RECORDS, &[Unbounded, Unbounded], End::Front, |all| all.collect())
    }

    pub(crate) fn tables<S: DeserializeOwned>(&self) -> Result<S, MachineError> {
        bind(Arc::downgrade(&self.transaction), &self.head.tables)
    }
}

pub(crate) struct File {
    buffer: Option<Arc<Buffer>>,
    flushing: Option<JoinHandle<bool>>,
    /// The content to which the file returns when it is closed, during a trial.
    savepoint: Mutex<Option<Savepoint>>,
    database: Arc<Database>,
    /// Name of the state machine's type.
    machine: &'static str,
    schema: Schema,
    pub(crate) row_types: Arc<[RowType]>,
    /// Whether even empty tables are in strict mode.
    begins_strict: bool,
    /// Sums of the committed rows, in the order of the fields.
    sums: Mutex<Vec<TableSum>>,
    /// Whether the content suits this build. Other content counts as empty, but stays until the
    /// first write, so that the previous build finds it after a refused start.
    fits: AtomicBool,
    unsynced_bytes: AtomicUsize,
}

impl File {
    /// Reads all rows of a database.
    pub(crate) fn open(
        database: Database,
        machine: &'static str,
        schema: Schema,
        row_types: Arc<[RowType]>,
        begins_strict: bool,
    ) -> Result<File, MachineError> {
        let (fits, unsynced_bytes, sums) = (true.into(), 0.into(), Mutex::default());
        let file = File {
            buffer: None,
            flushing: None,
            savepoint: Mutex::default(),
            database: database.into(),
            machine,
            schema,
            row_types,
            begins_strict,
            sums,
            fits,
            unsynced_bytes,
        };
        if let Err(error) = file.check() {
            if error.source().is_some_and(|source| source.is::<io::Error>()) {
                return Err(error);
            }
            // The engine warns if this leads to a rebuild.
            tracing::info!(
                why = cause(&error),
                "found no usable tables; they will be built from the snapshot and the log"
            );
            file.fits.store(false, Ordering::Release);
            file.verify_rows()?;
        } else {
            let open = file.database.begin_write().map_err(failed)?;
            file.describe(&open)?;
            remove_about(&open, SEAL)?;
            open.commit().map_err(failed)?;
        }
        Ok(file)
    }

    /// Puts a write buffer before the tables. `path` is the database's.
    pub(crate) fn start_buffer(
        &mut self,
        disk: Arc<dyn Disk>,
        path: &Path,
        size: BufferSize,
    ) -> Result<(), MachineError> {
        let buffer = Arc::new(Buffer::new(Arc::clone(&self.database), disk, path, size)?);
        if self.fits.load(Ordering::Acquire) {
            buffer.reload()?;
        }
        self.buffer = Some(Arc::clone(&buffer));
        let thread =
            std::thread::Builder::new().name("tables-flush".into()).stack_size(FLUSH_STACK_BYTES);
        self.flushing = Some(thread.spawn(move || buffer.run())?);
        Ok(())
    }

    pub(crate) fn buffer(&self) -> Option<&Buffer> {
        self.buffer.as_deref()
    }

    pub(crate) fn records(&self) -> Result<AllRecords, MachineError> {
        self.read()?.records()
    }

    /// Returns the records of content that does not suit this build, if they can be read.
    pub(crate) fn unusable_records(&self) -> Option<AllRecords> {
        if self.fits.load(Ordering::Acquire) {
            return None;
        }
        View::of(self.database.begin_read().ok()?).ok()?.records().ok()
    }

    /// Returns whether the application has a row here, even one that this build cannot use.
    pub(crate) fn has_rows(&self) -> Result<bool, MachineError> {
        let open = self.database.begin_read().map_err(failed)?;
        for table in open.list_tables().map_err(failed)? {
            let is_application = table.name().parse::<u32>().is_ok();
            if is_application
                && !open.open_untyped_table(table).map_err(failed)?.is_empty().map_err(failed)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Makes later changes provisional. It must precede the first change.
    pub(crate) fn set_savepoint(&self) -> Result<(), MachineError> {
        let open = self.database.begin_write().map_err(failed)?;
        let savepoint = open.ephemeral_savepoint().map_err(failed)?;
        *self.savepoint.lock().unwrap_or_else(PoisonError::into_inner) = Some(savepoint);
        open.abort().map_err(failed)
    }

    pub(crate) fn take_savepoint(&self) -> Option<Savepoint> {
        self.savepoint.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    fn roll_back(&self, savepoint: &Savepoint) -> Result<(), MachineError> {
        // A command that has panicked may still hold its transaction.
        let mut open = self.database.try_begin_write().map_err(failed)?;
        open.restore_savepoint(savepoint).map_err(failed)?;
        open.commit().map_err(failed)
    }

    /// Returns the state of the last commit.
    pub(crate) fn read(&self) -> Result<View, MachineError> {
        if !self.fits.load(Ordering::Acquire) {
            return Ok(self.empty_view(Access::Empty));
        }
        match self.buffer.as_ref().and_then(|it| it.stack()) {
            Some(stack) => {
                Ok(View::new(stack.top.head.clone(), stack.is_strict, Access::BufferedRead(stack)))
            }
            None => View::of(self.database.begin_read().map_err(failed)?),
        }
    }

    /// Begins a change, which [`File::commit`] ends.
    pub(crate) fn write(&self) -> Result<View, MachineError> {
        if !self.fits.load(Ordering::Acquire) {
            self.replace(&[], |_| Ok(()))?;
        }
        let view = if let Some(buffer) = self.buffer.clone() {
            let stack = buffer.stack().ok_or_else(unbound)?;
            let spill_bytes = buffer.spill_bytes(&stack.top);
            View::new(
                stack.top.head.clone(),
                stack.is_strict,
                Access::BufferedWrite { stack, buffer, spill_bytes },
            )
        } else {
            let open = self.database.begin_write().map_err(failed)?;
            let (head, is_strict) = read_head(&open.open_table(ABOUT).map_err(failed)?)?;
            View::new(head, is_strict, Access::Write(open.into()))
        };
        view.transaction.journal().tables = self.sums().clone();
        Ok(view)
    }

    /// Commits rows and records together. The log has the commands, which take `command_bytes`, so
    /// few commits are synced.
    pub(crate) fn commit(
        &self,
        view: View,
        records: &Records,
        command_bytes: usize,
    ) -> Result<(), MachineError> {
        let View { transaction, head } = view;
        let is_strict = transaction.is_strict();
        let mut sums = std::mem::take(&mut transaction.journal().tables);
        sums.sort_by_key(|sum| head.tables.iter().position(|number| *number == sum.number));
        let changes = transaction.changes.load(Ordering::Relaxed) + 1 + records.len();
        let changed_bytes = transaction.changed_bytes.load(Ordering::Relaxed);
        match transaction.finish()? {
            Access::BufferedWrite { mut stack, buffer, .. } => {
                for (key, value) in records {
                    comparing(None, || stack.set(RECORDS, key, value.clone()))?;
                }
                Arc::make_mut(&mut stack.top).head = head;
                // While the commit waits for room, this must not keep the flushed rows in memory.
                drop((stack.base, stack.frozen));
                buffer.commit(stack.top, command_bytes + changed_bytes + CHANGE_BYTES * changes)?;
            }
            Access::Write(mut open) => {
                let bytes = changed_bytes + PAGE_BYTES * changes;
                let unsynced = self.unsynced_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
                if self.buffer.is_none() && unsynced < UNSYNCED_BYTES {
                    open.set_durability(Durability::None).map_err(failed)?;
                } else {
                    self.unsynced_bytes.store(0, Ordering::Relaxed);
                }
                conclude(*open, &head, is_strict, records)?;
                self.buffer.iter().try_for_each(|buffer| buffer.reload())?;
            }
            _ => return Err(unbound()),
        }
        *self.sums() = sums;
        Ok(())
    }

    pub(crate) fn sums(&self) -> MutexGuard<'_, Vec<TableSum>> {
        self.sums.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes all earlier commits durable, in the background if there is a buffer.
    pub(crate) fn flush(&self) -> Result<Flushed, MachineError> {
        // This creates tables that do not exist yet.
        let view = self.write()?;
        if let Some(buffer) = &self.buffer {
            return buffer.flush();
        }
        self.unsynced_bytes.store(UNSYNCED_BYTES, Ordering::Relaxed);
        self.commit(view, &[], 0)?;
        let (sender, flushed) = mpsc::channel();
        let _ = sender.send(self.database.begin_read().map_err(failed));
        Ok(flushed)
    }

    /// Replaces the whole content in one synced commit. Readers see the old one until then. The new
    /// rows are read once more, unless `fill` leaves their sums in the journal.
    pub(crate) fn replace(
        &self,
        records: &Records,
        fill: impl FnOnce(&mut View) -> Result<(), MachineError>,
    ) -> Result<(), MachineError> {
        let open = match &self.buffer {
            Some(buffer) => buffer.bypass()?,
            None => self.database.begin_write().map_err(failed)?,
        };
        keep_tables(&open, &[])?;
        let mut view = self.empty_view(Access::Write(open.into()));
        fill(&mut view)?;
        let is_strict = view.transaction.is_strict();
        let sums = std::mem::take(&mut view.transaction.journal().tables);
        let Access::Write(open) = view.transaction.finish()? else { return Err(unbound()) };
        keep_tables(&open, &view.head.tables)?;
        self.describe(&open)?;
        conclude(*open, &view.head, is_strict, records)?;
        self.buffer.iter().try_for_each(|buffer| buffer.reload())?;
        self.fits.store(true, Ordering::Release);
        if sums.is_empty() {
            return self.verify_rows();
        }
        *self.sums() = sums;
        Ok(())
    }

    fn empty_view(&self, access: Access) -> View {
        let tables = (0..self.row_types.len() as u32).collect();
        let head = Head { position: Position::default(), tables };
        View::new(head, self.begins_strict, access)
    }

    fn describe(&self, open: &WriteTransaction) -> Result<(), MachineError> {
        put_about(open, SCHEMA, &self.schema.of_snapshots().to_string())
    }

    /// Checks that this build reads every row right, and looks for it where it lies.
    fn check(&self) -> Result<(), MachineError> {
        let View { transaction, head } = self.read()?;
        let open = self.database.begin_read().map_err(failed)?;
        let text: String = about(&open.open_table(ABOUT).map_err(failed)?, SCHEMA)?;
        let is_own = Schema::parse(text.as_bytes()).is_some_and(|written| {
            written.version() == self.schema.version() && self.schema.reads(&written).is_ok()
        });
        let has_mode = transaction.is_strict() || !self.begins_strict;
        if !is_own || !has_mode || head.tables.len() != self.row_types.len() {
            return Err(MachineError::new("another version wrote the tables"));
        }
        let seal = about::<Seal>(&open.open_table(ABOUT).map_err(failed)?, SEAL).ok();
        let Some(seal) = seal.filter(|it| it.holds(self.machine, &head)) else {
            return self.verify_rows();
        };
        *self.sums() = seal.verify(&open, &transaction, &self.row_types)?;
        Ok(())
    }

    fn seal(&self) -> Result<(), MachineError> {
        let seal = Seal::new(self.machine, self.read()?.head, &self.sums());
        // A command that has panicked may still hold its transaction.
        let open = self.database.try_begin_write().map_err(failed)?;
        put_about(&open, SEAL, &seal)?;
        open.commit().map_err(failed)
    }

    /// Reads every row, and sets the sums.
    fn verify_rows(&self) -> Result<(), MachineError> {
        let View { transaction, head } = self.read()?;
        let tables = head.tables.iter().zip(&*self.row_types);
        let sums = tables.map(|(number, row_type)| verify_table(&transaction, *number, row_type));
        *self.sums() = sums.collect::<Result<_, _>>()?;
        Ok(())
    }
}

impl Drop for File {
    fn drop(&mut self) {
        // A kill before the rollback must not leave the rows of a refused build in the file.
        let savepoint = self.take_savepoint();
        self.buffer.iter().for_each(|buffer| buffer.close(savepoint.is_some()));
        let is_flushed = self.flushing.take().is_none_or(|thread| thread.join().unwrap_or(false));
        if let Some(savepoint) = savepoint {
            if let Err(error) = self.roll_back(&savepoint) {
                tracing::error!(
                    why = cause(&error),
                    "failed to undo the replay of this build, so the tables may keep its changes; \
                     move tables.redb away before you start another build"
                );
            }
        } else if is_flushed && !std::thread::panicking() && self.fits.load(Ordering::Acquire) {
            // Without a seal, the next start only takes longer.
            let _ = self.seal();
        }
    }
}
