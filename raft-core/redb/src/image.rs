//! The tables in a snapshot. Numbers are big-endian, and nothing depends on redb.
//!
//! | bytes | content |
//! |---|---|
//! | 4 | `tab` and the format: 2 in strict mode, and otherwise 1 |
//! | 4 | version of the state machine |
//! | 8, 8 | term and index of the last command |
//! | 4 | number of tables, which follow in the order of their fields |
//! | 8 | for each table: number of rows, which follow in the order of their keys |
//! | 4, any | for each row: its length, then key and value as `codec` encodes them |
//!
//! The image of a state in memory begins with the byte 1 and its version, and can be read too.

use std::cmp::Ordering;
use std::io::{self, BufReader, BufWriter, Read, Write};

use raft_core::Position;
use raft_core::error::MachineError;

use crate::binding::RowType;
use crate::file::View;
use crate::layout::End;
use crate::transaction::Scan;

const MAGIC: [u8; 4] = *b"tab\x01";
const STRICT_MAGIC: [u8; 4] = *b"tab\x02";

/// First byte of the image of a state in memory.
const IN_MEMORY: u8 = 1;

/// Size of the buffers, in bytes.
const BUFFER_BYTES: usize = 64 << 10;

pub(crate) fn write(
    view: &View,
    row_types: &[RowType],
    version: u32,
    to: &mut dyn Write,
) -> Result<(), MachineError> {
    let View { transaction, head } = view;
    let short = |count| u32::try_from(count).map(u32::to_be_bytes).map_err(MachineError::new);
    let mut to = BufWriter::with_capacity(BUFFER_BYTES, to);
    to.write_all(if transaction.is_strict() { &STRICT_MAGIC } else { &MAGIC })?;
    to.write_all(&version.to_be_bytes())?;
    to.write_all(&head.position.term.to_be_bytes())?;
    to.write_all(&head.position.index.to_be_bytes())?;
    to.write_all(&short(head.tables.len())?)?;
    for (&number, row_type) in head.tables.iter().zip(row_types) {
        let slot = transaction.slot(number, row_type.compare);
        let (rows, mut written, mut scan) = (transaction.len(slot)?, 0, Scan::all(slot));
        to.write_all(&rows.to_be_bytes())?;
        let order = slot.compare.unwrap_or(|one, other| Some(one.cmp(other)));
        let mut previous: Option<Vec<u8>> = None;
        while let Some((place, row)) = scan.step(transaction, End::Front)? {
            // A row's CRC does not cover the key under which it lies. Once that key is damaged,
            // commands miss the row or add it again, and no node could load such an image.
            let key = (row_type.key_of)(slot, &row)?;
            let is_in_place = order(&place, &key) == Some(Ordering::Equal);
            if !is_in_place || previous.is_some_and(|it| order(&it, &key) != Some(Ordering::Less)) {
                return Err(damaged());
            }
            previous = Some(key);
            to.write_all(&short(row.len())?)?;
            to.write_all(&row)?;
            written += 1;
        }
        if written != rows {
            return Err(damaged());
        }
    }
    Ok(to.flush()?)
}

fn damaged() -> MachineError {
    MachineError::new("a table is damaged; a restart rebuilds the tables")
}

/// An image whose header has been read.
pub(crate) struct Image<'a> {
    from: BufReader<&'a mut dyn Read>,
    pub(crate) version: u32,
    /// `None` for a state in memory.
    pub(crate) position: Option<Position>,
    pub(crate) tables: u32,
    pub(crate) is_strict: bool,
}

impl<'a> Image<'a> {
    pub(crate) fn open(from: &'a mut dyn Read) -> Result<Image<'a>, MachineError> {
        let mut from = BufReader::with_capacity(BUFFER_BYTES, from);
        let magic = next(&mut from)?;
        if let [IN_MEMORY, a, b, c] = magic {
            let [d] = next(&mut from)?;
            let version = u32::from_be_bytes([a, b, c, d]);
            return Ok(Image { from, version, position: None, tables: 0, is_strict: true });
        }
        let is_strict = magic == STRICT_MAGIC;
        if magic != MAGIC && !is_strict {
            return Err(MachineError::new(
                "cannot read a snapshot of another kind of state machine, or of a newer \
                 raft-core-redb; start the program that wrote it",
            ));
        }
        let version = u32::from_be_bytes(next(&mut from)?);
        let [term, index] = [next(&mut from)?, next(&mut from)?].map(u64::from_be_bytes);
        let tables = u32::from_be_bytes(next(&mut from)?);
        Ok(Image { from, version, position: Some(Position { term, index }), tables, is_strict })
    }

    /// Returns the encoding of a state in memory.
    pub(crate) fn into_bytes(mut self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.from.read_to_end(&mut bytes).map(|_| bytes)
    }

    /// Passes each row to `take`, with the number of its table.
    pub(crate) fn read(
        mut self,
        mut take: impl FnMut(u32, &[u8]) -> Result<(), MachineError>,
    ) -> Result<(), MachineError> {
        let mut row = Vec::new();
        for table in 0..self.tables {
            for _ in 0..u64::from_be_bytes(next(&mut self.from)?) {
                let length = u32::from_be_bytes(next(&mut self.from)?);
                row.clear();
                // The buffer grows with the bytes that arrive, not with the length that is claimed.
                if self.from.by_ref().take(length.into()).read_to_end(&mut row)? < length as usize {
                    return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
                }
                take(table, &row)?;
            }
        }
        match self.from.read(&mut [0])? {
            0 => Ok(()),
            _ => Err(MachineError::new(
                "the snapshot is damaged: data continues after its last table",
            )),
        }
    }
}

fn next<const N: usize>(from: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    from.read_exact(&mut bytes).map(|()| bytes)
}
