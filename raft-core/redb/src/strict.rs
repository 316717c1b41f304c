//! Switches existing tables to strict mode, by copying those whose keys then sort differently.

use std::path::Path;

use raft_core::error::MachineError;
use raft_core_base::disk::Disk;

use crate::binding::RowType;
use crate::file::View;
use crate::journal::Slot;
use crate::layout::End;
use crate::transaction::{Scan, Transaction};

/// Returns the reason if the tables must stay as they are.
pub(crate) fn enable(view: &mut View, types: &[RowType]) -> Result<Option<String>, MachineError> {
    let View { transaction: open, head } = view;
    if open.is_strict() {
        return Ok(None);
    }
    // The write buffer knows only the present tables, and their present order.
    open.access().file()?;
    let first_free = head.tables.iter().max().map_or(0, |highest| highest + 1);
    let tables = head.tables.iter_mut().zip(types).filter(|(_, of)| of.compare.is_some());
    let moves = Vec::from_iter(tables.zip(first_free..));
    for ((old, of), new) in &moves {
        if !copy(open, of, **old, *new)? {
            (first_free..=*new).try_for_each(|number| open.delete_table(number))?;
            let key = of.key_name;
            tracing::warn!(
                key,
                "failed to enable strict mode, because two keys are equal by their `Ord`; merge \
                 their rows with a command first"
            );
            return Ok(Some(format!(
                "two keys of the type `{key}` are equal by their `Ord`, so that one row would be \
                 lost; merge them with a command first"
            )));
        }
    }
    for ((old, _), new) in moves {
        open.delete_table(*old)?;
        open.journal().table(*old).into_iter().for_each(|table| table.number = new);
        *old = new;
    }
    open.make_strict();
    Ok(None)
}

/// Returns whether every row has found a place of its own.
fn copy(open: &Transaction, of: &RowType, old: u32, new: u32) -> Result<bool, MachineError> {
    let (from, to) = (open.slot(old, None), Slot { number: new, compare: of.compare });
    let mut scan = Scan::all(from);
    while let Some((_, row)) = scan.step(open, End::Front)? {
        open.insert(to, (of.key_of)(to, &row)?, &row)?;
    }
    // Counting also creates a table without rows.
    Ok(open.len(to)? == open.len(from)?)
}

/// Returns whether a disk can take a copy of a file, and still has `spare_bytes` then.
pub(crate) fn has_room_for_copy(disk: &dyn Disk, file: &Path, spare_bytes: u64) -> bool {
    let Ok(bytes) = disk.open(file).and_then(|file| file.length()) else { return false };
    let space = file.parent().and_then(|directory| disk.space(directory).ok());
    space.is_none_or(|space| space.free_bytes >= bytes.saturating_add(spare_bytes))
}
