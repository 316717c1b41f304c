//! Follows the changes of commands, to undo one that fails and to keep a checksum of all rows.

use std::sync::Arc;

use crc32c::crc32c;
use raft_core_wire::schema::Checksum;

use crate::comparison::Compare;

/// Size of the replaced rows that are kept for one command, in bytes. A larger command is undone by
/// repeating its batch without it, so that it can still change more rows than fit into memory.
const UNDO_BYTES: usize = 16 << 20;

/// A table in the file.
#[derive(Clone, Copy)]
pub(crate) struct Slot {
    pub(crate) number: u32,
    /// `None` if its keys are compared as bytes.
    pub(crate) compare: Option<Compare>,
}

/// A key of a table, and the row that it had.
pub(crate) type Undo = (Slot, Vec<u8>, Option<Vec<u8>>);

/// Searches the types of a table for values that cannot be stored.
pub(crate) type FindFlaws = fn() -> Vec<String>;

/// The sum of the checksums of a table's rows.
#[derive(Clone)]
pub(crate) struct TableSum {
    pub(crate) number: u32,
    pub(crate) checksum: Arc<Checksum>,
    pub(crate) sum: u64,
    /// Sum of the CRCs of the keys under which the rows lie, if those are compared as bytes.
    pub(crate) key_sum: u32,
    /// Known from the first `insert` on, because only that requires `Serialize` of the values.
    pub(crate) find_flaws: Option<FindFlaws>,
}

impl TableSum {
    pub(crate) fn add(&mut self, key: &[u8], row: &[u8]) {
        self.key_sum = self.key_sum.wrapping_add(crc32c(key));
        self.sum = self.sum.wrapping_add(self.checksum.of(row));
    }
}

/// Empty, and without effect, in a transaction that applies no commands.
#[derive(Default)]
pub(crate) struct Journal {
    pub(crate) tables: Vec<TableSum>,
    undo: Vec<Undo>,
    undo_bytes: usize,
    /// Reason why a key or row of the present command cannot be stored.
    pub(crate) refusal: Option<String>,
}

impl Journal {
    pub(crate) fn table(&mut self, number: u32) -> Option<&mut TableSum> {
        self.tables.iter_mut().find(|table| table.number == number)
    }

    /// Records that a key now has the row `new`.
    pub(crate) fn record(&mut self, (slot, key, old): Undo, new: Option<&[u8]>) {
        let Some(table) = self.table(slot.number) else { return };
        let [gone, come] = [old.as_deref(), new].map(|it| it.map_or(0, |it| table.checksum.of(it)));
        table.sum = table.sum.wrapping_sub(gone).wrapping_add(come);
        match (&old, new) {
            (None, Some(_)) => table.key_sum = table.key_sum.wrapping_add(crc32c(&key)),
            (Some(_), None) => table.key_sum = table.key_sum.wrapping_sub(crc32c(&key)),
            _ => {}
        }
        self.undo_bytes += size_of::<Undo>() + key.len() + old.as_ref().map_or(0, Vec::len);
        if self.undo_bytes <= UNDO_BYTES {
            self.undo.push((slot, key, old));
        }
    }

    /// Takes the changes of the present command, unless they were too many to keep.
    pub(crate) fn take_undo(&mut self) -> Option<Vec<Undo>> {
        (self.undo_bytes <= UNDO_BYTES).then(|| std::mem::take(&mut self.undo))
    }

    /// Ends a command, and returns the checksum of the tables with these numbers.
    pub(crate) fn end_command(&mut self, numbers: &[u32]) -> u64 {
        self.undo.clear();
        self.undo_bytes = 0;
        total(numbers.iter().filter_map(|number| Some(self.table(*number)?.sum)))
    }
}

/// Combines the sums of all tables. Each has another odd weight, so that a moved row counts.
pub(crate) fn total(sums: impl Iterator<Item = u64>) -> u64 {
    sums.zip((1..).step_by(2))
        .map(|(sum, weight)| sum.wrapping_mul(weight))
        .fold(0, u64::wrapping_add)
}
