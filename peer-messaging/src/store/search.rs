//! Search index: encrypted, and changed in the same commits as the messages.
//!
//! The history is divided into segments of successive rows. Each segment maps terms to rows,
//! without positions (`store/rows/postings.rs`). A search takes the segments from the newest on,
//! and compares each candidate with the query itself. The newest messages are not indexed yet: they
//! are all candidates. A commit therefore rarely touches the index (`store/search/indexer.rs`).

pub(super) mod indexer;

use std::collections::BTreeMap;
use std::ops::Range;

use telegraph_proto::peer::content::Kind;
use zeroize::Zeroizing;

use crate::model::message::Message;
use crate::model::search::{self, Phrase, Term};
use crate::store::error::StoreError;
use crate::store::people::peer::Peer;
use crate::store::rows::postings::{self, Entries, Posting, bucket_of};
use crate::store::rows::record::MessageRow;
use crate::store::rows::table::{Order, Row, Rows, Table, WritableRows, number};
use crate::store::rows::view::View;

/// Number of messages that are indexed together. Tests reach every case with few messages.
const TAIL_ROWS: u64 = if cfg!(test) { 64 } else { 4096 };
/// Size from which a segment takes no further rows. Larger ones repeat fewer terms, and take longer
/// to rewrite.
const SEGMENT_BYTES: u64 = if cfg!(test) { 4 << 10 } else { 1 << 20 };
/// Size up to which edits can enlarge a segment. Beyond it, they are indexed under [`ANY`].
const MAX_SEGMENT_BYTES: u64 = 4 * SEGMENT_BYTES;
/// Number of collected changes that are written without waiting for the end of the transaction.
const MAX_POSTINGS: usize = SEGMENT_BYTES as usize / 4;
/// Size of a stored part of a bucket. It fills one page of the database.
const CHUNK_BYTES: usize = 4040;
/// Term of the rows that are candidates for every query.
const ANY: Term = 0;
/// Key of the highest indexed row in [`Table::Meta`].
const INDEXED: &[u8] = b"indexed";
/// Key of the number of changes to the words of messages in [`Table::Meta`].
const REVISION: &[u8] = b"revision";

impl<R: Rows> View<'_, R> {
    /// Returns the newest `limit` messages among `rows` that contain all phrases, newest first.
    pub(crate) fn search(
        &self,
        phrases: &[Phrase],
        with: Option<&Peer>,
        rows: Range<u64>,
        limit: usize,
    ) -> Result<Vec<Message>, StoreError> {
        let peers = with.map(|peer| self.with_predecessors(peer)).transpose()?;
        let words = phrases.iter().flat_map(Phrase::term_ranges);
        let mut conditions: Vec<_> = words.map(|range| vec![range]).collect();
        if let Some(peers) = &peers {
            conditions.push(peers.iter().map(|it| (peer_term(*it), peer_term(*it))).collect());
        }
        let mut start = rows.end.min(self.indexed()? + 1);
        let mut candidates: Vec<u64> = (start..rows.end.min(self.next_row()?)).collect();
        let mut hits = Vec::new();
        while hits.len() < limit {
            let Some(row) = candidates.pop() else {
                if start <= rows.start.max(1) {
                    break;
                }
                let (segment, _) = self.segment_of(start - 1)?;
                candidates = self.candidates(segment..start, &conditions)?;
                start = segment;
                continue;
            };
            if row < rows.start {
                break;
            }
            if let Some(record) = self.message_row(row)?
                && peers.as_ref().is_none_or(|peers| peers.contains(&record.peer))
                && (peers.is_some() || self.peer(record.peer)?.is_contact())
                && search::matches(phrases, &searchable(&record)?)
            {
                hits.extend(self.message(row)?);
            }
        }
        Ok(hits)
    }

    /// Returns the rows that have, for each condition, a term in one of its ranges. `rows` begins
    /// with a segment.
    fn candidates(
        &self,
        rows: Range<u64>,
        conditions: &[Vec<(Term, Term)>],
    ) -> Result<Vec<u64>, StoreError> {
        let mut candidates: Vec<u64> = rows.clone().collect();
        for ranges in conditions {
            let mut is_found = vec![false; (rows.end - rows.start) as usize];
            for (first, last) in ranges.iter().chain(&[(ANY, ANY)]) {
                let bucket = self.bucket(rows.start, bucket_of(*first))?;
                let mut entries = Entries::new(&bucket);
                while let Some((term, encoded)) = entries.next()?.filter(|(term, _)| term <= last) {
                    if term >= *first {
                        let found = postings::rows(encoded, rows.start - 1);
                        for row in found.filter(|row| rows.contains(row)) {
                            is_found[(row - rows.start) as usize] = true;
                        }
                    }
                }
            }
            candidates.retain(|row| is_found[(row - rows.start) as usize]);
            if candidates.is_empty() {
                break;
            }
        }
        Ok(candidates)
    }

    /// Returns how many times [`TAIL_ROWS`] messages are not indexed.
    pub(crate) fn tails_to_index(&self) -> Result<u64, StoreError> {
        Ok((self.next_row()? - 1).saturating_sub(self.indexed()?) / TAIL_ROWS)
    }

    /// Returns a number that rises when the words of any message change.
    pub(crate) fn revision(&self) -> Result<u64, StoreError> {
        Ok(self.number(Table::Meta, REVISION)?.unwrap_or(0))
    }

    /// Returns the highest row in the index.
    pub(crate) fn indexed(&self) -> Result<u64, StoreError> {
        Ok(self.number(Table::Meta, INDEXED)?.unwrap_or(0))
    }

    /// Returns the first row and the size of the segment that contains `row`.
    fn segment_of(&self, row: u64) -> Result<(u64, u64), StoreError> {
        let last = row.to_be_bytes();
        let found = self.rows.scan(Table::Segments, &[], &last, Order::Descending, 1)?.pop();
        found.map_or(Ok((1, 0)), |(key, bytes)| Ok((number(&key)?, number(&bytes)?)))
    }

    fn bucket(&self, segment: u64, bucket: u8) -> Result<Zeroizing<Vec<u8>>, StoreError> {
        let chunks: Vec<_> = self.chunks(segment, bucket)?.into_iter().map(|row| row.1).collect();
        if chunks.is_empty() {
            return Ok(Zeroizing::default());
        }
        Ok(self.sealer.open(Table::Postings, &chunk_key(segment, bucket, 0), &chunks.concat())?)
    }

    fn chunks(&self, segment: u64, bucket: u8) -> Result<Vec<Row>, StoreError> {
        let (first, last) = (chunk_key(segment, bucket, 0), chunk_key(segment, bucket, u32::MAX));
        self.rows.scan(Table::Postings, &first, &last, Order::Ascending, usize::MAX)
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Adds the words of a message to the index, or removes them. Every change of the text or the
    /// peer of a row needs both.
    pub(crate) fn set_indexed(
        &self,
        row: u64,
        record: &MessageRow,
        is_present: bool,
    ) -> Result<(), StoreError> {
        self.put_number(Table::Meta, REVISION, self.revision()? + 1)?;
        if row > self.indexed()? {
            return Ok(());
        }
        if is_present && self.segment_of(row)?.1 > MAX_SEGMENT_BYTES {
            self.postings.borrow_mut().push(Posting { term: ANY, row, is_present });
        } else if self.collect_postings(row, record, is_present)? >= MAX_POSTINGS {
            self.write_postings()?;
        }
        Ok(())
    }

    /// Indexes further messages if there are enough, up to [`MAX_POSTINGS`] words.
    pub(crate) fn extend_index(&self) -> Result<(), StoreError> {
        let (mut indexed, end) = (self.indexed()?, self.next_row()?);
        if indexed + TAIL_ROWS < end {
            if self.segment_of(indexed)?.1 >= SEGMENT_BYTES {
                self.put_number(Table::Segments, &(indexed + 1).to_be_bytes(), 0)?;
            }
            let mut collected = 0;
            while indexed + 1 < end && collected < MAX_POSTINGS {
                indexed += 1;
                if let Some(record) = self.message_row(indexed)? {
                    collected = self.collect_postings(indexed, &record, true)?;
                }
            }
            self.write_postings()?;
            self.put_number(Table::Meta, INDEXED, indexed)?;
        }
        Ok(())
    }

    /// Returns the number of changes collected so far.
    fn collect_postings(
        &self,
        row: u64,
        record: &MessageRow,
        is_present: bool,
    ) -> Result<usize, StoreError> {
        let terms = search::terms(&searchable(record)?).into_iter().chain([peer_term(record.peer)]);
        let mut postings = self.postings.borrow_mut();
        postings.extend(terms.map(|term| Posting { term, row, is_present }));
        Ok(postings.len())
    }

    /// Writes the changes collected so far.
    pub(crate) fn write_postings(&self) -> Result<(), StoreError> {
        let mut buckets: BTreeMap<(u64, u8), Vec<Posting>> = BTreeMap::new();
        for of_row in self.postings.take().chunk_by(|a, b| a.row == b.row) {
            let (segment, _) = self.segment_of(of_row[0].row)?;
            for posting in of_row {
                buckets.entry((segment, bucket_of(posting.term))).or_default().push(*posting);
            }
        }
        for ((segment, bucket), mut changes) in buckets {
            changes.sort_by_key(|posting| posting.term);
            let old = self.bucket(segment, bucket)?;
            let new = Zeroizing::new(postings::merge(&old, segment - 1, &changes)?);
            let sealed = self.sealer.seal(Table::Postings, &chunk_key(segment, bucket, 0), &new)?;
            let chunks = sealed.chunks(CHUNK_BYTES);
            for (key, _) in self.chunks(segment, bucket)?.iter().skip(chunks.len()) {
                self.rows.remove(Table::Postings, key)?;
            }
            for (at, chunk) in (0..).zip(chunks) {
                self.rows.put(Table::Postings, &chunk_key(segment, bucket, at), chunk)?;
            }
            let others = self.segment_of(segment)?.1.saturating_sub(old.len() as u64);
            self.put_number(Table::Segments, &segment.to_be_bytes(), others + new.len() as u64)?;
        }
        Ok(())
    }
}

/// Returns the text of a message, with the name of its file.
fn searchable(record: &MessageRow) -> Result<String, StoreError> {
    let (_, content) = record.open()?;
    Ok(match content.kind {
        Some(Kind::File(offer)) => format!("{} {}", content.text, offer.name),
        _ => content.text,
    })
}

/// Returns the term of all messages of a peer. No word begins with its first byte.
fn peer_term(peer: u64) -> Term {
    search::term([1].into_iter().chain(peer.to_le_bytes()))
}

fn chunk_key(segment: u64, bucket: u8, chunk: u32) -> Vec<u8> {
    [segment.to_be_bytes().as_slice(), &[bucket], &chunk.to_be_bytes()].concat()
}
