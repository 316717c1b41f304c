//! Format of a bucket of the search index: sorted terms, each with the rows that contain it.
//!
//! An entry is one byte with two lengths (of the prefix shared with the previous term, and of the
//! rest), the rest of the term, the differences between its ascending rows as varints, and a zero.

use prost::encoding::{decode_varint, encode_varint};

use crate::model::search::Term;
use crate::store::error::StoreError;

/// Number of buckets of a segment.
const BUCKETS: u8 = 64;
const DAMAGED: StoreError = StoreError::Damaged("the search index is invalid");

/// Change of the index: a row gains or loses a term.
#[derive(Clone, Copy)]
pub(crate) struct Posting {
    pub(crate) term: Term,
    pub(crate) row: u64,
    pub(crate) is_present: bool,
}

/// Reader of the entries of a bucket.
pub(crate) struct Entries<'a> {
    rest: &'a [u8],
    term: [u8; 16],
}

impl<'a> Entries<'a> {
    pub(crate) fn new(bucket: &'a [u8]) -> Self {
        Self { rest: bucket, term: [0; 16] }
    }

    /// Returns the next term with its encoded rows.
    pub(crate) fn next(&mut self) -> Result<Option<(Term, &'a [u8])>, StoreError> {
        let Some((lengths, rest)) = self.rest.split_first() else { return Ok(None) };
        let (shared, own) = (usize::from(lengths >> 4), usize::from(lengths & 15));
        let (suffix, rest) = rest.split_at_checked(own).ok_or(DAMAGED)?;
        self.term[shared..].fill(0);
        self.term.get_mut(shared..shared + own).ok_or(DAMAGED)?.copy_from_slice(suffix);
        // Differences are positive, so none of their bytes is zero.
        let end = rest.iter().position(|byte| *byte == 0).ok_or(DAMAGED)?;
        self.rest = &rest[end + 1..];
        Ok(Some((Term::from_be_bytes(self.term), &rest[..end])))
    }
}

/// Returns the bucket of a term. It depends only on the first character, so one bucket has all
/// terms with a prefix.
pub(crate) fn bucket_of(term: Term) -> u8 {
    let bytes = term.to_be_bytes();
    let width = bytes[0].leading_ones().max(1) as usize;
    bytes[width - 1] % BUCKETS
}

/// Decodes the rows of an entry. All rows of its segment are above `base`.
pub(crate) fn rows(mut encoded: &[u8], mut base: u64) -> impl Iterator<Item = u64> {
    std::iter::from_fn(move || {
        encoded.first()?;
        base = base.checked_add(decode_varint(&mut encoded).ok()?)?;
        Some(base)
    })
}

/// Returns a bucket with the changes applied in their order. They must be sorted by term.
pub(crate) fn merge(bucket: &[u8], base: u64, changes: &[Posting]) -> Result<Vec<u8>, StoreError> {
    let (mut merged, mut previous) = (Vec::with_capacity(bucket.len()), 0);
    let mut write = |term: Term, encoded: &[u8]| {
        let length = 16 - term.trailing_zeros() as usize / 8;
        let shared = length.min((term ^ previous).leading_zeros() as usize / 8);
        merged.push((shared << 4 | (length - shared)) as u8);
        merged.extend_from_slice(&term.to_be_bytes()[shared..length]);
        merged.extend_from_slice(encoded);
        merged.push(0);
        previous = term;
    };
    let mut entries = Entries::new(bucket);
    let mut next = entries.next()?;
    for changes in changes.chunk_by(|a, b| a.term == b.term) {
        let mut old: &[u8] = &[];
        while let Some((term, encoded)) = next.filter(|(term, _)| *term <= changes[0].term) {
            if term == changes[0].term {
                old = encoded
            } else {
                write(term, encoded)
            }
            next = entries.next()?;
        }
        let new = apply(old, base, changes);
        if !new.is_empty() {
            write(changes[0].term, &new);
        }
    }
    while let Some((term, encoded)) = next {
        write(term, encoded);
        next = entries.next()?;
    }
    Ok(merged)
}

fn apply(encoded: &[u8], mut base: u64, changes: &[Posting]) -> Vec<u8> {
    let mut all: Vec<u64> = rows(encoded, base).collect();
    for change in changes {
        match (all.binary_search(&change.row), change.is_present) {
            (Err(at), true) => all.insert(at, change.row),
            (Ok(at), false) => drop(all.remove(at)),
            _ => {}
        }
    }
    let mut encoded = Vec::with_capacity(encoded.len() + 3 * changes.len());
    for row in all {
        encode_varint(row - base, &mut encoded);
        base = row;
    }
    encoded
}
