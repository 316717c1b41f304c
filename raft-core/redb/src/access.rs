//! The ways in which a transaction reaches stored rows: through the write buffer, or in the file.

use std::sync::Arc;

use raft_core::error::MachineError;
use redb::{ReadTransaction, ReadableTable as _, ReadableTableMetadata as _, WriteTransaction};

use crate::buffer::Buffer;
use crate::comparison::{SortedKey, comparing};
use crate::journal::Slot;
use crate::layout::{Bounds, End, Pair, failed, name, range, rows};
use crate::stack::Stack;

pub(crate) enum Access {
    /// Tables without rows, before the first write to the file.
    Empty,
    Read(Box<ReadTransaction>),
    Write(Box<WriteTransaction>),
    BufferedRead(Stack),
    BufferedWrite {
        stack: Stack,
        buffer: Arc<Buffer>,
        /// Size of the top layer at which the batch goes on in the file.
        spill_bytes: usize,
    },
}

/// Evaluates an expression on a table of redb, whose type depends on the kind of access, or another
/// on a table of the stack.
macro_rules! reading {
    ($access:expr, $slot:expr, |$table:ident| $in_file:expr, $in_stack:expr) => {
        comparing($slot.compare, || match $access {
            Access::Empty => Ok(Default::default()),
            Access::Read(open) => {
                let $table = &open.open_table(rows(&name($slot.number))).map_err(failed)?;
                $in_file
            }
            Access::Write(open) => {
                let $table = &open.open_table(rows(&name($slot.number))).map_err(failed)?;
                $in_file
            }
            Access::BufferedRead(stack) | Access::BufferedWrite { stack, .. } => {
                let $table = stack.table($slot);
                $in_stack
            }
        })
    };
}

impl Access {
    pub(crate) fn get(&self, slot: Slot, key: &[u8]) -> Result<Option<Vec<u8>>, MachineError> {
        reading!(
            self,
            slot,
            |table| Ok(table.get(key).map_err(failed)?.map(|stored| stored.value().to_vec())),
            table.get(&SortedKey(key.into()))
        )
    }

    pub(crate) fn len(&self, slot: Slot) -> Result<u64, MachineError> {
        reading!(self, slot, |table| table.len().map_err(failed), table.len())
    }

    /// Lets `take` read a range from one end, up to the first error.
    pub(crate) fn scan<T: Default>(
        &self,
        slot: Slot,
        bounds: &Bounds,
        end: End,
        take: impl FnOnce(
            &mut dyn Iterator<Item = Result<Pair, MachineError>>,
        ) -> Result<T, MachineError>,
    ) -> Result<T, MachineError> {
        reading!(
            self,
            slot,
            |table| take(&mut range(table, bounds, end)?),
            take(&mut table.range(bounds, end)?)
        )
    }

    /// Sets or removes a row, and returns the former one.
    pub(crate) fn set(
        &mut self,
        slot: Slot,
        key: &[u8],
        stored: Option<Vec<u8>>,
    ) -> Result<Option<Vec<u8>>, MachineError> {
        if let Access::BufferedWrite { stack, spill_bytes, .. } = self
            && stack.top.bytes() < *spill_bytes
        {
            return comparing(slot.compare, || stack.set(slot, key, stored));
        }
        let open = self.file()?;
        comparing(slot.compare, || {
            let mut table = open.open_table(rows(&name(slot.number))).map_err(failed)?;
            let old = match stored {
                Some(stored) => table.insert(key, &*stored),
                None => table.remove(key),
            };
            Ok(old.map_err(failed)?.map(|old| old.value().to_vec()))
        })
    }

    /// Returns the change of the file, into which a buffered change turns for good.
    pub(crate) fn file(&mut self) -> Result<&WriteTransaction, MachineError> {
        if let Access::BufferedWrite { stack, buffer, .. } = self {
            *self = Access::Write(buffer.spill(&stack.top)?.into());
        }
        match self {
            Access::Write(open) => Ok(open),
            _ => Err(MachineError::new(
                "the table is read-only here; it must be changed only by a command",
            )),
        }
    }
}
