//! Fills tables from a snapshot, with the types of the version that wrote it.

use std::any::type_name;
use std::fmt;
use std::sync::{Arc, Weak};

use raft_core::command::codec;
use raft_core::error::MachineError;
use serde::de::DeserializeOwned;

use crate::binding::{Place, bind, row_types};
use crate::image::Image;
use crate::table::Table;
use crate::transaction::Transaction;

/// The tables of an earlier version, for [`decode_state`](crate::RedbMachine::decode_state).
pub struct Stored<'a> {
    source: Source<'a>,
    /// Receives the rows. Without it, they are only decoded.
    transaction: Weak<Transaction>,
    next_number: u32,
    /// Whether all rows were read; `None` before the attempt.
    pub(crate) is_whole: Option<bool>,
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
            Source::Spent => return Err(MachineError::new("call `Stored::tables` only once")),
        };
        self.is_whole = Some(false);
        let (types, Image { tables, version, .. }) = (row_types::<S>()?, &image);
        if types.len() != *tables as usize {
            return Err(MachineError::new(format!(
                "the snapshot has {tables} tables and `{}` has {}; keep the old struct, set \
                 VERSION above {version}, and convert in decode_state",
                type_name::<S>(),
                types.len()
            )));
        }
        let (numbers, transaction) = (Vec::from_iter(0..*tables), self.transaction.upgrade());
        image.read(|number, row| {
            let key = (types[number as usize].sort_key)(row)?;
            match transaction.as_ref().map_or(Ok(true), |it| it.insert(number, &key, row))? {
                true => Ok(()),
                false => Err(MachineError::new("two stored keys are now one; undo their edit")),
            }
        })?;
        self.is_whole = Some(true);
        let transaction = transaction.ok_or_else(|| MachineError::new("this is only a check"))?;
        bind(Arc::downgrade(&transaction), &numbers)
    }

    /// Creates a table without rows.
    pub fn empty_table<K, V>(&mut self) -> Table<K, V> {
        let number = self.next_number;
        self.next_number = number.wrapping_add(1);
        Table::at(Place { transaction: self.transaction.clone(), number })
    }

    pub(crate) fn of_image(image: Image<'a>, transaction: Weak<Transaction>) -> Stored<'a> {
        let next_number = image.tables;
        Stored { source: Source::Image(image), transaction, next_number, is_whole: None }
    }

    pub(crate) fn of_tracer(bytes: &'a [u8]) -> Stored<'a> {
        let source = Source::Tracer(bytes);
        Stored { source, transaction: Weak::new(), next_number: 0, is_whole: None }
    }
}

impl fmt::Debug for Stored<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stored").finish_non_exhaustive()
    }
}
