//! The whole state as a byte stream: the contents of a snapshot. A disk format.
//!
//! | bytes | content |
//! |---|---|
//! | 8 | `TGACCTS` and a zero byte |
//! | 4 | format, big-endian |
//! | 16 | cluster id |
//! | … | for each key of the state, in order: 1, length of the key (2), of the value (4), both |
//! | 1 | 0: end of the pairs |
//! | 8 | number of keys |
//! | 32 | digest of the state |
//!
//! The indexes are not included. The import rebuilds them, so that they cannot contradict the
//! state.

use std::io::{BufReader, BufWriter, Read, Write};

use crate::error::{SnapshotError, StoreError};
use crate::model::account::AccountRecord;
use crate::tables::digest::Digest;
use crate::tables::indexes::Indexes;
use crate::tables::key_values::{KeyValues, Pair, Sink, for_each};
use crate::tables::keys::{ACCOUNT, RECOVERABLE, Range};
use crate::tables::record::decode_account_record;

const MAGIC: [u8; 8] = *b"TGACCTS\0";
const FORMAT: u32 = 1;
const PAIR: u8 = 1;
const END: u8 = 0;

/// Maximum length of a key of the state, in bytes: a prefix, a time and a hash.
const MAX_KEY: usize = 41;
/// Maximum size of a value, in bytes. The largest account is below 16 KiB.
const MAX_VALUE: usize = 64 << 10;
/// Writes a snapshot of a state that does not change meanwhile. Equal states have equal snapshots.
pub(crate) fn export(
    state: &dyn KeyValues,
    cluster_id: &[u8; 16],
    to: &mut dyn Write,
) -> Result<(), StoreError> {
    let mut to = BufWriter::new(to);
    let mut put = |parts: &[&[u8]]| -> Result<(), SnapshotError> {
        Ok(parts.iter().try_for_each(|part| to.write_all(part))?)
    };
    put(&[&MAGIC, &FORMAT.to_be_bytes(), cluster_id])?;
    let mut digest = Digest::default();
    let mut count: u64 = 0;
    for_each(state, &Range::state(), |key, value| {
        let malformed = |_| StoreError::Damaged("a record is too large");
        let key_length = u16::try_from(key.len()).map_err(malformed)?;
        let value_length = u32::try_from(value.len()).map_err(malformed)?;
        let lengths = (&key_length.to_be_bytes(), &value_length.to_be_bytes());
        put(&[&[PAIR], lengths.0, lengths.1, key, value])?;
        digest.add(key, value);
        count = count.saturating_add(1);
        Ok::<_, StoreError>(())
    })?;
    put(&[&[END], &count.to_be_bytes(), &digest.finish()])?;
    to.flush().map_err(SnapshotError::from)?;
    Ok(())
}

/// Passes the pairs of a snapshot and of its indexes to `insert`, in order. Fails when the snapshot
/// cannot be the output of [`export`] for this cluster. The caller must then discard those that it
/// got.
pub(crate) fn import(
    insert: Sink<'_>,
    cluster_id: &[u8; 16],
    from: &mut dyn Read,
) -> Result<(), StoreError> {
    let mut from = BufReader::new(from);
    if read_head(&mut from)? != *cluster_id {
        return Err(SnapshotError::OtherCluster.into());
    }
    let mut digest = Digest::default();
    let mut count: u64 = 0;
    let mut last: Option<Vec<u8>> = None;
    let mut indexes = Indexes::default();
    while let Some((key, value)) = read_pair(&mut from)? {
        if last.as_ref().is_some_and(|last| *last >= key) {
            return Err(malformed("its keys are not in order"));
        }
        digest.add(&key, &value);
        count = count.saturating_add(1);
        last = Some(key.clone());
        indexes.add(&key, &value).map_err(undecodable)?;
        insert((key, value))?;
    }
    if u64::from_be_bytes(array(&mut from)?) != count {
        return Err(malformed("its key count does not match its contents"));
    }
    if array::<32>(&mut from)? != digest.finish() {
        return Err(SnapshotError::Checksum.into());
    }
    match from.read(&mut [0]).map_err(SnapshotError::from)? {
        0 => indexes.finish(insert).map_err(undecodable),
        _ => Err(malformed("it has trailing data")),
    }
}

/// Counts the accounts in a snapshot, including deleted ones that can still be recovered. Fails if
/// it is not a snapshot of this store.
pub fn accounts_in_snapshot(from: &mut dyn Read) -> Result<u64, StoreError> {
    let mut from = BufReader::new(from);
    read_head(&mut from)?;
    let mut count: u64 = 0;
    while let Some((key, value)) = read_pair(&mut from)? {
        let counts = match key.first() {
            Some(&ACCOUNT) => matches!(decode_account_record(&value)?, AccountRecord::Account(_)),
            prefix => prefix == Some(&RECOVERABLE),
        };
        count = count.saturating_add(counts.into());
    }
    Ok(count)
}

/// Returns the cluster id.
fn read_head(from: &mut dyn Read) -> Result<[u8; 16], StoreError> {
    if array(from)? != MAGIC {
        return Err(malformed("it is not an account snapshot"));
    }
    let found = u32::from_be_bytes(array(from)?);
    if found != FORMAT {
        return Err(SnapshotError::NewerFormat { found, known: FORMAT }.into());
    }
    Ok(array(from)?)
}

fn read_pair(from: &mut dyn Read) -> Result<Option<Pair>, StoreError> {
    match array(from)? {
        [END] => return Ok(None),
        [PAIR] => {}
        _ => return Err(malformed("expected a key or the end marker")),
    }
    let key_length = usize::from(u16::from_be_bytes(array(from)?));
    let value_length = u32::from_be_bytes(array(from)?);
    let value_length = usize::try_from(value_length).unwrap_or(usize::MAX);
    if key_length > MAX_KEY || value_length > MAX_VALUE {
        return Err(malformed("a key or a value is too large"));
    }
    let mut key = vec![0; key_length];
    let mut value = vec![0; value_length];
    from.read_exact(&mut key).map_err(SnapshotError::from)?;
    from.read_exact(&mut value).map_err(SnapshotError::from)?;
    Ok(Some((key, value)))
}

fn array<const N: usize>(from: &mut dyn Read) -> Result<[u8; N], SnapshotError> {
    let mut bytes = [0; N];
    from.read_exact(&mut bytes)?;
    Ok(bytes)
}

fn malformed(what: &'static str) -> StoreError {
    SnapshotError::Malformed(what).into()
}

/// Attributes an undecodable record to the snapshot instead of the view.
fn undecodable(error: StoreError) -> StoreError {
    match error {
        StoreError::Damaged(what) => malformed(what),
        other => other,
    }
}

#[cfg(test)]
mod tests;
