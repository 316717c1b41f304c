//! Reads all tables without naming their types, for the host's `dump`, and measures their buffer.

use std::fmt;
use std::sync::Arc;

use raft_core::error::MachineError;
use raft_core_wire::schema::StoredForm;

use crate::binding::row_types;
use crate::file::File;
use crate::layout::End;
use crate::machine::RedbMachine;
use crate::reader::Reader;
use crate::transaction::{Scan, Transaction};

/// A table, which is also an iterator of its rows. Each is an encoded key, followed by its value.
#[non_exhaustive]
pub struct RawTable {
    /// Name of the table.
    pub name: String,
    /// Form of its keys.
    pub key: StoredForm,
    /// Form of its values.
    pub value: StoredForm,
    transaction: Arc<Transaction>,
    scan: Scan,
}

/// The memory of a write buffer.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct BufferMemory {
    /// Its present size.
    pub size_bytes: usize,
    /// The size of the changes in it.
    pub used_bytes: usize,
}

/// Measures the write buffer. Fails if the store is not open, or has none.
pub fn buffer<M>(reader: &Reader<M>) -> Result<BufferMemory, MachineError> {
    reader.with_file(|file| {
        let buffer = file.buffer().ok_or_else(|| MachineError::new("the store has no buffer"))?;
        let used_bytes = buffer.stack().map_or(0, |it| it.bytes());
        Ok(BufferMemory { size_bytes: buffer.size_bytes(), used_bytes })
    })
}

/// Returns all tables as of one commit. Blocks on the disk.
pub fn tables<M: RedbMachine>(reader: &Reader<M>) -> Result<Vec<RawTable>, MachineError> {
    let view = reader.with_file(File::read)?;
    let types = row_types::<M>()?;
    let mut names = StoredForm::of::<M>().fields();
    if names.len() != types.len() {
        names = (0..types.len()).map(|nth| nth.to_string()).collect();
    }
    let all = names.into_iter().zip(types).zip(&view.head.tables);
    Ok(Vec::from_iter(all.map(|((name, of), &number)| RawTable {
        name,
        key: (of.key_form)(),
        value: (of.value_form)(),
        transaction: Arc::clone(&view.transaction),
        scan: Scan::all(view.transaction.slot(number, of.compare)),
    })))
}

impl Iterator for RawTable {
    type Item = Result<Vec<u8>, MachineError>;

    fn next(&mut self) -> Option<Self::Item> {
        let found = self.scan.step(&self.transaction, End::Front).transpose()?;
        Some(found.map(|(_, row)| row))
    }
}

impl fmt::Debug for RawTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RawTable").field("name", &self.name).finish_non_exhaustive()
    }
}
