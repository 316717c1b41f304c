//! Creates the application's struct of tables through its derived `Deserialize`, and finds out
//! through `Serialize` which table each field holds.
//!
//! serde passes no context to a field, so the tables take theirs from the thread.

use std::any::type_name;
use std::cell::RefCell;
use std::sync::Weak;

use raft_core::command::codec;
use raft_core::error::MachineError;
use raft_core_wire::schema::{Checksum, StoredForm};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::comparison::Compare;
use crate::journal::Slot;
use crate::transaction::Transaction;

thread_local! {
    static BINDING: RefCell<Option<Binding>> = const { RefCell::new(None) };
}

/// The place of a table's rows.
#[derive(Default)]
pub(crate) struct Place {
    pub(crate) transaction: Weak<Transaction>,
    pub(crate) number: u32,
    /// Whether the keys are compared as bytes, also in strict mode.
    pub(crate) is_plain: bool,
}

/// The types of a table.
pub(crate) struct RowType {
    pub(crate) key_name: &'static str,
    /// The comparison in strict mode, unless that is by bytes.
    pub(crate) compare: Option<Compare>,
    /// Decodes a row, and returns the bytes under which it lies.
    pub(crate) key_of: fn(Slot, &[u8]) -> Result<Vec<u8>, MachineError>,
    pub(crate) checksum: fn() -> Checksum,
    pub(crate) key_form: fn() -> StoredForm,
    pub(crate) value_form: fn() -> StoredForm,
}

struct Binding {
    transaction: Weak<Transaction>,
    numbers: Vec<u32>,
    found: Vec<RowType>,
}

/// Ends the binding, also after a panic.
struct Unbind;

impl Drop for Unbind {
    fn drop(&mut self) {
        BINDING.set(None);
    }
}

/// Creates a struct whose fields are the tables with these numbers.
pub(crate) fn bind<S: DeserializeOwned>(
    transaction: Weak<Transaction>,
    numbers: &[u32],
) -> Result<S, MachineError> {
    Ok(create(transaction, numbers)?.0)
}

/// Returns the types of the tables of a struct. Fails if it has any other field.
pub(crate) fn row_types<S: DeserializeOwned>() -> Result<Vec<RowType>, MachineError> {
    let (_, found) = create::<S>(Weak::new(), &[])?;
    // A field that serde skips shows only in the size. It would be forgotten after each batch.
    (size_of::<S>() == found.len() * size_of::<Place>()).then_some(found).ok_or_else(misfit::<S>)
}

/// Returns the numbers of the tables that the fields hold now.
pub(crate) fn numbers_of<S: Serialize>(tables: &S) -> Result<Vec<u32>, MachineError> {
    let bytes = codec::encode(tables).map_err(|_| misfit::<S>())?;
    Ok(bytes.as_chunks().0.iter().copied().map(u32::from_be_bytes).collect())
}

/// Returns the place of the next table; `None` unless a struct is being created.
pub(crate) fn next_place(row_type: RowType) -> Option<Place> {
    BINDING.with_borrow_mut(|binding| {
        let Binding { transaction, numbers, found } = binding.as_mut()?;
        let number = numbers.get(found.len()).copied().unwrap_or_default();
        let is_plain = row_type.compare.is_none();
        found.push(row_type);
        Some(Place { transaction: transaction.clone(), number, is_plain })
    })
}

pub(crate) fn misfit<S>() -> MachineError {
    MachineError::new(format!(
        "every field of `{}` must be a `Table` that serde neither skips nor flattens; keep a \
         single value in a `Table<(), V>`",
        type_name::<S>()
    ))
}

fn create<S: DeserializeOwned>(
    transaction: Weak<Transaction>,
    numbers: &[u32],
) -> Result<(S, Vec<RowType>), MachineError> {
    let _unbind = Unbind;
    BINDING.set(Some(Binding { transaction, numbers: numbers.to_vec(), found: Vec::new() }));
    // Only a table can be decoded from no bytes.
    let tables = codec::decode(&[]).map_err(|_| misfit::<S>())?;
    Ok((tables, BINDING.take().map(|binding| binding.found).unwrap_or_default()))
}
