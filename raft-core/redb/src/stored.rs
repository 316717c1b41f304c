//! Fills tables from a snapshot, with the types of the version that wrote it.

use std::any::type_name;
use std::fmt;
use std::sync::{Arc, Weak};

use raft_core::command::codec;
use raft_core::error::MachineError;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::binding::{Place, RowType, bind, row_types};
use crate::comparison::is_plain;
use crate::image::Image;
use crate::journal::Slot;
use crate::layout::Pair;
use crate::table::Table;
use crate::timers::Timers;
use crate::transaction::{Transaction, with_crc};

/// Size of the rows that are loaded at a time, in bytes.
const CHUNK_BYTES: usize = 256 << 10;

/// The tables of an earlier version, for [`decode_state`](crate::RedbMachine::decode_state).
pub struct Stored<'a> {
    source: Source<'a>,
    /// Receives the rows. Without it, they are only decoded.
    transaction: Weak<Transaction>,
    next_number: u32,
    /// Whether all rows were read; `None` before the attempt.
    pub(crate) is_whole: Option<bool>,
    /// Whether the state was asked for as one in memory.
    pub(crate) was_in_memory: bool,
}

enum Source<'a> {
    /// Bytes by which the engine learns the type that is decoded from them.
    Tracer(&'a [u8]),
    Image(Image<'a>),
    Spent,
}

impl<'a> Stored<'a> {
    /// Reads the tables as `S`, the struct of that version. Fails if called twice, or if a row does
    /// not fit. Also fails while a node only checks the types, which it does at each start.
    pub fn tables<S: DeserializeOwned>(&mut self) -> Result<S, MachineError> {
        let image = match std::mem::replace(&mut self.source, Source::Spent) {
            Source::Tracer(bytes) => return codec::decode(bytes).map_err(MachineError::new),
            Source::Image(image) => image,
            Source::Spent => {
                return Err(MachineError::new(
                    "the snapshot was already read; call `Stored::tables` only once",
                ));
            }
        };
        self.is_whole = Some(false);
        if image.position.is_none() {
            return Err(MachineError::new(format!(
                "the snapshot holds a state in memory; set BEGAN_IN_MEMORY, raise VERSION to more \
                 than {}, and read it with `Stored::state` in decode_state",
                image.version
            )));
        }
        let (types, Image { tables, version, .. }) = (row_types::<S>()?, &image);
        if types.len() != *tables as usize {
            return Err(MachineError::new(format!(
                "the snapshot has {tables} tables and `{}` has {}; keep the old struct, raise \
                 VERSION to more than {version}, and convert in decode_state",
                type_name::<S>(),
                types.len()
            )));
        }
        let (numbers, transaction) = (Vec::from_iter(0..*tables), self.transaction.upgrade());
        match &transaction {
            Some(open) => load(image, &types, open)?,
            None => image.read(|number, row| {
                let RowType { compare, key_of, .. } = types[number as usize];
                key_of(Slot { number, compare }, row).map(drop)
            })?,
        }
        self.is_whole = Some(true);
        let transaction = transaction.ok_or_else(|| {
            MachineError::new(
                "this is only a check of the snapshot, not a failure; return this error with `?`",
            )
        })?;
        bind(Arc::downgrade(&transaction), &numbers)
    }

    /// Reads `S`, the [`StateMachine`](raft_core::StateMachine) of a version that kept its state in
    /// memory. It needs [`BEGAN_IN_MEMORY`](crate::RedbMachine::BEGAN_IN_MEMORY), and otherwise
    /// fails like [`tables`](Stored::tables).
    pub fn state<S: DeserializeOwned>(&mut self) -> Result<S, MachineError> {
        let source = std::mem::replace(&mut self.source, Source::Spent);
        (self.is_whole, self.was_in_memory) = (Some(false), true);
        let state = match source {
            Source::Tracer(bytes) => codec::decode(bytes),
            Source::Image(image) if image.position.is_none() => codec::decode(&image.into_bytes()?),
            _ => {
                return Err(MachineError::new(
                    "there is no state in memory to read here; call `Stored::state` only once, and \
                     use `Stored::tables` for a version that had tables",
                ));
            }
        };
        let state = state.map_err(MachineError::new)?;
        self.is_whole = Some(true);
        self.transaction.upgrade().ok_or_else(|| {
            MachineError::new(
                "this is only a check of the snapshot, not a failure; return this error with `?`",
            )
        })?;
        Ok(state)
    }

    /// Creates a table without rows.
    pub fn empty_table<K, V>(&mut self) -> Table<K, V> {
        let number = self.next_number;
        self.next_number = number.wrapping_add(1);
        Table::at(Place {
            transaction: self.transaction.clone(),
            number,
            is_plain: is_plain::<K>(),
        })
    }

    /// Creates a table with these rows, such as those of a map.
    pub fn table_from<K, V>(
        &mut self,
        rows: impl IntoIterator<Item = (K, V)>,
    ) -> Result<Table<K, V>, MachineError>
    where
        K: Ord + Serialize + DeserializeOwned,
        V: Serialize + DeserializeOwned,
    {
        let mut table = self.empty_table();
        rows.into_iter().try_for_each(|(key, value)| table.insert(&key, &value).map(drop))?;
        Ok(table)
    }

    /// Creates timers with the content of those in memory.
    pub fn timers_from<K: Ord + Clone + Serialize + DeserializeOwned>(
        &mut self,
        old: &raft_core::leader::Timers<K>,
    ) -> Result<Timers<K>, MachineError> {
        let mut timers = Timers { by_key: self.empty_table(), by_time: self.empty_table() };
        old.iter().try_for_each(|(key, time)| timers.set(key.clone(), time))?;
        Ok(timers)
    }

    pub(crate) fn of_image(image: Image<'a>, transaction: Weak<Transaction>) -> Stored<'a> {
        let next_number = image.tables;
        Stored {
            source: Source::Image(image),
            transaction,
            next_number,
            is_whole: None,
            was_in_memory: false,
        }
    }

    pub(crate) fn of_tracer(bytes: &'a [u8]) -> Stored<'a> {
        let source = Source::Tracer(bytes);
        Stored {
            source,
            transaction: Weak::new(),
            next_number: 0,
            is_whole: None,
            was_in_memory: false,
        }
    }
}

/// Fills empty tables, and adds their rows to the sums that the journal has.
fn load(image: Image<'_>, types: &[RowType], open: &Transaction) -> Result<(), MachineError> {
    let slot = |number: u32| open.slot(number, types[number as usize].compare);
    let store = |number, chunk: &[Pair]| match chunk.is_empty() || open.load(slot(number), chunk)? {
        true => Ok(()),
        false => {
            Err(MachineError::new("two stored keys now collide; undo the change to the key type"))
        }
    };
    let mut chunk = Vec::new();
    let mut chunk_table = 0;
    let mut chunk_bytes = 0;
    image.read(|number, row| {
        if number != chunk_table || chunk_bytes > CHUNK_BYTES {
            store(chunk_table, &chunk)?;
            chunk.clear();
            chunk_table = number;
            chunk_bytes = 0;
        }
        let key = (types[number as usize].key_of)(slot(number), row)?;
        chunk_bytes += size_of::<Pair>() + row.len();
        open.journal().table(number).into_iter().for_each(|table| table.add(&key, row));
        chunk.push((key, with_crc(row)));
        Ok(())
    })?;
    store(chunk_table, &chunk)
}

impl fmt::Debug for Stored<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stored").finish_non_exhaustive()
    }
}
