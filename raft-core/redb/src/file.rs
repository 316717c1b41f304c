//! The redb file: the numbered tables, the engine's `records`, and a table `about` them.

use std::error::Error as _;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_core::Position;
use raft_core::command::codec;
use raft_core::command::schema::Schema;
use raft_core::error::MachineError;
use raft_core::state_machine::Records;
use redb::{
    Database, Durability, ReadableDatabase as _, ReadableTable, TableDefinition, TableHandle as _,
    WriteTransaction,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::binding::{RowType, bind};
use crate::journal::TableSum;
use crate::transaction::{
    Access, End, PAGE_BYTES, Raw, Scan, Transaction, cause, failed, name, raw,
};

const RECORDS: TableDefinition<'_, Raw, Raw> = raw("records");
const ABOUT: TableDefinition<'_, Raw, Raw> = raw("about");

/// Key of the [`Head`]. A new layout of the file takes another one, so that the builds on both
/// sides of the change fill the file again.
const HEAD: &[u8] = b"head 1";

/// Key of the [`Head`] in strict mode.
const STRICT_HEAD: &[u8] = b"head 2";

/// Key of the description of the types that wrote the rows.
const SCHEMA: &[u8] = b"schema";

/// Size of the changes after which a commit is synced, in bytes. It bounds the work after a kill,
/// and the replaced pages that redb can neither reuse nor forget before a sync.
const UNSYNCED_BYTES: usize = 64 << 20;

/// Key and value of each record.
pub(crate) type AllRecords = Vec<(Vec<u8>, Vec<u8>)>;

#[derive(Serialize, Deserialize)]
pub(crate) struct Head {
    /// Position of the last command.
    pub(crate) position: Position,
    /// Number of the table in each field.
    pub(crate) tables: Vec<u32>,
}

/// The tables as one transaction sees them.
pub(crate) struct View {
    pub(crate) transaction: Arc<Transaction>,
    pub(crate) head: Head,
}

impl View {
    pub(crate) fn tables<S: DeserializeOwned>(&self) -> Result<S, MachineError> {
        bind(Arc::downgrade(&self.transaction), &self.head.tables)
    }
}

pub(crate) struct File {
    database: Database,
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
    /// Reads all of a database.
    pub(crate) fn open(
        database: Database,
        schema: Schema,
        row_types: Arc<[RowType]>,
        begins_strict: bool,
    ) -> Result<File, MachineError> {
        let (fits, unsynced_bytes, sums) = (true.into(), 0.into(), Mutex::default());
        let file = File { database, schema, row_types, begins_strict, sums, fits, unsynced_bytes };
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
            open.commit().map_err(failed)?;
        }
        Ok(file)
    }

    pub(crate) fn records(&self) -> Result<AllRecords, MachineError> {
        if !self.fits.load(Ordering::Acquire) {
            return Ok(Vec::new());
        }
        let open = self.database.begin_read().map_err(failed)?;
        let records = open.open_table(RECORDS).map_err(failed)?;
        let all = records.iter().map_err(failed)?;
        all.map(|record| record.map(|(key, value)| (key.value().to_vec(), value.value().to_vec())))
            .collect::<Result<_, _>>()
            .map_err(failed)
    }

    /// Returns the state of the last commit.
    pub(crate) fn read(&self) -> Result<View, MachineError> {
        if !self.fits.load(Ordering::Acquire) {
            return Ok(self.empty_view(Access::Empty));
        }
        let open = self.database.begin_read().map_err(failed)?;
        let (head, is_strict) = read_head(&open.open_table(ABOUT).map_err(failed)?)?;
        Ok(View { transaction: Transaction::new(Access::Read(Box::new(open)), is_strict), head })
    }

    /// Begins a change, which [`File::commit`] ends.
    pub(crate) fn write(&self) -> Result<View, MachineError> {
        if !self.fits.load(Ordering::Acquire) {
            self.replace(&[], |_| Ok(()))?;
        }
        let open = self.database.begin_write().map_err(failed)?;
        let (head, is_strict) = read_head(&open.open_table(ABOUT).map_err(failed)?)?;
        let transaction = Transaction::new(Access::Write(Box::new(Mutex::new(open))), is_strict);
        transaction.journal().tables = self.sums().clone();
        Ok(View { transaction, head })
    }

    /// Commits rows and records together. The log has the commands, so few commits are synced.
    pub(crate) fn commit(&self, view: View, records: &Records) -> Result<(), MachineError> {
        let (is_strict, mut sums) = (view.transaction.is_strict(), Vec::new());
        std::mem::swap(&mut sums, &mut view.transaction.journal().tables);
        sums.sort_by_key(|sum| view.head.tables.iter().position(|number| *number == sum.number));
        let (mut open, changed_bytes) = view.transaction.finish()?;
        let bytes = changed_bytes + PAGE_BYTES * (1 + records.len());
        if self.unsynced_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes < UNSYNCED_BYTES {
            open.set_durability(Durability::None).map_err(failed)?;
        } else {
            self.unsynced_bytes.store(0, Ordering::Relaxed);
        }
        conclude(open, &view.head, is_strict, records)?;
        *self.sums() = sums;
        Ok(())
    }

    pub(crate) fn sums(&self) -> MutexGuard<'_, Vec<TableSum>> {
        self.sums.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes all earlier commits durable.
    pub(crate) fn sync(&self) -> Result<(), MachineError> {
        self.unsynced_bytes.store(UNSYNCED_BYTES, Ordering::Relaxed);
        self.commit(self.write()?, &[])
    }

    /// Replaces the whole content in one synced commit. Readers see the old one until then.
    pub(crate) fn replace(
        &self,
        records: &Records,
        fill: impl FnOnce(&mut View) -> Result<(), MachineError>,
    ) -> Result<(), MachineError> {
        let open = self.database.begin_write().map_err(failed)?;
        keep_tables(&open, &[])?;
        let mut view = self.empty_view(Access::Write(Box::new(Mutex::new(open))));
        fill(&mut view)?;
        let is_strict = view.transaction.is_strict();
        let (open, _) = view.transaction.finish()?;
        keep_tables(&open, &view.head.tables)?;
        self.describe(&open)?;
        conclude(open, &view.head, is_strict, records)?;
        self.fits.store(true, Ordering::Release);
        self.verify_rows()
    }

    fn empty_view(&self, access: Access) -> View {
        let tables = (0..self.row_types.len() as u32).collect();
        let head = Head { position: Position::default(), tables };
        View { transaction: Transaction::new(access, self.begins_strict), head }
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
        self.verify_rows()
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

fn verify_table(open: &Transaction, number: u32, of: &RowType) -> Result<TableSum, MachineError> {
    let (slot, checksum) =
        (open.slot(number, of.compare), Arc::new((of.checksum)().without_json()));
    let changed = || MachineError::new("the type or the order of a key has changed");
    let (mut scan, mut sum, mut previous) = (Scan::all(slot), 0_u64, None::<Vec<u8>>);
    for _ in 0..open.len(slot)? {
        let (found_at, row) = scan.step(open, End::Front)?.ok_or_else(changed)?;
        let key = (of.key_of)(slot, &row)?;
        let is_in_place = match slot.compare {
            None => key == found_at,
            // The search also passes the removed keys that still guide it through the tree.
            Some(compare) => {
                previous.is_none_or(|it| compare(&it, &key).is_some_and(|order| order.is_lt()))
                    && open.get(slot, &key)?.as_ref() == Some(&row)
            }
        };
        is_in_place.then_some(()).ok_or_else(changed)?;
        (sum, previous) = (sum.wrapping_add(checksum.of(&row)), Some(key));
    }
    Ok(TableSum { number, checksum, sum, find_flaws: None })
}

/// Leaves exactly the tables with these numbers.
fn keep_tables(open: &WriteTransaction, numbers: &[u32]) -> Result<(), MachineError> {
    let names: Vec<String> = numbers.iter().copied().map(name).collect();
    for table in Vec::from_iter(open.list_tables().map_err(failed)?) {
        if !names.iter().any(|name| name == table.name()) {
            open.delete_table(table).map_err(failed)?;
        }
    }
    names.iter().try_for_each(|name| open.open_table(raw(name)).map(drop).map_err(failed))
}

fn conclude(
    open: WriteTransaction,
    head: &Head,
    is_strict: bool,
    records: &Records,
) -> Result<(), MachineError> {
    let [key, other] = if is_strict { [STRICT_HEAD, HEAD] } else { [HEAD, STRICT_HEAD] };
    let mut table = open.open_table(ABOUT).map_err(failed)?;
    let head = codec::encode(head).map_err(MachineError::new)?;
    if table.insert(key, &*head).map_err(failed)?.is_none() {
        table.remove(other).map_err(failed)?;
    }
    drop(table);
    let mut table = open.open_table(RECORDS).map_err(failed)?;
    for (key, value) in records {
        match value {
            Some(value) => table.insert(&**key, &**value).map_err(failed)?,
            None => table.remove(&**key).map_err(failed)?,
        };
    }
    drop(table);
    open.commit().map_err(failed)
}

/// Returns the head, and whether the tables are in strict mode.
fn read_head(table: &impl ReadableTable<Raw, Raw>) -> Result<(Head, bool), MachineError> {
    match table.get(STRICT_HEAD).map_err(failed)? {
        Some(head) => Ok((codec::decode(head.value()).map_err(MachineError::new)?, true)),
        None => Ok((about(table, HEAD)?, false)),
    }
}

fn about<T: DeserializeOwned>(
    table: &impl ReadableTable<Raw, Raw>,
    key: &[u8],
) -> Result<T, MachineError> {
    let value = table.get(key).map_err(failed)?;
    let value =
        value.ok_or_else(|| MachineError::new("the database file has an unknown layout"))?;
    codec::decode(value.value()).map_err(MachineError::new)
}

fn put_about(open: &WriteTransaction, key: &[u8], it: &impl Serialize) -> Result<(), MachineError> {
    let value = codec::encode(it).map_err(MachineError::new)?;
    open.open_table(ABOUT).map_err(failed)?.insert(key, &*value).map(drop).map_err(failed)
}
